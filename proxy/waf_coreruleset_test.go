package proxy

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	examples "github.com/corazawaf/coraza-coreruleset/v4/tests"
	"go.yaml.in/yaml/v4"

	model "github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

// example is a request with which the core rule set documents one of its rules.
type example struct {
	name  string
	Input struct {
		Headers  map[string]string `yaml:"headers"`
		Method   string            `yaml:"method"`
		Version  string            `yaml:"version"`
		URI      string            `yaml:"uri"`
		Data     string            `yaml:"data"`
		Encoded  string            `yaml:"encoded_request"`
		Complete *bool             `yaml:"autocomplete_headers"`
	} `yaml:"input"`
	Output struct {
		Log struct {
			Expect []int `yaml:"expect_ids"`
			Not    []int `yaml:"no_expect_ids"`
		} `yaml:"log"`
	} `yaml:"output"`
}

func examplesOf(t *testing.T) (all []example) {
	err := fs.WalkDir(examples.FS, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := fs.ReadFile(examples.FS, path)
		if err != nil {
			return err
		}
		var file struct {
			Tests []struct {
				ID     int       `yaml:"test_id"`
				Stages []example `yaml:"stages"`
			} `yaml:"tests"`
		}
		if err := yaml.Unmarshal(text, &file); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		for _, one := range file.Tests {
			for _, e := range one.Stages {
				e.name = fmt.Sprint(path, " ", one.ID)
				all = append(all, e)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// raw returns the request as it is sent, with an id by which the report has it.
func (e *example) raw(id string) string {
	in := &e.Input
	if in.Encoded != "" {
		b, _ := base64.StdEncoding.DecodeString(in.Encoded)
		line, rest, _ := strings.Cut(string(b), "\n")
		return line + "\nX-Request-ID: " + id + "\r\n" + rest
	}
	var b strings.Builder
	or := func(s, other string) string {
		if s == "" {
			return other
		}
		return s
	}
	fmt.Fprintf(&b, "%s %s %s\r\nX-Request-ID: %s\r\n", or(in.Method, "GET"), or(in.URI, "/"), or(in.Version, "HTTP/1.1"), id)
	has := map[string]bool{}
	data := in.Data
	for _, name := range slices.Sorted(maps.Keys(in.Headers)) {
		has[strings.ToLower(name)] = true
		fmt.Fprintf(&b, "%s: %s\r\n", name, in.Headers[name])
		if strings.Contains(in.Headers[name], "multipart/") && !strings.Contains(data, "\r\n") {
			data = strings.ReplaceAll(data, "\n", "\r\n")
		}
	}
	if in.Complete == nil || *in.Complete {
		if data != "" && !has["content-length"] && !has["transfer-encoding"] {
			fmt.Fprintf(&b, "Content-Length: %d\r\n", len(data))
		}
		if data != "" && !has["content-type"] {
			b.WriteString("Content-Type: application/x-www-form-urlencoded\r\n")
		}
		if !has["connection"] {
			b.WriteString("Connection: close\r\n")
		}
	}
	return b.String() + "\r\n" + data
}

// ownForExamples sets what the examples expect: each rule refuses by itself, and the optional limits are on.
const ownForExamples = `SecAction "id:1,phase:1,pass,nolog,setvar:tx.inbound_anomaly_score_threshold=%d,setvar:tx.outbound_anomaly_score_threshold=1,\
  setvar:tx.arg_name_length=100,setvar:tx.arg_length=400,setvar:tx.total_arg_length=64000,setvar:tx.max_num_args=255,\
  setvar:tx.max_file_size=64100,setvar:tx.combined_file_sizes=65535,setvar:tx.crs_validate_utf8_encoding=1"`

// reflecting answers with what a request to /reflect asks for, as the examples for responses need it.
func reflecting(w http.ResponseWriter, r *http.Request) {
	b, _ := io.ReadAll(r.Body)
	var want struct {
		Status      int               `json:"status"`
		Headers     map[string]string `json:"headers"`
		Body        string            `json:"body"`
		EncodedBody []byte            `json:"encodedBody"`
	}
	if r.URL.Path != "/reflect" || json.Unmarshal(b, &want) != nil {
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	for name, value := range want.Headers {
		w.Header().Set(name, value)
	}
	w.WriteHeader(max(want.Status, 200))
	_, _ = w.Write(append([]byte(want.Body), want.EncodedBody...))
}

// The requests with which the core rule set documents its rules are sent through the proxy. The manual has the shares.
//
//test:norace
func TestTheExamplesOfTheCoreRuleSet(t *testing.T) {
	config := oneListener("http", backend.Server{Name: "a", Address: webServer(t, reflecting), Weight: 1})
	l := &config.Listeners[0]
	l.HTTP.Trusted = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")} // so that requests keep their ids
	l.HTTP.Underscores = "keep"
	l.HTTP.Limits.UTF8, l.HTTP.HalfClose = true, true
	firewall := func(threshold int) []step.Step {
		return []step.Step{waf.New(model.WAF{
			Paranoia: 4, MaxBody: 128 << 10, Responses: new(threshold > 1), Rules: fmt.Sprintf(ownForExamples, threshold),
			Mode: model.WAFBlock, MaxTime: time.Minute,
		}, "waf")}
	}
	l.Unrouted = firewall(1)
	l.Routes = []Route{{
		Name: "responses", Match: route.Rule{Path: "/reflect", PathKind: route.Exact}, Steps: firewall(1000), Targets: []Target{{Pool: l.Pool, Weight: 1}},
	}}
	p := start(t, config)
	all := examplesOf(t)
	// One of five takes 4 s of CPU time. PHAROS_WAF_EXAMPLES=all sends all of them.
	every := 5
	if os.Getenv("PHAROS_WAF_EXAMPLES") == "all" {
		every = 1
	}
	var mu sync.Mutex
	outcomes := map[string]int{}
	sent := 0
	next := make(chan int)
	var workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			for i := range next {
				e, id := &all[i], fmt.Sprintf("example-%d", i)
				outcome := outcomeOf(t, e, id, listening(p))
				mu.Lock()
				outcomes[outcome]++
				sent++
				if outcome == otherwise && !exceptions[e.name] {
					t.Errorf("%s: the rules do not match as documented", e.name)
				}
				mu.Unlock()
			}
		})
	}
	for i := 0; i < len(all); i += every {
		next <- i
	}
	close(next)
	workers.Wait()
	t.Logf("of %d examples: %v", sent, outcomes)
	if refused := outcomes[refusedBefore]; sent < 900 || refused*100 > sent {
		t.Errorf("of %d examples, the proxy refused %d before the rules saw them", sent, refused)
	}
}

// What becomes of an example.
const (
	asDocumented  = "as documented"
	refusedBefore = "refused by the proxy before" // since it is no proper request
	otherwise     = "otherwise"
)

// exceptions are the examples whose outcome differs here, with the reason.
var exceptions = map[string]bool{
	"REQUEST-920-PROTOCOL-ENFORCEMENT/920100.yaml 16":   true, // a target without a path: the proxy adds the path first
	"REQUEST-920-PROTOCOL-ENFORCEMENT/920430.yaml 5":    true, // a request line of HTTP/0.9
	"REQUEST-920-PROTOCOL-ENFORCEMENT/920620.yaml 1":    true, // two fields of a kind, which httpd joins, so that the rule does not match there
	"REQUEST-944-APPLICATION-ATTACK-JAVA/944260.yaml 2": true,
}

// outcomeOf sends an example, and says what became of it.
func outcomeOf(t *testing.T, e *example, id, address string) string {
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Error(err)
		return otherwise
	}
	defer func() { _ = c.Close() }()
	// On two CPUs, all examples wait while the rules read a long one. The wait must outlast MaxTime, since
	// an example without an answer counts as refused.
	_ = c.SetDeadline(time.Now().Add(time.Minute + patience))
	if _, err := io.WriteString(c, e.raw(id)); err != nil {
		return refusedBefore
	}
	_ = c.(*net.TCPConn).CloseWrite()
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return refusedBefore
	}
	_ = res.Body.Close()
	event, found := waf.Shared().Event(id)
	if !found && res.StatusCode >= 400 {
		return refusedBefore
	}
	met := func(rule int) bool {
		return slices.ContainsFunc(event.Hits, func(h waf.Hit) bool { return h.Rule == rule })
	}
	for _, rule := range e.Output.Log.Expect {
		if rule/1000 == 949 || rule/1000 == 959 || rule/1000 == 980 { // they count what others find
			if !found {
				return otherwise
			}
			continue
		}
		if !met(rule) {
			return otherwise
		}
	}
	if slices.ContainsFunc(e.Output.Log.Not, met) {
		return otherwise
	}
	return asDocumented
}
