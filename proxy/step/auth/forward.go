package auth

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Forward asks another server whether a request may pass, as nginx's auth_request and Traefik's
// ForwardAuth do: a status of 2xx lets it pass, and the client gets any other answer.
type Forward struct {
	URL     string
	Timeout time.Duration
	// Headers of the answer go to the server, in the place of the client's.
	Headers []string
	// User is the one of them that names the user.
	User string
	// RequestHeaders are set in the request to the other server. An empty value removes the field.
	RequestHeaders map[string]step.Text
	// SignIn is where a client is redirected if the other server answers 401. If it is empty, the client gets that answer.
	SignIn    step.Text
	transport *http.Transport
}

// NewForward returns f, ready to use.
func NewForward(f Forward) *Forward {
	f.transport = &http.Transport{MaxIdleConnsPerHost: 64, IdleConnTimeout: 10 * time.Second, DisableCompression: true}
	return &f
}

// maxAnswer bounds what a client gets of a refusal.
const maxAnswer = 64 << 10

var unanswered = &step.Reason{Word: "auth-unanswered", Kind: "proxy_internal_error"}

// Request implements [step.Step].
func (f *Forward) Request(r step.Request) step.Result {
	fields := f.fields(r)
	return step.Result{Wait: func(ctx context.Context) func(step.Request) step.Result {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout)
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.URL, http.NoBody)
		if err != nil {
			return refuse
		}
		req.Header = fields
		// RoundTrip does not follow redirects. They are for the client, which they send to log in.
		res, err := f.transport.RoundTrip(req)
		if err != nil {
			return refuse
		}
		defer func() { _ = res.Body.Close() }()
		body, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
		if err != nil {
			return refuse
		}
		return func(r step.Request) step.Result { return f.answered(r, res, body) }
	}}
}

// refuse lets nobody pass whom nobody has vouched for.
func refuse(step.Request) step.Result {
	return step.Result{Refusal: step.Refusal{Status: http.StatusServiceUnavailable, Reason: unanswered, RetryAfter: 1}}
}

// fields are what the other server is told: the client's fields, and what it asks for.
func (f *Forward) fields(r step.Request) http.Header {
	h := http.Header{}
	for _, field := range r.Fields() {
		switch field.Kind {
		case http1.Other, http1.Cookie:
			h.Add(string(field.Name), string(field.Value))
		}
	}
	// Only the listener knows whether fields with underscores are passed on. The client must not use that spelling for
	// a field that proxies write.
	for _, field := range r.Onward().Fields {
		if field.Kind == http1.Underscore && http1.KindOf(bytes.ReplaceAll(field.Name, []byte("_"), []byte("-"))) == http1.Other {
			h.Add(string(field.Name), string(field.Value))
		}
	}
	h.Del("Accept-Encoding") // the client would get the body as it is
	h.Del("If-None-Match")   // a condition is on what the client asks for
	h.Del("If-Modified-Since")
	h.Del("Range")
	for _, name := range f.Headers {
		remove(h, name) // The client cannot name itself.
	}
	proto := "http"
	if r.Secure() {
		proto = "https"
	}
	host := string(r.Host())
	if port := r.Port(); len(port) > 0 {
		host += ":" + string(port)
	}
	for name, value := range map[string]string{
		"X-Forwarded-Method": string(r.Method()), "X-Forwarded-Proto": proto, "X-Forwarded-Host": host,
		"X-Forwarded-Uri": string(r.Target()), "X-Forwarded-For": r.Client().String(),
		// These are the names that examples for nginx use.
		"X-Original-Method": string(r.Method()), "X-Original-Url": proto + "://" + host + string(r.Target()),
	} {
		remove(h, name)
		h.Set(name, value)
	}
	for name := range f.RequestHeaders {
		remove(h, name)
	}
	for name, text := range f.RequestHeaders {
		if value := text.Field(r); value != "" {
			h.Set(name, value)
		} else {
			h[http.CanonicalHeaderKey(name)] = nil // Unlike Del, this also keeps Go from adding its own User-Agent.
		}
	}
	return h
}

// remove removes a field in each spelling that a server may take for it.
func remove(h http.Header, name string) {
	maps.DeleteFunc(h, func(other string, _ []string) bool { return http1.SameVariable(name, other) })
}

// answered does what the other server says.
func (f *Forward) answered(r step.Request, res *http.Response, body []byte) step.Result {
	if res.StatusCode >= 200 && res.StatusCode < 300 {
		edits := &step.Edits{Remove: f.Headers, AnySpelling: true}
		for _, name := range f.Headers {
			for _, value := range res.Header.Values(name) {
				edits.Add = append(edits.Add, step.Field(name, value))
			}
		}
		return step.Result{User: res.Header.Get(f.User), RequestEdits: edits}
	}
	if res.StatusCode == http.StatusUnauthorized && len(f.SignIn) > 0 {
		a := r.Answer(http.StatusFound)
		a.Add("Location", f.SignIn.Field(r))
		return step.Result{Answer: a}
	}
	a := r.Answer(res.StatusCode)
	for name, values := range res.Header {
		if ofConnection[strings.ToLower(name)] {
			continue
		}
		for _, value := range values {
			a.Add(name, value)
		}
	}
	a.Body = body
	return step.Result{Answer: a}
}

// ofConnection are the fields that the proxy writes itself.
var ofConnection = map[string]bool{
	"connection": true, "keep-alive": true, "proxy-connection": true, "transfer-encoding": true, "upgrade": true, "trailer": true, "te": true,
	"content-length": true, "date": true, "strict-transport-security": true,
}
