#!/bin/sh
# Unpacks packages of another release of Debian into a folder. Nothing is installed on this machine. Takes half a minute; a
# folder that is there already stays as it is.
#
#   debian-root.sh SUITE DIR [PACKAGE...]    SUITE: trixie, or unstable for the newest
#
# Without packages, it unpacks FRR and BIRD, for `pharos lab up --router-from DIR`. With VARIANT=apt, the packages are
# also configured, so that more can be installed there.
set -eu
usage="usage: debian-root.sh SUITE DIR [PACKAGE...]"
suite=${1:?$usage} dir=${2:?$usage}
shift 2
if [ $# = 0 ]; then set -- frr libpam-modules bird3; fi
if [ -d "$dir/usr" ]; then exit; fi
command -v mmdebstrap >/dev/null || { echo "mmdebstrap is not installed: apt-get install mmdebstrap" >&2; exit 1; }
# The archive that this machine itself installs from.
mirror=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' | grep -m 1 '/debian/*$') || mirror=http://deb.debian.org/debian
trap 'rm -rf "$dir.new" "$dir.log"' EXIT
rm -rf "$dir.new"
mkdir -p "$(dirname "$dir")"
# Only a lab runs it: a copy of the archive that is older than its own date of expiry will do.
if ! mmdebstrap --variant="${VARIANT:-extract}" --aptopt='Acquire::Check-Valid-Until "false"' --include="$(IFS=,; echo "$*")" \
	"$suite" "$dir.new" "deb $mirror $suite main" >"$dir.log" 2>&1; then
	echo "$* of Debian's $suite cannot be unpacked from $mirror:" >&2
	tail -n 5 "$dir.log" >&2
	exit 1
fi
mv "$dir.new" "$dir"
echo "unpacked $* of Debian's $suite into $dir"
