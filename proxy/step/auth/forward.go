package auth

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// Forward asks another server whether a request may pass, as nginx's auth_request and Traefik's
// ForwardAuth do: a status of 2xx lets it pass, and the client gets any other answer.
type Forward struct {
	config.ForwardAuth // In this copy, Headers includes the user's header.
	login
	question
	copied        []http1.Field // the names of the Headers that ServerHeaders does not replace
	serverHeaders []textHeader
	signIn        step.Text
}

// textHeader is a header whose value can have variables. An empty value removes it.
type textHeader struct {
	name  string
	value step.Text
}

// NewForward returns the step for the authentication server of c.
func NewForward(c config.ForwardAuth, userHeader string) *Forward {
	if !hasHeader(c.Headers, userHeader) {
		c.Headers = append(slices.Clip(c.Headers), userHeader)
	}
	f := &Forward{
		ForwardAuth: c, userHeader: userHeader, question: newQuestion(c),
		serverHeaders: parseHeaders(c.ServerHeaders), signIn: step.ParseText(c.SignIn),
	}
	replaced := slices.Collect(maps.Keys(c.ServerHeaders))
	for _, name := range c.Headers {
		if !hasHeader(replaced, name) {
			f.copied = append(f.copied, step.Field(name, ""))
		}
	}
	return f
}

func parseHeaders(values map[string]string) (all []textHeader) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		all = append(all, textHeader{name, step.ParseText(values[name])})
	}
	return all
}

var errLongPage = errors.New("the authentication server's page is longer than 1 MiB: shorten it, or redirect to it with sign_in")

var unanswered = &step.Reason{Word: "auth-unanswered", Kind: "proxy_internal_error"}

// Request implements [step.Step].
func (f *Forward) Request(step.Request) step.Result { return step.Result{Subrequest: f} }

// noAnswer refuses a request for which another server gave no usable answer. Only the access log gets the cause.
func noAnswer(cause error) step.Result {
	return step.Result{
		Refusal: step.Refusal{Status: http.StatusServiceUnavailable, Reason: unanswered, RetryAfter: 1},
		Log:     logError(fmt.Sprintf("%.300s", cause)),
	}
}

// logError returns the field of the access log that has the cause of a refusal.
func logError(cause string) *step.EditBuffer {
	return &step.EditBuffer{Edits: step.Edits{Set: []http1.Field{step.Field("auth_error", cause)}}}
}

// Answered implements [step.Subrequest]. It admits the request only for a 2xx status. Redirects are not followed: they are
// meant for the client, and lead it to the login page.
func (f *Forward) Answered(r step.Request, got *step.Reply) step.Result {
	switch {
	case got.Succeeded():
		return f.admit(r, got.Fields)
	case got.Status == 0:
		return noAnswer(got.Err)
	}
	if page := f.signIn.FieldWith(r, got.Fields); got.Status == http.StatusUnauthorized && page != "" {
		a := r.Answer(http.StatusFound)
		a.Add("Location", page)
		for _, field := range copied(got.Fields, f.ClientHeaders) {
			if !http1.EqualFold(field.Name, "location") {
				a.Add(string(field.Name), string(field.Value))
			}
		}
		return step.Result{Answer: a}
	}
	if got.Err != nil {
		cause := errLongPage
		if !errors.Is(got.Err, step.ErrLongReply) {
			cause = fmt.Errorf("read the authentication server's page: %w", got.Err)
		}
		result := noAnswer(cause)
		result.ResponseEdits = f.forClient(got.Fields)
		return result
	}
	a := r.Answer(got.Status)
	for _, field := range got.Fields {
		if !isAmong(field.Name, ofConnection) {
			a.Add(string(field.Name), string(field.Value))
			http1.Capitalize(a.Fields[len(a.Fields)-1].Name)
		}
	}
	a.Body = got.Body
	return step.Result{Answer: a}
}

// admit lets a request pass with the fields that come from the other server's answer.
func (f *Forward) admit(r step.Request, answer []http1.Field) step.Result {
	edits := r.Edits()
	edits.Remove, edits.AnySpelling = append(edits.Remove, f.Headers...), true
	for _, own := range f.copied {
		for i := range answer {
			if http1.EqualNames(answer[i].Name, own.Name) {
				edits.Put(own.Name, answer[i].Value)
			}
		}
	}
	for _, h := range f.serverHeaders {
		edits.Remove = append(edits.Remove, h.name)
		// HTTP/2 forbids white space around a value (RFC 9113 section 8.2.1).
		if value := strings.Trim(h.value.FieldWith(r, answer), " \t"); value != "" {
			edits.Put([]byte(h.name), []byte(value))
		}
	}
	result := step.Result{RequestEdits: &edits.Edits, ResponseEdits: f.forClient(answer)}
	if i := slices.IndexFunc(edits.Set, func(field http1.Field) bool { return http1.EqualNames(field.Name, f.userHeader) }); i >= 0 {
		result.User = string(edits.Set[i].Value)
	}
	// The permission is for one host, so the server must not learn of another. Otherwise a forged X-Forwarded-Host would
	// open any host of the pool.
	if o := r.Origin(); o.Reported && len(o.Host) > 0 {
		host := string(o.AppendAuthority(nil))
		if !bytes.Equal(o.Host, r.Host()) {
			result.Host = host
		}
		if name := "X-Forwarded-Host"; !edits.Drops([]byte(name)) {
			edits.Set = append(edits.Set, step.Field(name, host))
		}
	}
	return result
}

// forClient returns the edits that give the client its fields of an answer, or nil. A renewed session may have used up
// the old token, so a client that misses the new cookie is logged out.
func (f *Forward) forClient(answer []http1.Field) *step.Edits {
	fields := copied(answer, f.ClientHeaders)
	if fields == nil {
		return nil
	}
	for i := range fields {
		fields[i].Kind = http1.KindOf(fields[i].Name)
	}
	return &step.Edits{Keep: fields}
}

// copied returns all fields of an answer that have one of the names.
func copied(answer []http1.Field, names []string) (fields []http1.Field) {
	for _, name := range names {
		for _, field := range answer {
			if http1.EqualNames(field.Name, name) {
				fields = append(fields, http1.Field{Name: []byte(name), Value: bytes.Clone(field.Value)})
			}
		}
	}
	return fields
}

// ofConnection lists the fields that the proxy writes itself.
var ofConnection = []string{
	"connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade", "trailer", "te",
	"content-length", "date", "strict-transport-security",
}
