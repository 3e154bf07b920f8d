package fsm

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

func apiToken(name string, life time.Duration) Command {
	return Command{At: noon, By: "operator ann", ChangeAPIToken: &ChangeAPIToken{Create: &APIToken{ID: "id-" + name, Name: name, Hash: hash(name), Role: "operate", Expires: noon.Add(life)}}}
}

func TestAPITokens(t *testing.T) {
	at := func(c Command, later time.Duration) Command { c.At = noon.Add(later); return c }
	change := func(c ChangeAPIToken) Command { return Command{At: noon, ChangeAPIToken: &c} }
	king := apiToken("king", time.Hour)
	king.ChangeAPIToken.Create.Role = "king"
	short := apiToken("short", time.Hour)
	short.ChangeAPIToken.Create.Hash = nil
	other := apiToken("ci", time.Hour)
	other.ChangeAPIToken.Create.ID = "another"
	for _, c := range []struct {
		name    string
		before  []Command
		command Command
		want    error
	}{
		{"a new one", nil, apiToken("ci", time.Hour), nil},
		{"the same command twice", []Command{apiToken("ci", time.Hour)}, apiToken("ci", time.Hour), nil},
		{"a name that is taken", []Command{apiToken("ci", time.Hour)}, other, ErrNameTaken},
		{"a name that was revoked", []Command{apiToken("ci", time.Hour), change(ChangeAPIToken{Revoke: "ci"})}, at(other, time.Minute), nil},
		{"an unknown role", nil, king, ErrInvalid},
		{"without a secret", nil, short, ErrInvalid},
		{"already expired", nil, apiToken("ci", 0), ErrInvalid},
		{"a bad name", nil, apiToken("Ci!", time.Hour), ErrInvalid},
		{"an unknown one revoked", nil, change(ChangeAPIToken{Revoke: "ci"}), ErrAPITokenUnknown},
		{"an unknown one used", nil, change(ChangeAPIToken{Used: "ci"}), ErrAPITokenUnknown},
		{"two changes in one", []Command{apiToken("ci", time.Hour)}, change(ChangeAPIToken{Used: "ci", Revoke: "ci"}), ErrInvalid},
		{"no change", nil, change(ChangeAPIToken{}), ErrInvalid},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := New()
			for _, before := range c.before {
				var r Result
				if s, r = s.Apply(before); r.Err() != nil {
					t.Fatal(r.Err())
				}
			}
			if _, r := s.Apply(c.command); !errors.Is(r.Err(), c.want) {
				t.Errorf("%v, want %v", r.Err(), c.want)
			}
		})
	}
}

// Tokens that ended long ago are dropped, so that the state cannot grow for ever, and an older
// release can read it again.
func TestEndedAPITokensAreDropped(t *testing.T) {
	s := New()
	for i := range MaxAPITokens {
		var r Result
		if s, r = s.Apply(apiToken(fmt.Sprintf("t%d", i), time.Hour)); r.Err() != nil {
			t.Fatal(r.Err())
		}
	}
	more := apiToken("more", 90*24*time.Hour)
	if _, r := s.Apply(more); !errors.Is(r.Err(), ErrInvalid) {
		t.Errorf("one token too many: %v", r.Err())
	}
	more.At = noon.Add(apiTokenGrace + 2*time.Hour)
	s, r := s.Apply(more)
	if r.Err() != nil || len(s.APITokens) != 1 {
		t.Errorf("%v, and %d tokens are left", r.Err(), len(s.APITokens))
	}
}

func TestATokenWithAnOwnerLivesOnlyAsLongAsItsGrant(t *testing.T) {
	scoped := apiToken("deploy", time.Hour)
	scoped.ChangeAPIToken.Create.Owner = "shop"
	grants := func(owners ...config.Owner) Command {
		return Command{At: noon, ApplyConfig: &ApplyConfig{Config: config.Config{Owners: owners}}}
	}
	if _, result := New().Apply(scoped); !errors.Is(result.Err(), ErrInvalid) {
		t.Errorf("without a grant: %v", result.Err())
	}
	s, _ := New().Apply(grants(config.Owner{Name: "shop"}))
	for _, step := range []struct {
		command Command
		revoked bool
	}{
		{scoped, false},
		{apiToken("platform", time.Hour), false},
		{grants(config.Owner{Name: "blog"}, config.Owner{Name: "shop"}), false},
		{grants(config.Owner{Name: "blog"}), true},
		{grants(config.Owner{Name: "shop"}), true},
	} {
		s, _ = s.Apply(step.command)
		if got := s.APITokens["deploy"]; got.Owner != "shop" || got.Revoked != nil != step.revoked || s.APITokens["platform"].Revoked != nil {
			t.Errorf("with the grants %v: %+v", s.Snapshot.Config.Owners, s.APITokens)
		}
	}
}
