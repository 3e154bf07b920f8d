#!/bin/sh
# Runs before the files go. The node withdraws its VIPs, and lets what is in flight end.
set -e
case "$1" in
remove | 0)
	# Without its file, a service that does not run is unknown, and could not be stopped.
	for unit in pharos.service pharos-decap.service pharos-programs.socket pharos-bpf.socket; do
		if [ -d /run/systemd/system ] && [ "$(systemctl show --value --property=ActiveState $unit)" != inactive ]; then
			systemctl stop $unit
		fi
	done
	;;
esac
if [ "$1" = 0 ] && command -v systemctl >/dev/null; then systemctl --quiet --no-reload disable pharos.service pharos-decap.service; fi
