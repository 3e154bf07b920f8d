// Package nodefile reads, checks and writes the node file, DIR/pharos.yaml. It has the settings that belong to
// one node and not to the cluster.
package nodefile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/security"
)

// Config is the node file, DIR/pharos.yaml: what is this node's own and not
// the cluster's. It is read by the same rules as the cluster's document, with the same
// tags (cluster/config/schema).
type Config struct {
	// Name is the node's name, which must be unique in the cluster. It has 1 to 63 of the characters a-z, 0-9 and '-'.
	Name string `json:"name" required:"true" notation:"node"`
	// Address is the host:port at which the other nodes reach this node's control port. The port is 7443 if you leave it out.
	Address string `json:"address" required:"true"`
	// Gossip is the host:port at which the other nodes exchange heartbeats with this node, by UDP and TCP. Default: the host of
	// address, port 7946.
	Gossip string `json:"gossip"`
	// Addresses are the addresses by which routers reach this node. They are its BGP next hops, and the first IPv4 address is its
	// router ID. Default: the host of address.
	Addresses []netip.Addr `json:"addresses"`
	// ExtraSourceAddresses are further addresses of this node for TCP connections to servers. One address allows about 27,000
	// connections to each server. When its ports are used up, the node takes the next address of the server's IP family. Add them
	// to an interface yourself; all servers must be able to answer them. Default: none.
	ExtraSourceAddresses []netip.Addr `json:"extra_source_addresses" max:"256"`
	// Peers are the control addresses of the members, which the node contacts before it knows the cluster's state. The port is 7443 if
	// you leave it out. `pharos init --peers` and `pharos join` write them. Default: none.
	Peers []string `json:"peers"`
	// SecretFile makes a node with an empty data directory form a cluster with its peers, as `pharos init --peers` does. The file has
	// the secret that they share. It is not read once the node is a member. Default: none.
	SecretFile string `json:"secret_file"`
	// ConfigFile is the first configuration of a cluster that is formed with secret_file. It is not read once the node is a member:
	// use `pharos apply` for changes. Default: none.
	ConfigFile string `json:"config_file"`
	// DrainTimeout is how long a stopping node waits for requests and connections in flight.
	DrainTimeout time.Duration `json:"drain_timeout" default:"10s" filled:"true" always:"true" range:"0s..1h"`
	// UpgradeTimeout is how long the old process continues to serve its open connections after an upgrade.
	UpgradeTimeout time.Duration `json:"upgrade_timeout" default:"1h" filled:"true" always:"true" range:"0s..168h"`
	// AccessLog is the file that gets a line for each request, or stdout. A relative path begins in the data directory. The file's
	// directory must exist. If the file is moved away, the node creates a new one. The key access_log of the cluster's configuration
	// sets the content of a line.
	AccessLog string `json:"access_log" default:"access.log" filled:"true" off:"off"`
	// AccessLogFileMB is the size in MB at which the node rotates the access log: it compresses the file, and begins a new one. The
	// node leaves this to logrotate if that moves the file. Default: 100, or a quarter of access_log_total_mb if that is less.
	AccessLogFileMB int `json:"access_log_file_mb" range:"1..1000000" unit:"MB"`
	// AccessLogFileAge is the age at which the node rotates the access log.
	AccessLogFileAge time.Duration `json:"access_log_file_age" default:"24h" range:"1m..8760h"`
	// AccessLogTotalMB limits the size of all files of the access log together, in MB. It must be at
	// least twice access_log_file_mb. The oldest files are removed first. 4000 MB hold about a day at
	// 1,000 requests/s. Regardless of this limit, the files leave 10 % of the disk free, or 1 GB if
	// that is less.
	AccessLogTotalMB int `json:"access_log_total_mb" default:"4000" range:"2..1000000000" unit:"MB"`
	// AccessLogSyslog is a syslog server that gets the lines as well. Default: none.
	AccessLogSyslog *AccessLogSyslog `json:"access_log_syslog"`
	// AccessLogJournald also sends the lines to systemd's journal. If the lines are JSON, each field becomes a field of the journal,
	// so that journalctl PHAROS_STATUS=502 finds the requests with that status.
	AccessLogJournald bool `json:"access_log_journald"`
	// Engine is the kernel interface for network I/O. With "auto", the node uses io_uring if the kernel allows it, since that takes
	// less CPU time. Otherwise it uses epoll.
	Engine string `json:"engine" default:"auto" words:"auto epoll io_uring"`
	// Metrics is the host:port at which Prometheus scrapes the node, over plain HTTP. Default: the host of address, port 9090.
	Metrics string `json:"metrics" off:"off"`
	// MetricsFrom are the networks whose clients may read the metrics without a token, such as the network of Prometheus. The
	// node's own machine and the other members always may. Default: none.
	MetricsFrom []netip.Prefix `json:"metrics_from" max:"1000"`
	// ForwardFlows is how many flows the kernel can forward at a time. Each takes 300 bytes. An upgrade that changes this number
	// starts with an empty table of flows.
	ForwardFlows int `json:"forward_flows" default:"262144" range:"1024..67108864"`
	// ForwardPorts are the source ports for NAT in the kernel, such as 10000-29999. The range needs at
	// least 1024 ports, and none that the kernel gives to sockets. Default: the largest range outside
	// net.ipv4.ip_local_port_range.
	ForwardPorts string `json:"forward_ports"`
	// ForwardNative lets network drivers forward the packets of known flows (native XDP), which costs much less. This applies to
	// packets that leave by the interface on which they arrived. The kernel forwards all other packets as usual. It needs
	// the eBPF loader or CAP_SYS_ADMIN. Drivers may interrupt the link for a moment when it is turned on or off.
	ForwardNative bool `json:"forward_native"`
	// CheckCommands is the directory of the programs that health checks may run on this node. The directory and the programs must be
	// writable only by root. The programs run as the user nobody. Their arguments come from the cluster's configuration, so do not
	// add a program that an argument can make dangerous. Default: none may run.
	CheckCommands string `json:"check_commands"`
	// VIPHooks are a program or a webhook that the node calls when it takes or releases a VIP. Default: none.
	VIPHooks *VIPHooks `json:"vip_hooks"`
	// ServerHooks are a program or a webhook that the node calls when a server goes up or down. Default: none.
	ServerHooks *ServerHooks `json:"server_hooks"`
	// ACMEDNS changes the DNS for certificates whose acme has challenge dns-01 and no dns. The leader of the
	// cluster runs it, so each node needs it. Default: none.
	ACMEDNS *ACMEDNS `json:"acme_dns"`
	// Drills allows operators to break this node on purpose, for a while each time
	// (`pharos drill run --cluster`).
	Drills bool `json:"drills"`
}

// Default ports (architecture.md, "Ports").
const (
	DefaultControlPort = 7443
	DefaultGossipPort  = 7946
	DefaultMetricsPort = 9090
)

const (
	FileName   = "pharos.yaml"
	FormingDir = "forming" // exists while the node waits for its peers: see package formation
	Off        = "off"     // an access log, or metrics
)

var nodeName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// ErrNoNode says that a directory holds no node.
var ErrNoNode = errors.New("there is no node in this directory")

// errNoFile says that there is a node, but for its file.
var errNoFile = errors.New("the node file is missing or empty")

// WithDefaults returns c with defaults in the fields that are zero. Use it only for a Config that a
// program made, since 0s in a node file is a real value.
func (c Config) WithDefaults() Config {
	schema.FillIn(&c)
	return c.derived()
}

// derived returns c with what is absent, and follows from its address, filled in.
func (c Config) derived() Config {
	c.Address, c.Peers = WithControlPort(c.Address), slices.Clone(c.Peers)
	for i, peer := range c.Peers {
		if _, err := ParseHostPort(WithControlPort(peer)); err == nil { // an error quotes the user's text
			c.Peers[i] = WithControlPort(peer)
		}
	}
	host, _, _ := net.SplitHostPort(c.Address)
	if c.Gossip == "" && host != "" {
		c.Gossip = net.JoinHostPort(host, strconv.Itoa(DefaultGossipPort))
	}
	if c.Metrics == "" && host != "" {
		c.Metrics = net.JoinHostPort(host, strconv.Itoa(DefaultMetricsPort))
	}
	if len(c.Addresses) == 0 {
		if a, err := netip.ParseAddr(host); err == nil {
			c.Addresses = []netip.Addr{a}
		}
	}
	return c
}

// AllAddresses returns each address that the file gives the node, once. That of the control port comes first.
func (c Config) AllAddresses() (all []netip.Addr) {
	control, _ := netip.ParseAddrPort(c.Address)
	gossip, _ := netip.ParseAddrPort(c.Gossip)
	for _, a := range slices.Concat([]netip.Addr{control.Addr().Unmap(), gossip.Addr().Unmap()}, c.Addresses, c.ExtraSourceAddresses) {
		if a.IsValid() && !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

// WithControlPort adds the default control port to a host that has no port.
func WithControlPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil || address == "" {
		return address
	}
	return net.JoinHostPort(unbracket(formats.BareAddress(address)), strconv.Itoa(DefaultControlPort))
}

func unbracket(host string) string {
	if len(host) > 2 && host[0] == '[' && host[len(host)-1] == ']' {
		return host[1 : len(host)-1]
	}
	return host
}

// Validate reports every error at once, each with the field's path.
func (c Config) Validate() error {
	if errs := c.check(); len(errs) > 0 {
		return errs
	}
	return nil
}

// addError records an error of the field at path.
type addError func(path, format string, args ...any)

// checkOwn checks a list of this node's addresses.
func checkOwn(field string, addresses []netip.Addr, add addError) {
	for i, a := range addresses {
		if !a.IsValid() || a.IsUnspecified() || a.IsMulticast() || a.Zone() != "" {
			add(fmt.Sprintf("%s[%d]", field, i), "is %s, must be a unicast address of this node, without a zone", a)
		}
	}
}

func (c Config) check() diag.FieldErrors {
	errs := schema.Check(c)
	add := func(path, format string, args ...any) {
		errs = append(errs, diag.FieldError{Path: path, Message: fmt.Sprintf(format, args...)})
	}
	if c.Name != "" && !nodeName.MatchString(c.Name) {
		add("name", "is %q, must be 1 to 63 of a-z, 0-9 and '-', not starting or ending with '-'", c.Name)
	}
	for _, f := range []struct{ field, value string }{{"address", c.Address}, {"gossip", c.Gossip}} {
		if _, err := ParseHostPort(f.value); f.value != "" && err != nil {
			add(f.field, "is %v", err)
		}
	}
	if ap, err := netip.ParseAddrPort(c.Metrics); c.Metrics != "" && c.Metrics != Off && (err != nil || ap.Port() == 0) {
		add("metrics", "is %q, must be an IP address and a port, such as 127.0.0.1:%d, or %q", c.Metrics, DefaultMetricsPort, Off)
	}
	if len(c.Addresses) == 0 && len(errs) == 0 {
		add("addresses", "is empty, must have an address of this node, to be the BGP next hop")
	}
	checkOwn("addresses", c.Addresses, add)
	checkOwn("extra_source_addresses", c.ExtraSourceAddresses, add)
	for i, p := range c.Peers {
		if _, err := ParseHostPort(p); err != nil {
			add(fmt.Sprintf("peers[%d]", i), "is %v", err)
		}
	}
	for _, f := range []struct{ field, value string }{{"secret_file", c.SecretFile}, {"config_file", c.ConfigFile}} {
		switch {
		case f.value == "":
		case !filepath.IsAbs(f.value):
			add(f.field, "is %q, must be an absolute path", f.value)
		case len(c.Peers) == 0 || c.SecretFile == "":
			add(f.field, "has no effect: to form a cluster, set both peers and secret_file")
		}
	}
	if _, _, err := ParsePorts(c.ForwardPorts); c.ForwardPorts != "" && err != nil {
		add("forward_ports", "is %v", err)
	}
	if c.CheckCommands != "" && !filepath.IsAbs(c.CheckCommands) {
		add("check_commands", "is %q, must be an absolute path, such as /etc/pharos/checks", c.CheckCommands)
	}
	if c.ACMEDNS != nil {
		c.ACMEDNS.check(add)
	}
	if c.VIPHooks != nil {
		c.VIPHooks.check("vip_hooks", add)
	}
	if c.ServerHooks != nil {
		VIPHooks(*c.ServerHooks).check("server_hooks", add)
	}
	if c.AccessLogSyslog != nil {
		c.AccessLogSyslog.check(add)
	}
	if l := c.logLimits(); len(errs) == 0 && l.Total < 2*l.File {
		add("access_log_total_mb", "is %d, must be at least twice access_log_file_mb, which is %d", l.Total/megabyte, l.File/megabyte)
	}
	return errs
}

// ParseHostPort takes an IP address and a port: names are refused, since a
// node must be able to start while no name can be looked up.
func ParseHostPort(s string) (netip.AddrPort, error) {
	ap, err := netip.ParseAddrPort(s)
	if err != nil {
		return ap, fmt.Errorf("%q, must be an IP address and a port, such as 10.0.0.11:%d", s, DefaultControlPort)
	}
	if ap.Addr().IsUnspecified() || ap.Port() == 0 {
		return ap, fmt.Errorf("%q, must be an address that other nodes can reach, and a port above 0", s)
	}
	return ap, nil
}

// ParsePorts reads FIRST-LAST.
func ParsePorts(s string) (first, last uint16, err error) {
	from, to, ok := strings.Cut(s, "-")
	low, e1 := strconv.ParseUint(from, 10, 16)
	high, e2 := strconv.ParseUint(to, 10, 16)
	if !ok || e1 != nil || e2 != nil || low < 1024 || high < low+MinForwardPorts-1 {
		return 0, 0, fmt.Errorf("%q, must be a range of at least %d ports above 1023, such as 10000-29999", s, MinForwardPorts)
	}
	return uint16(low), uint16(high), nil
}

// Load reads the node file of a data directory, strictly.
func Load(dir string) (Config, error) {
	path := filepath.Join(dir, FileName)
	b, err := boundedfile.ReadFile(path, boundedfile.Small)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(bytes.Trim(b, "\x00 \t\r\n")) == 0 {
		// Neither init nor join would take a directory with an identity.
		if identity, err := security.Load(dir); err == nil {
			return Config{}, &LostError{path, identity.Name()}
		}
	}
	if _, none := os.Stat(filepath.Join(dir, FormingDir)); none == nil && errors.Is(err, fs.ErrNotExist) {
		return Config{}, fmt.Errorf("%w yet: it waits for its peers to form a cluster; `systemctl status pharos` or the log of `pharos serve` says what is missing", ErrNoNode)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return Config{}, fmt.Errorf("%w: %s does not exist: run `pharos init` for a new cluster or `pharos join` for an existing one, or name the directory with --dir", ErrNoNode, path)
	}
	if err != nil {
		return Config{}, fmt.Errorf("read the node file: %w", err)
	}
	var c Config
	err = schema.Read(path, b, &c, func() diag.FieldErrors {
		c = c.derived()
		return c.check()
	})
	if err != nil {
		return Config{}, err
	}
	return c, nil
}

// LostError is an error about the file of a node that there is.
type LostError struct{ path, node string }

// Error implements error.
func (e *LostError) Error() string { return fmt.Sprintf("%v: write %s", errNoFile, e.Remedy()) }

// Remedy describes the node file that the operator must write.
func (e *LostError) Remedy() string {
	return fmt.Sprintf("%s with the two lines \"name: %s\" and \"address: ADDRESS\", where ADDRESS is this machine's address, and add the other settings that it had", e.path, e.node)
}

// Is makes it an ErrNoNode as well.
func (e *LostError) Is(target error) bool { return target == errNoFile || target == ErrNoNode }

// Write writes the file of a new node, with its defaults, and refuses to replace one.
func Write(dir string, c Config) error {
	c = c.WithDefaults()
	if err := c.Validate(); err != nil {
		return err
	}
	path := filepath.Join(dir, FileName)
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("write the node file: %s: %w", path, fs.ErrExist)
	}
	// A half-written file would stop the next attempt.
	return atomicfile.Write(path, schema.Write(c), 0o644)
}

// Remove takes away what Write made.
func Remove(dir string) error { return os.Remove(filepath.Join(dir, FileName)) }

// MaxFlows returns how many flows the kernel can forward at a time. The node file does not store the default.
func (c Config) MaxFlows() int {
	c = Config{ForwardFlows: c.ForwardFlows}
	schema.FillInAll(&c)
	return c.ForwardFlows
}

// MinForwardPorts is the smallest number of ports with which the node forwards by NAT. Each open
// flow to a server takes one, and so does each flow in TIME-WAIT.
const MinForwardPorts = 1024
