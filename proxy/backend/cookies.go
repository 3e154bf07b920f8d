package backend

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/proxy/policy/sticky"
)

// cookieCodecs makes the cookie codecs of the pools with persistence, by pool name. It reuses the present codec if
// the pool's settings and the keys have not changed.
func (u *Updater) cookieCodecs(pools []Config, keys []sticky.Key) (map[string]*sticky.Codec, error) {
	sameKeys := slices.Equal(u.cookieKeys, keys)
	all := make(map[string]*sticky.Codec)
	for _, c := range pools {
		if c.Persistence == nil {
			continue
		}
		if s := u.predecessor(&c); sameKeys && s != nil && s.config.Persistence != nil && *s.config.Persistence == *c.Persistence {
			all[c.Name] = s.pool.Sessions.CookieCodec()
			continue
		}
		codec, err := sticky.New(*c.Persistence, c.Name, keys, u.nonces.fill)
		if err != nil {
			return nil, fmt.Errorf("pool %s: persistence: %w", c.Name, err)
		}
		all[c.Name] = codec
	}
	return all, nil
}

// nonces provides random bytes from the system. It reads many at a time, since
// a system call would cost more than the rest of making a cookie. Each
// CPU has its own stock, so that event loops need no lock.
type nonces struct{ stocks sync.Pool }

type stock struct {
	bytes [1020]byte // 85 nonces
	left  int        // unused bytes, at the end of bytes
}

// fill fills b, which must be short (some tens of bytes), with random bytes
// that are used only once.
func (n *nonces) fill(b []byte) {
	s, ok := n.stocks.Get().(*stock)
	if !ok {
		s = new(stock)
	}
	if s.left < len(b) {
		_, _ = rand.Read(s.bytes[:]) // never returns an error: crypto/rand ends the program instead
		s.left = len(s.bytes)
	}
	copy(b, s.bytes[len(s.bytes)-s.left:])
	s.left -= len(b)
	n.stocks.Put(s)
}
