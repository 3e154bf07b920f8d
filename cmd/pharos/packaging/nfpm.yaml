# What the packages have. package.sh fills the directory that the sources are in, and sets the variables.
name: pharos
arch: ${PACKAGE_ARCH}
version: ${PACKAGE_VERSION}
section: net
priority: optional
maintainer: The Pharos authors (https://github.com/pharos-lb/pharos/issues)
homepage: https://github.com/pharos-lb/pharos
license: Apache-2.0
description: |
  load balancer for nodes that share a virtual IP
  Three or more equal nodes proxy HTTP, TCP and UDP to your servers, and draw
  the traffic of a virtual IP to themselves by BGP or ARP.
recommends: [ca-certificates]
suggests: [nftables] # for drills that drop packets
umask: 0o022
contents:
  - {src: pharos, dst: /usr/bin/pharos, file_info: {mode: 0755}}
  - {src: take-over, dst: /usr/lib/pharos/take-over, file_info: {mode: 0755}}
  - {src: pharos.service, dst: /usr/lib/systemd/system/pharos.service, file_info: {mode: 0644}}
  - {src: pharos-decap.service, dst: /usr/lib/systemd/system/pharos-decap.service, file_info: {mode: 0644}}
  - {src: pharos-programs.socket, dst: /usr/lib/systemd/system/pharos-programs.socket, file_info: {mode: 0644}}
  - {src: pharos-programs.service, dst: /usr/lib/systemd/system/pharos-programs.service, file_info: {mode: 0644}}
  - {src: pharos-bpf.socket, dst: /usr/lib/systemd/system/pharos-bpf.socket, file_info: {mode: 0644}}
  - {src: pharos-bpf@.service, dst: /usr/lib/systemd/system/pharos-bpf@.service, file_info: {mode: 0644}}
  - {src: root.conf, dst: /usr/lib/pharos/root.conf, file_info: {mode: 0644}}
  - {src: leave-root, dst: /usr/lib/pharos/leave-root, file_info: {mode: 0755}}
  - {dst: /etc/pharos, type: dir, file_info: {mode: 0755}}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/pharos.conf, type: "config|noreplace", packager: deb, file_info: {mode: 0644}}
  - {src: "man1/*.gz", dst: /usr/share/man/man1/, file_info: {mode: 0644}}
  - {src: pharos.bash, dst: /usr/share/bash-completion/completions/pharos, file_info: {mode: 0644}}
  - {src: pharos.fish, dst: /usr/share/fish/vendor_completions.d/pharos.fish, file_info: {mode: 0644}}
  - {src: pharos.zsh, dst: /usr/share/zsh/vendor-completions/_pharos, packager: deb, file_info: {mode: 0644}}
  - {src: pharos.zsh, dst: /usr/share/zsh/site-functions/_pharos, packager: rpm, file_info: {mode: 0644}}
  - {src: grafana.json, dst: /usr/share/pharos/grafana.json, file_info: {mode: 0644}}
  - {src: alerts.yml, dst: /usr/share/pharos/alerts.yml, file_info: {mode: 0644}}
  - {src: pharos.schema.json, dst: /usr/share/pharos/pharos.schema.json, file_info: {mode: 0644}}
  - {src: copyright, dst: /usr/share/doc/pharos/copyright, file_info: {mode: 0644}}
  - {src: pharos.spdx.json, dst: /usr/share/doc/pharos/pharos.spdx.json, file_info: {mode: 0644}}
  - {dst: /usr/lib/pharos, type: dir, file_info: {mode: 0755}}
  - {dst: /usr/share/pharos, type: dir, file_info: {mode: 0755}}
  - {dst: /usr/share/doc/pharos, type: dir, file_info: {mode: 0755}}
scripts:
  preinstall: preinstall.sh
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
deb: {compression: zstd}
rpm: {compression: zstd, buildhost: localhost, summary: load balancer for nodes that share a virtual IP}
