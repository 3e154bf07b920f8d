#!/usr/bin/env bash
# fetch.sh DIR: downloads the kernels for test.sh, unless DIR has the newest ones.
set -euo pipefail
dir=$(realpath -m "${1:?usage: fetch.sh DIR}")
[ "$(uname -m)" = x86_64 ] || { echo "the kernel tests require an x86-64 machine" >&2; exit 1; }

# fetch NAME SUITE [SERIES]: unpacks the newest kernel of a suite in DIR/NAME, or the newest of a series if the suite
# still has one. It uses its own package lists, so that this machine's packages stay as they are.
fetch() {
	local apt=$dir/apt-$2 site package parts
	site=$(apt-get indextargets --format '$(SITE)' 'Created-By: Packages' | grep -m 1 '/debian/*$')
	mkdir -p "$apt/lists/partial" "$apt/cache/archives/partial"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $site $2 main" >"$apt/sources.list"
	local options=(-qq -o Dir::Etc::SourceList="$apt/sources.list" -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$apt/lists"
		-o Dir::Cache="$apt/cache" -o Acquire::Languages=none -o APT::Sandbox::User=root -o Acquire::Check-Valid-Until=false) # a mirror may be behind
	apt-get "${options[@]}" update
	if [ $# = 3 ]; then
		package=$(apt-cache "${options[@]}" pkgnames "linux-image-$3." | sed -n '/-cloud-amd64$/p' | sort -V | tail -n 1)
		[ -n "$package" ] || { echo "$2 no longer has Linux $3"; return; }
	else
		package=$(apt-cache "${options[@]}" depends linux-image-cloud-amd64 | awk '/Depends: linux-image-/ {print $2}')
	fi
	if [ ! -e "$dir/$1/$package" ]; then
		rm -rf "${dir:?}/$1"
		# From Linux 6.19 on, the kernel and its modules are separate packages.
		mapfile -t parts < <(apt-cache "${options[@]}" depends "$package" | awk '/Depends: linux-(binary|modules)-/ {print $2}')
		rm -f "$apt"/*.deb
		(cd "$apt" && apt-get "${options[@]}" download "$package" "${parts[@]}")
		find "$apt" -maxdepth 1 -name '*.deb' -exec dpkg-deb -x {} "$dir/$1" \;
		rm "$apt"/*.deb
		touch "$dir/$1/$package"
	fi
}

fetch bookworm bookworm
fetch backports bookworm-backports
fetch newest trixie-backports
fetch memlock trixie-backports 6.18 # Linux 6.14 to 7.0 count io_uring's rings as locked memory, and 7.3 does not.
"$(dirname "$0")/../images/debian-root.sh" trixie "$dir/systemd" systemd iproute2
