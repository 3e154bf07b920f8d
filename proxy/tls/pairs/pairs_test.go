package pairs

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/proxy/reload"
)

// pair makes a certificate with its key.
func pair(t *testing.T, name string) (chain, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, of, of, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})
}

// certbot is a directory as certbot keeps it: the files in live are symbolic links, which a renewal replaces one after
// the other.
type certbot struct {
	t    *testing.T
	root string
}

func (c certbot) live(name string) string { return filepath.Join(c.root, "live", name) }

// write puts a file into the archive.
func (c certbot) write(name, file string, text []byte) {
	c.t.Helper()
	dir := filepath.Join(c.root, "archive", name)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, file), text, 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// link has a link in live lead to a file of the archive.
func (c certbot) link(name, link, file string) {
	c.t.Helper()
	if err := os.MkdirAll(c.live(name), 0o700); err != nil {
		c.t.Fatal(err)
	}
	path := filepath.Join(c.live(name), link)
	_ = os.Remove(path) // fails the first time
	if err := os.Symlink(filepath.Join("..", "..", "archive", name, file), path); err != nil {
		c.t.Fatal(err)
	}
}

// issue adds a certificate of some version.
func (c certbot) issue(name, version string) (chain []byte) {
	chain, key := pair(c.t, name)
	c.write(name, "fullchain"+version+".pem", chain)
	c.write(name, "privkey"+version+".pem", key)
	return chain
}

func (c certbot) renew(name, version string) {
	c.link(name, "fullchain.pem", "fullchain"+version+".pem")
	c.link(name, "privkey.pem", "privkey"+version+".pem")
}

// clear "seals" texts in a way that a test can see.
type clear struct{}

func (clear) SealSecret(_, plain string) string {
	return "sealed:" + strings.ToUpper(plain[:4]) + plain
}

func (clear) OpenSecret(_, sealed string) (plain string, _ error) {
	return sealed[len("sealed:")+4:], nil
}

// certbot replaces the links to the certificate and to its key one after the other. Between the two, the old pair stays
// in use. After a restart, it does so too.
func TestACertificateNeverGetsTheKeyOfAnother(t *testing.T) {
	bot := certbot{t, t.TempDir()}
	first := bot.issue("a.test", "1")
	second := bot.issue("a.test", "2")
	bot.renew("a.test", "1")
	copies := &Copies{Dir: filepath.Join(t.TempDir(), "copies"), Sealer: clear{}}
	source := Source{Chain: filepath.Join(bot.live("a.test"), "fullchain.pem"), Key: filepath.Join(bot.live("a.test"), "privkey.pem")}
	synctest.Test(t, func(t *testing.T) {
		changes := 0
		loader := New(source, copies, func() { changes++ })
		keeper := reload.NewReloader(slog.New(slog.DiscardHandler), "")
		if err := keeper.Load(loader); err != nil {
			t.Fatal(err)
		}
		keeper.Use([]reload.Resource{loader})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go keeper.Run(ctx)

		bot.link("a.test", "fullchain.pem", "fullchain2.pem")
		time.Sleep(5 * time.Second) // of virtual time
		synctest.Wait()
		if got := loader.Pairs()[0].Chain; string(got) != string(first) || changes != 0 {
			t.Errorf("a certificate is in use whose key is not there, after %d changes", changes)
		}
		if warnings := strings.Join(keeper.Warnings(), "; "); !strings.Contains(warnings, "do not belong together") {
			t.Errorf("the warnings are %q", warnings)
		}
		again := New(source, copies, func() {})
		if err := keeper.Load(again); err != nil || string(again.Pairs()[0].Chain) != string(first) {
			t.Errorf("a new process does not go on with the old pair: %v", err)
		}
		if err := keeper.Load(New(source, nil, func() {})); err == nil || !strings.Contains(err.Error(), "do not belong together") {
			t.Errorf("a node that never had a good pair: %v", err)
		}

		bot.link("a.test", "privkey.pem", "privkey2.pem")
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if got := loader.Pairs()[0].Chain; string(got) != string(second) || changes != 1 {
			t.Errorf("the new certificate is not in use, after %d changes", changes)
		}
		if warnings := keeper.Warnings(); len(warnings) > 0 {
			t.Errorf("the warnings are %q", warnings)
		}
	})
	copies.Forget(nil)
	if left, _ := os.ReadDir(copies.Dir); len(left) > 0 {
		t.Errorf("%d copies are left", len(left))
	}
}

// A restart once left a broken pair of a directory out, and overwrote the copy that had its last good version.
func TestABrokenPairOfADirectorySurvivesRestarts(t *testing.T) {
	for name, link := range map[string][2]string{
		"the key is another one":       {"privkey.pem", "privkey2.pem"},
		"the link to the chain breaks": {"fullchain.pem", "missing.pem"},
	} {
		t.Run(name, func(t *testing.T) {
			bot := certbot{t, t.TempDir()}
			bot.issue("a.test", "1")
			good := bot.issue("b.test", "1")
			bot.issue("b.test", "2")
			bot.renew("a.test", "1")
			bot.renew("b.test", "1")
			copies := &Copies{Dir: filepath.Join(t.TempDir(), "copies"), Sealer: clear{}}
			start := func() *Loader {
				loader := New(Source{Directory: bot.live("")}, copies, func() { t.Error("a start counts as a change") })
				if err := reload.NewReloader(slog.New(slog.DiscardHandler), "").Load(loader); err != nil {
					t.Fatal(err)
				}
				return loader
			}
			start()
			bot.link("b.test", link[0], link[1])
			for i := range 2 {
				loader := start()
				if all := loader.Pairs(); len(all) != 2 || string(all[1].Chain) != string(good) || len(loader.Warnings()) != 1 {
					t.Errorf("restart %d: there are %d pairs, and the warnings are %q", i+1, len(all), loader.Warnings())
				}
			}
			if err := os.RemoveAll(bot.live("b.test")); err != nil {
				t.Fatal(err)
			}
			if all := start().Pairs(); len(all) != 1 {
				t.Errorf("there are %d pairs after one was removed", len(all))
			}
		})
	}
}

// logLines counts the lines of a log.
type logLines struct{ atomic.Int64 }

func (l *logLines) Write(b []byte) (int, error) {
	l.Add(1)
	return len(b), nil
}

// When a file gets the right permissions, its size and its time stay the same. Root can read any file, so this test
// spoils the content instead, and restores the time.
func TestAPairIsReadAgainAfterAPassingProblem(t *testing.T) {
	for _, tt := range []struct {
		name      string
		directory string // below live
		restart   bool
	}{
		{"one pair of several", "", false},
		{"one pair of several, after a restart", "", true},
		{"the only pair", "a.test", false},
		{"the only pair, after a restart", "a.test", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bot := certbot{t, t.TempDir()}
			first, second := bot.issue("a.test", "1"), bot.issue("a.test", "2")
			bot.issue("b.test", "1")
			bot.renew("a.test", "1")
			bot.renew("b.test", "1")
			save := func(chain []byte) {
				bot.write("a.test", "fullchain2.pem", chain)
				if err := os.Chtimes(filepath.Join(bot.root, "archive", "a.test", "fullchain2.pem"), time.Time{}, time.Unix(1e9, 0)); err != nil {
					t.Error(err)
				}
			}
			save(make([]byte, len(second)))
			copies := &Copies{Dir: filepath.Join(t.TempDir(), "copies"), Sealer: clear{}}
			synctest.Test(t, func(t *testing.T) {
				var lines logLines
				var changes atomic.Int64
				keeper := reload.NewReloader(slog.New(slog.NewTextHandler(&lines, nil)), "")
				start := func() *Loader {
					loader := New(Source{Directory: bot.live(tt.directory)}, copies, func() { changes.Add(1) })
					if err := keeper.Load(loader); err != nil {
						t.Fatal(err)
					}
					return loader
				}
				pass := func(d time.Duration) {
					time.Sleep(d) // of virtual time
					synctest.Wait()
				}
				loader := start()
				bot.renew("a.test", "2")
				if tt.restart {
					loader = start()
				}
				keeper.Use([]reload.Resource{loader})
				go keeper.Run(t.Context())
				pass(5 * time.Second)
				logged, warned := lines.Load(), keeper.Warnings()
				pass(3 * time.Minute)
				if string(loader.Pairs()[0].Chain) != string(first) || changes.Load() != 0 {
					t.Errorf("the old pair has not simply stayed in use: there were %d changes", changes.Load())
				}
				if now := keeper.Warnings(); len(now) != 1 || !slices.Equal(now, warned) || lines.Load() != logged {
					t.Errorf("the warnings were %q and are %q; the log has %d more lines", warned, now, lines.Load()-logged)
				}

				save(second)
				pass(time.Minute + time.Second)
				if string(loader.Pairs()[0].Chain) != string(second) || changes.Load() != 1 || len(keeper.Warnings()) > 0 {
					t.Errorf("the new pair is not in use after %d changes; the warnings are %q", changes.Load(), keeper.Warnings())
				}
			})
		})
	}
}

// keys "seals" texts with the first of its keys, and opens those that were sealed with any of them.
type keys []string

func (k *keys) SealSecret(_, plain string) string { return (*k)[0] + ":" + plain }

func (k *keys) OpenSecret(_, sealed string) (string, error) {
	key, plain, _ := strings.Cut(sealed, ":")
	if !slices.Contains(*k, key) {
		return "", errors.New("no key opens it")
	}
	return plain, nil
}

// A node starts with broken files after the key of its copies was replaced.
func TestCopiesSurviveANewKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "web.pem")
	chain, key := pair(t, "a.test")
	if err := os.WriteFile(path, slices.Concat(chain, key), 0o600); err != nil {
		t.Fatal(err)
	}
	sealer := &keys{"old"}
	copies := &Copies{Dir: filepath.Join(t.TempDir(), "copies"), Sealer: sealer}
	if err := copies.Renew(); err != nil {
		t.Errorf("without a copy: %v", err)
	}
	keeper := reload.NewReloader(slog.New(slog.DiscardHandler), "")
	before := New(Source{Chain: path}, copies, func() {})
	if err := keeper.Load(before); err != nil {
		t.Fatal(err)
	}
	lost := filepath.Join(copies.Dir, "lost")
	if err := os.WriteFile(lost, []byte("another:copy"), 0o600); err != nil {
		t.Fatal(err)
	}
	*sealer = keys{"new", "old"}
	if err := copies.Renew(); err != nil {
		t.Errorf("with a copy that no key opens: %v", err)
	}
	*sealer = keys{"new"}
	if err := os.WriteFile(path, []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	loader := New(Source{Chain: path}, copies, func() {})
	if err := keeper.Load(loader); err != nil || string(loader.Pairs()[0].Chain) != string(before.Pairs()[0].Chain) {
		t.Errorf("the node does not serve the last good certificate: %v", err)
	}
}

// A directory may have the layouts of certbot and of HAProxy, and files that are broken or no certificates.
func TestADirectoryOfCertificates(t *testing.T) {
	bot := certbot{t, t.TempDir()}
	bot.issue("a.test", "1")
	bot.renew("a.test", "1")
	live := filepath.Dir(bot.live("a.test"))
	write := func(name string, texts ...[]byte) {
		t.Helper()
		var all []byte
		for _, text := range texts {
			all = append(all, text...)
		}
		if err := os.WriteFile(filepath.Join(live, name), all, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	chain, key := pair(t, "b.test")
	write("b.pem", chain, key)
	chain, key = pair(t, "c.test")
	write("c.crt", chain)
	write("c.key", key)
	write("README", []byte("This directory has your keys."))
	write("broken.pem", chain)
	loader := New(Source{Directory: live}, nil, func() {})
	keeper := reload.NewReloader(slog.New(slog.DiscardHandler), "")
	if err := keeper.Load(loader); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, p := range loader.Pairs() {
		names = append(names, p.Name)
	}
	if got := strings.Join(names, " "); got != "a.test b.pem c.crt" {
		t.Errorf("got %s", got)
	}
	if warnings := loader.Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0], "broken.pem has no private key: it is left out") {
		t.Errorf("the warnings are %q", warnings)
	}
	one := New(Source{Directory: bot.live("a.test")}, nil, func() {})
	if err := keeper.Load(one); err != nil || len(one.Pairs()) != 1 || len(one.Warnings()) > 0 {
		t.Errorf("a directory of certbot: %v", err)
	}
	if err := keeper.Load(New(Source{Directory: t.TempDir()}, nil, func() {})); err == nil || !strings.Contains(err.Error(), "has no certificate with its key") {
		t.Errorf("an empty directory: %v", err)
	}
}

// The proxy refuses a chain if any of its certificates is broken, and with it the whole configuration.
func TestABrokenCertificateOfAnAuthorityIsNoticed(t *testing.T) {
	chain, key := pair(t, "web.example")
	dir := t.TempDir()
	path := filepath.Join(dir, "web.pem")
	broken := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("cut off")})
	for _, tt := range []struct {
		text []byte
		want string
	}{
		{slices.Concat(chain, key), ""},
		{slices.Concat([]byte("\uFEFF"), chain[:len(chain)-1], key), ""},
		{slices.Concat(chain, broken, key), "certificate 2 cannot be read"},
		{slices.Concat(key, chain, chain[:99]), "web.pem has PEM that cannot be read: block 3 is cut off"},
	} {
		if err := os.WriteFile(path, tt.text, 0o600); err != nil {
			t.Fatal(err)
		}
		loader := New(Source{Chain: path}, nil, func() {})
		err := reload.NewReloader(slog.New(slog.DiscardHandler), "").Load(loader)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}
