package bench

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"
)

// This file has the load, the servers and the settings of the cases with UDP. HAProxy does not forward UDP.

// firstUDPPort is the port of the first UDP listener. The others follow it.
const firstUDPPort = 5300

// datagrams is a load of UDP clients. Each sends its next datagram when the last one has come back.
type datagrams struct {
	clients int
	ports   int  // The clients are spread over this many listeners.
	queries bool // Each datagram comes from a new port, as a DNS query does, and its flow ends with the answer.
}

func (u datagrams) run(ctx context.Context, b *box, _ string, d time.Duration) (Sample, error) {
	conns := make([]*net.UDPConn, u.clients)
	hangUp := func(client int) {
		if c := conns[client]; c != nil {
			_ = c.Close()
			conns[client] = nil
		}
	}
	defer func() {
		for client := range conns {
			hangUp(client)
		}
	}()
	vip := netip.MustParseAddr(b.vip)
	return b.repeat(ctx, d, u.clients, func(_ context.Context, client int) (err error) {
		if conns[client] == nil {
			to := netip.AddrPortFrom(vip, uint16(firstUDPPort+client%u.ports))
			if conns[client], err = net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(to)); err != nil {
				return err
			}
		}
		if err = echoed(conns[client], client); err != nil || u.queries {
			hangUp(client)
		}
		return err
	})
}

// echoed sends 100 bytes, and checks that the same bytes come back.
func echoed(c *net.UDPConn, client int) error {
	sent, got := [100]byte{byte(client)}, [128]byte{}
	if _, err := c.Write(sent[:]); err != nil {
		return err
	}
	// A lost datagram must count as failed before the turn ends.
	_ = c.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
	n, err := c.Read(got[:])
	if err == nil && !bytes.Equal(got[:n], sent[:]) {
		return fmt.Errorf("client %d got a wrong answer", client)
	}
	return err
}

// udpServers starts servers that send each datagram back.
func (b *box) udpServers() error {
	for _, port := range backends {
		c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			return err
		}
		b.stop = append(b.stop, func() { _ = c.Close() })
		go func() {
			for buffer := make([]byte, 2048); ; {
				n, from, err := c.ReadFromUDPAddrPort(buffer)
				if err != nil {
					return
				}
				_, _ = c.WriteToUDPAddrPort(buffer[:n], from)
			}
		}()
	}
	return nil
}

// udpListeners returns the UDP listeners of a case, as each proxy writes them. Other cases have none.
func (b *box) udpListeners(c benchCase) (pharos, nginx string) {
	u, _ := c.load.(datagrams)
	if u.queries {
		pharos, nginx = ", datagrams: {responses: 1}", " proxy_responses 1;"
	}
	var p, n strings.Builder
	for port := firstUDPPort; port < firstUDPPort+u.ports; port++ {
		fmt.Fprintf(&p, "  - {name: udp%[1]d, vip: bench, port: %[1]d, protocol: udp, pool: t%[2]s}\n", port, pharos)
		fmt.Fprintf(&n, "  server { listen %s:%d udp reuseport; proxy_pass t;%s }\n", b.vip, port, nginx)
	}
	return p.String(), n.String()
}
