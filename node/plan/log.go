package plan

import (
	"maps"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/step"
)

// logLine is the format of an access log line. noted lists the request values that must be saved
// early, because they are no longer available when the request ends. The zero value means JSON with
// the default fields.
type logLine struct {
	format *accesslog.Format
	noted  step.Text
}

// lineOf translates the settings of the access log.
func lineOf(a *config.AccessLog) (line logLine) {
	if a == nil {
		return line
	}
	if text := a.Line(); text != "" {
		line.format = accesslog.Template(line.pieces(text))
		line.format.Omits = omitted(a)
		return line
	}
	if len(a.Fields) == 0 && len(a.Add) == 0 {
		return line
	}
	var fields []accesslog.Field
	for _, name := range a.Chosen(accesslog.Usual()) {
		fields = append(fields, accesslog.Field{Name: name, Text: []accesslog.Piece{{Value: logValue(name)}}})
	}
	for _, name := range slices.Sorted(maps.Keys(a.Add)) {
		fields = append(fields, accesslog.Field{Name: name, Text: line.pieces(a.Add[name])})
	}
	line.format = accesslog.Object(fields)
	line.format.Omits = omitted(a)
	return line
}

// omitted returns the personal data that the lines do not have.
func omitted(a *config.AccessLog) (all accesslog.Personal) {
	for part, shown := range map[accesslog.Personal]bool{
		accesslog.OfClient: a.ShowsClient(),
		accesslog.OfUser:   a.Shows("user"),
		accesslog.OfHost:   a.Shows(variable.Host, "header.host"),
		accesslog.OfPath:   a.Shows("request", variable.Target, variable.Path, variable.NormalizedPath, variable.DecodedPath),
		accesslog.OfQuery:  a.Shows("request", variable.Target, variable.Query),
		accesslog.OfAgent:  a.Shows("agent", "header.user-agent"),
	} {
		if !shown {
			all |= part
		}
	}
	return all
}

// logValue returns the access log value for a field name, which has already been validated.
func logValue(name string) accesslog.Value {
	v, known := accesslog.Named(name)
	if !known {
		panic("the access log does not know the field " + name)
	}
	return v
}

// atTheEnd maps route variables to values that the access log already has for every request,
// connection and flow, but under a different name or in a different form.
var atTheEnd = map[variable.Name]accesslog.Value{
	variable.ClientAddress: accesslog.ClientAddress,
	variable.ClientPort:    accesslog.ClientPort,
	variable.Node:          accesslog.Node,
}

// pieces splits an access log template into literal text and variables.
func (l *logLine) pieces(text string) (out []accesslog.Piece) {
	pieces, err := config.ParseLogText(text)
	if err != nil {
		panic(err) // the template has already been validated
	}
	for _, p := range pieces {
		own, isOwn := accesslog.Named(string(p.Variable))
		end, isKnown := atTheEnd[p.Variable]
		switch {
		case p.Variable == "":
			out = append(out, accesslog.Piece{Text: p.Text})
		case p.Variable == config.VariableRouteField:
			out = append(out, accesslog.Piece{Value: accesslog.RouteField, Text: p.Name})
		case isKnown:
			out = append(out, accesslog.Piece{Value: end})
		case isOwn && p.Variable != variable.Host:
			out = append(out, accesslog.Piece{Value: own})
		default: // if isOwn, connections have it in the same form
			out = append(out, accesslog.Piece{Value: accesslog.Noted, Note: len(l.noted), Else: own})
			l.noted = append(l.noted, step.NewPiece(p))
		}
	}
	return out
}
