#!/bin/sh
# Runs when the files are gone. The data stays until the package is purged.
set -e
case "$1" in
remove | purge | 0)
	rm -rf /usr/lib/pharos
	rm -f /etc/systemd/system/pharos.service.d/10-upgraded-as-root.conf
	rmdir /etc/systemd/system/pharos.service.d 2>/dev/null || true # it may have other drop-ins
	if [ "$1" = purge ]; then
		if [ -d /var/lib/pharos ]; then
			find /var/lib/pharos -mindepth 1 -delete
			rmdir /var/lib/pharos 2>/dev/null || true # it may be a disk of its own
		fi
		rm -f /etc/pharos/hooks
		rmdir /etc/pharos 2>/dev/null || true # it may have other files
		rm -f /etc/default/pharos-decap /etc/systemd/system/multi-user.target.wants/pharos-decap.service
		if command -v deb-systemd-helper >/dev/null; then deb-systemd-helper purge pharos.service >/dev/null; fi
	fi
	if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
	;;
upgrade | 1)
	# After a rollback to a release whose unit needs root, the handover would leave the node without its hooks and privileges.
	if [ -d /run/systemd/system ] && ! grep -qs '^User=' /usr/lib/systemd/system/pharos.service; then
		rm -f /etc/systemd/system/pharos.service.d/10-upgraded-as-root.conf
		mkdir -p /etc/systemd/system/pharos.service.d
		printf '%s\n' '# Root needs this for files that were given to the user pharos, such as an access log. An upgrade removes it.' \
			'[Service]' CapabilityBoundingSet=CAP_DAC_OVERRIDE >/etc/systemd/system/pharos.service.d/10-rolled-back.conf
		systemctl daemon-reload
		if [ "$(stat -L -c %U /var/lib/pharos)" = pharos ]; then
			echo "This version of Pharos runs as root, so its service is restarted."
			systemctl try-restart pharos.service || echo "It has not started: see journalctl -u pharos" >&2
		fi
		# systemd may not know these any more.
		systemctl stop pharos-programs.socket pharos-programs.service pharos-bpf.socket 2>/dev/null || true
		systemctl reset-failed 'pharos-programs.*' 'pharos-bpf*' 2>/dev/null || true
	fi
	;;
esac
