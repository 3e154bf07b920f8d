package proxy

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go/http3"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/freeport"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/loop/looptest"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// The clients of each turn stay open, so the socket is still in use when the next protocol gets it.
func TestUDPAndHTTP3TakeTurnsOnOnePort(t *testing.T) {
	t.Parallel()
	web := oneHTTPS(t, func(http.ResponseWriter, *http.Request) {})
	at := freeport.Local(t)
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "echo ")
	datagrams := oneListener(UDP, backend.Server{Name: "a", Address: server, Weight: 1})
	web.Listeners[0].Addresses, datagrams.Listeners[0].Addresses = []netip.AddrPort{at}, []netip.AddrPort{at}
	p := start(t, web)

	// The first listener of this configuration prepares the socket for QUIC, and the second one fails.
	failing, taken := web, datagrams.Listeners[0]
	taken.Name, taken.Addresses = "taken", []netip.AddrPort{server}
	failing.Listeners = []Listener{web.Listeners[0], taken}

	for range 2 {
		apply(t, p, datagrams)
		err := p.Apply(t.Context(), filled(failing))
		if err == nil || !strings.Contains(err.Error(), "bind UDP "+server.String()) {
			t.Fatalf("a port that is taken: %v", err)
		}
		c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		_ = c.SetDeadline(time.Now().Add(patience))
		raw, _ := c.SyscallConn()
		_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, 1) })
		if err != nil {
			t.Fatal(err)
		}
		for range 50 {
			_, _ = c.Write([]byte("aa")) // A socket with the options of QUIC would read these two datagrams as one.
			for range 2 {
				b := make([]byte, 100)
				if n, err := c.Read(b); string(b[:n]) != "echo a" {
					t.Fatalf("got %q, %v", b[:n], err)
				}
			}
		}

		apply(t, p, web)
		dropped := p.Status().Datagrams.Dropped
		transport := &http3.Transport{TLSClientConfig: trusting(web)}
		t.Cleanup(func() { _ = transport.Close() })
		for range 50 {
			res, err := (&http.Client{Transport: transport, Timeout: patience}).Get("https://" + at.String())
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
		}
		if n := p.Status().Datagrams.Dropped - dropped; n > 0 {
			t.Fatalf("the removed UDP listener has taken %d packets of QUIC", n)
		}
	}
}

func TestPortZeroIsFreeForTCPAndQUIC(t *testing.T) {
	if !looptest.Isolated(t, "echo 40000 40399 >/proc/sys/net/ipv4/ip_local_port_range") {
		return
	}
	for range 100 {
		proxytest.UDP(t, "127.0.0.1:0", "")
	}
	config := oneHTTPS(t, func(http.ResponseWriter, *http.Request) {})
	p := start(t, config)
	for i := range 50 {
		config.Listeners[0].Name = fmt.Sprint("front", i) // With port 0, another name gets another socket.
		apply(t, p, config)
	}
}

func TestAUDPListenerCannotHaveThePortOfHTTP3(t *testing.T) {
	c := oneHTTPS(t, func(http.ResponseWriter, *http.Request) {})
	c.Listeners[0].Addresses = []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:443")}
	c.Listeners = append(c.Listeners, Listener{Name: "udp", Protocol: UDP, Addresses: c.Listeners[0].Addresses})
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "listeners[1].addresses[0]") {
		t.Errorf("with HTTP/3: %v", err)
	}
	if c.Listeners[0].HTTP3 = false; c.Validate() != nil {
		t.Errorf("without: %v", c.Validate())
	}
}
