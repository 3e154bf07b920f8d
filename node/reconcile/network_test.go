package reconcile

import (
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/rollout"
)

func (*fakes) SealSecret(_, plain string) string { return plain }

// upperCase seals a secret by turning it into upper case.
type upperCase struct{ *fakes }

func (upperCase) SealSecret(_, plain string) string           { return strings.ToUpper(plain) }
func (upperCase) OpenSecret(_, sealed string) (string, error) { return strings.ToLower(sealed), nil }

func TestKeptNetworkSettingsHoldUpNothingElseAndAreSavedSealed(t *testing.T) {
	dir, logger := t.TempDir(), slog.New(slog.DiscardHandler)
	at := func(version uint64, nodes string, vips ...string) fsm.Desired {
		d := nodetest.OneVIP(version, vips...)
		d.Snapshot.Config.Neighbors[0].Nodes, d.Snapshot.Config.Neighbors[0].Password = []string{nodes}, config.Secret("SEALED")
		return d
	}
	// process runs a reconciler that starts with the files of the one before.
	process := func(states ...fsm.Desired) (view *View) {
		synctest.Test(t, func(t *testing.T) {
			p := newFakes()
			announced := []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}
			p.sessions = []bgp.SessionStatus{{Neighbor: "tor", Established: true, Announced: announced}}
			self := nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.1.2")}
			r := New(self, fakeSpeaker{p}, fakeAddrs{p}, fakeProxy{p}, Options{
				Secrets:     upperCase{p},
				SaveApplied: func(fsm.Desired) error { return nil },
				Rollout:     LoadRollout(dir, logger), SaveRollout: func(s rollout.State) { SaveRollout(dir, s, logger) },
			}, logger)
			r.SetMembers([]string{"n1"})
			go func() { _ = r.Run(t.Context()) }()
			for _, d := range states {
				if appliedAfter(t, r, d); r.WaitNetwork(t.Context(), d.Revision) != nil {
					t.Fatal("the wait for the network settings has failed")
				}
			}
			synctest.Wait()
			view = r.View()
		})
		return view
	}
	expect := func(v *View, routes int, warning string) {
		t.Helper()
		if len(v.Handed.Neighbors) != 1 || len(v.Handed.Neighbors[0].Routes) != routes || v.Handed.Neighbors[0].Password != "sealed" {
			t.Errorf("the speaker has %+v, want %d routes", v.Handed, routes)
		}
		if got := strings.Join(v.Warnings, "\n"); !strings.Contains(got, warning) || warning == "" && got != "" {
			t.Errorf("the warnings are %q, want %q", got, warning)
		}
	}

	v := process(at(1, "n1", "a"), at(2, "lb1", "a"), at(3, "lb1", "a", "b"))
	expect(v, 2, "keeps the previous settings of neighbor tor")
	if nodes := v.Desired.Snapshot.Config.Neighbors[0].Nodes; v.Version != 3 || nodes[0] != "lb1" {
		t.Errorf("the cluster's state has version %d and the nodes %v", v.Version, nodes)
	}
	if text, err := os.ReadFile(filepath.Join(dir, rolloutFile)); !strings.Contains(string(text), "SEALED") {
		t.Errorf("the file has %s: %v", text, err)
	}
	expect(process(at(3, "lb1", "a", "b")), 2, "keeps the previous settings of neighbor tor")
	expect(process(at(3, "lb1", "a", "b"), at(4, "n1", "a")), 1, "")
	if _, err := os.Stat(filepath.Join(dir, rolloutFile)); err == nil {
		t.Error("the file is still there after the correction")
	}
}
