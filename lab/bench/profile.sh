#!/usr/bin/env bash
# Records cmd/pharos/default.pgo from a build that has no profile. `make profile` runs it.
set -euo pipefail
: "${GO:=go}"
# These cases stand for common traffic, and for changes of a large configuration.
cases='^((http|https|http2|http3|tcp|tcp-tls)-small|http-(cookie|connect|fields|gzip|cache|files|robots)|https-(connect|resumed).*|http3-(16k|connect)|grpc-unary|(apply|change|status|get|rest)-10000-servers)$'
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

$GO build -o "$work/pharos" ./cmd/pharos
chmod 1777 "$work" # The nodes write their profiles as the unit's user.
PHAROS_CPU_PROFILES=$work bin/pharos-bench proxy --pharos "$work/pharos" --beside "$work/pharos" --rounds 1 --duration 5s --case "$cases"
# The time in system calls would make all other code look unimportant.
(cd "$work" && $GO tool pprof -proto -symbolize=none -ignore Syscall6 pharos ./*.pprof >merged)
cp "$work/merged" cmd/pharos/default.pgo
