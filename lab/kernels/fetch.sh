#!/usr/bin/env bash
# fetch.sh DIR: downloads the kernels for test.sh, unless DIR has the newest ones.
set -euo pipefail
dir=$(realpath -m "${1:?usage: fetch.sh DIR}")
[ "$(uname -m)" = x86_64 ] || { echo "the kernel tests require an x86-64 machine" >&2; exit 1; }

# fetch NAME SUITE: the newest kernel of a suite, unpacked in DIR/NAME. It asks for lists of its
# own, so that this machine's packages stay as they are.
fetch() {
	local apt=$dir/apt-$1 site package
	site=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' | grep -m 1 '/debian/*$')
	mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $site $2 main" >"$apt/sources.list"
	local options=(-qq -o Dir::Etc::SourceList="$apt/sources.list" -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$apt/lists"
		-o Dir::Cache="$apt/cache" -o Acquire::Languages=none -o APT::Sandbox::User=root -o Acquire::Check-Valid-Until=false) # a mirror may be behind
	apt-get "${options[@]}" update
	package=$(apt-cache "${options[@]}" depends linux-image-cloud-amd64 | awk '/Depends:/ {print $2; exit}')
	if [ ! -e "$dir/$1/$package" ]; then
		rm -rf "${dir:?}/$1"
		(cd "$apt" && apt-get "${options[@]}" download "$package")
		dpkg-deb -x "$apt"/linux-image-*.deb "$dir/$1"
		rm "$apt"/linux-image-*.deb
		touch "$dir/$1/$package"
	fi
}

fetch bookworm bookworm
fetch backports bookworm-backports
