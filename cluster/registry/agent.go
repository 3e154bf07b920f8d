package registry

import "time"

// Agent is a program beside each server, by which the server says how much work it wants. Each node connects to it, and
// reads one line with the words of HAProxy's agent-check. 75% or weight:3 sets the server's weight, and maxconn:30 its max_requests. drain
// leaves it only its sessions, and maint takes it out; ready ends both. down, fail or stopped takes it out until up.
// What a line does not name stays as it is, also while the agent does not answer. A node forgets it when it restarts.
// An agent cannot bring back a server that its health check or an operator has taken out.
type Agent struct {
	// Port is where the agent listens. Its address is that of the server's health check.
	Port     uint16        `json:"port" required:"true" range:"1..65535"`
	Interval time.Duration `json:"interval" default:"2s" range:"50ms..1h"` // also the timeout, up to 10s
	Send     string        `json:"send" max:"4096"`                        // text that the agent gets first; in double quotes, \n ends a line
}
