package retired

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// question is what a process is asked. It has one connection of its own.
type question struct {
	// Cut makes the process close all its connections. The answer has what was in flight then.
	Cut bool `json:"cut,omitempty"`
	// Settle makes the process close its idle HTTP connections before it answers.
	Settle bool `json:"settle,omitempty"`
	// Census asks for a list of connections. A process of a release without it only counts them.
	Census *census.Query `json:"census,omitempty"`
	// Continued has UDP flows whose clients now have a flow in the asking process too. They count only there from now on.
	Continued []proxy.Flow `json:"continued,omitempty"`
	// CutIn announces a Cut after this time, so that the process does not close all connections at once then.
	CutIn time.Duration `json:"cut_in,omitempty"`
}

// askLimit is how long a question and its answer may take.
const askLimit = 2 * time.Second

// censusLimit is how long a list of connections may take. After that, their number still reaches the operator in time.
const censusLimit = askLimit * 3 / 4

// Proxy lists the methods of proxy.Proxy that an Answerer uses.
type Proxy interface {
	Status() proxy.Status
	Settle()
	Supersede([]proxy.Flow) map[proxy.Destination]int
	Hasten(context.Context)
	Tapered() int
	Connections(context.Context, census.Query) (census.Result, error)
}

// Answerer answers the questions of the node's other processes.
type Answerer struct {
	listener *net.UnixListener
	proxy    Proxy
	cut      context.Context
	cutNow   context.CancelFunc
}

// Listen opens this process's socket.
func Listen(p Proxy) (*Answerer, error) {
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "@pharos-" + rand.Text(), Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("listen for the node's other processes: %w", err)
	}
	a := &Answerer{listener: l, proxy: p}
	a.cut, a.cutNow = context.WithCancel(context.Background())
	return a, nil
}

// Process returns how other processes find this one.
func (a *Answerer) Process() Process {
	return Process{Pid: os.Getpid(), Socket: a.listener.Addr().String()}
}

// Cut returns a context that ends when this process has to close its connections.
func (a *Answerer) Cut() context.Context { return a.cut }

// acceptPause is the wait after a failed accept, which is mostly for lack of descriptors.
const acceptPause = 50 * time.Millisecond

// Run answers until ctx ends, and closes the socket.
func (a *Answerer) Run(ctx context.Context) error {
	context.AfterFunc(ctx, func() { _ = a.listener.Close() })
	var answering sync.WaitGroup
	defer answering.Wait()
	for {
		conn, err := a.listener.AcceptUnix()
		switch {
		case err == nil:
			answering.Go(func() { a.answer(ctx, conn) })
		case errors.Is(err, net.ErrClosed):
			return nil
		default:
			time.Sleep(acceptPause)
		}
	}
}

func (a *Answerer) answer(ctx context.Context, conn *net.UnixConn) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(askLimit))
	var q question
	// An abstract socket has no permissions (unix(7)).
	if peer, err := PeerOf(conn); err != nil || int(peer.Uid) != os.Geteuid() || json.NewDecoder(conn).Decode(&q) != nil {
		return
	}
	if q.Settle {
		a.proxy.Settle()
	}
	work := workOf(a.proxy.Status())
	work.remove(a.proxy.Supersede(q.Continued))
	work.Tapered = a.proxy.Tapered()
	if q.Census != nil && q.Census.Limit > 0 {
		ctx, cancel := context.WithTimeout(a.cut, censusLimit)
		defer cancel()
		if r, err := a.proxy.Connections(ctx, *q.Census); err == nil {
			work.Census = &r
		}
	}
	_ = json.NewEncoder(conn).Encode(work) // Without an answer, the other process counts the sockets.
	if q.Cut {
		a.cutNow()
	}
	if q.CutIn > 0 {
		ctx, cancel := context.WithTimeout(ctx, q.CutIn)
		defer cancel()
		a.proxy.Hasten(ctx)
	}
}

// PeerOf returns the process and the user at the other end of a connection.
func PeerOf(conn *net.UnixConn) (peer *unix.Ucred, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	controlErr := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return peer, errors.Join(controlErr, err)
}
