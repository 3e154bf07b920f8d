package programs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// SocketVariable names the environment variable with the socket of a [Service].
	SocketVariable = "PHAROS_PROGRAMS"
	// AllowFile lists the programs that the packaged Service runs as a user other than nobody. Each line has a user and a path.
	AllowFile = "/etc/pharos/hooks"

	maxMessage = 1 << 20 // bytes
	// lastAnswer is how long the node awaits the output of a program that it has given up.
	lastAnswer = 2 * lastWords
)

// serviceSocket returns the socket of the Service that runs the programs of this process, or "".
func serviceSocket() string {
	if os.Geteuid() == 0 {
		return ""
	}
	return os.Getenv(SocketVariable)
}

// answer is the reply to a Program. A connection carries one of each. The node closes its half to have the program killed.
type answer struct {
	Error  string `json:"error,omitempty"`
	Exited bool   `json:"exited,omitempty"` // Error is an ExitError
}

// request has the Service at a socket run a program.
func request(ctx context.Context, socket string, p Program) error {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return fmt.Errorf("%w: run \"systemctl start pharos-programs.socket\"", err)
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() {
		_ = conn.CloseWrite()
		_ = conn.SetDeadline(time.Now().Add(lastAnswer))
	})()
	var a answer
	if err = json.NewEncoder(conn).Encode(p); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&a)
	}
	switch {
	case err != nil:
		return fmt.Errorf("pharos-programs.service did not answer: see \"journalctl -u pharos-programs\": %w", err)
	case a.Exited:
		return ExitError(a.Error)
	case a.Error != "":
		return errors.New(a.Error)
	}
	return nil
}

// Service runs programs for a node that is not root. It does not trust the node, nor the node file, which the node can
// rewrite: a program runs as nobody, unless root has allowed another user for it.
type Service struct {
	AllowFile string // see the constant AllowFile
}

// Serve answers requests until ctx ends, and then kills the programs that run. The listener's mode decides who may ask.
func (s Service) Serve(ctx context.Context, l net.Listener) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = l.Close() })
	for {
		conn, err := l.Accept()
		if err != nil && ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("accept a request to run a program: %w", err)
		}
		running.Go(func() { s.answer(ctx, conn) })
	}
}

func (s Service) answer(ctx context.Context, conn net.Conn) {
	var watching sync.WaitGroup
	defer watching.Wait()
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var p Program
	err := json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&p)
	if err == nil {
		err = errors.Join(checkVariables(p.Env), p.Allowed(s.AllowFile))
	}
	if err == nil {
		watching.Go(func() {
			_, _ = io.Copy(io.Discard, conn)
			cancel()
		})
		err = p.run(ctx)
	}
	var a answer
	if err != nil {
		a.Error = err.Error()
		_, a.Exited = errors.AsType[ExitError](err)
	}
	_ = json.NewEncoder(conn).Encode(a) // The node may have gone.
}

// checkVariables refuses all variables but those that describe an event. Others, such as LD_PRELOAD, choose what runs.
func checkVariables(variables []string) error {
	prefixes := []string{"PHAROS_NODE=", "PHAROS_POOL=", "PHAROS_VIP", "PHAROS_SERVER"}
	for _, v := range variables {
		if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(v, prefix) }) {
			name, _, _ := strings.Cut(v, "=")
			return fmt.Errorf("a program may not be given the variable %q", name)
		}
	}
	return nil
}

// Allowed returns an error with the remedy unless a Service with this allow file would run the program as its user.
func (p Program) Allowed(file string) error {
	if p.User == "" || p.User == "nobody" {
		return nil
	}
	if _, err := Credential(p.User); err != nil { // This also keeps a comment from matching.
		return err
	}
	text, err := os.ReadFile(file)
	if err == nil {
		_, err = trusted(file)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for line := range strings.Lines(string(text)) {
		if name, path, _ := strings.Cut(strings.TrimSpace(line), " "); name == p.User && strings.TrimSpace(path) == p.Path {
			return nil
		}
	}
	return fmt.Errorf("it may not run as %s until you add the line %q to %s", p.User, p.User+" "+p.Path, file)
}
