package handover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/node/retired"
)

// Request asks the node on this machine to hand over to a new process.
type Request struct {
	// Binary is the absolute path of the program to start. If it is empty, the node starts
	// the file that it was started from itself, which may have a new version by now.
	Binary string `json:"binary,omitempty"`
	// StartTimeout is how long the new process may take until it is ready to take over. 0
	// means DefaultStartTimeout.
	StartTimeout time.Duration `json:"start_timeout,omitempty"`
}

// DefaultStartTimeout is much longer than a normal start, which takes a few seconds for the
// first health checks.
const DefaultStartTimeout = 30 * time.Second

// Answer is the result of a Request.
type Answer struct {
	Version string        `json:"version,omitempty"` // version of the new process's software
	Pid     int           `json:"pid,omitempty"`
	Took    time.Duration `json:"took,omitempty"`
	Code    Code          `json:"code,omitempty"` // This says why the upgrade failed. It is empty if it did not.
	Error   string        `json:"error,omitempty"`
}

// socketFile is the name of the socket in the data directory on which a node receives
// Requests.
const socketFile = "upgrade.sock"

// ErrNoNode means that no node receives Requests in a data directory.
var ErrNoNode = errors.New("no node is running here")

// inDir calls f with a path of the socket in dir. That path is always short enough for a
// socket address (108 octets, unix(7)), even if the path of dir is long.
func inDir(dir string, f func(path string) error) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	return f(filepath.Join("/proc/self/fd", fmt.Sprint(d.Fd()), socketFile))
}

// Requests receives the requests of `pharos upgrade`.
type Requests struct {
	listener *net.UnixListener
	proxy    int // the process whose requests are refused; 0: none
}

// RefuseProxy refuses the requests of the process that runs the proxy. Call it before Run. A pool can name any socket as a
// server, and its clients must not thereby start programs as root.
func (r *Requests) RefuseProxy(pid int) { r.proxy = pid }

// Listen starts to receive Requests in the data directory dir, in place of the old process.
// It accepts them only from root and the user that runs the node.
func Listen(dir string) (*Requests, error) {
	var r Requests
	err := inDir(dir, func(path string) error {
		// Create the socket under another name first. So at any time, there is a process that
		// receives requests.
		next := path + ".next"
		if err := os.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: next, Net: "unix"})
		if err != nil {
			return err
		}
		l.SetUnlinkOnClose(false) // the file may belong to the successor by then
		r.listener = l
		if err := os.Chmod(next, 0o600); err != nil {
			return err
		}
		return os.Rename(next, path)
	})
	if err != nil {
		if r.listener != nil {
			_ = r.listener.Close()
		}
		return nil, fmt.Errorf("listen for upgrade requests in %s: %w", dir, err)
	}
	return &r, nil
}

// Run calls upgrade for each request, and sends its answer, until ctx ends. Run returns when
// all requests that it has received are answered.
func (r *Requests) Run(ctx context.Context, upgrade func(Request) Answer) error {
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = r.listener.Close()
		close(closed)
	})
	defer stop()
	var answering sync.WaitGroup
	defer answering.Wait()
	for {
		conn, err := r.listener.AcceptUnix()
		if err != nil {
			if ctx.Err() != nil {
				<-closed
				return nil
			}
			return fmt.Errorf("accept an upgrade request: %w", err)
		}
		answering.Go(func() { r.answer(ctx, conn, upgrade) })
	}
}

// askTimeout is how long a client may take to send its request.
const askTimeout = 5 * time.Second

func (r *Requests) answer(ctx context.Context, conn *net.UnixConn, upgrade func(Request) Answer) {
	defer func() { _ = conn.Close() }()
	unasked := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	defer unasked()
	_ = conn.SetReadDeadline(time.Now().Add(askTimeout))
	var reply Answer
	var request Request
	if err := r.trusted(conn); err != nil {
		reply = Answer{Code: Refused, Error: err.Error()}
	} else if err := json.NewDecoder(conn).Decode(&request); err != nil {
		reply = Answer{Code: Refused, Error: fmt.Sprintf("the request could not be read: %v", err)}
	} else {
		reply = upgrade(request)
	}
	_ = conn.SetWriteDeadline(time.Now().Add(askTimeout))
	_ = json.NewEncoder(conn).Encode(reply) // an error: the client has disconnected
}

// trusted returns an error if the client's user may not make this process start a program.
func (r *Requests) trusted(conn *net.UnixConn) error {
	peer, err := retired.PeerOf(conn)
	if err != nil {
		return err
	}
	if r.proxy != 0 && int(peer.Pid) == r.proxy {
		return errors.New("an upgrade cannot be requested through a listener: run pharos upgrade on the node")
	}
	if peer.Uid != 0 && int(peer.Uid) != os.Geteuid() {
		return fmt.Errorf("user %d may not upgrade a node of user %d", peer.Uid, os.Geteuid())
	}
	return nil
}

// Ask asks the node with the data directory dir to hand over to a new process, and waits for
// the result. If the node answers that the upgrade has failed, the error is a *Failure. If
// there is no node, it is ErrNoNode.
func Ask(ctx context.Context, dir string, request Request) (Answer, error) {
	var conn net.Conn
	err := inDir(dir, func(path string) (err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, "unix", path)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return Answer{}, fmt.Errorf("%w: nothing answers on %s: check that `pharos serve` runs with this --dir", ErrNoNode, filepath.Join(dir, socketFile))
	}
	if err != nil {
		return Answer{}, fmt.Errorf("ask the node in %s: %w", dir, err)
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	err = json.NewEncoder(conn).Encode(request)
	var reply Answer
	if err == nil {
		err = json.NewDecoder(conn).Decode(&reply)
	}
	if err != nil {
		return Answer{}, fmt.Errorf("the node in %s did not report the result of the upgrade: look at its log and at `pharos status`: %w", dir, err)
	}
	if reply.Code != "" {
		return reply, &Failure{reply.Code, errors.New(reply.Error)}
	}
	return reply, nil
}

// Pid returns the ID of the process that runs the node in dir. It is 0 if there is none in this PID namespace.
// The owner of dir can link the socket to that of any service, so only a process of that user counts.
func Pid(dir string) (pid int) {
	var info syscall.Stat_t
	if syscall.Stat(dir, &info) != nil {
		return 0
	}
	_ = inDir(dir, func(path string) error {
		conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: path, Net: "unix"})
		if err != nil {
			return err
		}
		defer conn.Close()
		peer, err := retired.PeerOf(conn)
		if err == nil && peer.Uid == info.Uid {
			pid = int(peer.Pid)
		}
		return err
	})
	return pid
}

// Code identifies the reason why an upgrade has failed.
type Code string

// These are the reasons why an upgrade can fail. In all cases the old process carries on.
const (
	CannotStart Code = "cannot_start" // the new binary is missing, or cannot be executed
	Ended       Code = "ended"        // the new process ended before it had taken over
	TimedOut    Code = "timed_out"    // the new process did not finish a step in time
	Refused     Code = "refused"      // the new process reported that it cannot continue
	Busy        Code = "busy"         // the node drains or stops, or another upgrade runs
	Internal    Code = "internal"     // the old process could not do its own part
)

// Failure is the error of an upgrade that has failed. The node serves as before.
type Failure struct {
	Code Code
	Err  error
}

// Error implements error.
func (f *Failure) Error() string { return f.Err.Error() }

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Err }

// Failuref returns a Failure with a message in the format of fmt.Errorf.
func Failuref(code Code, format string, args ...any) *Failure {
	return &Failure{code, fmt.Errorf(format, args...)}
}

// CodeOf returns the code of a failed upgrade's error.
func CodeOf(err error) Code {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f.Code
	}
	return Internal
}
