// Package configdoc works on configuration documents without a cluster: it checks them, selects objects, and reads the
// version that they are based on.
package configdoc

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/docsize"
)

// Checked is the result of checking a document without a cluster.
type Checked struct {
	FieldErrors diag.FieldErrors // the errors that the cluster would find too, except those in sealed secrets
	// Sealed lists the objects with a sealed secret, such as "certificate api". Only the
	// cluster that sealed a secret can open it, so these secrets were not checked.
	Sealed []string
	Config config.Config // set if there are no errors
}

// CheckMemory returns an error if a machine has too little memory to check a document. memory
// is in bytes, or 0 if it is unknown.
func CheckMemory(document []byte, memory uint64) error {
	// Checking a document takes less than half of the memory that a node needs to run it.
	return LacksMemory(document, docsize.MemoryFor(document)/2, "this machine", memory)
}

// Check checks a document in the same way as a node that is asked to apply it. It uses
// refusals in the same way as config.ParseWith.
func Check(file string, document []byte, allowEmpty bool, refusals ...config.Refusals) Checked {
	cfg, err := config.ParseWith(nil, file, document, refusals...)
	return checked(file, cfg, err, allowEmpty)
}

// CheckPart is like Check for the document of an owner. It cannot check what depends on the platform's document.
func CheckPart(file string, document []byte, allowEmpty bool) Checked {
	cfg, err := config.ParsePart(nil, file, document, config.Config{})
	return checked(file, cfg, err, allowEmpty)
}

func checked(file string, cfg config.Config, err error, allowEmpty bool) Checked {
	if fieldErrs, ok := errors.AsType[diag.FieldErrors](err); ok {
		return Checked{FieldErrors: fieldErrs}
	}
	if !allowEmpty && !cfg.HasObjects() {
		return Checked{FieldErrors: diag.FieldErrors{{File: file, Line: 1, Column: 1, Message: "the document has no VIP, neighbor, certificate, listener or pool, and would remove the whole configuration; if that is what you want, add --allow-empty"}}}
	}
	c := Checked{Config: cfg}
	var neighbors []string                                            // they come last
	_, _ = cfg.MapKeys(func(purpose, secret string) (string, error) { // never fails
		switch {
		case !strings.HasPrefix(secret, credential.SealedPrefix):
		case strings.HasPrefix(purpose, config.PasswordPurpose("")):
			neighbors = append(neighbors, purpose)
		case !slices.Contains(c.Sealed, purpose): // All credentials have the same one.
			c.Sealed = append(c.Sealed, purpose)
		}
		return secret, nil
	})
	c.Sealed = append(c.Sealed, neighbors...)
	return c
}

// CheckNotEmpty returns an error if a document has no objects. A node refuses to apply such a document, but
// CompareRequests accepts it. A large or invalid document passes.
func CheckNotEmpty(file string, document []byte) error {
	if len(document) <= AlwaysRead {
		if c, err := config.Parse(file, document); err == nil && !c.HasObjects() {
			return errors.New(EmptyMessage(file))
		}
	}
	return nil
}

// EmptyMessage returns the reason why a document without objects is refused. Such a document
// is mostly a mistake: the command that wrote it failed, or a disk was full.
func EmptyMessage(file string) string {
	return fmt.Sprintf("%s has no VIP, neighbor, certificate, listener or pool, and would remove the whole configuration; nothing was changed. "+
		"Check the command that wrote the document. To remove everything, add --allow-empty", cmp.Or(file, "the document"))
}

// AlwaysRead is the size up to which every node parses a document without checking its memory.
// Such a document needs little memory compared with the node itself.
const AlwaysRead = 64 << 10

// LacksMemory returns an error if a machine or node has less memory than it needs for a
// document. need and has are in bytes; has is 0 if it is unknown.
func LacksMemory(document []byte, need uint64, who string, has uint64) error {
	if len(document) <= AlwaysRead || has == 0 || need <= has {
		return nil
	}
	return fmt.Errorf("the document has %.1f MB and %d values, which need %d MiB of memory, but %s has only %d MiB: provide more memory there, or make the document smaller",
		float64(len(document))/1e6, docsize.Values(document), need>>20, who, has>>20)
}
