package check

import "github.com/pharos-lb/pharos/proxy/pool"

// unmadeError means that the node lacks descriptors, memory or ports for a check, which says nothing
// about the server.
type unmadeError struct{ error }

// failed returns the failure of a step that needs a new socket or process. cause decides whether
// the node itself is to blame, as it does for the connections of clients.
func failed(step, why string, cause error) error {
	if pool.Unconnected(cause) == pool.Cancelled {
		return unmadeError{&failure{step, why}}
	}
	return &failure{step, why}
}
