#!/bin/sh
# Runs before the files of this version are unpacked.
set -e
case "$1" in
install | upgrade | 1 | 2) ;;
*) exit 0 ;;
esac
if ! getent passwd pharos >/dev/null; then
	if command -v systemd-sysusers >/dev/null; then
		echo 'u pharos - "Pharos load balancer" /var/lib/pharos' | systemd-sysusers -
	else
		useradd --system --user-group --no-create-home --home-dir /var/lib/pharos --shell /usr/sbin/nologin pharos
	fi
fi
rm -f /etc/systemd/system/pharos.service.d/10-rolled-back.conf
# A node that ran as root stays root, also after a crash, until leave-root has found that nothing needs it. A unit with
# another user would give that user the data directory at the next reload, under the running process.
data=/var/lib/pharos unit=/usr/lib/systemd/system/pharos.service
if [ "$(stat -L -c %u $data 2>/dev/null)" = 0 ] && { [ -e $unit ] || [ -d $data/raft ]; } && ! grep -qs '^User=' $unit; then
	mkdir -p /etc/systemd/system/pharos.service.d
	ln -sf /usr/lib/pharos/root.conf /etc/systemd/system/pharos.service.d/10-upgraded-as-root.conf
fi
case "$1" in
upgrade | 2) # dpkg says what it does, rpm how many versions of the package there will be
	# If this version does not start, take-over brings the one before back.
	mkdir -p /usr/lib/pharos
	rm -f /usr/lib/pharos/refused /usr/lib/pharos/previous
	if [ -e /usr/bin/pharos ]; then # who has removed it by hand installs the package to have it again
		ln -f /usr/bin/pharos /usr/lib/pharos/previous
	fi
	;;
esac
