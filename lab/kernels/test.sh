#!/usr/bin/env bash
# test.sh DIR: runs the tests of what asks most of the kernel on the kernels that Debian 12 has,
# its own and the one of its backports, each in a virtual machine that needs no KVM. A kernel may
# take a program and refuse what it does, and the one of this machine is as a rule another one.
# Then it runs the package's service under systemd on Debian's newest kernel, and on Linux 6.18.
# fetch.sh has put the kernels into DIR, which also keeps the output of the machines (NAME.log).
set -euo pipefail
cd "$(dirname "$0")/../.."
dir=$(realpath -m "${1:?usage: test.sh DIR}")

# Package, and which of its tests. Those that make a network, or load a program anew each time, are few:
# emulation is slow.
tests='
./proxy/xdp/steer PacketsOfTheTunnel|Famil|Asked|Fragments|TooBig|Probes|Model|LaterConnection/IPv4_to
./proxy/xdp/forward NotForwarded|AnotherNodes|Errors|Model|CountedFlows|LocalServer|HasRoom/limits|ClientsReach/3
./proxy/xdp/attach .
./proxy/loop/uring TestEngine/loop/under_load
./bgp/bfd KernelGoesOn
'

# install_program DESTINATION PROGRAM: a program, with the libraries that it needs.
install_program() {
	local file
	for file in "$2" $(ldd "$2" 2>/dev/null | grep -o '/[^ ]*'); do
		mkdir -p "$1$(dirname "$file")"
		cp -L "$file" "$1$file"
	done
}

# boot NAME ROOT OPTION...: boots a kernel with a copy of the directory ROOT.
boot() {
	local root=$dir/$1-root source modules module
	rm -rf "$root"
	cp -al "$dir/$2" "$root"
	source=$(find "$dir/$1" -type d -regex '.*/lib/modules/[^/]*')
	modules=$root/lib/modules/$(basename "$source")
	mkdir -p "$modules"
	for module in drivers/net/veth net/sched/sch_ingress net/sched/cls_bpf net/bridge/bridge net/802/stp net/llc/llc; do
		cp "$source"/kernel/$module.ko* "$modules/"
	done
	find "$modules" -name '*.xz' -exec xz -d {} + # newer ones are compressed
	(cd "$root" && find . | cpio -o -H newc --quiet --owner 0:0) >"$dir/$1.initrd"
	rm -r "$root"
	# QEMU translates a program again for each address at which it is loaded, so the addresses are not random. It copies single
	# bytes for "rep movsb", which programs use if the processor has ERMS or FSRM. LA57 adds a fifth level of page tables.
	timeout 20m qemu-system-x86_64 -accel tcg,thread=single -m 1500 "${@:3}" -cpu max,-cx16,-erms,-fsrm,-la57 \
		-nographic -no-reboot -net none -kernel "$(find "$dir/$1" -type f -name 'vmlinuz*')" -initrd "$dir/$1.initrd" \
		-append "console=ttyS0 quiet no_timer_check norandmaps panic=-1 rdinit=/init" </dev/null >"$dir/$1.log" 2>&1 || true
	tr -d '\r' <"$dir/$1.log" | sed -n "s/^kernel: /$1: /p"
	grep -q '^kernel: all tests have passed' "$dir/$1.log" || { grep -vE '^ *(=== |--- PASS)' "$dir/$1.log" | tail -n 100; return 1; }
}

rm -rf "$dir/root"
mkdir -p "$dir"/root/{bin,sbin,usr/bin,proc,sys,dev,run,tmp,tests}
cp lab/kernels/init "$dir/root/init"
install_program "$dir/root" /bin/busybox
install_program "$dir/root" "$(command -v ip)"
while read -r package pattern; do
	[ -n "$package" ] || continue
	name=$(tr / - <<<"${package#./}")
	CGO_ENABLED=0 "${GO:-go}" test -c -trimpath -vet=off -ldflags='-s -w' -o "$dir/root/tests/$name" "$package"
	echo "$pattern" >"$dir/root/tests/$name.pattern"
done <<<"$tests"

# Debian 13's systemd, with the package's binary and units. It starts only the journal and the test.
root=$dir/service-root
rm -rf "$root"
mkdir -p "$root"/{usr,etc/systemd/system/pharos.service.d,proc,sys,dev,run,tmp,var/lib,var/tmp}
cp -a "$dir"/systemd/usr/{bin,sbin,lib,lib64} "$root/usr/"
ln -s usr/{bin,sbin,lib,lib64} "$root/"
rm -r "$root"/usr/lib/systemd/{system/*.wants,system-generators} "$root"/usr/lib/*/gconv
cp /bin/busybox "${PHAROS_BIN:-bin/pharos}" "$root/usr/bin/"
cp cmd/pharos/packaging/*.{service,socket} "$root/usr/lib/systemd/system/"
cp lab/kernels/service "$root/init"
printf '%s\n' root:x:0:0::/:/bin/sh pharos:x:999:999::/var/lib/pharos:/bin/false >"$root/etc/passwd"
printf '%s\n' root:x:0: pharos:x:999: >"$root/etc/group"
echo ID=debian >"$root/etc/os-release"
echo 0123456789abcdef0123456789abcdef >"$root/etc/machine-id"
printf '[Service]\nEnvironment=GOMAXPROCS=64\n' >"$root/etc/systemd/system/pharos.service.d/cpus.conf"
cat >"$root/etc/systemd/system/test.service" <<END
[Unit]
Wants=systemd-journald.service
After=systemd-journald.service
[Service]
ExecStart=/init
StandardOutput=file:/dev/console
END

# Two at a time, so each has one thread for its CPUs.
failed=0
boot bookworm root -smp 2 & first=$!
boot backports root -smp 2 || failed=1
wait $first || failed=1
# The clock counts instructions and skips idle time, so a busy host causes no timeout in the node or in systemd.
clock=(-icount shift=0,sleep=off)
boot newest service-root "${clock[@]}" & first=$!
if [ -d "$dir/memlock" ]; then boot memlock service-root "${clock[@]}" || failed=1; fi
wait $first || failed=1
exit $failed
