package packaging

import _ "embed"

// Unit is the systemd unit of a node. Labs and benchmarks run their nodes under it too.
//
//go:embed pharos.service
var Unit string
