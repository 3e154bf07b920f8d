package step_test

import (
	"crypto/rand"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// RequestID gives each request an ID, which the server and the client both get.
type RequestID struct{}

// Request implements [step.Step].
func (RequestID) Request(r step.Request) step.Result {
	if _, ok := r.Header("x-request-id"); ok {
		return step.Result{} // another proxy has set it
	}
	id := &step.Edits{Set: []http1.Field{step.Field("X-Request-ID", rand.Text())}}
	return step.Result{RequestEdits: id, ResponseEdits: id}
}

// request has only what the step asks for.
type request struct {
	step.Request
	named bool
}

func (r request) Header(string) ([]byte, bool) { return nil, r.named }

func TestRequestID(t *testing.T) {
	if got := (RequestID{}).Request(request{}).RequestEdits; got == nil || len(got.Set[0].Value) < 20 {
		t.Errorf("a request without a name gets %v", got)
	}
	if got := (RequestID{}).Request(request{named: true}).RequestEdits; got != nil {
		t.Errorf("a request with a name gets another one: %v", got)
	}
}

// The contributors' guide shows the code of this file.
func TestTheGuideShowsThisStep(t *testing.T) {
	code, err := os.ReadFile("example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile("../../cmd/pharos/docs/contributing.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	if len(blocks) == 0 {
		t.Fatal("the guide shows no code")
	}
	for _, b := range blocks {
		shown := strings.ReplaceAll(b[1], "\n   ", "\n") // it is part of a list
		if !strings.Contains(string(code), strings.TrimSpace(shown)) {
			t.Errorf("the guide shows code that is not in this file:\n%s", shown)
		}
	}
}
