package config_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
	"github.com/pharos-lb/pharos/cluster/config/internal/configtest"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// clear is a line of the key in everykey/network.yaml.
const clear = "AwEHoUQDQgAEDY7o6ELM1z9DEqBb176VJ0nuBoM4EErcaPqYNvSZb8dglDl9Hmzh"

// password is the password of a neighbor in the same file.
const password = "correct horse battery staple"

// tokenSecret is the secret of an issuer in everykey/listeners_content.yaml.
const tokenSecret = "replace this text by the secret of the issuer"

func TestAKeyIsNeverShown(t *testing.T) {
	c := configtest.Full(t)
	if !strings.Contains(string(c.Certificates[0].Key), clear) {
		t.Fatal("everykey/network.yaml has another key")
	}
	other := c.Clone()
	other.Certificates[0].Key = "sealed:v1:b3RoZXI="
	other.Neighbors[0].Password = "sealed:v1:b3RoZXI="
	var log bytes.Buffer
	slog.New(slog.NewTextHandler(&log, nil)).Info("configuration", "config", c, "certificate", c.Certificates[0], "key", c.Certificates[0].Key)
	shown := map[string]string{
		"a log":    log.String(),
		"a change": fmt.Sprint(diff.Changes(c, other), diff.Changes(other, c)), "an addition": fmt.Sprint(diff.Changes(config.Config{}, c)), "a removal": fmt.Sprint(diff.Changes(c, config.Config{})),
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d", "%T"} {
		shown[verb] = fmt.Sprintf(verb, c) + fmt.Sprintf(verb, c.Neighbors[0]) + fmt.Sprintf(verb, c.Certificates[0].Key) + fmt.Sprintf(verb, &c.Certificates[0])
	}
	for what, text := range shown {
		if text == "" || strings.Contains(text, clear) || strings.Contains(text, password) || strings.Contains(text, tokenSecret) || strings.Contains(text, fmt.Sprintf("%x", password)) || strings.Contains(text, "b3RoZXI") || strings.Contains(text, fmt.Sprintf("%x", clear)) {
			t.Errorf("%s shows the key: %s", what, text)
		}
	}
}

func TestNoFaultRepeatsAKey(t *testing.T) {
	key := string(configtest.Full(t).Certificates[0].Key)
	quoted := yamldoc.DoubleQuoted(key)
	texts := map[string]string{
		"the document's own key cut short": strings.Replace(string(everykey.Document()), clear, clear[:40], 1),
	}
	for _, at := range []string{
		"vips: [{name: %s}]", "vips: %s", "listeners: [{via: %s, protocol: %s, vip: %s, pool: %s}]", "%s", "certificates: [%s]",
		"certificates: [{name: %s, chain: %s, key: [%s], ocsp: %s}]", "certificates: [{key: {a: %s}}]", "pools: [{name: a, slow_start: %s, max_requests: %s, fail_open: %s, balance: %s, hash: {bound: %s}}]",
		"listeners: [{trusted_sources: [%s], error_pages: [{status: [%s], body: %s, content_type: %s}], routes: [{hosts: [%s], path: %s, path_regex: %s, methods: [%s]}]}]",
		"listeners: [{auth: {jwt: {secrets: [%s]}}, routes: [{auth: {jwt: {secrets: {a: [%s], b: %s}}}}]}]",
		"pools: [{health_check: {headers: {A: %s}, expect_status: [%s], method: %s, host: %s, grpc: %s}, servers: [{address: %s}]}]",
	} {
		texts[at] = strings.ReplaceAll(at, "%s", quoted)
		texts[at+" in a block"] = "certificates:\n  - key: |" + strings.ReplaceAll(key, "\n", " ") + "\n" + strings.ReplaceAll(at, "%s", "x")
	}
	for name, text := range texts {
		_, err := config.Parse("x", []byte(text))
		if err == nil {
			t.Errorf("%s: Parse took it", name)
			continue
		}
		for i := 0; i+12 <= len(clear); i++ {
			if part := clear[i : i+12]; strings.Contains(err.Error(), part) {
				t.Errorf("%s: an error has %s of the key:\n%v", name, part, err)
				break
			}
		}
	}
}

func TestNoFaultInTestdataHasALineOfPEM(t *testing.T) {
	files, err := filepath.Glob("testdata/invalid/*.errors")
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d files, %v", len(files), err)
	}
	for _, path := range files {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("MHcC")) || bytes.Contains(text, []byte("MIIB")) {
			t.Errorf("%s repeats PEM:\n%s", path, text)
		}
	}
}

func TestMapKeys(t *testing.T) {
	c := configtest.Full(t)
	before := c.Clone()
	sealed, err := c.MapKeys(func(name, key string) (string, error) {
		if strings.HasPrefix(key, credential.SealedPrefix) {
			return key, nil
		}
		if strings.HasPrefix(name, "health check of pool ") && key == "example-password" {
			return credential.SealedPrefix + "b25l", nil
		}
		ordered := name == config.AccountPurpose("shop") || name == config.TSIGPurpose("shop")
		if (name != config.KeyPurpose("api") || !strings.Contains(key, clear)) && (name != config.PasswordPurpose("tor1") || key != password) && (!ordered || key != "c2VjcmV0") && (name != config.RegistryPurpose || !strings.HasPrefix(key, "postgres://")) &&
			(name != config.TracingPurpose("Authorization") || !strings.HasPrefix(key, "Basic ")) && (!strings.HasPrefix(name, "tokens at route account in listener ") || key != tokenSecret) {
			t.Errorf("%s with %s", name, key)
		}
		return credential.SealedPrefix + "b25l", nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if sealed.Certificates[0].Key != credential.SealedPrefix+"b25l" || sealed.Certificates[1].Key != before.Certificates[1].Key {
		t.Errorf("the keys are %q and %q", string(sealed.Certificates[0].Key), string(sealed.Certificates[1].Key))
	}
	if sealed.Neighbors[0].Password != credential.SealedPrefix+"b25l" || sealed.Neighbors[1].Password != "" {
		t.Errorf("the passwords are %q and %q", string(sealed.Neighbors[0].Password), string(sealed.Neighbors[1].Password))
	}
	if a := sealed.Certificates[2].ACME; a.Account.HMAC != credential.SealedPrefix+"b25l" || a.DNS.Secret != credential.SealedPrefix+"b25l" {
		t.Errorf("the secrets for the CA are %q and %q", string(a.Account.HMAC), string(a.DNS.Secret))
	}
	if sealed.Registry.Postgres != credential.SealedPrefix+"b25l" {
		t.Errorf("the registry's database is %q", string(sealed.Registry.Postgres))
	}
	if got := sealed.Tracing.Headers["Authorization"]; got != credential.SealedPrefix+"b25l" {
		t.Errorf("the header for the collector of traces is %q", string(got))
	}
	if errs := sealed.Validate(); len(errs) > 0 {
		t.Error(errs)
	}
	data, err := json.Marshal(sealed)
	if err != nil || bytes.Contains(data, []byte(clear)) || bytes.Contains(data, []byte(tokenSecret)) {
		t.Errorf("the sealed configuration has the key: %v", err)
	}
	configtest.SameValues(t, "the configuration before", before, c)
	problem := errors.New("no key to seal with")
	if _, err := c.MapKeys(func(string, string) (string, error) { return "", problem }); !errors.Is(err, problem) || !strings.Contains(err.Error(), "tor1") {
		t.Errorf("got %v", err)
	}
}
