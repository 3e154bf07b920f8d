package security

import (
	"bytes"
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// A node renews its certificate and copies its keys at any time.
// None of that may fail because of a rotation, or undo a part of it.
func TestARotationIsNotDisturbedByOtherUsersOfTheFiles(t *testing.T) {
	for name, use := range map[string]func(dir string) error{
		"renewal": func(dir string) error {
			_, _, err := RenewIfDue(dir, time.Now().Add(nodeLife))
			return err
		},
		"new key":    func(dir string) error { return Reissue(dir, "n1") },
		"spare copy": KeepSpare,
	} {
		t.Run(name, func(t *testing.T) {
			dir, id := create(t, "n1")
			for _, secret := range []fsm.Rotated{fsm.Authority, fsm.ClusterKey, fsm.GossipKey} {
				began, err := id.NewRotation(secret)
				if err != nil {
					t.Fatal(err)
				}
				var users sync.WaitGroup
				for range 8 {
					users.Go(func() {
						if err := use(dir); err != nil {
							t.Errorf("during the rotation of the %s: %v", secret, err)
						}
					})
				}
				// The last step includes the others, as on a node that has missed them.
				err = id.Rotate(fsm.Rotation{ID: began.ID, Secret: secret, Sealed: began.Sealed, Step: fsm.StepForget})
				users.Wait()
				if err != nil {
					t.Fatalf("the rotation of the %s: %v", secret, err)
				}
				if _, err := Load(dir); err != nil {
					t.Fatalf("after the rotation of the %s: %v", secret, err)
				}
			}
		})
	}
}

// A new key is on disk a moment before its certificate. A reader must not take that for damage.
func TestReadersSeeNoHalfOfAChange(t *testing.T) {
	dir, _ := create(t, "n1")
	want, err := ClusterFiles(dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	readers.Go(func() {
		for ctx.Err() == nil && !t.Failed() {
			if _, err := Load(dir); err != nil {
				t.Error(err)
			}
			if got, err := ClusterFiles(dir); !maps.EqualFunc(got, want, bytes.Equal) {
				t.Errorf("a backup gets other files: %v", err)
			}
		}
	})
	for range 20 {
		if err := Reissue(dir, "n1"); err != nil {
			t.Fatal(err)
		}
	}
}
