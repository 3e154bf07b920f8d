package formation

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/leader"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/node/memory"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/uplink"
)

// Document is the first configuration of a cluster. The zero value means that there is none.
type Document struct {
	File string `json:"file"` // for errors
	Text []byte `json:"text"`
}

// Check returns the configuration, or the errors for which "pharos apply" would refuse it.
func (d Document) Check() (config.Config, error) {
	if err := configdoc.CheckMemory(d.Text, memory.Limit()); err != nil {
		return config.Config{}, err
	}
	checked := configdoc.Check(d.File, d.Text, true, plan.Refusals)
	if len(checked.FieldErrors) > 0 {
		return config.Config{}, checked.FieldErrors
	}
	if errs := checked.Config.NewMistakes(config.Config{}); len(errs) > 0 {
		return config.Config{}, errs
	}
	if len(checked.Sealed) > 0 {
		return config.Config{}, fmt.Errorf("%s has sealed secrets (%s), which a new cluster cannot open: write them in clear text, or use \"pharos restore\" with a backup",
			d.File, strings.Join(checked.Sealed, ", "))
	}
	return checked.Config, nil
}

// Announce starts to announce the node's own addresses to the document's neighbors. The result is nil if there is no need.
func (d Document) Announce(self nodefile.Config) (*uplink.Bootstrap, error) {
	if d.Text == nil {
		return nil, nil
	}
	c, err := d.Check()
	if err != nil {
		return nil, err
	}
	return uplink.Start(c, self)
}

// digest identifies the meaning of a valid document, whatever its comments, line endings and encoding are.
func (d Document) digest() (string, error) {
	if d.Text == nil {
		return "", nil
	}
	c, err := d.Check()
	if err != nil {
		return "", err
	}
	canonical, err := json.Marshal(c)
	return fmt.Sprintf("%x", sha256.Sum256(canonical)), err
}

// command returns the log entry that makes the document version 1, with its secrets sealed.
func (d Document) command(identity *security.Identity) (fsm.Command, error) {
	c, err := d.Check()
	if err != nil {
		return fsm.Command{}, err
	}
	c = identity.SealConfig(c).MapCredentials(func(c credential.Credential) string {
		if !c.StoredSealed() || !c.Confidential() {
			return c.Text
		}
		return identity.SealSecret(credential.Purpose, c.Text)
	})
	command := fsm.Command{Note: &fsm.Note{Comment: "pharos init"}, ApplyConfig: &fsm.ApplyConfig{Config: c, Seed: leader.NewSeed()}}
	return history.Limit(fsm.State{}, command, time.Now()), nil
}
