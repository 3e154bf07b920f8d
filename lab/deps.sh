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
	have /usr/lib/frr/bgpd ip nft mount sysctl || install frr iproute2 nftables mount procps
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
	lab/kernels/fetch.sh bin/kernels
	;;
go) # Tests build programs themselves: pebble, which is a tool in go.mod, and the previous release.
	"${GO:=go}" mod download
	"$GO" list -m all >/dev/null # The SBOM asks for this list, which also has modules that no package imports.
	previous=$(sed -n 's/^const previousRelease = "\(.*\)"$/\1/p' lab/endtoend/release_test.go)
	if git cat-file -e "${previous:?}" 2>/dev/null; then # A shallow clone lacks that commit.
		work=$(mktemp -d)
		trap 'rm -rf "$work"' EXIT
		git archive "$previous" go.mod go.sum | tar -x -C "$work"
		"$GO" -C "$work" mod download
	fi
	;;
generate) # Generated files depend on the versions of their compilers, so these are Debian 12's.
	packages=(protobuf-compiler libprotobuf-dev clang-14 llvm-14 libbpf-dev libc6-dev systemd)
	installed "${packages[@]}" || install "${packages[@]}"
	;;
test)
	packages=(mmdebstrap e2fsprogs iptables gcc libc6-dev bird2 systemd chromium-headless-shell postgresql mariadb-server
		redis-server knot curl apache2-utils openssl haproxy nginx-light libnginx-mod-stream libnginx-mod-http-modsecurity slapd
		postfix ansible-core prometheus rsyslog rsyslog-openssl goaccess rpm acl php-fpm uwsgi-plugin-python3 ngtcp2-client ufw dbus)
	[ "$(uname -m)" != x86_64 ] || packages+=(user-mode-linux kmod) # Debian has this kernel only for x86.
	if ! installed firewalld; then # The tests run it in namespaces. It must not filter this machine.
		[ "$(id -u)" != 0 ] || { mkdir -p /etc/systemd/system && ln -sf /dev/null /etc/systemd/system/firewalld.service; }
		install firewalld
	fi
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
kubernetes) # Debian lacks Kubernetes' servers. The etcd of Debian 12 and of conda-forge is too old for them.
	version=1.34.3 programs=(kube-apiserver kube-controller-manager kube-proxy kubectl) target=$PWD/bin/kubernetes
	have mmdebstrap || install mmdebstrap
	mkdir -p bin
	work=$(mktemp -d "$target.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	mkdir "$work/bin"
	lab/images/debian-root.sh trixie "$work/debian" etcd-server etcd-client >/dev/null
	cp "$work"/debian/usr/bin/{etcd,etcdctl} "$work/bin"
	if have micromamba && micromamba create -q -y -p "$work/env" --override-channels -c conda-forge kubernetes-{server,node,client}=$version; then
		cp "${programs[@]/#/$work/env/bin/}" "$work/bin"
	else
		echo "building Kubernetes $version, which takes twenty minutes"
		cd "$work"
		"${GO:=go}" mod init programs
		# Kubernetes' module takes its libraries from a directory that only its repository has.
		sed -n "s,^\t\(k8s.io/[a-z-]*\) => ./staging/.*,replace \1 => \1 v0.${version#1.},p" \
			"$("$GO" list -m -f '{{.GoMod}}' k8s.io/kubernetes@v$version)" >>go.mod
		"$GO" mod edit -require k8s.io/kubernetes@v$version
		CGO_ENABLED=0 "$GO" build -mod=mod -ldflags "-s -w -X k8s.io/component-base/version.gitVersion=v$version" -o bin/ "${programs[@]/#/k8s.io/kubernetes/cmd/}"
	fi
	rm -rf "$target"
	mv "$work/bin" "$target"
	;;
*)
	echo "there is no group of dependencies named $1" >&2
	exit 2
	;;
esac
