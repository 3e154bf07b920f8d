#!/usr/bin/env bash
# generate.sh [--check]: writes all generated files. With --check, it fails if that changes one of them.
set -euo pipefail
: "${GO:=go}"
module=github.com/pharos-lb/pharos proto=cluster/api/pharosv1/pharos.proto
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

GOBIN=$work $GO install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
GOBIN=$work $GO install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
PATH=$work:$PATH protoc --go_out=. --go_opt=module=$module --go-grpc_out=. --go-grpc_opt=module=$module $proto
# The generator embeds the old document, so that is replaced only afterwards.
protoc --include_imports --include_source_info --descriptor_set_out=/dev/stdout $proto | $GO run ./cluster/api/rest/openapi >"$work/openapi.json"
cp "$work/openapi.json" cluster/api/rest/openapi.json
$GO run ./lab/presubmit/reference cluster/config cluster/config/everykey cluster/config/CONFIGURATION.md cluster/config/pharos.schema.json
$GO run ./lab/presubmit/reference node/nodefile node/nodefile/testdata/example/pharos.yaml cmd/pharos/docs/node-file.md cmd/pharos/docs/node-file.json
$GO generate ./proxy/xdp/...
lab/confine/syscalls.sh >"$work/syscalls.txt"
cp "$work/syscalls.txt" lab/confine/syscalls.txt

if [ "${1:-}" = --check ] && ! git diff --exit-code --stat -- cluster/api/pharosv1 cluster/api/rest cluster/config/CONFIGURATION.md cluster/config/pharos.schema.json cmd/pharos/docs/node-file.md cmd/pharos/docs/node-file.json proxy/xdp \
	lab/confine/syscalls.txt; then
	echo "generated files differ from their source: commit what \`make generate\` wrote" >&2
	exit 1
fi
