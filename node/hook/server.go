package hook

import (
	"context"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// The states of a server.
const (
	Up   State = "up"   // it passes the checks of this node
	Down State = "down" // it fails them
)

// Server is a server of a pool.
type Server struct {
	Pool, Name string
	Address    netip.AddrPort // not valid for a unix socket
}

func (e Event) isOfServer() bool { return e.Server != Server{} }

// Subject returns what an event is about: the name of its VIP, or pool/server. No VIP has a slash in its name.
func (e Event) Subject() string {
	if e.isOfServer() {
		return e.Server.Pool + "/" + e.Server.Name
	}
	return e.VIP
}

// serverMessage is the body that a webhook gets for a server.
type serverMessage struct {
	Node    string         `json:"node"`
	Pool    string         `json:"pool"`
	Server  string         `json:"server"`
	Address netip.AddrPort `json:"address"`
	State   State          `json:"state"`
	Before  State          `json:"before,omitempty"`
	Reason  string         `json:"reason"`
	At      time.Time      `json:"at"`
}

// runForServer runs the program for an event of a server.
func (c Config) runForServer(ctx context.Context, e Event) error {
	s := e.Server
	environment := []string{
		"PHAROS_NODE=" + c.Node, "PHAROS_POOL=" + s.Pool, "PHAROS_SERVER=" + s.Name, "PHAROS_SERVER_STATE=" + string(e.State),
		"PHAROS_SERVER_BEFORE=" + string(e.Before), "PHAROS_SERVER_REASON=" + strings.ReplaceAll(e.Reason, "\x00", " "),
	}
	if s.Address.IsValid() {
		environment = append(environment, "PHAROS_SERVER_ADDRESS="+s.Address.Addr().String(), "PHAROS_SERVER_PORT="+strconv.Itoa(int(s.Address.Port())))
	}
	return c.Call(ctx, environment, "SERVER", s.Pool, s.Name, strings.ToUpper(string(e.State)))
}
