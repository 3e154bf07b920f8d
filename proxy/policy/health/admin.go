package health

// Admin is the administrative state of a server. The operator sets it, and it
// takes precedence over the observed health.
type Admin string

// The administrative states.
const (
	InService   Admin = ""            // gets requests while it is healthy
	Draining    Admin = "draining"    // gets no new requests except those of persistent sessions; is checked
	Maintenance Admin = "maintenance" // gets no requests and is not checked
)

// Status returns the status that is shown to operators, in capitals. It is the
// administrative state if one is set, and otherwise the health. A server that
// waits for its first check is shown as UNHEALTHY, since it gets no requests.
func (a Admin) Status(healthy bool) string {
	switch {
	case a == Draining:
		return "DRAINING"
	case a == Maintenance:
		return "MAINTENANCE"
	case healthy:
		return "HEALTHY"
	}
	return "UNHEALTHY"
}
