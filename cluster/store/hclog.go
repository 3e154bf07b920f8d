package store

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// raftLogger passes the log messages of hashicorp/raft to slog. It logs each message as an
// attribute, since the messages of Pharos itself are constant.
type raftLogger struct {
	to      *slog.Logger
	name    string
	implied []any
	repeats *repeats
}

func newRaftLogger(to *slog.Logger) hclog.Logger {
	return &raftLogger{to: to, repeats: &repeats{of: map[string]repeat{}}}
}

// quiet lists the messages that are logged at debug level here, although raft gives them a
// higher level.
var quiet = map[string]bool{
	// The request of the commitNotifier can arrive before the entry that it announces.
	"failed to get previous log": true,
	// Raft logs these at each heartbeat to a dead peer. It also logs "failed to contact", and
	// that is enough.
	"failed to heartbeat to":     true,
	"failed to appendEntries to": true,
	"found temporary snapshot":   true,
	// Raft logs this for a node that is not in the configuration yet.
	"unable to get address for server, using fallback address": true,
}

// ofElections lists the messages that a node without a quorum logs several times a second, for as long as that lasts.
var ofElections = []string{"entering candidate state", "Election timeout reached, restarting election", "failed to make requestVote RPC"}

// Each message of ofElections is logged at most repeatsMost times in repeatsWithin. Further ones go to the debug level.
const (
	repeatsMost   = 6
	repeatsWithin = time.Minute
)

// repeats counts how often messages were logged lately.
type repeats struct {
	mu sync.Mutex
	of map[string]repeat
}

type repeat struct {
	since time.Time
	count int
}

// admit reports whether a message may be logged, and how many like it were left out just before.
func (r *repeats) admit(msg string) (ok bool, leftOut int) {
	if !slices.Contains(ofElections, msg) {
		return true, 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	is := r.of[msg]
	if time.Since(is.since) >= repeatsWithin {
		leftOut, is = max(0, is.count-repeatsMost), repeat{since: time.Now()}
	}
	is.count++
	r.of[msg] = is
	return is.count <= repeatsMost, leftOut
}

// expected reports whether a message belongs to an orderly restart or election. Raft logs these as errors, which would
// alarm operators at each upgrade.
func expected(msg string, args []any) bool {
	return msg == "peer has newer term, stopping replication" || slices.ContainsFunc(args, func(arg any) bool {
		err, _ := arg.(error)
		return errors.Is(err, net.ErrClosed) || errors.Is(err, raft.ErrTransportShutdown) ||
			errors.Is(err, raft.ErrNothingNewToSnapshot) || errors.Is(err, errDoubt)
	})
}

func slogLevel(l hclog.Level) slog.Level {
	switch l {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Info:
		return slog.LevelInfo
	default:
		return slog.LevelDebug
	}
}

func (l *raftLogger) Log(level hclog.Level, msg string, args ...any) {
	sl := slogLevel(level)
	admitted, leftOut := l.repeats.admit(msg)
	if quiet[msg] || !admitted {
		sl = slog.LevelDebug
	} else if expected(msg, args) {
		sl = min(sl, slog.LevelInfo)
	}
	if !l.to.Enabled(context.Background(), sl) {
		return
	}
	attrs := make([]any, 0, 2+len(l.implied)+len(args))
	attrs = append(attrs, "event", msg)
	attrs = append(attrs, l.implied...)
	for i, a := range args {
		if i%2 == 0 && a == "node" {
			a = "raft_node" // In each line of the log, "node" is the name of the node that wrote it.
		}
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			a = slog.AnyValue(f[1:])
		}
		attrs = append(attrs, a)
	}
	if leftOut > 0 {
		attrs = append(attrs, "repeats_left_out", leftOut)
	}
	l.to.Log(context.Background(), sl, "raft", attrs...)
}

func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *raftLogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *raftLogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *raftLogger) enabled(level hclog.Level) bool {
	return l.to.Enabled(context.Background(), slogLevel(level))
}

func (l *raftLogger) IsTrace() bool { return l.enabled(hclog.Trace) }
func (l *raftLogger) IsDebug() bool { return l.enabled(hclog.Debug) }
func (l *raftLogger) IsInfo() bool  { return l.enabled(hclog.Info) }
func (l *raftLogger) IsWarn() bool  { return l.enabled(hclog.Warn) }
func (l *raftLogger) IsError() bool { return l.enabled(hclog.Error) }

func (l *raftLogger) ImpliedArgs() []any { return l.implied }
func (l *raftLogger) Name() string       { return l.name }

func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{to: l.to, repeats: l.repeats, name: l.name, implied: append(append([]any(nil), l.implied...), args...)}
}

func (l *raftLogger) Named(name string) hclog.Logger {
	if l.name != "" {
		name = l.name + "." + name
	}
	return l.ResetNamed(name)
}

func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{to: l.to, repeats: l.repeats, name: name, implied: l.implied}
}

// SetLevel does nothing, since the handler of slog sets the level.
func (l *raftLogger) SetLevel(hclog.Level) {}

func (l *raftLogger) GetLevel() hclog.Level {
	for _, level := range []hclog.Level{hclog.Debug, hclog.Info, hclog.Warn} {
		if l.enabled(level) {
			return level
		}
	}
	return hclog.Error
}

func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(l.to.Handler(), slog.LevelInfo)
}

func (l *raftLogger) StandardWriter(o *hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(o).Writer()
}
