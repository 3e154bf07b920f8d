package portcheck

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/peers"
)

// other is the member n2, behind a firewall that drops packets.
type other struct {
	control, gossipTCP, gossipUDP bool // the open ports
	alive, hangs, leads           bool
	roundTrip                     time.Duration
}

func (other) OtherMembers() []peers.Member {
	return []peers.Member{{Name: "n2", Control: "10.0.2.2:7443"}}
}

func (o other) Live() []peers.Member {
	if o.alive {
		return o.OtherMembers()
	}
	return nil
}

func (o other) leader() (name, address string) {
	if o.leads {
		return "n2", ""
	}
	return "", ""
}

func (o other) AskBuild(context.Context, string) ([]string, error) {
	if o.hangs {
		return nil, errors.New("no answer")
	}
	return nil, nil
}

func TestAClosedPortOfARunningMemberIsNamed(t *testing.T) {
	for name, tt := range map[string]struct {
		other
		want string
	}{
		"all are open":     {other{control: true, gossipTCP: true, gossipUDP: true}, ""},
		"gossip":           {other{control: true}, "n1 on TCP and UDP port 7946 (heartbeats):"},
		"gossip over TCP":  {other{control: true, gossipUDP: true}, "n1 on TCP port 7946"},
		"gossip over UDP":  {other{control: true, gossipTCP: true}, "n1 on UDP port 7946"},
		"control":          {other{gossipTCP: true, gossipUDP: true}, "n1 on TCP port 7443 (Raft and commands):"},
		"it only calls us": {other{alive: true}, "7443 (Raft and commands) or TCP and UDP port 7946"},
		"it only leads":    {other{leads: true}, "7443 (Raft and commands) or TCP and UDP port 7946"},
		"it is dead":       {other{}, ""},
		"it hangs":         {other{control: true, gossipTCP: true, hangs: true, alive: true}, ""},
		"it is far away":   {other{control: true, gossipTCP: true, roundTrip: 140 * time.Millisecond}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var opened atomic.Bool
				answers := func(ctx context.Context, open bool) bool {
					if !open && !opened.Load() {
						<-ctx.Done()
						return false
					}
					<-time.After(tt.roundTrip)
					return true
				}
				c := &Checker{
					Self: "n1", Members: tt.other, Leader: tt.leader, Logger: slog.New(slog.DiscardHandler),
					Gossip: func(_ string, control netip.AddrPort) (netip.AddrPort, func(context.Context) bool) {
						ping := func(ctx context.Context) bool { return answers(ctx, tt.gossipUDP) }
						return netip.AddrPortFrom(control.Addr(), 7946), ping
					},
					dial: func(ctx context.Context, a netip.AddrPort) bool {
						return answers(ctx, a.Port() == 7443 && tt.control || a.Port() == 7946 && tt.gossipTCP)
					},
				}
				go c.Run(t.Context())
				<-time.After(probeTimeout + hastyPause/2)
				if got := c.Warnings(); got != nil {
					t.Errorf("after one round: %q", got)
				}
				<-time.After(5 * time.Second)
				if got := strings.Join(c.Of("n2"), ""); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
					t.Errorf("got %q, want %q", got, tt.want)
				}
				opened.Store(true)
				<-time.After(10 * time.Second)
				if got := c.Warnings(); got != nil {
					t.Errorf("after the port was opened: %q", got)
				}
			})
		})
	}
}
