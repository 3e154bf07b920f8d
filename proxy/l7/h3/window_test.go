package h3

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/testutils/simnet"

	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

const roundTrip = 40 * time.Millisecond

type distant struct{ simnet.PerfectRouter }

func (r *distant) SendPacket(p simnet.Packet) error {
	time.AfterFunc(roundTrip/2, func() { _ = r.PerfectRouter.SendPacket(p) })
	return nil
}

// uploader is a client in virtual time whose uploads never end.
type uploader struct {
	t              *testing.T
	client, server *quic.Conn
	growth         growth
}

func newUploader(t *testing.T, budget *http2.Windows) *uploader {
	public, key, _ := ed25519.GenerateKey(nil)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, InsecureSkipVerify: true}
	network := new(distant)
	attach := func(host byte) *quic.Transport {
		tr := &quic.Transport{Conn: simnet.NewBlockingSimConn(&net.UDPAddr{IP: net.IPv4(192, 0, 2, host), Port: 443}, network)}
		t.Cleanup(func() {
			_ = errors.Join(tr.Close(), tr.Conn.Close())
			time.Sleep(time.Minute)
		})
		return tr
	}
	l, err := attach(1).Listen(config, WithLimits(&quic.Config{}))
	if err != nil {
		t.Fatal(err)
	}
	u := &uploader{t: t, growth: growth{node: budget}}
	if u.client, err = attach(2).Dial(t.Context(), l.Addr(), config, nil); err != nil {
		t.Fatal(err)
	}
	if u.server, err = l.Accept(t.Context()); err != nil {
		t.Fatal(err)
	}
	return u
}

// upload starts a stream, and reads n bytes of it as fast as its window allows. unread counts what the client sends beyond them.
func (u *uploader) upload(n int) (w window, unread *atomic.Int64) {
	unread = new(atomic.Int64)
	out, err := u.client.OpenStream()
	if err != nil {
		u.t.Fatal(err)
	}
	go func() {
		count := func(allowed int) int {
			unread.Add(int64(allowed))
			return allowed
		}
		for b, err := make([]byte, readSize), error(nil); err == nil; {
			_, err = out.WriteWithLimit(b, count)
		}
	}()
	in, err := u.server.AcceptStream(u.t.Context())
	w = newWindow(u.server, &u.growth)
	for b := make([]byte, readSize); n > 0 && err == nil; {
		var got int
		got, err = w.read(in, b[:min(n, len(b))])
		n -= got
		unread.Add(-int64(got))
	}
	if err != nil {
		u.t.Fatal(err)
	}
	return w, unread
}

func TestStreamsThatWaitHoldNoMoreThanWasReservedAndBlockNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2 << 20
		budget := http2.NewWindows(size)
		u := newUploader(t, budget)
		var windows []window
		var unread []*atomic.Int64
		for i := range mostRequests {
			n := 1
			if i < 3 || i == mostRequests-1 { // The first ones use up the budget.
				n = 3 << 20
			}
			w, left := u.upload(n)
			windows, unread = append(windows, w), append(unread, left)
		}
		time.Sleep(100 * roundTrip)
		reserved := 0
		for i, w := range windows {
			if got := int(unread[i].Load()); got > w.size || got < leastWindow/2 {
				t.Errorf("stream %d holds %d bytes, and has reserved %d", i, got, w.size)
			}
			reserved += w.size - leastWindow
			w.release()
		}
		if reserved <= ownGrowth || reserved > ownGrowth+size || budget.Left() != size {
			t.Errorf("the windows have grown by %d bytes, and %d of %d are left afterwards", reserved, budget.Left(), size)
		}
	})
}

// With a fixed window, the upload would take 250 round trips.
func TestTheWindowOfAFastUploadGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := newUploader(t, http2.NewWindows(mostWindow))
		began := time.Now()
		u.upload(16 << 20)
		if rounds := time.Since(began) / roundTrip; rounds > 25 {
			t.Errorf("16 MiB take %d round trips", rounds)
		}
	})
}

func TestAllWindowsFitIntoThatOfTheConnection(t *testing.T) {
	g := growth{node: http2.NewWindows(1 << 40)}
	all, grown := mostUnidirectional*leastWindow, 0
	for range mostRequests {
		size := leastWindow
		for size < mostWindow && g.take(size) {
			size *= 2
		}
		if all += size; size > leastWindow {
			grown++
		}
	}
	if all >= connectionWindow*3/4 || grown < 20 {
		t.Errorf("%d streams have grown, and all hold %d bytes of %d", grown, all, connectionWindow)
	}
}
