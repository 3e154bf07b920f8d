#!/usr/bin/env bash
# demo.sh LAB: what `make lab` shows. It brings a lab up, runs one drill, and says what to try next.
set -euo pipefail
lab=$1 pharos=bin/pharos named= down="make lab-down"
[ "$lab" = anycast ] || named=" --lab $lab" down="$down LAB=$lab"

$pharos lab down --lab "$lab" >/dev/null
$pharos lab up --lab "$lab"
printf '\n%s\n\n' "Killing n2 (SIGKILL) under 500 new connections a second:"
result=0
$pharos drill run node-kill --node n2 --lab "$lab" || result=$?
cat <<END

The lab stays up. Try:
  $pharos lab exec$named n1 -- pharos status
  $pharos lab exec$named n1 -- pharos explain vip web
  $pharos lab exec$named tor1 -- ip route show 198.51.100.1
  $pharos lab exec$named n1 -- pharos drain n3
  $pharos drill run drain --node n2 --held 60$named
  $pharos lab shell$named n2
  $down
END
exit $result
