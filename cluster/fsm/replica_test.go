package fsm

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// genCommand generates valid and invalid commands. They use few names, so that several commands
// affect the same object.
func genCommand(at time.Time) *rapid.Generator[Command] {
	node := rapid.SampledFrom([]string{"n1", "n2", "n3", "", "N!"})
	id := rapid.SampledFrom([]string{"t1", "t2", "t3", ""})
	secret := rapid.SampledFrom([]string{"a", "b"})
	owner := rapid.SampledFrom([]string{"", "blog", "shop"})
	checked := rapid.SampledFrom([][]string{nil, {"t1", "t2", "t3"}})
	return rapid.Custom(func(t *rapid.T) Command {
		c := Command{At: at}
		switch rapid.IntRange(0, 11).Draw(t, "kind") {
		case 0:
			c.ApplyConfig = &ApplyConfig{Config: configOf(rapid.SampledFrom([]string{"web", "mail", "NOT VALID"}).Draw(t, "vip"))}
			c.ApplyConfig.Config.Pools = pools(rapid.SliceOfDistinct(rapid.SampledFrom([]string{"p/a", "p/b", "q/a"}), func(s string) string { return s }).Draw(t, "servers")...)
			if rapid.Bool().Draw(t, "grants") {
				c.ApplyConfig.Config.Owners = []config.Owner{{Name: "blog"}, {Name: "shop"}}
			}
			c.Note, c.CheckedTrials = &Note{Keep: 5, Owner: owner.Draw(t, "owner")}, checked.Draw(t, "checked")
			c.ApplyConfig.Seed = rapid.SliceOfN(rapid.Byte(), 0, 2).Draw(t, "seed")
			if rapid.Bool().Draw(t, "conditional") {
				c.ApplyConfig.Base = ptr(rapid.Uint64Range(0, 4).Draw(t, "base"))
			}
		case 1:
			c.CreateToken = &CreateToken{Token: Token{
				ID: id.Draw(t, "id"), Hash: hash(secret.Draw(t, "secret")),
				Expires: at.Add(time.Duration(rapid.IntRange(-1, 100).Draw(t, "ttl")) * time.Minute),
			}}
		case 2:
			c.UseToken = &UseToken{ID: id.Draw(t, "id"), Hash: hash(secret.Draw(t, "secret")), Node: node.Draw(t, "node")}
		case 3:
			c.PutMember = &PutMember{Name: node.Draw(t, "node"), Address: rapid.SampledFrom([]string{"10.0.0.1:7443", "[::1]:7443", "x"}).Draw(t, "address")}
		case 5:
			c.OperateServers = &OperateServers{Servers: rapid.SliceOfN(rapid.SampledFrom([]string{"p/a", "p/b", "q/a", "q/b"}), 0, 2).Draw(t, "servers")}
			c.OperateServers.State = rapid.Ptr(rapid.SampledFrom([]ServerState{ServerReady, ServerDraining, ServerMaintenance, "lost"}), true).Draw(t, "state")
			c.OperateServers.Weight = rapid.Ptr(rapid.IntRange(-1, 257), true).Draw(t, "weight")
			c.OperateServers.ResetWeight = rapid.Bool().Draw(t, "reset")
		case 6:
			c.PutKeys = &PutKeys{Kind: rapid.SampledFrom([]KeyKind{TicketKeys, CookieKeys, "door"}).Draw(t, "kind of key"), Base: rapid.Uint64Range(0, 2).Draw(t, "base")}
			for range rapid.IntRange(0, 2).Draw(t, "keys") {
				c.PutKeys.Keys = append(c.PutKeys.Keys, Key{ID: "k", Sealed: rapid.SampledFrom([]string{"sealed:v1:QQ==", "clear"}).Draw(t, "key"), Created: at})
			}
		case 7:
			c.By = node.Draw(t, "by")
			c.BeginDrill = &BeginDrill{ID: id.Draw(t, "id"), Name: "node-kill", For: time.Duration(rapid.IntRange(0, 61).Draw(t, "for")) * time.Minute, Renew: rapid.Bool().Draw(t, "renew")}
		case 8:
			c.EndDrill = &EndDrill{ID: id.Draw(t, "id")}
		case 10:
			c.By = node.Draw(t, "by")
			tried := configOf("web")
			tried.Pools = pools("p/a", "p/c")
			of := owner.Draw(t, "owner")
			if c.CheckedTrials = checked.Draw(t, "checked"); of != config.Platform {
				tried = config.Config{Pools: pools(of + "/a")}
			}
			c.BeginTrial = &BeginTrial{
				Owner: of,
				ID:    id.Draw(t, "id"), Of: rapid.Uint64Range(0, 3).Draw(t, "of"), Patch: diff.NewPatch(config.Config{}, tried), Seed: []byte{1},
				Canary: node.Draw(t, "canary"), For: time.Duration(rapid.IntRange(0, 200).Draw(t, "for")) * time.Minute,
			}
		case 11:
			c.EndTrial = &EndTrial{ID: id.Draw(t, "id"), Owner: owner.Draw(t, "owner"), Keep: rapid.Bool().Draw(t, "keep"), Figures: []canary.Figure{{Canary: canary.Measured{Requests: 1}}}}
		case 4:
			c.RemoveMember = &RemoveMember{Name: node.Draw(t, "node")}
		}
		return c
	})
}

// One node applies the commands as the leader has them in memory, one as they are in the log,
// and one starts half-way from a snapshot. They must have the same state after each command,
// and no state that was returned may change later.
func TestReplicasAgree(t *testing.T) {
	applied, refused := 0, 0
	rapid.Check(t, func(rt *rapid.T) {
		leader, follower := New(), New()
		var late *State
		type kept struct {
			state State
			text  []byte
		}
		var history []kept
		at := noon.In(time.FixedZone("east", 3600))
		for i := range rapid.IntRange(1, 40).Draw(rt, "commands") {
			at = at.Add(time.Duration(rapid.IntRange(0, 120).Draw(rt, "minutes")) * time.Minute)
			c := genCommand(at).Draw(rt, fmt.Sprint("command ", i))
			var r, followers Result
			leader, r = leader.Apply(c)
			if r.Err() != nil {
				refused++
			} else {
				applied++
			}
			if data, err := EncodeCommand(c); err == nil {
				logged, err := DecodeCommand(data)
				if err != nil {
					rt.Fatal(err)
				}
				follower, followers = follower.Apply(logged)
				if r != followers {
					rt.Fatalf("the leader's result is %+v, the follower's %+v", r, followers)
				}
				if late != nil {
					s, _ := late.Apply(logged)
					late = &s
				}
			}
			want := snapshotOf(t, leader)
			if got := snapshotOf(t, follower); !bytes.Equal(want, got) {
				rt.Fatalf("the leader has\n%s\nthe follower\n%s", want, got)
			}
			if late != nil && !bytes.Equal(want, snapshotOf(t, *late)) {
				rt.Fatalf("the leader has\n%s\nthe node that began from a snapshot\n%s", want, snapshotOf(t, *late))
			}
			if late == nil && rapid.Bool().Draw(rt, "snapshot") {
				s, err := DecodeSnapshot(bytes.NewReader(want))
				if err != nil {
					rt.Fatal(err)
				}
				late = &s
			}
			history = append(history, kept{leader, want})
			spoil(c)
		}
		for i, h := range history {
			if !bytes.Equal(h.text, snapshotOf(t, h.state)) {
				rt.Fatalf("the state after command %d changed later, from\n%s\nto\n%s", i, h.text, snapshotOf(t, h.state))
			}
		}
	})
	if applied == 0 || refused == 0 {
		t.Fatalf("%d commands applied, %d refused: the test tried one side only", applied, refused)
	}
}

// spoil overwrites the memory to which a command refers, since a state must not share it, except
// the configuration, which nobody changes.
func spoil(c Command) {
	if c.ApplyConfig != nil {
		clear(c.ApplyConfig.Seed)
	}
	if o := c.OperateServers; o != nil {
		clear(o.Servers)
		if o.Weight != nil {
			*o.Weight = 99
		}
	}
	if c.PutKeys != nil {
		clear(c.PutKeys.Keys)
	}
	if c.BeginTrial != nil {
		clear(c.BeginTrial.Seed)
	}
	if c.EndTrial != nil {
		clear(c.EndTrial.Figures)
	}
	if c.CreateToken != nil {
		clear(c.CreateToken.Token.Hash)
	}
}
