package nodefile

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestConfigDefaults(t *testing.T) {
	for _, tt := range []struct{ name, address, control, gossip string }{
		{"address alone", "10.0.0.11", "10.0.0.11:7443", "10.0.0.11:7946"},
		{"address and port", "10.0.0.11:9000", "10.0.0.11:9000", "10.0.0.11:7946"},
		{"IPv6", "2001:db8::1", "[2001:db8::1]:7443", "[2001:db8::1]:7946"},
		{"IPv6 in brackets", "[2001:db8::1]", "[2001:db8::1]:7443", "[2001:db8::1]:7946"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := Config{Name: "n1", Address: tt.address}.WithDefaults()
			if c.Address != tt.control || c.Gossip != tt.gossip || len(c.Addresses) != 1 || c.DrainTimeout != 10*time.Second || c.UpgradeTimeout != time.Hour || c.Metrics != strings.Replace(tt.gossip, "7946", "9090", 1) {
				t.Errorf("got %+v", c)
			}
			if err := c.Validate(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestConfigReportsEveryFault(t *testing.T) {
	c := Config{
		Name: "N_1", Address: "example.org:7443", Gossip: "0.0.0.0:7946",
		Addresses: []netip.Addr{netip.MustParseAddr("fe80::1%eth0")}, Peers: []string{"x"}, DrainTimeout: -1, UpgradeTimeout: 169 * time.Hour, Metrics: "on", Engine: "kqueue", ForwardFlows: 1, ForwardPorts: "1-2",
		AccessLogFileMB: -1, AccessLogFileAge: time.Second, AccessLogTotalMB: -1,
	}
	err := c.Validate()
	for _, field := range []string{"name:", "address:", "gossip:", "addresses[0]:", "peers[0]:", "drain_timeout:", "upgrade_timeout:", "metrics:", "engine:", "forward_flows:", "forward_ports:", "access_log_file_mb:", "access_log_file_age:", "access_log_total_mb:"} {
		if err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("no fault names %q: %v", field, err)
		}
	}
}

// It is enough to set only the total. A setting that earlier versions do not know is written
// into the node file only if the user has set it.
func TestConfigOfTheAccessLog(t *testing.T) {
	c := Config{Name: "n1", Address: "10.0.0.11", AccessLogTotalMB: 40}.WithDefaults()
	if l := c.logLimits(); c.Validate() != nil || l.File != 10e6 || l.Total != 40e6 {
		t.Errorf("limits %+v, fault %v", l, c.Validate())
	}
	if l := (Config{AccessLogFileMB: 3000}).logLimits(); l.File != 3e9 || l.Total != 6e9 || l.Age != 24*time.Hour {
		t.Errorf("with the size of a file alone, the limits are %+v", l)
	}
	c.AccessLogFileMB = 21
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "at least twice access_log_file_mb, which is 21") {
		t.Errorf("fault: %v", err)
	}
	dir := t.TempDir()
	if err := Write(dir, Config{Name: "n1", Address: "10.0.0.11"}); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(filepath.Join(dir, FileName)); err != nil || strings.Contains(string(b), "access_log_") {
		t.Errorf("%v, %s", err, b)
	}
}

func TestConfigRoundTripAndSecondWriteRefused(t *testing.T) {
	dir := t.TempDir()
	want := Config{
		Name: "n1", Address: "10.0.0.11:7443", Gossip: "10.0.0.11:7946",
		Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("2001:db8::11")},
		Peers:     []string{"10.0.0.12:7443"}, DrainTimeout: 3 * time.Second, UpgradeTimeout: time.Minute, AccessLog: "/var/log/pharos.log",
		Metrics: "127.0.0.1:9100", Engine: "epoll", ForwardFlows: 1 << 20, ForwardPorts: "10000-29999",
	}
	if err := Write(dir, want); err != nil {
		t.Fatal(err)
	}
	got, err := Load(dir)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
		t.Errorf("(-wrote +read):\n%s", diff)
	}
	if err := Write(dir, Config{Name: "n2", Address: "10.0.0.12"}.WithDefaults()); !errors.Is(err, os.ErrExist) {
		t.Errorf("second write: %v, want os.ErrExist", err)
	}
}

func TestSizesDaysAndQuotedValues(t *testing.T) {
	c, err := loadText(t, "name: n1\naddress: 10.0.0.1\naccess_log_total_mb: 2GB\naccess_log_file_mb: '0x1B'\naccess_log_file_age: 1w\ndrills: 'true'\n")
	if err != nil || c.AccessLogTotalMB != 2000 || c.AccessLogFileMB != 27 || c.AccessLogFileAge.Hours() != 168 || !c.Drills {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestLoadConfigRefuses(t *testing.T) {
	if _, err := Load(t.TempDir()); !errors.Is(err, ErrNoNode) {
		t.Errorf("empty directory: %v", err)
	}
	for _, tt := range []struct{ name, file, want string }{
		{"unknown key", "name: n1\naddress: 10.0.0.1:7443\nadress: x\n", "pharos.yaml:3:1: adress: unknown key; did you mean address?"},
		{"wrong type, with its line and column", "name: [n1]\naddress: 10.0.0.1:7443\n", "pharos.yaml:1:7: name: is a list, must be text"},
		{"wrong value, with its line and column", "name: n1\naddress: 10.0.0.1:7443\npeers: [x]\n", "pharos.yaml:3:9: peers[0]: is \"x\", must be an IP address and a port"},
		{"not YAML", "name: 'n1\n", "pharos.yaml:1:7: is not YAML"},
		{"nothing", "", "pharos.yaml:1:1: address: is empty"},
		{"no unit", "name: n1\naddress: 10.0.0.1\ndrain_timeout: 20\n", "drain_timeout: has no unit: write 20s for seconds"},
		{"too long", "name: n1\naddress: 10.0.0.1\ndrain_timeout: 2h\n", "drain_timeout: is 2h, must be 0s to 1h"},
		{"a hook without a path", "name: n1\naddress: 10.0.0.1\nvip_hooks: {command: hook}\n", "pharos.yaml:3:22: vip_hooks.command: must be an absolute path"},
		{"a webhook without a host", "name: n1\naddress: 10.0.0.1\nvip_hooks: {webhook: alerts}\n", "pharos.yaml:3:22: vip_hooks.webhook: must be a URL"},
		{"hooks that do nothing", "name: n1\naddress: 10.0.0.1\nvip_hooks: {timeout: 5s}\n", "pharos.yaml:3:12: vip_hooks: has no effect: set a command or a webhook"},
		{"a second document", "name: n1\naddress: 10.0.0.1\n---\nname: n2\n", "a second document begins here"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := loadText(t, tt.file); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("got %v, want it to say %q", err, tt.want)
			}
		})
	}
}

// loadText reads a node file of that text.
func loadText(t *testing.T, text string) (Config, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, FileName), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(dir)
}

func TestLoadConfigMeansWhatItSays(t *testing.T) {
	for _, tt := range []struct {
		name, line string
		want       func(*Config)
	}{
		{"nothing", "", func(*Config) {}},
		{"no time at all", "drain_timeout: 0s", func(c *Config) { c.DrainTimeout = 0 }},
		{"no time after an upgrade", "upgrade_timeout: 0s", func(c *Config) { c.UpgradeTimeout = 0 }},
		{"an empty value is the default", "drain_timeout:", func(*Config) {}},
		{"no networks", "metrics_from:", func(*Config) {}},
		{"off", "access_log: off", func(c *Config) { c.AccessLog = "off" }},
		{"no", "access_log: No", func(c *Config) { c.AccessLog = "off" }},
		{"false", "access_log: false", func(c *Config) { c.AccessLog = "off" }},
		{"yes", "access_log: yes", func(*Config) {}},
		{"no metrics", "metrics: false", func(c *Config) { c.Metrics = "off" }},
		{"a byte order mark, and Windows' line ends", "drills: true\r\nengine: auto\r\n", func(c *Config) { c.Drills, c.Engine = true, "auto" }},
		// Stored node files may have these notations.
		{"underscores", "forward_flows: 262_144", func(c *Config) { c.ForwardFlows = 262144 }},
		{"hexadecimal", "forward_flows: 0x40000", func(c *Config) { c.ForwardFlows = 262144 }},
		{"a number in quotes", `forward_flows: "262144"`, func(c *Config) { c.ForwardFlows = 262144 }},
		{"an exponent", "forward_flows: 1e5", func(c *Config) { c.ForwardFlows = 100000 }},
		{"zero for the default", "forward_flows: 0", func(*Config) {}},
		{"nothing in quotes", `engine: ""`, func(*Config) {}},
		{"a hook", "vip_hooks: {command: /hook}", func(c *Config) {
			c.VIPHooks = &VIPHooks{Command: "/hook", User: "root", Timeout: 10 * time.Second}
		}},
		{"no list", "addresses: []", func(*Config) {}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			want := Config{Name: "n1", Address: "10.0.0.11"}.WithDefaults()
			tt.want(&want)
			got, err := loadText(t, "\ufeffname: n1\naddress: 10.0.0.11\n"+tt.line+"\n")
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

func TestANodeMayBeNamedByANumber(t *testing.T) {
	for _, name := range []string{"12", "0012", "1e3"} {
		if c, err := loadText(t, "name: "+name+"\naddress: 10.0.0.11\n"); err != nil || c.Name != name {
			t.Errorf("node %s is named %q, %v", name, c.Name, err)
		}
	}
}

func TestCheckingAConfigDoesNotChangeIt(t *testing.T) {
	c := Config{Name: "n1", Address: "10.0.0.11", AccessLogSyslog: &AccessLogSyslog{To: "/dev/log"}}.WithDefaults()
	if err := c.Validate(); err != nil {
		t.Fatal(err)
	}
	if is := *c.AccessLogSyslog; is != (AccessLogSyslog{To: "/dev/log"}) {
		t.Errorf("the syslog server is %+v now", is)
	}
}
