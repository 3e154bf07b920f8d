#!/usr/bin/env bash
# run.sh DIR COUNT [FLAG...]: runs "pharos-bench million" with the binaries in DIR. If this machine does not allow enough open
# files, it runs in a virtual machine without a network, whose kernel has its own limit. Under emulation, trust counts,
# memory and ratios, but not times.
#
# KERNEL is that machine's vmlinuz; default: the newer one of "make test-kernels". MEMORY is its size in MB. VM=1 forces it.
# KVM=1 uses KVM instead of emulation. That is not automatic, since a nested machine may have /dev/kvm and yet hang with it.
set -euo pipefail
bin=$(realpath "${1:?usage: run.sh DIR COUNT [FLAG...]}") count=${2:?usage: run.sh DIR COUNT [FLAG...]}
shift 2
files=$("$bin/pharos-bench" million --count "$count" --descriptors)
if [ -z "${VM:-}" ] && ulimit -n "$files" 2>/dev/null; then
	exec "$bin/pharos-bench" million --count "$count" "$@"
fi

kernels=("$bin"/kernels/backports/boot/vmlinuz-*)
kernel=${KERNEL:-${kernels[0]}}
if [ ! -e "$kernel" ] || ! hash qemu-system-x86_64 busybox cpio; then
	echo "$count connections need $files open files: raise the limit, or run make test-kernels once for a virtual machine" >&2
	exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$root"/{bin,proc,sys,dev,run,tmp}
cp "$bin/pharos" "$bin/pharos-bench" "$(command -v busybox)" "$root/bin/"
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
ulimit -n $files
pharos-bench million --count $count ${*@Q}
echo "exit status \$?"
reboot -f
INIT
chmod +x "$root/init"
(cd "$root" && find . | cpio -o -H newc --quiet) >"$work/initrd"
# lab/kernels/test.sh has the reasons for the emulated CPU's flags. With CX16, Linux 6.12 can crash under QEMU 7.2.
machine=(-accel tcg,thread=multi -cpu max,-cx16,-erms,-fsrm,-la57)
[ -z "${KVM:-}" ] || machine=(-accel kvm -cpu host)
qemu-system-x86_64 "${machine[@]}" -m "${MEMORY:-$((1500 + count / 55))}" -smp "$(nproc)" -nographic -no-reboot -net none \
	-kernel "$kernel" -initrd "$work/initrd" \
	-append "console=ttyS0 quiet no_timer_check norandmaps mitigations=off panic=-1 rdinit=/init" </dev/null | tee "$work/log"
grep -q '^exit status 0' "$work/log"
