#!/usr/bin/env bash
# Makes the packages of this checkout in a folder. The same commit and version of Go always give the same files.
#
#   package.sh DIR                                  for amd64 and arm64: deb, rpm, container image, SPDX list, and the sums of all
#   package.sh DIR FORMAT ARCH VERSION=BINARY...    packages of binaries that are there
#
# NFPM is the command that runs nfpm. PHAROS is a binary that runs on this machine, and writes the man pages.
set -euo pipefail
umask 022
here=$(realpath "$(dirname "$0")") top=$(realpath "$(dirname "$0")/../../..")
dir=$(realpath -m "${1:?usage: package.sh DIR [FORMAT ARCH VERSION=BINARY...]}")
: "${GO:=go}" "${NFPM:?set it to the command that runs nfpm: see the Makefile}"
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git -C "$top" log -1 --format=%ct)} TZ=UTC LC_ALL=C
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$dir"

# texts BINARY: what is made from the commands, in $work/texts
texts() {
	mkdir -p "$work/texts/man1"
	"$1" manpages "$work/texts/man1"
	gzip -9n "$work"/texts/man1/*
	for shell in bash zsh fish; do "$1" completion "$shell" >"$work/texts/pharos.$shell"; done
}

# parts BINARY ARCH: the list of parts, and their licences, in $work/ARCH
parts() {
	mkdir -p "$work/$2"
	(cd "$top" && "$GO" run ./cmd/pharos/packaging/sbom "$1" "$work/$2")
}

# pack FORMAT ARCH BINARY VERSION: a package, with what texts and parts have made
pack() {
	local stage=$work/stage version=$4
	rm -rf "$stage"
	mkdir "$stage"
	cp -r "$work"/texts/* "$work/$2"/* "$here"/{*.sh,take-over,leave-root,*.service,*.socket,*.conf,nfpm.yaml} "$stage"
	cp "$top/node/status/metrics/grafana/pharos.json" "$stage/grafana.json"
	cp "$top/node/status/metrics/prometheus/alerts.yml" "$stage/alerts.yml"
	cp "$top/cluster/config/pharos.schema.json" "$stage"
	cp "$3" "$stage/pharos"
	find "$stage" -exec touch --date "@$SOURCE_DATE_EPOCH" {} +
	(cd "$stage" && PACKAGE_ARCH=$2 PACKAGE_VERSION=$version $NFPM package --config nfpm.yaml --packager "$1" --target "$dir" >/dev/null)
}

if [ $# -gt 1 ]; then
	format=$2 arch=$3
	shift 3
	texts "${PHAROS:-${1#*=}}"
	parts "${PHAROS:-${1#*=}}" "$arch"
	for one; do pack "$format" "$arch" "${one#*=}" "${one%%=*}"; done
	exit
fi

# The commit comes from git, also where GOFLAGS turns that off.
rm -f "$dir"/pharos[-_]* "$dir"/SHA256SUMS
for arch in amd64 arm64; do
	(cd "$top" && CGO_ENABLED=0 GOOS=linux GOARCH=$arch "$GO" build -buildvcs=auto -trimpath -ldflags '-s -w' -o "$work/pharos-$arch" ./cmd/pharos)
done
own=$work/pharos-$("$GO" env GOHOSTARCH)
[ -e "$own" ] || { own=$work/pharos-own; (cd "$top" && CGO_ENABLED=0 "$GO" build -buildvcs=auto -trimpath -o "$own" ./cmd/pharos); }
version=$(<"$here/../VERSION")
texts "$own"
for arch in amd64 arm64; do
	parts "$work/pharos-$arch" "$arch"
	for format in deb rpm; do pack $format $arch "$work/pharos-$arch" "$version"; done
	(cd "$top" && "$GO" run ./cmd/pharos/packaging/image "$work/pharos-$arch" $arch "$version" "$dir/pharos_${version}_$arch.image.tar")
	cp "$work/$arch/pharos.spdx.json" "$dir/pharos_${version}_$arch.spdx.json"
done
(cd "$dir" && sha256sum pharos* >SHA256SUMS && cat SHA256SUMS)
