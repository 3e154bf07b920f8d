package node

import (
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/registry"
	"github.com/pharos-lb/pharos/proxy/policy/dfa"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/step"
)

// variables maps the configuration's variables to those of the proxy.
var variables = map[registry.Variable]step.Variable{
	"":                              step.Literal,
	registry.VariableClientAddress:  step.ClientAddress,
	registry.VariableClientPort:     step.ClientPort,
	registry.VariableVIPAddress:     step.VIPAddress,
	registry.VariableVIPPort:        step.VIPPort,
	registry.VariableMethod:         step.Method,
	registry.VariableScheme:         step.Scheme,
	registry.VariableHost:           step.Host,
	registry.VariablePort:           step.Port,
	registry.VariableNormalizedPath: step.NormalizedPath,
	registry.VariableDecodedPath:    step.DecodedPath,
	registry.VariablePath:           step.Path,
	registry.VariableQuery:          step.Query,
	registry.VariableTarget:         step.Target,
	registry.VariableParameter:      step.Parameter,
	registry.VariableHeader:         step.Header,
	registry.VariableCookie:         step.Cookie,
	registry.VariableRequestID:      step.RequestID,
	registry.VariableTraceID:        step.TraceID,
	registry.VariableListener:       step.ListenerName,
	registry.VariableRoute:          step.RouteName,
	registry.VariablePool:           step.PoolName,
	registry.VariableServer:         step.ServerName,
	registry.VariableServerName:     step.ServerShortName,
	registry.VariableServerAddress:  step.ServerAddress,
	registry.VariableServerPort:     step.ServerPort,
	registry.VariableNode:           step.NodeName,
	registry.VariableTLSVersion:     step.TLSVersion,
	registry.VariableTLSCipher:      step.TLSCipher,
	registry.VariableCommonName:     step.CommonName,
	registry.VariableSubject:        step.Subject,
	registry.VariableFingerprint:    step.Fingerprint,
	registry.VariablePEM:            step.PEM,
	registry.VariableDER:            step.DER,
	registry.VariableDate:           step.Date,
	registry.VariableMilliseconds:   step.Milliseconds,
	registry.VariableHTTPDate:       step.HTTPDate,
	registry.VariableDecimalDate:    step.DecimalDate,
	registry.VariableISODate:        step.ISODate,
	registry.VariableHTTPVersion:    step.HTTPVersion,
	registry.VariableHostGroup:      step.HostGroup,
	registry.VariableGroup:          step.Group,
	registry.VariableAuth:           step.AuthHeader,

	registry.VariableServerStatus:        step.ServerStatus,
	registry.VariableServerSeconds:       step.ServerSeconds,
	registry.VariableConnectSeconds:      step.ConnectSeconds,
	registry.VariableConnectMilliseconds: step.ConnectMilliseconds,
	registry.VariableServerMilliseconds:  step.ServerMilliseconds,
	registry.VariableDuration:            step.Duration,
	registry.VariableResponseHeader:      step.ResponseHeader,

	registry.VariableCertificateStatus: step.CertificateStatus,
	registry.VariableCertificateError:  step.CertificateError,
	registry.VariableCertificateUsed:   step.CertificateUsed,
	registry.VariableFirstCommonName:   step.FirstCommonName,
	registry.VariableIssuer:            step.Issuer,
	registry.VariableSlashedSubject:    step.SlashedSubject,
	registry.VariableSlashedIssuer:     step.SlashedIssuer,
	registry.VariableSerial:            step.Serial,
	registry.VariableSHA1:              step.SHA1,
	registry.VariableUpperSHA1:         step.UpperSHA1,
	registry.VariableNotBefore:         step.NotBefore,
	registry.VariableNotAfter:          step.NotAfter,
	registry.VariableShortNotBefore:    step.ShortNotBefore,
	registry.VariableShortNotAfter:     step.ShortNotAfter,
}

// text splits a template into literal text and variables. It has already been validated.
func text(s string) step.Text {
	pieces, err := registry.ParseText(s)
	if err != nil {
		panic(err)
	}
	var out step.Text
	for _, p := range pieces {
		out = append(out, pieceOf(p))
	}
	return out
}

// routeTemplate translates a text of a route's condition. It returns nil for an empty one.
func routeTemplate(s string) route.Template {
	if s == "" {
		return nil
	}
	return &step.Template{Source: s, Text: text(s)}
}

// pieceOf translates a part of a text.
func pieceOf(p registry.Piece) step.Piece {
	v, known := variables[p.Variable]
	if !known {
		panic("the proxy does not know the variable " + p.Variable)
	}
	piece := step.Piece{Variable: v, Text: p.Text + p.Name}
	if p.Variable == registry.VariableGroup || p.Variable == registry.VariableHostGroup {
		piece.Group = int(p.Name[0] - '0')
	}
	for _, f := range p.Filters {
		piece.Filters = append(piece.Filters, filterOf(f))
	}
	return piece
}

// filterKinds maps the configuration's filters to those of the proxy.
var filterKinds = map[registry.FilterName]step.FilterKind{
	registry.FilterLower:      step.FilterLower,
	registry.FilterUpper:      step.FilterUpper,
	registry.FilterField:      step.FilterField,
	registry.FilterWord:       step.FilterWord,
	registry.FilterItem:       step.FilterItem,
	registry.FilterCount:      step.FilterCount,
	registry.FilterAddress:    step.FilterAddress,
	registry.FilterReplace:    step.FilterReplace,
	registry.FilterReplaceAll: step.FilterReplaceAll,
	registry.FilterURLEncode:  step.FilterURLEncode,
	registry.FilterURLDecode:  step.FilterURLDecode,
	registry.FilterBase64:     step.FilterBase64,
	registry.FilterDefault:    step.FilterDefault,
}

func filterOf(f registry.Filter) step.Filter {
	out := step.Filter{Kind: filterKinds[f.Name], Position: f.Position}
	switch {
	case out.Kind == 0:
		panic("the proxy does not know the filter " + f.Name)
	case f.Replaces():
		out.Regex, out.Text = dfa.MustCompile(f.Texts[0]), expansion(f.Texts[1])
	case len(f.Texts) > 0:
		out.Text = f.Texts[0]
	}
	return out
}

// newTexts returns an empty set of templates for a route, with its path and host regexes.
func newTexts(r registry.Route) *step.Texts {
	t := &step.Texts{}
	if r.PathRegex != "" {
		t.Regex = dfa.MustCompile(route.Whole(r.PathRegex))
	}
	if r.HostRegex != "" {
		t.HostRegex = dfa.MustCompile(route.Whole(r.HostRegex))
	}
	return t
}

// splitFields returns the fields of a mapping whose values have no variables, and those that have
// some, each in the order of their names.
func splitFields(m map[string]string, add bool) (fixed map[string]string, texts []step.FieldText) {
	fixed = map[string]string{}
	for _, name := range slices.SortedFunc(maps.Keys(m), strings.Compare) {
		switch t := text(m[name]); {
		case len(t) == 0:
			fixed[name] = ""
		case len(t) == 1 && t[0].Variable == step.Literal:
			fixed[name] = t[0].Text
		default:
			texts = append(texts, step.FieldText{Name: name, Value: t, Add: add})
		}
	}
	return fixed, texts
}

// splitEdits does the same with all fields that are set and added.
func splitEdits(e registry.HeaderEdit) (fixed step.Edits, texts []step.FieldText) {
	set, setTexts := splitFields(e.Set, false)
	add, addTexts := splitFields(e.Add, true)
	return step.Edits{Set: fields(set), Add: fields(add), Remove: e.Remove}, append(setTexts, addTexts...)
}
