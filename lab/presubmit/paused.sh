#!/usr/bin/env bash
# paused.sh MS COMMAND...: runs COMMAND, and pauses all of its processes at random moments for up to MS milliseconds.
# A busy host does the same to a virtual machine, but seldom. A test that fails here assumes that no time passes
# between two of its lines. The exit code is that of COMMAND.
set -u
if [[ ! ${1:-} =~ ^[1-9][0-9]{0,3}$ || $# -lt 2 ]]; then
	echo "usage: paused.sh MS COMMAND... MS is the longest pause in milliseconds, from 1 to 9999." >&2
	exit 2
fi
longest=$1
shift

# With job control, COMMAND gets a process group of its own, and does not ignore SIGINT and SIGQUIT.
set -m
"$@" </dev/null &
group=$!
set +m
for signal in INT TERM HUP QUIT; do
	trap "kill -$signal -- -$group" $signal
done

# Nothing is ever written to this pipe. Waiting for it is much cheaper than starting sleep.
exec {silent}<> <(:)
rest() {
	local seconds
	printf -v seconds %d.%03d $(($1 / 1000)) $(($1 % 1000))
	read -r -t "$seconds" -u $silent
}

# Most pauses are short. All together take about a third of the time.
while rest $((RANDOM % longest)); kill -0 $group && kill -STOP -- -$group; do
	rest $((longest * (RANDOM % 101) ** 3 / 1000000))
	kill -CONT -- -$group
done 2>/dev/null
wait $group
