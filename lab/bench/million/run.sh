#!/usr/bin/env bash
# run.sh DIR COUNT [FLAG...]: runs "pharos-bench million" with the binaries in DIR. If this machine does not allow enough open
# files, it runs under User-mode Linux, which has its own limit and needs no KVM. That kernel has one CPU and no network. Programs
# run at full speed there, but system calls are slow: trust counts, memory and ratios, but not times.
#
# MEMORY is that machine's size in MB. VM=1 forces it.
set -euo pipefail
bin=$(realpath "${1:?usage: run.sh DIR COUNT [FLAG...]}") count=${2:?usage: run.sh DIR COUNT [FLAG...]}
shift 2
files=$("$bin/pharos-bench" million --count "$count" --descriptors)
if [ -z "${VM:-}" ] && ulimit -n "$files" 2>/dev/null; then
	exec "$bin/pharos-bench" million --count "$count" "$@"
fi

# The kernel maps each page of its programs separately.
if [ "$(cat /proc/sys/vm/max_map_count)" -lt $((count * 4)) ]; then
	echo "$count connections need $files open files, or a virtual machine: raise the limit, or run sysctl vm.max_map_count=$((count * 4))" >&2
	exit 1
fi
# Debian 12's own package is too old for today's CPUs, and lacks the seccomp mode, which makes system calls faster.
"$(dirname "$0")/../../images/debian-root.sh" unstable "$bin/uml" user-mode-linux busybox-static
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$root"/{bin,proc,sys,dev,run,tmp}
cp "$bin/pharos" "$bin/pharos-bench" "$bin/uml/usr/bin/busybox" "$root/bin/"
cat >"$root/init" <<INIT
#!/bin/busybox sh
/bin/busybox --install -s /bin
export PATH=/bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
echo $((files + 1048576)) >/proc/sys/fs/nr_open
echo $((files * 4 + 1048576)) >/proc/sys/fs/file-max
echo $((files * 4 + 1048576)) >/proc/sys/fs/epoll/max_user_watches
echo $((count / 10 + 1000)) >/proc/sys/net/core/netdev_max_backlog
ulimit -n $files
pharos-bench million --count $count ${*@Q}
echo "exit status \$?"
poweroff -f
INIT
chmod +x "$root/init"
(cd "$root" && find . | "$bin/uml/usr/bin/busybox" cpio -o -H newc 2>/dev/null) >"$work/initrd"
# The kernel is a program that needs its own release's C library. It signals its process group when it ends. It takes turns
# with the programs that it runs, which is fastest on one CPU. With the clients and servers, it has three sockets for each connection.
cpu=$(taskset --cpu-list --pid $$ | grep -o '[0-9]*$')
setsid --wait taskset --cpu-list "$cpu" unshare --map-root-user --mount --pid --fork --kill-child sh -ec '
	mkdir -p "$1/proc" "$1/dev" "$1/tmp"
	ln -sfn usr/lib "$1/lib"
	ln -sfn usr/lib64 "$1/lib64"
	mount -t proc proc "$1/proc"
	mount --rbind /dev "$1/dev"
	mount --bind "$2" "$1/tmp"
	chroot "$1" /usr/bin/linux.uml "mem=$3M" "thash_entries=$4" seccomp=on initrd=/tmp/initrd uml_dir=/tmp con=null con0=null,fd:1 quiet rdinit=/init || true
' sh "$bin/uml" "$work" "${MEMORY:-$((1500 + count / 55))}" "$((count * 3))" </dev/null | tee "$work/log"
grep -q '^exit status 0' "$work/log"
