package store

import (
	"bytes"
	"crypto/rand"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

func TestAStartRemovesDeletedEntriesFromTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, "n1")
		if err := Bootstrap(t.Context(), cfg, put(cfg.Name, cfg.Address)); err != nil {
			t.Fatal(err)
		}
		n := runWith(t, cfg, func(*Store) {})
		leaderOf(t, n)
		secret := rand.Text()
		inFile := func() bool {
			data, err := os.ReadFile(n.log.file)
			if err != nil {
				t.Fatal(err)
			}
			return bytes.Contains(data, []byte(secret))
		}
		clear := config.Config{Certificates: []config.Certificate{{Name: "a", Chain: strings.Repeat(secret, 10_000)}}}
		submit(t, n, fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: clear}})
		submit(t, n, fsm.Command{ApplyConfig: &fsm.ApplyConfig{}})
		signal(n.machine.sealed)
		time.Sleep(retainedSnapshots * forgetPause)
		synctest.Wait()
		if !inFile() {
			t.Fatal("bolt has already reused all free pages")
		}
		n = n.restart(t)
		if inFile() {
			t.Error("the log still has the deleted entry")
		}
		leaderOf(t, n)
		submit(t, n, fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: clear}})
		n = n.restart(t)
		leaderOf(t, n)
		submit(t, n, fsm.Command{ApplyConfig: &fsm.ApplyConfig{}})
		if got := n.State().Snapshot.Version; got != 4 {
			t.Errorf("version %d after two restarts", got)
		}
	})
}
