#!/bin/sh
# Makes the images that the lab's topologies name, from this machine's own files: no registry and no package archive is
# asked, and it takes seconds. DOCKER_HOST says which engine gets them.
#
#   build.sh node BINARY        pharos:lab, with the static binary, and what a topology's exec lines and a look around need
#   build.sh router [IMAGE]     frr:lab, with the FRR that is installed here (apt-get install frr), or on top of an image of FRR
set -eu
here=$(dirname "$0")
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT

# A file system in which Debian's programs find their libraries.
mkdir -p "$root/usr/bin" "$root/usr/sbin" "$root/usr/lib" "$root/usr/lib64" "$root/usr/local/bin" "$root/etc" "$root/run" "$root/var/lib/pharos"
mkdir -p "$root/var" && mkdir -m 1777 "$root/tmp" "$root/var/tmp"
for dir in bin sbin lib lib64; do ln -s "usr/$dir" "$root/$dir"; done
ln -s /run "$root/var/run"
printf 'root:x:0:0:root:/:/bin/sh\nfrr:x:100:100::/nonexistent:/usr/sbin/nologin\n' >"$root/etc/passwd"
printf 'root:x:0:\nfrr:x:100:\nfrrvty:x:101:frr\n' >"$root/etc/group"

# add copies programs, each with the libraries that it loads.
add() {
	for name; do
		program=$name
		[ -e "$name" ] || program=$(PATH=$PATH:/usr/sbin:/sbin command -v "$name") || { echo "$name is not installed here" >&2; exit 1; }
		for file in "$program" $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*'); do
			mkdir -p "$root/$(dirname "$file")"
			[ -e "$root/$file" ] || cp -L "$file" "$root/$file"
		done
	done
}

# import makes an image of the file system.
import() {
	image=$1 entrypoint=$2
	tar -C "$root" --owner 0 --group 0 -c . | docker import --change "ENTRYPOINT [\"$entrypoint\"]" \
		--change 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin' - "$image" >/dev/null
	echo "made image $image"
}

case "${1:-}" in
node)
	add sh cat ls sleep sha256sum ip ss nft
	cp "$2" "$root/usr/local/bin/pharos"
	import pharos:lab /usr/local/bin/pharos
	;;
router)
	if [ -n "${2:-}" ]; then
		container=$(docker create "$2")
		docker cp "$here/frr-start" "$container:/usr/local/bin/frr-start"
		docker commit --change 'ENTRYPOINT ["/usr/local/bin/frr-start"]' --change 'CMD []' "$container" frr:lab >/dev/null
		docker rm "$container" >/dev/null
		echo "made image frr:lab from $2"
		exit
	fi
	[ -x /usr/lib/frr/zebra ] || { echo "FRR is not installed here: apt-get install frr, or specify an FRR image" >&2; exit 1; }
	add sh cat ls sleep sha256sum env nice mkdir chown chmod renice ip ss vtysh
	# vtysh asks PAM who may use it: in this container, whoever can start it.
	permit=$(find /lib /usr/lib -name pam_permit.so | head -n 1)
	add "$permit"
	mkdir -p "$root/etc/pam.d"
	printf 'auth sufficient pam_permit.so\naccount sufficient pam_permit.so\n' >"$root/etc/pam.d/frr"
	for daemon in zebra staticd bgpd bfdd; do add "/usr/lib/frr/$daemon"; done
	if [ -x /usr/lib/frr/mgmtd ]; then add /usr/lib/frr/mgmtd; fi
	cp "$here/frr-start" "$root/usr/local/bin/frr-start"
	import frr:lab /usr/local/bin/frr-start
	;;
*)
	echo "usage: $0 node BINARY | router [IMAGE]" >&2
	exit 2
	;;
esac
