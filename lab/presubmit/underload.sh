#!/usr/bin/env bash
# underload.sh RUNS BUSY COMMAND: runs COMMAND RUNS times, while other processes want all processors for BUSY percent of
# the time. It goes on after a failure, since it is meant to find tests that fail by chance. It fails if any run fails.
set -uo pipefail
runs=${1:-} busy=${2:-} command=${3:-}
if [[ ! $runs =~ ^[1-9][0-9]*$ || ! $busy =~ ^([1-9][0-9]?|100)$ || -z $command ]]; then
	echo "usage: underload.sh RUNS BUSY COMMAND. RUNS is a number from 1, and BUSY is a percentage from 1 to 100." >&2
	exit 2
fi

# burn MS keeps a processor busy for MS milliseconds, or until its input ends.
burn() {
	local end=$((${EPOCHREALTIME//[.,]/} + $1 * 1000))
	while ((${EPOCHREALTIME//[.,]/} < end)) && ! read -r -t 0; do :; done
}

# The load comes in bursts of 50 ms to 2 s, on all processors at once. A steady load would only make the labs wait for
# their turn, while a burst delays a process in the middle of its work.
load() {
	RANDOM=1
	until read -r -t 0; do
		ms=$((50 + RANDOM % 1950))
		for _ in $(seq "$(nproc)"); do burn $ms <&0 & done
		wait
		pause=$((ms * (100 - busy) / busy))
		read -r -t "$((pause / 1000)).$(printf %03d $((pause % 1000)))"
	done
}

# Only this script holds the pipe to the load. So the load ends with the script, even if the script is killed.
exec {pipe}> >(load)

failed=0
for run in $(seq "$runs"); do
	began=$SECONDS result=passed
	bash -c "$command" {pipe}>&- || { result=FAILED failed=$((failed + 1)); }
	echo "run $run of $runs under load: $result in $((SECONDS - began)) s"
done
echo "$failed of $runs runs under load failed"
[ $failed = 0 ]
