package pemtext_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// withPEM returns the document that has every key, with each PEM text changed, and the number of these texts.
func withPEM(t *testing.T, change func(key, text string) string) (document []byte, count int) {
	var visit func(key string, n *yamldoc.Node)
	visit = func(key string, n *yamldoc.Node) {
		if strings.HasPrefix(n.Text, "-----BEGIN ") {
			before := n.Text
			if n.Text = change(key, before); n.Text != before {
				count++
			}
		}
		for i := range n.Items {
			visit(key, &n.Items[i])
		}
		for i := range n.Pairs {
			visit(n.Pairs[i].Key, &n.Pairs[i].Value)
		}
	}
	root := schema.Encode(reflect.ValueOf(configtest.Full(t)))
	visit("", &root)
	return root.Document(), count
}

func TestPEMInADocumentMeansTheSameHoweverItWasSaved(t *testing.T) {
	document, _ := withPEM(t, func(_, text string) string {
		return "\uFEFF  " + strings.ReplaceAll(text, "\n", "\r\n  ") + "# renewed in May"
	})
	got, err := config.Parse("", document)
	if err != nil {
		t.Fatal(err)
	}
	configtest.SameValues(t, "the document", configtest.Full(t), got)
}

func TestADamagedBlockIsRefusedUnlessItIsStored(t *testing.T) {
	withDamage := func(keys ...string) ([]byte, int) {
		return withPEM(t, func(key, text string) string {
			if slices.Contains(keys, key) {
				return text[1:] + text
			}
			return text
		})
	}
	document, count := withDamage("chain", "ca", "client_ca", "client_crl")
	damaged, err := config.Parse("", document)
	if err != nil {
		t.Fatalf("a stored document would block all changes: %v", err)
	}
	if errs := damaged.NewMistakes(configtest.Full(t)); count < 5 || len(errs) != count {
		t.Errorf("%d texts are damaged, and the errors are:\n%v", count, errs)
	}
	if errs := damaged.NewMistakes(damaged); len(errs) > 0 {
		t.Errorf("stored texts are refused:\n%v", errs)
	}
	document, _ = withDamage("key")
	if _, err := config.Parse("", document); err == nil || !strings.Contains(err.Error(), ".key: has PEM that cannot be read: block 1") {
		t.Errorf("with a damaged key: %v", err)
	}
}
