package document

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// reference matches ${env:NAME} and ${file:PATH}. No variable of a route has a colon in its name. It also matches $$,
// which begins nothing.
var reference = formats.LazyRegexp(`\$\$|\$\{(env|file):([^}]*)\}`)

// use says what references mean in a field.
type use uint8

const (
	refused      use = iota // The value would be shown to everybody.
	literal                 // The field may be a script with ${ of its own.
	asSecret                // a config.Secret
	asCredential            // see credential.Paths
	asPEM                   // public, but it comes with a key
)

// useOf returns the use of a field. keys is its path without indexes.
func useOf(f *schema.Field, keys string) use {
	switch {
	case elementOf(f.Typ) == reflect.TypeFor[config.Secret]():
		return asSecret
	case credential.Paths()[keys].StoredSealed():
		return asCredential
	case f.Key == "client_crl", slices.Contains([]string{"chain", "certificates", "public_keys"}, f.Format):
		return asPEM
	case f.Key == "body":
		return literal
	}
	return refused
}

func elementOf(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t
}

// resolver replaces references by their values.
type resolver struct {
	Options
	document *Document
	errs     diag.FieldErrors
	resolved int // counts the references
	size     int // of their values, in bytes

	file        *File
	credentials map[string]*usedCredential // those of file, by path
}

// usedCredential is a credential with references.
type usedCredential struct {
	node    *yamldoc.Node
	written string
	values  []string
	sealed  bool
}

func (r *resolver) resolve(f *File) {
	r.file, r.credentials, f.credentials = f, map[string]*usedCredential{}, map[string]string{}
	before := len(r.errs)
	r.walk(&f.root, reflect.TypeFor[config.Config](), "", "", refused)
	if len(r.credentials) > 0 && len(r.errs) == before {
		r.checkCredentials()
	}
}

// walk resolves the references in a node that is a t, or a list or mapping of t. It copies what it enters, since
// aliases share their nodes.
func (r *resolver) walk(n *yamldoc.Node, t reflect.Type, path, keys string, u use) {
	if n.Kind == yamldoc.Text && u != literal && strings.Contains(n.Text, "${") {
		r.text(n, path, keys, u)
	}
	n.Items, n.Pairs = slices.Clone(n.Items), slices.Clone(n.Pairs)
	for i := range n.Items {
		r.walk(&n.Items[i], t, diag.Element(path, i), keys, u)
	}
	for i := range n.Pairs {
		p := &n.Pairs[i]
		if schema.IsScalar(t) {
			r.walk(&p.Value, t, diag.Join(path, p.Key), keys, u)
		} else if f := schema.Of(t).ByKey[p.Key]; f != nil {
			below := strings.TrimPrefix(keys+"."+f.Key, ".")
			r.walk(&p.Value, elementOf(f.Typ), diag.Join(path, p.Key), below, useOf(f, below))
		}
	}
}

// sealedStandIn has the form of a sealed value, whose content no check without a cluster looks at.
const sealedStandIn = credential.SealedPrefix + "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

// text resolves the references in a text.
func (r *resolver) text(n *yamldoc.Node, path, keys string, u use) {
	used, skipped := &usedCredential{node: n, written: n.Text}, r.document.Skipped
	var references []string
	n.Text = replace(n.Text, func(whole, kind, name string) string {
		r.resolved++
		value, err := r.value(kind, name, u)
		if r.size += len(value); err == nil && r.size > yamldoc.MaxDocument {
			err = errors.New("makes the document too large")
		}
		switch {
		case r.NoSecrets && u == asPEM && errors.Is(err, fs.ErrNotExist):
			r.document.Skipped++
			return certificateStandIn()
		case errors.Is(err, errSkipped):
			r.document.Skipped++
			return sealedStandIn
		case err != nil:
			r.errs.Add(r.file.errorAt(n.At, path, "%s %v", diag.Shorten(whole), err))
			return ""
		}
		references, used.values = append(references, whole), append(used.values, value)
		return value
	})
	switch {
	case u == asPEM:
	case r.document.Skipped > skipped && u == asSecret:
		n.Text = sealedStandIn
	case r.document.Skipped > skipped && n.Text == sealedStandIn && strings.HasSuffix(keys, ".basic.users"): // The name is missing too.
		n.Text = rand.Text() + ":" + n.Text
	case len(references) > 0:
		r.document.values = append(r.document.values, used.values...)
		if u == asCredential {
			r.credentials[path], r.file.credentials[path] = used, strings.Join(references, " and ")
		}
	}
}

// replace returns a text with the result of value in place of each reference.
func replace(text string, value func(whole, kind, name string) string) string {
	return reference().ReplaceAllStringFunc(text, func(whole string) string {
		if m := reference().FindStringSubmatch(whole); m[1] != "" {
			return value(whole, m[1], m[2])
		}
		return whole
	})
}

// checkCredentials refuses references in credentials that the cluster would not seal, since every operator could read
// their values. Where a text can have variables, it escapes the values.
func (r *resolver) checkCredentials() {
	var c config.Config
	if decoder := schema.Decode(r.file.root, &c, config.DocumentOptions()); len(decoder.Errors) > 0 {
		// The document is invalid, but these errors would quote the values.
		for _, e := range decoder.Errors {
			if references, has := r.file.credentials[e.Path]; has {
				e.Message = "cannot have the value of " + references
			}
			e.File = r.file.name()
			r.errs.Add(e)
		}
		return
	}
	c.MapCredentials(func(one credential.Credential) string {
		used := r.credentials[one.Trail.Path()]
		if used == nil {
			return one.Text
		}
		public := strings.TrimSuffix(used.node.Text, one.Text) // a user's name, or a URL before its query
		used.sealed = one.Confidential() && (one.IsHash() || strings.HasPrefix(used.written, public))
		if hasVariables(one.Trail) {
			values := used.values
			used.node.Text = replace(used.written, func(_, _, _ string) (value string) {
				value, values = values[0], values[1:]
				return strings.ReplaceAll(value, "$", "$$")
			})
		}
		return one.Text
	})
	for _, path := range slices.Sorted(maps.Keys(r.credentials)) {
		if used := r.credentials[path]; !used.sealed {
			r.errs.Add(r.file.errorAt(used.node.At, path, `the cluster would store and show the value of %s in clear text, since it does not take it for a credential here: `+
				`write the value itself, or seal it with "pharos secrets seal"`, r.file.credentials[path]))
		}
	}
}

// hasVariables reports whether $ has a meaning in a credential.
func hasVariables(at schema.Trail) bool {
	for i, step := range at[:len(at)-1] {
		switch next := at[i+1].Key; {
		case step.Key == "forward":
			return next != "url"
		case step.In.Type() == reflect.TypeFor[config.Route]() && slices.Contains([]string{"rewrite", "redirect", "respond", "fastcgi", "uwsgi"}, step.Key):
			return step.In.FieldByName("Variables").Bool() && next != "response_rules"
		}
	}
	return false
}

// certificateStandIn returns a CA certificate that is valid wherever a document has certificates or public keys.
func certificateStandIn() string {
	key, keyErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err := cmp.Or(keyErr, err); err != nil {
		panic(err) // the template is wrong
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}
