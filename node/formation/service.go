package formation

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"reflect"
	"syscall"

	"github.com/pharos-lb/pharos/node/nodefile"
)

// ErrChanged ends an attempt whose settings are outdated.
var ErrChanged = errors.New(`a later "pharos init" on this machine has replaced the settings of this one`)

// Changed reports whether a later Request has replaced s.
func Changed(dir string, s Settings) bool {
	var now Settings
	err := readJSON(requestFile(dir), &now)
	now.Run = s.Run
	return err == nil && !reflect.DeepEqual(now, s)
}

// Pending reports whether the node in dir has a cluster to form before it can start.
func Pending(dir string, env Input) bool {
	if !forming(dir) {
		return Unfinished(dir)
	}
	file, _ := nodefile.Load(dir)
	return env.Forms() || file.SecretFile != "" || exists(requestFile(dir)) || Committing(dir) || Replacing(dir)
}

// stored returns the settings of the last "pharos init" or, without them, those of env and the node file.
func stored(dir string, env Input) (s Settings, err error) {
	if err := readJSON(requestFile(dir), &s); !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	return env.Read(dir)
}

// Continue forms the cluster that is Pending, for a service, which waits where a command would give up. It calls tell
// with what it waits for. If it returns something that is missing, the caller tries again later.
func Continue(ctx context.Context, dir string, env Input, tell func(missing string)) (missing string, err error) {
	if !Pending(dir, env) {
		return "", nil
	}
	if Replacing(dir) {
		return `the command that replaces this node: if it was interrupted, repeat it`, nil
	}
	if !forming(dir) {
		return Finish(dir)
	}
	s, err := stored(dir, env)
	if err == nil {
		_, err = Form(ctx, dir, s, func(p Progress) error {
			if now, _ := stored(dir, env); !reflect.DeepEqual(now, s) {
				return ErrChanged
			}
			tell(p.Awaited())
			return nil
		})
	}
	if late, ok := errors.AsType[*missingError](err); ok {
		return late.what, nil
	}
	// "pharos init" may withdraw its request, and "pharos join" may create the node, at any time.
	if errors.Is(err, ErrChanged) || err != nil && ctx.Err() == nil && (!Pending(dir, env) || !forming(dir)) {
		return Continue(ctx, dir, env, tell)
	}
	return "", err
}

// Finish removes what a process has left that was killed just after the node became a member.
func Finish(dir string) (missing string, err error) {
	var s Settings
	if readJSON(requestFile(dir), &s) == nil {
		listener, err := net.Listen("tcp", s.Address.String())
		if errors.Is(err, syscall.EADDRINUSE) {
			return "pharos init to release " + s.Address.String(), nil
		} else if err == nil {
			_ = listener.Close()
		}
	}
	return "", clean(dir)
}
