package drillcmd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/traffic"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// newProbeCommand creates the command that drills run on the client's machine. It writes
// a record of its probes, with one JSON object per line.
func newProbeCommand() *cobra.Command {
	var (
		config        traffic.Config
		target        string
		held          traffic.HeldConfig
		echo          traffic.HeldConfig
		echoTarget    string
		stopWithStdin bool
		send          []byte
	)
	cmd := &cobra.Command{
		Use:    "probe",
		Short:  "Send probes and write a record of them (used by drills)",
		Hidden: true,
		Args:   drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if config.Target, err = netip.ParseAddrPort(target); err != nil {
				return usagef("--target: %w", err)
			}
			config.Send = string(send)
			if held.Count > 0 {
				held.Protocol = traffic.HeldHTTP
				config.Held = append(config.Held, held)
			}
			if echo.Count > 0 {
				if echo.Target, err = netip.ParseAddrPort(echoTarget); err != nil {
					return usagef("--echo-target: %w", err)
				}
				echo.Protocol, echo.Timeout = traffic.HeldEcho, held.Timeout
				config.Held = append(config.Held, echo)
			}
			prober, err := traffic.New(config, warningLogger(cmd.ErrOrStderr()))
			if err != nil {
				return usage(err)
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			if stopWithStdin {
				go func() {
					defer cancel()
					for in := bufio.NewScanner(cmd.InOrStdin()); in.Scan(); {
						if in.Text() == record.Migrate {
							prober.Migrate()
						}
					}
				}()
			}
			stayOnSchedule()
			return writeRecord(ctx, prober, cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringVar(&target, "target", "", "ADDRESS:PORT to connect to")
	f.DurationVar(&config.Interval, "interval", 2*time.Millisecond, "time between two connections")
	f.DurationVar(&config.Timeout, "timeout", time.Second, "time after which a connection counts as timed out")
	f.DurationVar(&config.Duration, "duration", 10*time.Second, "how long to send")
	f.IntVar(&config.Count, "count", 0, "maximum number of connections (0: as many as fit the duration)")
	f.IntVar(&config.MaxInFlight, "max-in-flight", 4096, "maximum number of concurrent connections")
	f.StringVar((*string)(&config.Exchange), "exchange", string(traffic.HTTP), "http, tcp, postgres, mysql, redis, dns or udp")
	f.BoolVar(&config.TLS, "tls", false, "start each connection with a TLS handshake")
	f.BoolVar(&config.HTTP3, "http3", false, "use HTTP/3; with --stop-with-stdin, the line \"migrate\" moves the held connections to other ports")
	f.BoolVar(&config.Head, "head", false, "send HEAD instead of GET")
	f.BytesHexVar(&send, "send-hex", nil, "data to send with the exchanges tcp and udp")
	f.StringVar(&config.Path, "path", "/", "path to request")
	f.StringVar(&config.Host, "host", "", "Host header, TLS server name, or name in a DNS query (default the target)")
	f.IntVar(&config.ExpectStatus, "expect-status", 200, "expected HTTP status")
	f.StringVar(&config.NodeHeader, "node-header", "", "response header that names the node that handled the request")
	f.BoolVar(&config.RequirePeer, "require-peer", false, "count a response as wrong if it does not name the node that handled it")
	f.IntVar(&held.Count, "held", 0, "HTTP connections to hold open")
	f.StringVar(&held.Path, "held-path", "/slow?ms=200", "path of the requests on held connections")
	f.DurationVar(&held.Every, "held-every", 0, "pause between two requests on a held connection")
	f.DurationVar(&held.Timeout, "held-timeout", 10*time.Second, "time after which an exchange on a held connection counts as timed out")
	f.IntVar(&echo.Count, "echo", 0, "TCP echo connections to hold open")
	f.StringVar(&echoTarget, "echo-target", "", "ADDRESS:PORT of the echo service")
	f.DurationVar(&echo.Every, "echo-every", 50*time.Millisecond, "pause between two lines on an echo connection")
	f.BoolVar(&stopWithStdin, "stop-with-stdin", false, "exit when standard input is closed")
	return cmd
}

// stayOnSchedule prevents the Go runtime from delaying the prober's thread on a busy machine.
// There is always a free processor (in Go's scheduler) for it. The garbage, about 1 KiB for
// each probe, is not collected before it becomes a problem.
func stayOnSchedule() {
	runtime.GOMAXPROCS(max(8, runtime.NumCPU()))
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(256 << 20)
}

// recordBacklog is how many lines may wait for a slow reader. With more, the prober itself
// waits, and its record shows that it was late.
const recordBacklog = 1 << 16

// flushEvery is the longest time that a line stays in the buffer.
const flushEvery = 20 * time.Millisecond

// writeRecord runs the prober and writes its record. Another goroutine does the writing, so
// that it does not delay the probes.
func writeRecord(ctx context.Context, prober *traffic.Prober, w io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lines := make(chan record.Line, recordBacklog)
	written := make(chan error, 1)
	go func() {
		err := drainRecord(lines, w)
		if err != nil {
			cancel() // nobody reads the record: stop sending
			for range lines {
			}
		}
		written <- err
	}()
	err := prober.Run(ctx, func(l record.Line) { lines <- l })
	close(lines)
	if err := errors.Join(err, <-written); err != nil {
		return fmt.Errorf("probe: %w", err)
	}
	return nil
}

// drainRecord writes the lines in batches. If it waited for each one, the prober would have to wake a thread for each probe.
func drainRecord(lines <-chan record.Line, w io.Writer) error {
	out := bufio.NewWriterSize(w, 1<<16)
	flush := time.NewTicker(flushEvery)
	defer flush.Stop()
	var buf []byte
	for {
		select {
		case l, more := <-lines:
			if !more {
				return out.Flush()
			}
			var err error
			if buf, err = record.Append(buf[:0], l); err != nil {
				return err
			}
			if _, err := out.Write(buf); err != nil {
				return fmt.Errorf("write the record: %w", err)
			}
		default:
			if err := out.Flush(); err != nil {
				return fmt.Errorf("write the record: %w", err)
			}
			<-flush.C
		}
	}
}
