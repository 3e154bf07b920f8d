#!/usr/bin/env bash
# meanwhile.sh FIRST SECOND [THIRD]: runs the command FIRST, and meanwhile the command SECOND with a low priority, and THIRD
# with a lower one. It fails if one of them fails. Labs wait half of the time, and `make test` gives that time to other work.
set -uo pipefail
(($# == 2 || $# == 3)) || { echo "usage: meanwhile.sh FIRST SECOND [THIRD]" >&2; exit 2; }
first=$1 others=("${@:2}") behind=()
logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

# The kernel may share the processors by session (autogroup, sched(7)). A nice value then counts only within a session,
# so each command gets a session of its own, which has a low priority too. With the nice value 10, it still gets about a
# tenth of a processor beside one busy process. lab/endtoend/beside_test.go recognizes such processes by that value.
nices=(10 17)
for i in "${!others[@]}"; do
	setsid nice -n "${nices[i]}" bash -o pipefail -c '{ echo "$2" >/proc/self/autogroup; } 2>/dev/null
		bash -c "$0" 2>&1 | tee "$1" | sed -u "s/^/meanwhile: /"' "${others[i]}" "$logs/$i" "${nices[i]}" </dev/null &
	behind+=($!)
done
# The terminal's signals do not reach another session.
trap 'kill -- "${behind[@]/#/-}" 2>/dev/null; exit 130' INT TERM HUP

bash -c "$first"
result=$?
for i in "${!others[@]}"; do
	if ! wait "${behind[i]}"; then
		printf '\n%s\n' "The background command failed: ${others[i]}"
		tail -n 100 "$logs/$i"
		result=1
	fi
done
exit $result
