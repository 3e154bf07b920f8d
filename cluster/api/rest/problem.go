package rest

import (
	"encoding/json"
	"net/http"
	"regexp"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/printable"
)

// Problem is the answer to a request that was refused or has failed (RFC 9457).
type Problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Code   string `json:"code"`   // a fixed word
	Detail string `json:"detail"` // the cause
	Remedy string `json:"remedy"`
	// Faults lists the errors of a document.
	Faults []FieldError `json:"faults,omitempty"`
}

// FieldError is an error of a document.
type FieldError struct {
	Line    int32  `json:"line,omitempty"`
	Column  int32  `json:"column,omitempty"`
	Path    string `json:"path,omitempty"`
	Message string `json:"message"`
}

const problemType = "application/problem+json"

// kind says how a status is reported over HTTP.
type kind struct {
	http         int
	word, remedy string
}

var kinds = map[codes.Code]kind{
	codes.InvalidArgument:    {http.StatusBadRequest, "invalid", "correct the request: " + openAPIPath + " describes it"},
	codes.Unauthenticated:    {http.StatusUnauthorized, "unauthenticated", "send a valid token in the header \"Authorization: Bearer TOKEN\", or use a client certificate"},
	codes.PermissionDenied:   {http.StatusForbidden, "forbidden", "use a token or certificate that has the required role"},
	codes.NotFound:           {http.StatusNotFound, "not_found", "check the names in the request: " + openAPIPath + " lists all paths"},
	codes.AlreadyExists:      {http.StatusConflict, "exists", "choose another name, or remove the old one first"},
	codes.FailedPrecondition: {http.StatusConflict, "refused", "check the current state of the cluster, and fix the cause given in detail"},
	codes.OutOfRange:         {http.StatusGone, "gone", "read the current state, and continue from there"},
	codes.ResourceExhausted:  {http.StatusTooManyRequests, "too_much", "send a smaller request, or try again later"},
	codes.Unimplemented:      {http.StatusNotImplemented, "unknown_call", "ask a node that runs a newer release"},
	codes.Unavailable:        {http.StatusServiceUnavailable, "unavailable", "start the nodes that are down, or ask another node; nothing was changed"},
	codes.Aborted:            {http.StatusServiceUnavailable, "unavailable", "try again in a moment, or ask another node"},
	codes.DeadlineExceeded:   {http.StatusGatewayTimeout, "timeout", "check whether the change was made before you try again"},
	codes.Canceled:           {http.StatusGatewayTimeout, "canceled", "check whether the change was made before you try again"},
}

var other = kind{http.StatusInternalServerError, "failed", "look at the log of the node"}

// uncertain is for a change that may or may not have been made.
var uncertain = kind{http.StatusInternalServerError, "uncertain", "check whether the change was made before you try again"}

// outdated is for a change that was made from an older version.
var outdated = kind{http.StatusPreconditionFailed, "outdated", "get the configuration again, make your change to that, and send it with the new ETag in If-Match"}

// outage is for a change that would take a service away.
var outage = kind{http.StatusConflict, "outage", "make another node or server usable first, or repeat the request with force"}

func kindOf(s *status.Status) kind {
	for _, detail := range s.Details() {
		switch detail.(type) {
		case *pharosv1.Uncertain:
			return uncertain
		case *pharosv1.Outage:
			return outage
		}
	}
	if k, ok := kinds[s.Code()]; ok {
		return k
	}
	return other
}

// writeProblem answers with another HTTP status than the usual one of s.
func writeProblem(w http.ResponseWriter, code int, s *status.Status) {
	k := kindOf(s)
	k.http = code
	k.write(w, s)
}

// forceAdvice matches the advice of the services, which name the flag of the CLI.
var forceAdvice = regexp.MustCompile(`\b(add|use|with) --force\b`)

// failAs answers with a problem whose advice fits the request.
func (c *call) failAs(k kind, s *status.Status) {
	force := "$1 the query parameter force=true"
	if c.inBody() {
		force = `$1 "force": true in the body`
	}
	reworded := s.Proto()
	reworded.Message = forceAdvice.ReplaceAllString(s.Message(), force)
	k.write(c.w, status.FromProto(reworded))
}

// write answers with a problem of this kind.
func (k kind) write(w http.ResponseWriter, s *status.Status) {
	p := Problem{Title: http.StatusText(k.http), Status: k.http, Code: k.word, Detail: s.Message(), Remedy: k.remedy}
	for _, detail := range s.Details() {
		if fieldErrs, ok := detail.(*pharosv1.Faults); ok {
			p.Remedy = "correct the faults, and send the document again"
			for _, f := range fieldErrs.GetFaults() {
				p.Faults = append(p.Faults, FieldError{Line: f.GetLine(), Column: f.GetColumn(), Path: f.GetPath(), Message: f.GetMessage()})
			}
		}
	}
	if k.http == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	w.Header().Set("Content-Type", problemType)
	w.WriteHeader(k.http)
	body, _ := json.Marshal(p) // texts and numbers
	_, _ = w.Write(append(printable.Escape(body), '\n'))
}
