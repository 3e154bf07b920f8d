#!/usr/bin/env bash
# Prints syscalls.txt: the system calls with their numbers from golang.org/x/sys, and their groups from systemd.
set -euo pipefail
sys=$("${GO:-go}" list -m -f '{{.Dir}}' golang.org/x/sys)/unix
systemd-analyze syscall-filter --no-pager 2>/dev/null | awk '
	function groups(member,   list, n, i, all) {
		n = split(parents[member], list, " ")
		for (i = 1; i <= n; i++) all = all " " list[i] groups(list[i])
		return all
	}
	FILENAME ~ /amd64.go$/ && $1 ~ /^SYS_/ { name = tolower(substr($1, 5)); names[name]; amd64[name] = $3 }
	FILENAME ~ /arm64.go$/ && $1 ~ /^SYS_/ {
		name = tolower(substr($1, 5)); sub(/^fstatat$/, "newfstatat", name); names[name]; arm64[name] = $3
	}
	FILENAME ~ /\.go$/ { next }
	/^@/ { group = $1 }
	/^#/ { group = "" }
	/^ +[@a-z_]/ && group != "" && group != "@known" { parents[$1] = parents[$1] " " group }
	END { for (name in names) print name, (name in amd64 ? amd64[name] : "-"), (name in arm64 ? arm64[name] : "-"), "@all" groups(name) }
' "$sys"/zsysnum_linux_{amd64,arm64}.go - | LC_ALL=C sort
