package resolve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// System looks names up as other programs of the machine do: first in the file of host names,
// then at the name servers of resolv.conf(5). It reads both files again after they have changed.
type System struct {
	hosts   watched[hosts]
	servers watched[*dns.ClientConfig]
}

// hostsTTL is how long an answer from the file of host names holds.
const hostsTTL = 5 * time.Second

// NewSystem returns a System with these files, which are /etc/hosts and /etc/resolv.conf.
func NewSystem(hostsFile, resolvConf string) *System {
	return &System{
		hosts: watched[hosts]{path: hostsFile, read: func(text string) (hosts, error) { return parseHosts(text), nil }},
		servers: watched[*dns.ClientConfig]{path: resolvConf, read: func(text string) (*dns.ClientConfig, error) {
			return parseResolvConf(text)
		}},
	}
}

// Look answers a question. It is a [Lookup].
func (s *System) Look(ctx context.Context, q Question) Answer {
	switch q.Type {
	case File:
		return readServers(q.Name)
	case SRV:
		return s.services(ctx, q)
	}
	return s.records(ctx, q)
}

// records returns the records of a name, as they are.
func (s *System) records(ctx context.Context, q Question) Answer {
	if q.Servers != "" {
		config, err := s.chosen(ctx, q)
		if err != nil {
			return Answer{Err: err}
		}
		return search(ctx, config, q)
	}
	// Without the file, or if it cannot be read, name servers may know the name.
	names, _ := s.hosts.get()
	if records, found := names.find(q); found {
		return Answer{Records: records, TTL: hostsTTL}
	}
	config, err := s.servers.get()
	if errors.Is(err, fs.ErrNotExist) {
		config, err = parseResolvConf("") // then a server on this machine is asked (resolv.conf(5))
	}
	if err != nil {
		return Answer{Err: fmt.Errorf("read the name servers: %w", err)}
	}
	return search(ctx, config, q)
}

// search asks for a name, and for those below the search domains, in the order of resolv.conf.
func search(ctx context.Context, config *dns.ClientConfig, q Question) Answer {
	var failed, empty, missing *Answer
	for _, name := range config.NameList(q.Name) {
		answer := ask(ctx, config, name, q)
		switch {
		case answer.Err == nil && len(answer.Records) > 0:
			return answer
		case answer.Err == nil:
			empty = &answer
		case answer.Missing:
			missing = &answer
		default:
			failed = &answer
		}
	}
	// If one of the names got no answer, nobody knows whether it exists.
	return *cmp.Or(failed, empty, missing)
}

// parseResolvConf reads resolv.conf(5).
func parseResolvConf(text string) (*dns.ClientConfig, error) {
	c, err := dns.ClientConfigFromReader(strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	if len(c.Servers) == 0 {
		c.Servers = []string{"127.0.0.1"}
	}
	for i, s := range c.Servers {
		c.Servers[i] = net.JoinHostPort(s, c.Port)
	}
	return c, nil
}

// watched is a file that is read again after it has changed.
type watched[T any] struct {
	path string
	read func(text string) (T, error)

	mu     sync.Mutex
	known  bool
	at     time.Time // when the file was changed
	size   int64
	parsed T
	err    error
}

func (w *watched[T]) get() (T, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	info, err := os.Stat(w.path)
	if err != nil {
		var none T
		w.known = false
		return none, err
	}
	if w.known && info.ModTime().Equal(w.at) && info.Size() == w.size {
		return w.parsed, w.err
	}
	text, err := os.ReadFile(w.path)
	if err != nil {
		var none T
		return none, err
	}
	w.known, w.at, w.size = true, info.ModTime(), info.Size()
	w.parsed, w.err = w.read(string(text))
	return w.parsed, w.err
}
