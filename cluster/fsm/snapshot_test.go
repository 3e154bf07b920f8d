package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// fixture returns the state that testdata has for a format. It sets every field of the format.
// The state for a later format has the same fields and the new ones.
func fixture(t testing.TB, format int) State {
	t.Helper()
	s := fixture1(t)
	if format == 1 {
		return s
	}
	s = fixture2(t, s)
	if format == 2 {
		return s
	}
	s, r := s.Apply(Command{At: noon.Add(time.Minute), By: "ann", BeginDrill: &BeginDrill{ID: "d", Name: "node-kill", For: time.Minute}})
	if r.Err() != nil {
		t.Fatal(r.Err())
	}
	if format == 3 {
		return s
	}
	s, r = s.Apply(Command{At: noon.Add(time.Minute), RevokeOperator: &RevokeOperator{Name: "ann"}})
	if r.Err() != nil {
		t.Fatal(r.Err())
	}
	if format == 4 {
		return s
	}
	cfg := s.Snapshot.Config.Clone()
	cfg.Pools[0].Servers[0].Weight = ptr(9)
	for _, c := range []Command{
		{At: noon.Add(time.Minute), By: "ann", Note: &Note{From: "10.0.0.9", Comment: "more", Keep: 10, Size: 300}, ApplyConfig: &ApplyConfig{Config: cfg, Seed: []byte("seed")}},
		{At: noon.Add(time.Minute), By: "bob", OperateServers: &OperateServers{Servers: []string{"p/s1"}, State: ptr(ServerReady)}},
	} {
		if s, r = s.Apply(c); r.Err() != nil {
			t.Fatal(r.Err())
		}
	}
	if format == 5 {
		return s
	}
	s = applied(
		t, s, trialOf(s, 2, "n1"),
		Command{At: noon.Add(time.Minute), By: "ann", BeginRotation: &BeginRotation{ID: "r", Secret: GossipKey, Sealed: "sealed:v1:Q0M="}},
		Command{At: noon.Add(time.Minute), By: "n1", StepRotation: &StepRotation{ID: "r", Node: "n1", Step: StepLearn}},
	)
	token := APIToken{ID: "a1", Name: "ci", Hash: hash("ci"), Role: "operate", Comment: "deploys", Expires: noon.Add(time.Hour)}
	for _, c := range []ChangeAPIToken{{Create: &token}, {Used: "ci"}, {Revoke: "ci"}} {
		s = applied(t, s, Command{At: noon.Add(time.Minute), By: "ann", ChangeAPIToken: &c})
	}
	if format == 6 {
		return s
	}
	if s = fixture7(t, s); format == 7 {
		return s
	}
	if s = fixture8(t, s); format == 8 {
		return s
	}
	if s = fixture9(t, s); format == 9 {
		return s
	}
	if s = fixture10(t, s); format == 10 {
		return s
	}
	return fixture11(t, s)
}

func fixture10(t testing.TB, s State) State {
	t.Helper()
	at := noon.Add(time.Minute)
	s.Rotation = nil
	return applied(t, s,
		Command{At: at, PutMember: &PutMember{Name: "n9", Address: "10.0.0.9:7443"}},
		Command{At: at, BeginRotation: &BeginRotation{ID: "ca", Secret: Authority, Sealed: "sealed:v1:Q0E=", Grace: time.Hour}},
		Command{At: at, RemoveMember: &RemoveMember{Name: "n9", Enroll: &Enroll{
			Nodes: map[string]KeyHash{"n1": "01", "n9": "09"}, Operators: map[string]OperatorCertificate{"a1": {DER: []byte("ann"), Expires: noon.Add(time.Hour)}},
		}}},
		Command{At: at, BeginRotation: &BeginRotation{ID: "g", Secret: GossipKey, Sealed: "sealed:v1:R0s=", Removals: 1}},
	)
}

func fixture9(t testing.TB, s State) State {
	t.Helper()
	cfg := s.Snapshot.Config.Clone()
	cfg.Pools[0].Balance = config.BalanceActivePassive
	return applied(t, s, Command{At: noon.Add(time.Minute), ApplyConfig: &ApplyConfig{Config: cfg}}, Command{At: noon.Add(time.Minute), Activate: &Activate{Pool: "p", To: "s2"}})
}

func fixture8(t testing.TB, s State) State {
	t.Helper()
	s = applied(t, s, Command{At: noon.Add(time.Minute), EndTrial: &EndTrial{ID: s.Trial.ID}})
	for first := 1; first <= 2; first++ {
		cfg := s.Snapshot.Config.Clone()
		l, p := &cfg.Listeners[0], &cfg.Pools[0]
		l.Routes, p.Servers = nil, nil
		for i := first; i < first+100; i++ {
			n := strconv.Itoa(i)
			l.Routes = append(l.Routes, config.Route{Name: "r" + n, Path: "/" + n, Pool: "p"})
			p.Servers = append(p.Servers, config.Server{Name: "s" + n, Address: config.Endpoint("10.0.0.1:" + n), Weight: ptr(1)})
		}
		s = applied(t, s, Command{At: noon.Add(time.Minute), Note: &Note{Keep: 10, Fine: true}, ApplyConfig: &ApplyConfig{Config: cfg}})
	}
	return s
}

func fixture11(t testing.TB, s State) State {
	t.Helper()
	cfg := s.Snapshot.Config.Clone()
	cfg.Listeners[0].Routes[0].Limits = []config.RouteLimit{}
	cfg.Listeners[0].Routes[0].WAF = &config.WAF{Exclude: []config.WAFExclusion{}, Responses: new(false)}
	return applied(t, s, Command{
		At: noon.Add(time.Minute), Inherit: true, Note: &Note{Keep: 10, Fine: true},
		ApplyConfig: &ApplyConfig{Config: cfg},
	})
}

// The history of format 7 has only whole objects. It continues with fine patches, and needs no conversion.
func TestAHistoryOfFormat7GoesOnInFormat8(t *testing.T) {
	data, err := os.ReadFile("testdata/snapshot-7")
	old, errOld := DecodeSnapshot(bytes.NewReader(data))
	if err := errors.Join(err, errOld); err != nil {
		t.Fatal(err)
	}
	s, err := DecodeSnapshot(bytes.NewReader(snapshotOf(t, fixture8(t, old))))
	if err != nil || formatOf(s) != previousFormat {
		t.Fatalf("the format is %d: %v", formatOf(s), err)
	}
	for version := old.Oldest(); version <= old.Snapshot.Version; version++ {
		want, _ := old.Config(version)
		if got, err := s.Config(version); err != nil || !diff.Equal(got.Config, want.Config) {
			t.Errorf("version %d has changed: %v", version, err)
		}
	}
}

func fixture7(t testing.TB, s State) State {
	t.Helper()
	s = applied(t, s, Command{At: noon.Add(time.Minute), By: "n1", PutACME: &PutACME{Name: "api", Certificate: &ACMECertificate{
		Chain: "chain", Key: "sealed:v1:REVG", Directory: "https://acme.example.com/directory", Asked: noon,
		Renewal: &Renewal{Start: noon, End: noon.Add(time.Hour), At: noon.Add(time.Minute), Explanation: "https://example.com/why"},
		Failure: &Failure{At: noon, Error: "no such name", Count: 2, Next: noon.Add(time.Minute), Settings: "0123"},
		Order: &ACMEOrder{
			URL: "https://acme.example.com/order/1", Directory: "https://acme.example.com/directory", Domains: []string{"api.example.com"}, Key: "sealed:v1:R0hJ",
			Begun: noon, Challenges: []ACMEChallenge{{Type: "http-01", Domain: "api.example.com", Token: "t", Answer: "t.k"}},
		},
	}}})
	rows := map[string]Row{"10.0.0.1:80": {Weight: 2}, "10.0.0.2:80": {Backup: true, State: RowDraining}}
	return applied(t, s, Command{At: noon.Add(time.Minute), By: "n1", FollowRows: &FollowRows{
		Sources: map[string]RowsFound{"/web": {Change: RowChange{Set: rows}}},
		Follow: &Follow{
			Read: noon, Failure: "refused", Skipped: []string{"row 1: port"}, Bad: 1,
			Waiting: map[string]Waiting{"/web": {ID: "w", Since: noon, Change: RowChange{Set: rows, Gone: []string{"10.0.0.1:80"}}}},
		},
	}})
}

func fixture2(t testing.TB, s State) State {
	t.Helper()
	cfg := s.Snapshot.Config.Clone()
	cfg.Pools[0].Servers = append(cfg.Pools[0].Servers, config.Server{Name: "s2", Address: "10.0.0.22:80", Weight: ptr(3)})
	for _, c := range []Command{
		{At: noon.Add(time.Minute), ApplyConfig: &ApplyConfig{Config: cfg, Seed: []byte("seed")}},
		{At: noon.Add(time.Minute), OperateServers: &OperateServers{Servers: []string{"p/s1"}, State: ptr(ServerDraining), Weight: ptr(7)}},
		{At: noon.Add(time.Minute), PutKeys: &PutKeys{Kind: TicketKeys, Keys: []Key{{ID: "t", Sealed: "sealed:v1:QQ==", Makes: true, Created: noon, Retired: noon.Add(1)}}}},
		{At: noon.Add(time.Minute), PutKeys: &PutKeys{Kind: CookieKeys, Keys: []Key{{ID: "c", Sealed: "sealed:v1:QkI=", Created: noon}}}},
	} {
		var r Result
		if s, r = s.Apply(c); r.Err() != nil {
			t.Fatal(r.Err())
		}
	}
	return s
}

func fixture1(t testing.TB) State {
	t.Helper()
	cfg := configOf("web")
	cfg.VIPs[0].Communities, cfg.VIPs[0].MinHealthy = []string{"65000:100"}, 1
	cfg.Neighbors = []config.Neighbor{{
		Name: "tor1", Address: netip.MustParseAddr("10.0.0.1"), Port: 1179, ASN: 65000, LocalASN: 4200000000, Nodes: []string{"n1"},
		HoldTime: 9 * time.Second, ConnectRetry: 2 * time.Second, Communities: []string{"65000:200"}, MED: ptr(uint32(0)), ASPathPrepend: 2,
		NextHops: map[string][]netip.Addr{"n1": {netip.MustParseAddr("2001:db8::11")}},
	}}
	cfg.Listeners = []config.Listener{{Name: "http", VIP: "web", Port: 80, Protocol: config.ProtocolHTTP, Pool: "p"}}
	cfg.Pools = []config.Pool{{
		Name: "p", Balance: config.BalanceRoundRobin,
		HealthCheck: &config.HealthCheck{HTTP: "/healthz", ExpectStatus: []int{200, 204}, Interval: 500 * time.Millisecond, Timeout: time.Second, Fall: 2, Rise: 4},
		Servers:     []config.Server{{Name: "s1", Address: "[2001:db8::21]:8080", Weight: ptr(0), Backup: true}},
	}}
	s := started(t)
	for _, c := range []Command{
		{At: noon.Add(time.Second), ApplyConfig: &ApplyConfig{Config: cfg}},
		{At: noon.Add(time.Second), UseToken: &UseToken{ID: "t1", Hash: hash("secret"), Node: "n2"}},
	} {
		var r Result
		if s, r = s.Apply(c); r.Err() != nil {
			t.Fatal(r.Err())
		}
	}
	return s
}

// The first version wrote testdata/snapshot-1. This file, and those of all later formats, must
// stay readable for ever: never write one of them again.
func TestOldSnapshotsStayReadable(t *testing.T) {
	files, err := filepath.Glob("testdata/snapshot-*")
	if err != nil || len(files) != snapshotFormat {
		t.Fatalf("found %d snapshots for %d formats, %v", len(files), snapshotFormat, err)
	}
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			data, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			s, err := DecodeSnapshot(bytes.NewReader(data))
			if err != nil {
				t.Fatal(err)
			}
			format, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(path), "snapshot-"))
			if err != nil {
				t.Fatal(err)
			}
			if want := fixture(t, format); !bytes.Equal(snapshotOf(t, want), snapshotOf(t, s)) {
				t.Errorf("got\n%s\nwant\n%s", snapshotOf(t, s), snapshotOf(t, want))
			}
		})
	}
}

func TestAnEmptyStateSurvives(t *testing.T) {
	for name, s := range map[string]State{"new": New(), "zero": {}} {
		got, err := DecodeSnapshot(bytes.NewReader(snapshotOf(t, s)))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got.Snapshot.Version != 0 || len(got.Members) != 0 || len(got.Tokens) != 0 {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestADamagedSnapshotIsNeverAState(t *testing.T) {
	whole := snapshotOf(t, started(t))
	for n := range whole {
		if _, err := DecodeSnapshot(bytes.NewReader(whole[:n])); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("cut to %d of %d bytes: %v, not %v", n, len(whole), err, ErrCorrupt)
		}
	}
	for i := range whole {
		for bit := range 8 {
			damaged := bytes.Clone(whole)
			damaged[i] ^= 1 << bit
			if _, err := DecodeSnapshot(bytes.NewReader(damaged)); !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrSnapshotFormat) {
				t.Fatalf("bit %d of byte %d flipped: %v", bit, i, err)
			}
		}
	}
	if _, err := DecodeSnapshot(bytes.NewReader(append(bytes.Clone(whole), 0))); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("a byte too many: %v, not %v", err, ErrCorrupt)
	}
}

func TestASnapshotOfALaterFormat(t *testing.T) {
	data := snapshotOf(t, started(t))
	binary.BigEndian.PutUint32(data[8:], snapshotFormat+1)
	if _, err := DecodeSnapshot(bytes.NewReader(data)); !errors.Is(err, ErrSnapshotFormat) || errors.Is(err, ErrCorrupt) {
		t.Fatalf("got %v, not %v", err, ErrSnapshotFormat)
	}
}

func TestAnUnreadableDiskIsNotACorruptSnapshot(t *testing.T) {
	broken := errors.New("input/output error")
	whole := snapshotOf(t, started(t))
	for _, n := range []int{0, 10, len(whole) - 10} {
		r := io.MultiReader(bytes.NewReader(whole[:n]), iotest.ErrReader(broken))
		if _, err := DecodeSnapshot(r); !errors.Is(err, broken) || errors.Is(err, ErrCorrupt) {
			t.Errorf("after %d bytes: %v, not %v", n, err, broken)
		}
	}
}

func TestAFullDiskIsReported(t *testing.T) {
	full := errors.New("no space left on device")
	for _, n := range []int{0, 60} {
		if err := EncodeSnapshot(&disk{free: n, err: full}, started(t)); !errors.Is(err, full) {
			t.Errorf("with %d bytes free: %v, not %v", n, err, full)
		}
	}
}

// disk accepts a number of bytes and then fails.
type disk struct {
	free int
	err  error
}

func (d *disk) Write(p []byte) (int, error) {
	if len(p) > d.free {
		return d.free, d.err
	}
	d.free -= len(p)
	return len(p), nil
}

func FuzzDecodeSnapshot(f *testing.F) {
	f.Add(snapshotOf(f, New()))
	data, err := os.ReadFile("testdata/snapshot-1")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(data)
	f.Add(data[headerSize:])
	f.Add(snapshotOf(f, fixture(f, snapshotFormat)))
	f.Fuzz(func(t *testing.T, data []byte) {
		data = bytes.Clone(data)
		// With a correct checksum, the fuzzer gets past the check of the checksum.
		if len(data) > headerSize+len(hash("")) {
			head, body := data[:headerSize], data[headerSize+len(hash("")):]
			binary.BigEndian.PutUint64(head[12:], uint64(len(body)))
			copy(data[headerSize:], checksum(head, body))
		}
		s, err := DecodeSnapshot(bytes.NewReader(data))
		if err != nil {
			return
		}
		again, err := DecodeSnapshot(bytes.NewReader(snapshotOf(t, s)))
		if err != nil || !bytes.Equal(snapshotOf(t, s), snapshotOf(t, again)) {
			t.Fatalf("a state that was read does not survive: %v", err)
		}
	})
}
