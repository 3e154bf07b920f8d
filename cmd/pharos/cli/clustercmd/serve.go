package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/printable"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/fault/agent"
	"github.com/pharos-lb/pharos/node"
	"github.com/pharos-lb/pharos/node/datadir"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/handover"
	"github.com/pharos-lb/pharos/node/logqueue"
)

// secondSignal is the shortest time between two signals to stop that count as two. A
// service manager may send one signal to every process of the node, and the first process
// also passes its own on.
const secondSignal = time.Second

// newServeCommand runs a node in the foreground until SIGTERM or SIGINT.
func newServeCommand(dir *string) *cobra.Command {
	var level, format string
	var wait bool
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run this machine's node",
		Long: `Run the node that "pharos init" or "pharos join" created, in the foreground.

As a systemd service, it waits until "pharos init" or "pharos join" has created the node
and the node's address is assigned to this machine; "systemctl status" shows what it is
waiting for. Outside systemd, it fails immediately if either is missing, unless --wait
is given.

With an empty data directory, it forms a cluster as "pharos init --peers" does, if the node
file has peers and secret_file, or if the environment has PHAROS_PEERS and PHAROS_SECRET_FILE.
PHAROS_CONFIG_FILE, PHAROS_NAME, PHAROS_ADDRESS and PHAROS_NODE_ADDRESS stand for the other
flags of that command. A node that is a member ignores all of these.

SIGTERM or SIGINT withdraws the VIPs, lets in-flight requests and connections finish for
up to the node file's drain_timeout, and stops. A second signal, at least one second
later, stops the node immediately.

SIGUSR2 hands the node over to a new process, as "pharos upgrade" does: it starts the
binary that is now on disk, with the same arguments. Under systemd with Type=notify, the
new process becomes the main process. Elsewhere, the first process remains as the
parent: it forwards signals, and exits when the last process does, with the same exit
code. If the parent is killed, the others exit. So its process ID always identifies the
node, even in a container.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			process, err := handover.This()
			if err != nil {
				return err
			}
			logger, flush, err := newLogger(level, format)
			if err != nil {
				return err
			}
			defer flush()
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			s := &serving{process: process, logger: logger, flush: flush, cancel: cancel}
			// Do this before anything else: SIGUSR2 ends a process that does not handle it.
			signals := make(chan os.Signal, 8)
			signal.Notify(signals, syscall.SIGTERM, os.Interrupt, syscall.SIGUSR2)
			// Scripts of logrotate and certbot send SIGHUP to other proxies. The node follows such files without a signal.
			signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
			if !cmd.Flags().Changed("wait") {
				wait = handover.Managed()
			}
			wait = wait || formation.Pending(*dir, formation.Environment())
			if !wait && process.Predecessor() == nil {
				if err := s.revertLeftover(ctx, *dir); err != nil {
					return err
				}
			}
			if wait && process.Predecessor() == nil {
				if made, err := s.awaitNode(cmd.Context(), *dir, signals); err != nil || !made {
					return err
				}
			}
			n, err := node.New(node.Options{Dir: *dir, Version: cmd.Root().Version, Logger: logger, Process: process, Breaker: agent.New(*dir)})
			if err != nil {
				return err
			}
			s.node.Store(n)
			go s.obey(signals) // this goroutine runs as long as the process
			go s.stayWithParent()
			go s.endWithNode()
			if err := n.Run(ctx); err != nil {
				return err
			}
			// A process that stays as a parent needs very little memory from here on. On a
			// small machine, the next upgrade needs the rest.
			s.node.Store(nil)
			debug.FreeOSMemory()
			if code := process.Wait(); code != 0 {
				return exitCodeError(code)
			}
			return s.restartIfReplaced(*dir)
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait for \"pharos init\" or \"pharos join\" to create the node, and for its address to be assigned; recommended in containers (default under systemd)")
	cmd.Flags().StringVar(&level, "log-level", "info", "log messages of this level and above: debug, info, warn or error")
	cmd.Flags().StringVar(&format, "log-format", "text", "text or json")
	return cmd
}

// awaitNode waits until the node in dir can start. It returns false if a signal to stop
// comes first.
func (s *serving) awaitNode(ctx context.Context, dir string, signals <-chan os.Signal) (made bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer holdPlace(dir)()
	ended := make(chan error, 1)
	waited := false
	tell := func(missing string) {
		waited = true
		s.logger.Info("waiting for "+missing, "dir", dir)
		s.tellManager(missing)
	}
	go func() {
		s.awaitRejoin(ctx, dir, tell)
		ended <- datadir.Await(ctx, dir, formation.Environment(), tell)
	}()
	for {
		select {
		case err := <-ended:
			if waited {
				s.tellManager("")
			}
			return err == nil, err
		case received := <-signals:
			if received == syscall.SIGUSR2 {
				continue // there is nothing to upgrade
			}
			cancel()
			<-ended
			return false, nil
		}
	}
}

func (s *serving) tellManager(missing string) {
	if err := s.process.Waits(missing); err != nil {
		s.logger.Warn("could not send the node's waiting status to the service manager", "error", err)
	}
}

// exitCodeError makes this process end with the exit code of its successor, which has
// already reported the reason.
type exitCodeError int

// Error implements error.
func (e exitCodeError) Error() string {
	return fmt.Sprintf("the process that ran the node ended with exit code %d", int(e))
}

// ExitCode returns the exit code of the process.
func (e exitCodeError) ExitCode() int { return int(e) }

// serving is the state of a process that runs a node.
type serving struct {
	process *handover.Process
	node    atomic.Pointer[node.Node] // nil: the node has ended, or has not started yet
	logger  *slog.Logger
	flush   func() // It waits for the log.
	cancel  context.CancelFunc
}

// obey handles the signals that the process gets.
func (s *serving) obey(signals chan os.Signal) {
	var asked time.Time
	for received := range signals {
		if received == syscall.SIGUSR2 {
			if s.process.Forward(received, false) {
				continue
			}
			if n := s.node.Load(); n != nil {
				go n.Upgrade(handover.Request{}) // the node logs the result
			}
			continue
		}
		s.process.Forward(received, true)
		s.cancel()
		if asked.IsZero() {
			asked = time.Now()
		} else if time.Since(asked) >= secondSignal {
			s.logger.Warn("received a second stop signal: exiting immediately and closing all connections")
			s.flush()
			os.Exit(cli.ExitFailed)
		}
	}
}

// stayWithParent ends this process if its parent is killed: the service manager knows the
// node by the parent's process id.
func (s *serving) stayWithParent() {
	s.process.StayWithParent()
	s.logger.Error("exiting because the node's main process has exited")
	s.flush()
	os.Exit(cli.ExitFailed)
}

// endWithNode ends this process if it still serves old connections after an upgrade and the
// new process has died. Otherwise, the service manager would not restart the node until
// those connections end.
func (s *serving) endWithNode() {
	<-s.process.Orphaned()
	s.logger.Warn("the new process has exited: closing the old process's connections so that the node can be restarted")
	s.cancel()
}

// newLogger returns the log of a process that serves traffic. Call flush before the process ends.
func newLogger(level, format string) (logger *slog.Logger, flush func(), err error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, nil, fmt.Errorf("--log-level %q: must be debug, info, warn or error", level)
	}
	queue := logqueue.New(os.Stderr, func(lost int) {
		logger.Error("log lines were lost, because standard error was blocked or failed", "lines", lost)
	})
	opts := &slog.HandlerOptions{Level: l}
	out := printable.NewWriter(queue)
	switch format {
	case "text":
		logger = slog.New(slog.NewTextHandler(out, opts))
	case "json":
		logger = slog.New(slog.NewJSONHandler(out, opts))
	default:
		return nil, nil, fmt.Errorf("--log-format %q: must be text or json", format)
	}
	log.SetOutput(out) // Some libraries use the standard logger.
	// Go ends a process that writes to standard error after its reader has gone, unless the process asks for this signal.
	// If it were ignored instead, the commands of hooks and checks would inherit that.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	return logger, queue.Flush, nil
}

// revertLeftover ends a drill's fault that has outlasted a restart of the machine. It returns only the errors with which the
// node cannot start.
func (s *serving) revertLeftover(ctx context.Context, dir string) error {
	switch found, err := agent.RevertLeftover(ctx, dir); {
	case errors.Is(err, agent.ErrAway):
		return err
	case err != nil:
		s.logger.Error("could not clean up after an interrupted drill: the next start tries again", "error", err)
	case found:
		s.logger.Warn("cleaned up after an interrupted drill")
	}
	return nil
}

// awaitRejoin repeats revertLeftover until it succeeds or ctx ends. After a power loss, the other members may start later.
func (s *serving) awaitRejoin(ctx context.Context, dir string, tell func(missing string)) {
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		err := s.revertLeftover(ctx, dir)
		if err == nil || ctx.Err() != nil {
			return
		}
		s.logger.Error("could not rejoin the cluster", "error", err, "next_try_in", pause)
		tell("the cluster to take this node back after a drill")
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}
