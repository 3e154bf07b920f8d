package formation

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/security"
)

func TestEveryStartOrderFormsOneCluster(t *testing.T) {
	for _, order := range []string{"123", "132", "213", "231", "312", "321", "at once"} {
		t.Run(order, func(t *testing.T) {
			machines := newMachines(t)
			var attempts []*attempt
			for i := range machines {
				if order == "at once" {
					attempts = append(attempts, machines[i].start(t))
					continue
				}
				attempts = append(attempts, machines[order[i]-'1'].start(t))
				if i < 2 {
					attempts[i].sees(t, "the earlier peers", func(p Progress) bool { return len(p.Ready) == i && len(p.Absent) == 2-i })
					if prepared(machines[0].dir) != "" {
						t.Fatal("the founder has not waited for all peers")
					}
				}
			}
			succeed(t, attempts...)
			oneCluster(t, machines)
		})
	}
}

func TestAMistakeHoldsUpTheClusterUntilItIsCorrected(t *testing.T) {
	withPassword := func(password string) Document {
		return Document{"cluster.yaml", []byte(strings.Replace(document, "PASSWORD", password, 1))}
	}
	for want, mistake := range map[string]func(*Settings){
		"another secret":        func(s *Settings) { s.Secret = []byte(rand.Text()) },
		"the same --peers":      func(s *Settings) { s.Peers = append(s.Peers[:3:3], netip.MustParseAddrPort("127.9.9.9:7443")) },
		"its own --name":        func(s *Settings) { s.Name = "n2" },
		"another configuration": func(s *Settings) { s.Document = withPassword(rand.Text()) },
	} {
		t.Run(want, func(t *testing.T) {
			machines, password := newMachines(t), rand.Text()
			machines[1].Document = withPassword(password)
			wrong := *machines[2]
			mistake(&wrong.Settings)
			first, second, third := machines[0].start(t), machines[1].start(t), wrong.start(t)
			for _, a := range []*attempt{first, second, third} {
				a.sees(t, want, func(p Progress) bool { return strings.Contains(fmt.Sprint(p.Conflict()), want) })
			}
			third.stop()
			if prepared(machines[0].dir) != "" || !Blank(wrong.dir) {
				t.Fatal("a cluster was created")
			}
			// The same document, as Windows saves it.
			machines[2].Document = Document{"other.yaml", []byte("\uFEFF# a comment" + strings.ReplaceAll(string(withPassword(password).Text), "\n", "\r\n"))}
			succeed(t, first, second, machines[2].start(t))
			oneCluster(t, machines)
			if !hasText(t, machines[0].dir, "198.51.100.1") {
				t.Error("the founder has not taken the document of its peers")
			}
			for _, m := range machines {
				if hasText(t, m.dir, password) || hasText(t, m.dir, string(m.Secret)) {
					t.Errorf("%s has a secret in clear text", m.Name)
				}
			}
		})
	}
}

func hasText(t *testing.T, dir, text string) (found bool) {
	t.Helper()
	if err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path)
		found = found || bytes.Contains(data, []byte(text))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return found
}

func TestEmptyDisksFoundNoSecondCluster(t *testing.T) {
	for _, wiped := range [][]int{{0}, {2}, {0, 1}, {0, 2}, {1, 2}} {
		t.Run(fmt.Sprint(wiped), func(t *testing.T) {
			machines := newMachines(t)
			succeed(t, machines[0].start(t), machines[1].start(t), machines[2].start(t))
			var attempts []*attempt
			for _, i := range wiped {
				machines[i].dir = t.TempDir()
				attempts = append(attempts, machines[i].start(t))
			}
			for _, a := range attempts {
				a.sees(t, "that the members are down", func(p Progress) bool { return len(p.Ready) == len(wiped)-1 })
			}
			for _, m := range machines {
				if !Blank(m.dir) {
					m.runs(t)
				}
			}
			for n, a := range attempts {
				a.sees(t, "a member", func(p Progress) bool { return strings.Contains(fmt.Sprint(p.Conflict()), "pharos join") })
				if a.stop(); !Blank(machines[wiped[n]].dir) || prepared(machines[wiped[n]].dir) != "" {
					t.Error("an empty disk has become a member")
				}
			}
		})
	}
}

// uncommit takes a member back to the moment before its commit or, with midway, into it.
func (m *machine) uncommit(t *testing.T, midway bool) {
	t.Helper()
	identity, err := security.Load(m.dir)
	if err != nil {
		t.Fatal(err)
	}
	stage := stageDir(m.dir)
	err = errors.Join(os.MkdirAll(stage, 0o700), os.WriteFile(preparedFile(m.dir), []byte(identity.ClusterID()), 0o600))
	for _, name := range []string{"security", "pharos.yaml", "raft"} {
		if name != "raft" || !midway {
			err = errors.Join(err, os.Rename(filepath.Join(m.dir, name), filepath.Join(stage, name)))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheFounderIsLostDuringTheCommit(t *testing.T) {
	formed := func(t *testing.T) []*machine {
		machines := newMachines(t)
		succeed(t, machines[0].start(t), machines[1].start(t), machines[2].start(t))
		machines[0].dir = t.TempDir()
		machines[2].uncommit(t, false)
		return machines
	}
	t.Run("before another peer has committed", func(t *testing.T) {
		machines := formed(t)
		machines[1].uncommit(t, false)
		succeed(t, machines[0].start(t), machines[1].start(t), machines[2].start(t))
		oneCluster(t, machines)
	})
	t.Run("while another peer commits", func(t *testing.T) {
		machines := formed(t)
		machines[1].uncommit(t, true)
		founder, last := machines[0].start(t), machines[2].start(t)
		succeed(t, machines[1].start(t))
		machines[1].runs(t)
		succeed(t, last)
		oneCluster(t, machines[1:])
		founder.sees(t, "the cluster", func(p Progress) bool { return p.Exists })
	})
}

func TestPeerListsAsTemplatesWriteThem(t *testing.T) {
	for list, want := range map[string]string{
		"10.0.0.2, 10.0.0.1,":         "10.0.0.1,10.0.0.2",
		"10.0.0.1:7443\n10.0.0.2:1\n": "10.0.0.1,10.0.0.2:1",
		"[2001:DB8::2] 2001:db8:0::1": "2001:db8::1,2001:db8::2",
		"10.0.0.1,10.0.0.1:7443":      "listed twice",
		"fe80::1":                     "is invalid",
		"lb1.example.com":             "must be an IP address",
		",":                           "there are 0 peers",
	} {
		if peers, err := ParsePeers([]string{list}); List(peers) != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, %v; want %s", list, peers, err, want)
		}
	}
}

func TestPeersThatAreKilledAtAnyTimeFormOneCluster(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			machines := newMachines(t)
			var peers sync.WaitGroup
			for i, m := range machines {
				if _, err := Request(m.dir, m.Settings); err != nil {
					t.Fatal(err)
				}
				random := mathrand.New(mathrand.NewPCG(seed, uint64(i)))
				peers.Go(func() {
					// The time to live grows, so that a slow machine finishes too.
					for limit := 20 * time.Millisecond; !t.Failed() && Pending(m.dir, Input{}); limit += limit / 3 {
						m.livesFor(t, time.Duration(random.Int64N(int64(limit))))
						if limit > time.Minute {
							t.Errorf("%s does not finish", m.Name)
						}
					}
					if !t.Failed() {
						m.runs(t)
					}
				})
			}
			peers.Wait()
			oneCluster(t, machines)
		})
	}
}

// livesFor runs the service of m in a process, and kills that after a time.
func (m *machine) livesFor(t *testing.T, life time.Duration) {
	cmd := exec.Command("/proc/self/exe")
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = append(os.Environ(), peerDirVariable+"="+m.dir, "GORACE=atexit_sleep_ms=0"), &stderr
	out, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Error(err)
		return
	}
	_, _ = bufio.NewReader(out).ReadString('\n')
	defer time.AfterFunc(life, func() { _ = cmd.Process.Kill() }).Stop()
	if _ = cmd.Wait(); stderr.Len() > 0 {
		t.Errorf("%s: %s", m.Name, &stderr)
	}
}

// A man in the middle terminates TLS on both sides, and forwards everything.
func TestARelayedProofIsWorthless(t *testing.T) {
	machines := newMachines(t)
	client, server, middle := machines[0], machines[1], machines[2].Address
	server.start(t).sees(t, "a round", anyRound)
	config, err := serverTLS()
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", net.JoinHostPort(middle.Addr().String(), "0"), config)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var seen bytes.Buffer
	var relay sync.WaitGroup
	relay.Go(func() {
		front, err := listener.Accept()
		if err != nil {
			return
		}
		defer front.Close()
		back, err := tls.Dial("tcp", server.Address.String(), &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			return
		}
		defer back.Close()
		relay.Go(func() { _, _ = io.Copy(front, back) })
		_, _ = io.Copy(back, io.TeeReader(front, &seen))
	})
	key, err := newKey(client.Secret)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := key.call(t.Context(), netip.MustParseAddrPort(listener.Addr().String()), request{}); !errors.Is(err, errSecret) {
		t.Errorf("the relayed call: %v", err)
	}
	if relay.Wait(); seen.Len() != 32 || bytes.Contains(seen.Bytes(), key) {
		t.Errorf("the client has sent %q, want only its proof", &seen)
	}
	if a, err := key.call(t.Context(), server.Address, request{}); err != nil || a.From.Name != "n2" {
		t.Errorf("the direct call: %+v, %v", a, err)
	}
}

func TestTheServiceTakesCorrectedSettings(t *testing.T) {
	machines := newMachines(t)
	others := []*attempt{machines[1].start(t), machines[2].start(t)}
	m, secret := machines[0], filepath.Join(t.TempDir(), "secret")
	env := Input{Peers: strings.Split(List(m.Peers), ","), SecretFile: secret, Name: m.Name, Address: m.Address.Addr().String()}
	if missing, err := Continue(t.Context(), m.dir, env, nil); !strings.Contains(missing, secret) || err != nil {
		t.Fatalf("without the file: %q, %v", missing, err)
	}
	write := func(text string) {
		if err := os.WriteFile(secret, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(rand.Text())
	missing, err := Continue(t.Context(), m.dir, env, func(missing string) {
		if strings.Contains(missing, "another secret") {
			write("\uFEFF" + string(m.Secret) + "\r\n")
		}
	})
	if missing != "" || err != nil {
		t.Fatal(missing, err)
	}
	succeed(t, others...)
	oneCluster(t, machines)
}

func TestAPeerNamesTheCauseThatAnotherMachineKnows(t *testing.T) {
	names := func(t *testing.T, a *attempt, cause string) {
		t.Helper()
		a.sees(t, cause, func(p Progress) bool { return strings.Contains(p.Awaited(), cause) })
	}
	t.Run("its command has failed", func(t *testing.T) {
		m, secret := newMachines(t)[0], filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(secret, m.Secret, 0o600); err != nil {
			t.Fatal(err)
		}
		first := m.start(t)
		first.sees(t, "a round", anyRound)
		Complain(t.Context(), Input{Peers: []string{List(m.Peers)}, SecretFile: secret}, errors.New("the document has 2 error(s)"))
		names(t, first, "the document has 2 error(s)")
	})
	t.Run("it has another port", func(t *testing.T) {
		machines := newMachines(t)
		third := machines[2]
		third.Address = netip.AddrPortFrom(third.Address.Addr(), 7444)
		third.Peers = append(third.Peers[:2:2], third.Address)
		third.start(t)
		names(t, machines[0].start(t), "has the peers "+List(third.Peers))
	})
	t.Run("the founder cannot store the cluster on it", func(t *testing.T) {
		machines := newMachines(t)
		broken := machines[2].start(t)
		broken.sees(t, "a round", anyRound)
		if err := errors.Join(clean(machines[2].dir), os.WriteFile(formingDir(machines[2].dir), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		machines[0].start(t)
		names(t, machines[1].start(t), List(machines[2].Peers[2:])+" has not stored the new cluster")
	})
}

func TestAWrongClockAndAnotherReleaseAreNamed(t *testing.T) {
	m := newMachines(t)[0]
	p := &peer{Settings: m.Settings, hello: hello{Name: "n1", Address: m.Address, Peers: m.Peers, Config: "a", Build: 1}}
	same := hello{Name: "n2", Address: m.Peers[1], Peers: m.Peers, Config: "a"}
	differing := same
	differing.Config = "b"
	for want, a := range map[string]answer{
		"<nil>":           {From: same, Time: time.Now(), clockOffset: time.Hour},
		"by 48 hours":     {From: same, Time: time.Now(), clockOffset: -48 * time.Hour},
		"another release": {From: differing},
	} {
		if err := p.conflictOf(view{answer: a, address: same.Address}, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestANameFromATemplateIsCorrectedOnEachMachine(t *testing.T) {
	for _, last := range []int{0, 2} {
		t.Run(fmt.Sprint("last is ", last), func(t *testing.T) {
			machines := newMachines(t)
			var attempts []*attempt
			for _, m := range machines {
				wrong := *m
				wrong.Name = "lb"
				attempts = append(attempts, wrong.start(t))
			}
			attempts[last].sees(t, "the namesakes", func(p Progress) bool { return len(p.Conflicts) == 2 })
			for _, i := range []int{1, 2 - last, last} {
				if i == last {
					attempts[1].sees(t, "the doubt", func(p Progress) bool { return strings.Contains(p.Awaited(), "several peers") })
				}
				attempts[i].stop()
				attempts[i] = machines[i].start(t)
			}
			succeed(t, attempts...)
			oneCluster(t, machines)
		})
	}
}
