#!/usr/bin/env bash
# deps.sh GROUP: installs what a group of make targets needs, if it is missing. Without root, it says what to install.
set -euo pipefail

have() { for program; do PATH=$PATH:/usr/sbin command -v "$program" >/dev/null || return; done; }
installed() { dpkg -s "$@" >/dev/null 2>&1; }

install() {
	if [ "$(id -u)" != 0 ]; then
		echo "missing Debian packages: run as root: apt-get install $*" >&2
		exit 1
	fi
	echo "installing $*"
	apt-get update -qq
	# Another installation, such as an automatic upgrade, may hold the lock.
	DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -y -qq --no-install-recommends "$@" >/dev/null
}

case $1 in
lab)
	have /usr/lib/frr/bgpd ip nft || install frr iproute2 nftables
	;;
bench)
	have haproxy nginx wrk h2load mmdebstrap && installed php-fpm libnginx-mod-http-modsecurity modsecurity-crs ||
		install haproxy nginx-light libnginx-mod-stream wrk nghttp2-client util-linux mmdebstrap php-fpm \
			libnginx-mod-http-modsecurity modsecurity-crs
	;;
failover)
	have keepalived haproxy bird arping knotd unbound || install keepalived haproxy bird2 iputils-arping knot unbound
	;;
kernels)
	have qemu-system-x86_64 cpio ip xz busybox || install qemu-system-x86 busybox-static cpio iproute2 xz-utils
	;;
generate) # Generated files depend on the versions of their compilers, so these are Debian 12's.
	packages=(protobuf-compiler libprotobuf-dev clang-14 llvm-14 libbpf-dev libc6-dev)
	installed "${packages[@]}" || install "${packages[@]}"
	;;
test)
	packages=(mmdebstrap e2fsprogs iptables gcc libc6-dev bird2 systemd chromium-headless-shell postgresql mariadb-server
		redis-server knot curl apache2-utils openssl haproxy nginx-light libnginx-mod-stream libnginx-mod-http-modsecurity slapd
		postfix ansible-core prometheus rsyslog rsyslog-openssl goaccess rpm php-fpm uwsgi-plugin-python3)
	[ "$(uname -m)" != x86_64 ] || packages+=(user-mode-linux kmod) # Debian has this kernel only for x86.
	docker=(docker.io)
	grep -qs '^12\.' /etc/debian_version || docker+=(docker-cli) # From Debian 13 on, the command has its own package.
	have dockerd && installed "${packages[@]}" || install "${docker[@]}" "${packages[@]}"
	;;
tofu) # OpenTofu runs the manual's Terraform example. Debian lacks it, and conda-forge has it as one static program.
	version=1.11.5 target=$PWD/bin/tofu work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	mkdir -p bin
	if have micromamba && micromamba create -q -y -p "$work/env" --override-channels -c conda-forge opentofu=$version; then
		cp "$work/env/bin/tofu" "$target"
	else
		echo "building OpenTofu $version, which takes ten minutes"
		cd "$("${GO:=go}" mod download -json github.com/opentofu/opentofu@v$version | sed -n 's/^\t"Dir": "\(.*\)",$/\1/p')"
		CGO_ENABLED=0 "${GO:-go}" build -o "$target" ./cmd/tofu
	fi
	;;
*)
	echo "there is no group of dependencies named $1" >&2
	exit 2
	;;
esac
