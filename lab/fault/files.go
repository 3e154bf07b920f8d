package fault

import (
	"fmt"
	"strings"
)

// FullDisk returns a script that fills the disk of a directory.
func FullDisk(dir string) Script {
	file := quote(strings.TrimSuffix(dir, "/") + "/pharos-drill-fills-this-disk")
	return Script{
		// fallocate takes most of the space at once, so that the disks of several nodes become full together. If it
		// cannot, dd writes all of it. The last command also takes space that was freed meanwhile.
		Break: "(fallocate -l $(($(stat -f -c '%a * %S' " + quote(dir) + ") - 1048576)) " + file + ") 2>/dev/null || :\n" +
			"dd if=/dev/zero bs=1M oflag=append conv=notrunc of=" + file + " 2>/dev/null || :\n" +
			"dd if=/dev/zero bs=4k oflag=append conv=notrunc of=" + file + " 2>/dev/null || :\n[ -s " + file + " ]",
		Revert: "rm -f " + file,
	}
}

// quote quotes a text as one word for a shell.
func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// ExpiredCertificate returns a script that lets the certificate of the node in a directory
// expire, by which other members identify it. The script replaces the certificate by one that
// is valid for a second. To prevent its renewal, it creates a directory that the node looks
// for. It also ends the connections of the control port, since existing ones would go on.
// When the directory is removed, the node renews the certificate by itself.
func ExpiredCertificate(binary, dir string, control uint16) Script {
	dir = strings.TrimSuffix(dir, "/")
	return Script{
		Break: securityOf(dir) + fmt.Sprintf(`set -e
umask 077
%s drill certificate --dir %s --life 1s >"$d/node.crt.ends"
mkdir "$d/node.crt.new" "$d/node.crt.new/pharos-drill"
chown --reference="$d" "$d/node.crt.ends" "$d/node.crt.new"
mv "$d/node.crt.ends" "$d/node.crt"
sleep 1.1
ss -K state connected '( sport = :%d or dport = :%d )' >/dev/null`, quote(binary), quote(dir), control, control),
		Revert: AllowRenewal(dir),
	}
}

// AllowRenewal returns the script that reverts ExpiredCertificate.
func AllowRenewal(dir string) string {
	return securityOf(dir) + `rm -f "$d/node.crt.ends"
[ ! -d "$d/node.crt.new" ] || rm -r "$d/node.crt.new"`
}

// securityOf returns a line of a script that sets $d to the directory of a node's certificate.
func securityOf(dir string) string { return "d=" + quote(dir+"/security") + "\n" }
