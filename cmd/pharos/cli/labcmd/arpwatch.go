package labcmd

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/arpwatch"
)

// newArpwatchCommand creates "pharos lab arpwatch". The ARP campaign runs it at a switch.
func newArpwatchCommand() *cobra.Command {
	var (
		config     arpwatch.Config
		addresses  []string
		mac        string
		ipv4, ipv6 string
		stop       bool
	)
	cmd := &cobra.Command{
		Use:   "arpwatch --port INTERFACE --address VIP",
		Short: "Keep asking a network segment who has an address, and record the answers",
		Long: `Arpwatch repeatedly sends ARP and neighbor discovery requests for an address. It writes
each answer and each announcement as a line of JSON, with the time at which the kernel
received it. By default, it sends from this machine's addresses. On switch ports, it
sends from --self-mac, --self-ipv4 and --self-ipv6, which no other host may use.`,
		Example: "  pharos lab exec client -- pharos lab arpwatch --port eth1 --address 10.0.50.100",
		Args:    cli.Args(0, 0, "no arguments"),
		Hidden:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, text := range addresses {
				a, err := netip.ParseAddr(text)
				if err != nil {
					return cli.Usage(cmd, "--address: %v", err)
				}
				config.Addresses = append(config.Addresses, a)
			}
			self, err := arpwatchSelf(mac, ipv4, ipv6)
			if err != nil {
				return cli.Usage(cmd, "%v", err)
			}
			config.Self = self
			if err := config.Validate(); err != nil {
				return cli.Usage(cmd, "%v", err)
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			if stop {
				cli.CancelAtEOF(cmd, cancel)
			}
			return writeArpwatch(ctx, config, cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&config.Ports, "port", nil, "interface to send requests on; repeat it to probe several switch ports separately")
	f.StringArrayVar(&addresses, "address", nil, "address to ask for; may be given several times")
	f.DurationVar(&config.Interval, "interval", 5*time.Millisecond, "time between requests for an address, per port")
	f.StringVar(&mac, "self-mac", "", "source MAC address (default: the interface's own)")
	f.StringVar(&ipv4, "self-ipv4", "", "with --self-mac: source IPv4 address")
	f.StringVar(&ipv6, "self-ipv6", "", "with --self-mac: source IPv6 address")
	f.BoolVar(&stop, "stop-with-stdin", false, "exit when standard input is closed")
	return cmd
}

// arpwatchSelf returns the identity with which the command asks. It is nil if that is the
// machine itself.
func arpwatchSelf(mac, ipv4, ipv6 string) (*arpwatch.Identity, error) {
	if mac == "" {
		if ipv4 != "" || ipv6 != "" {
			return nil, fmt.Errorf("--self-ipv4 and --self-ipv6 can only be used with --self-mac")
		}
		return nil, nil
	}
	var i arpwatch.Identity
	var err error
	if i.MAC, err = arpwatch.ParseMAC(mac); err != nil {
		return nil, fmt.Errorf("--self-mac: %w", err)
	}
	for _, f := range []struct {
		name, text string
		to         *netip.Addr
	}{{"--self-ipv4", ipv4, &i.IPv4}, {"--self-ipv6", ipv6, &i.IPv6}} {
		if f.text == "" {
			continue
		}
		if *f.to, err = netip.ParseAddr(f.text); err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
	}
	return &i, nil
}

// writeArpwatch watches the segment, and writes each line of the record at once.
func writeArpwatch(ctx context.Context, config arpwatch.Config, out io.Writer) error {
	w := bufio.NewWriterSize(out, 1<<16)
	var line []byte
	err := arpwatch.Watch(ctx, config, func(l arpwatch.Line) (err error) {
		if line, err = arpwatch.Append(line[:0], l); err != nil {
			return err
		}
		if _, err := w.Write(line); err != nil {
			return err
		}
		// A program that reads the output must not wait until the buffer is full.
		return w.Flush()
	})
	if err != nil {
		return fmt.Errorf("watch the segment: %w", err)
	}
	return nil
}
