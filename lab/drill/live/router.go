package live

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/wait"
)

// surveyLimit is the time limit for the questions to the router before it is broken. They
// need a few connections.
const surveyLimit = 30 * time.Second

// doneByRouter reports whether the router injects a fault, without any node.
func doneByRouter(k drill.Kind) bool {
	return k == drill.SessionReset || k == drill.FarLinkDown || k == drill.RouterStop
}

func (s *Cluster) refuseAtRouter(k drill.Kind) error {
	switch {
	case s.arp:
		return fmt.Errorf("%w: %s is injected on a router, but a VIP in mode arp uses no router", drill.ErrNoFault, k)
	case !s.Watched():
		return fmt.Errorf("%w: %s is injected on the router: use --router to specify how to run a command there", drill.ErrNoFault, k)
	}
	return nil
}

// atRouter returns an injector for a fault that the router injects into itself. It returns an
// error if that would harm anything else.
func (s *Cluster) atRouter(p drill.Step) (fault.Injector, error) {
	if p.Kind == drill.SessionReset {
		return s.sessionReset(p.Node), nil
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), surveyLimit, &wait.TimeoutError{Limit: surveyLimit})
	defer cancel()
	found, err := s.surveyRouter(ctx)
	if err != nil {
		return nil, err
	}
	f := &routerFault{env: s, dir: "/run/pharos-drill." + rand.Text()[:12]}
	if p.Kind == drill.RouterStop {
		f.script, err = found.restart()
		f.does = "would stop all routing daemons on the router, which also removes its routes to other networks and discards any unsaved configuration"
		f.silences = found.reachedByDaemons(s.names)
	} else {
		var device string
		if device, err = found.linkTo(p.Node, s.names); err == nil {
			f.does = fmt.Sprintf("would shut down router interface %s, which leads only to %s", device, p.Node)
			f.script, err = (&fault.Link{Device: device, Run: s.Sender}).Script(ctx)
		}
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.router = f
	s.mu.Unlock()
	return &fault.Failsafe{Injector: f, Fallback: func(ctx context.Context) (*exec.Cmd, error) { return f.run(ctx, "mend"), nil }}, nil
}

func (s *Cluster) prepared() *routerFault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.router
}

// withoutRouter returns, for the API, what the nodes lose when the router's daemons stop. All
// nodes lose their VIPs. Nodes that the router's kernel cannot reach without the daemons also
// lose each other.
func (s *Cluster) withoutRouter() (out []*pharosv1.DrillFault) {
	for _, n := range s.nodes {
		out = append(out, &pharosv1.DrillFault{Kind: string(drill.RouterStop), Node: n})
	}
	if f := s.prepared(); f != nil {
		for _, n := range f.silences {
			out = append(out, &pharosv1.DrillFault{Kind: injection.ControlLoss, Node: n})
		}
	}
	return out
}

// routerPrecondition returns a precondition that says what the router is about to do.
func (s *Cluster) routerPrecondition() []drill.Precondition {
	f := s.prepared()
	if f == nil {
		return nil
	}
	return []drill.Precondition{{Code: "router", Message: fmt.Sprintf("%s; the router reverts this automatically %v after the drill's last message", f.does, deadMan)}}
}

// routerFault is a fault that the router injects into itself. Before it breaks anything, a
// script that can revert the fault is on the router, with a timer that runs it unless this
// program goes on renewing the fault. The command that starts the script has only plain
// words: ssh splits its arguments again, and other programs do not.
type routerFault struct {
	env      *Cluster
	script   fault.Script
	dir      string   // directory on the router, while there is something to revert
	does     string   // description for people
	silences []string // nodes that lose the connection to the others

	stopRenew func()
}

// routerFile is the script on the router that injects and reverts the fault. Several
// processes may run it at the same time. If the fault is injected after it was reverted, the
// process that has injected it also reverts it. All output goes to files, since the daemons
// that it starts keep the output open.
const routerFile = `# A Pharos drill injects a fault on this machine. "sh DIR/run mend" reverts it. A timer does so if contact with the drill is lost.
d=DIR
breaks() {
BREAK
}
mends() {
MEND
}
mend() {
	{ touch "$d/over" && mends >"$d/mend.$$" 2>&1 </dev/null && mv "$d" "$d.over" && rm -r "$d.over"; } 2>/dev/null && return
	[ ! -d "$d" ] || { cat "$d/mend.$$" >&2; return 1; }
}
case $1 in
timer)
	left=SECONDS tries=12
	while [ -d "$d" ] && [ $tries -gt 0 ]; do
		[ ! -e "$d/word" ] || { rm -f "$d/word"; left=SECONDS; }
		[ $left -gt 0 ] || mend || { tries=$((tries-1)); left=5; }
		sleep 1
		left=$((left-1))
	done ;;
word)
	touch "$d/word" || exit
	tries=100
	while [ -e "$d/word" ]; do
		[ $tries -gt 0 ] || { echo "the timer that would repair the router has ended" >&2; exit 1; }
		sleep 0.1
		tries=$((tries-1))
	done ;;
break)
	breaks >"$d/break" 2>&1 </dev/null || { cat "$d/break" >&2; exit 1; }
	[ -d "$d" ] && [ ! -e "$d/over" ] || { mends; echo "the fault was cancelled before its injection finished" >&2; exit 1; } ;;
mend) mend ;;
esac
`

// arming is the script that puts routerFile on the router. It is a function, so that the
// shell reads all of it before it runs any line.
const arming = `arm() {
umask 077
cd / && mkdir DIR && cat >DIR/run <<'PHAROS' || return
FILEPHAROS
setsid sh DIR/run timer </dev/null >/dev/null 2>&1 &
}
arm
`

// armed returns the arming script with all its values.
func (f *routerFault) armed() string {
	file := strings.NewReplacer("DIR", f.dir, "SECONDS", fmt.Sprint(int(deadMan.Seconds())), "BREAK", f.script.Break, "MEND", f.script.Revert).Replace(routerFile)
	return strings.NewReplacer("DIR", f.dir, "FILE", file).Replace(arming)
}

func (f *routerFault) run(ctx context.Context, step string) *exec.Cmd {
	return f.env.Sender(ctx, "sh", f.dir+"/run", step)
}

// say returns a command that runs a script in a shell on the router.
func (f *routerFault) say(ctx context.Context, script string) *exec.Cmd {
	cmd := f.env.Sender(ctx, "sh")
	cmd.Stdin = strings.NewReader(script)
	return cmd
}

// Inject implements fault.Injector. It first checks that the timer answers over a second
// connection, and so has survived the end of the first one.
func (f *routerFault) Inject(ctx context.Context) (fault.Moment, error) {
	for _, cmd := range []func(context.Context) *exec.Cmd{
		func(ctx context.Context) *exec.Cmd { return f.say(ctx, f.armed()) },
		func(ctx context.Context) *exec.Cmd { return f.run(ctx, "word") },
	} {
		if m, err := (&fault.Command{InjectWith: cmd}).Inject(ctx); err != nil {
			return m, fmt.Errorf("start the timer that repairs the router: %w", err)
		}
	}
	f.renew(ctx)
	return (&fault.Command{InjectWith: func(ctx context.Context) *exec.Cmd { return f.run(ctx, "break") }}).Inject(ctx)
}

// renew renews the fault again and again until Revert.
func (f *routerFault) renew(ctx context.Context) {
	f.stopRenew = wait.Go(context.WithoutCancel(ctx), func(ctx context.Context) {
		for wait.Pause(ctx, deadMan/3) == nil {
			limited, cancel := context.WithTimeout(ctx, deadMan/3)
			_ = f.run(limited, "word").Run() // an error: the fault ends, which the record shows
			cancel()
		}
	})
}

// Revert implements fault.Injector.
func (f *routerFault) Revert(ctx context.Context) (fault.Moment, error) {
	if f.stopRenew != nil {
		f.stopRenew()
	}
	ctx, cancel := context.WithTimeoutCause(ctx, fault.RevertTimeout, &wait.TimeoutError{Limit: fault.RevertTimeout})
	defer cancel()
	m, err := (&fault.Command{RevertWith: func(ctx context.Context) *exec.Cmd {
		return f.say(ctx, fmt.Sprintf("[ ! -d %s ] || exec sh %[1]s/run mend\n", f.dir))
	}}).Revert(ctx)
	if err != nil {
		err = fmt.Errorf("%w: the router reverts the fault automatically %v after the last message that it received; to revert it now, run \"sh %s/run mend\" on the router", err, deadMan, f.dir)
	}
	return m, err
}

// surveyRouter asks the router for all facts that decide whether a drill may break it.
func (s *Cluster) surveyRouter(ctx context.Context) (routerFacts, error) {
	cmd := s.Sender(ctx, "sh")
	cmd.Stdin, cmd.WaitDelay = strings.NewReader(surveyScript(s.target.Addr(), s.names)), time.Second
	out, err := cmd.Output()
	if err != nil {
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(exit.Stderr))
		}
		return routerFacts{}, fmt.Errorf("ask the router for its routes and neighbors: %s: %w", strings.Join(cmd.Args, " "), err)
	}
	return parseRouterFacts(s.target.Addr(), out)
}
