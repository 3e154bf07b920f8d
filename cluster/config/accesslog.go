package config

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/variable"
)

// AccessLog sets the format and the fields of the access log. Its destination is set by the access_log keys of each node
// file, and a listener's access_log turns it on or off for that listener.
type AccessLog struct {
	// Format is the log format. With json, each line is a JSON object. With combined, it is the combined log format of
	// Apache and nginx. Any other string is a custom template, such as "${client.address} ${status} ${total_ms}", which can
	// use each value of `fields` and each variable of routes. With combined and templates, an empty value is written as -,
	// and quotes, backslashes and all characters but printable ASCII are escaped, as in \x22.
	Format string `json:"format" default:"json" max:"4096"`
	// Fields are the fields of a JSON line, in this order. Default: all except request, time.local and time.unix.
	Fields []LogField `json:"fields" words:"none time listener client proxied_by protocol tls user method host target agent status route pool server tries bytes_in bytes_out wait_ms connect_ms first_ms total_ms why detail fields request time.local time.unix" max:"32"`
	// Add defines custom fields for a JSON line, by name. Their values can use the same variables as a template, and
	// ${fields.NAME} for one of a route's log_fields. An empty field is omitted.
	Add map[string]string `json:"add" keys:"log_key" max:"32"`
}

// The formats that have a name.
const (
	LogJSON     = "json"
	LogCombined = "combined"
)

// LogField is a field that the access log records for a request, connection or flow.
type LogField string

// The fields.
const (
	LogTime      LogField = "time"       // when the request or connection ended, in UTC: 2026-12-22T01:02:03.456Z
	LogListener  LogField = "listener"   // the listener's name
	LogClient    LogField = "client"     // the client's address and port, as a trusted proxy reports it
	LogProxiedBy LogField = "proxied_by" // the address of that proxy
	LogProtocol  LogField = "protocol"   // HTTP/1.0, HTTP/1.1, HTTP/2.0, HTTP/3.0, tcp, tls or udp
	LogTLS       LogField = "tls"        // true if the client connected with TLS
	LogUser      LogField = "user"       // the user that auth authenticated
	LogMethod    LogField = "method"     // the request's method
	LogHost      LogField = "host"       // the requested host; as a variable, it is in lower case and without the port
	LogTarget    LogField = "target"     // path and query, as the client sent them
	LogAgent     LogField = "agent"      // the first 256 bytes of User-Agent
	LogStatus    LogField = "status"     // the response's status; in a template, 499 if the client left before the response, and 000 if there was no response for another reason
	LogRoute     LogField = "route"      // the route that matched
	LogPool      LogField = "pool"       // the pool's name
	LogServer    LogField = "server"     // the last server that was tried
	LogTries     LogField = "tries"      // how many servers were tried, if it was more than one
	LogBytesIn   LogField = "bytes_in"   // length of the request's body, or the number of bytes that the client sent
	LogBytesOut  LogField = "bytes_out"  // length of the response's body, or the number of bytes that the client received
	LogWait      LogField = "wait_ms"    // time until the pool admitted the request; all durations here are in milliseconds
	LogConnect   LogField = "connect_ms" // time until the request was sent to a server
	LogFirst     LogField = "first_ms"   // time to the first byte of the response
	LogTotal     LogField = "total_ms"   // total time
	LogWhy       LogField = "why"        // why it did not end normally: a reason code that "pharos docs reasons" explains
	LogDetail    LogField = "detail"     // details of that reason
	LogFields    LogField = "fields"     // the route's log_fields
	LogRequest   LogField = "request"    // the request line: GET /cart?id=7 HTTP/1.1
	LogTimeLocal LogField = "time.local" // when it ended, as Apache and nginx write it: 22/Dec/2026:02:02:03 +0100
	LogTimeUnix  LogField = "time.unix"  // when it ended, as Unix time in seconds: 1797901323.456

	logNone LogField = "none" // must be the only entry: lines have only the fields of add
)

// VariableRouteField is ${fields.NAME}, a field of the route's log_fields.
const VariableRouteField = "fields.NAME"

// combined is the template of LogCombined.
const combined = `${client.address} - ${user} [${time.local}] "${request}" ${status} ${bytes_out} "${header.Referer}" "${header.User-Agent}"`

// AccessLogName is the name of the access log's settings in a Change.
const AccessLogName = "cluster"

// EffectiveAccessLog returns the configuration's AccessLog with all defaults.
func (c Config) EffectiveAccessLog() AccessLog { return effective(c.AccessLog) }

// Line returns the template of a line. It is empty if lines are JSON.
func (a AccessLog) Line() string {
	switch a.Format {
	case "", LogJSON:
		return ""
	case LogCombined:
		return combined
	}
	return a.Format
}

// Chosen returns the names of the fields of a line of JSON, without those of Add. usual lists the fields to
// use if none are configured.
func (a AccessLog) Chosen(usual []string) (names []string) {
	if len(a.Fields) == 0 {
		return usual
	}
	for _, f := range a.Fields {
		if f != logNone {
			names = append(names, string(f))
		}
	}
	return names
}

// LogVariables lists the variables that texts of the access log may have.
func LogVariables() []variable.Name {
	var all []variable.Name
	for _, name := range schema.Of(reflect.TypeFor[AccessLog]()).ByKey["fields"].Words {
		if v := variable.Name(name); v != variable.Name(logNone) && v != variable.Name(LogFields) && !slices.Contains(variable.Names(), v) {
			all = append(all, v)
		}
	}
	ofHeaders := func(v variable.Name) bool {
		return v.OfResponse() && v != variable.Server || v.Stage() == variable.Authenticated
	}
	return append(append(all, VariableRouteField), slices.DeleteFunc(variable.Names(), ofHeaders)...)
}

// ParseLogText is [variable.Parse] for texts of the access log, which have further variables.
func ParseLogText(s string) ([]variable.Piece, error) { return variable.ParseWith(s, LogVariables()) }

// check checks how the access log is written.
func (a *AccessLog) check(c *Checker) {
	const at = "access_log"
	if a == nil {
		return
	}
	if line := a.Line(); line != "" {
		c.Useless(at, *a, "format json only", "fields", "add")
		if !strings.Contains(line, "$") {
			c.Add(at+".format", "is %s, must be json, combined, or a template with variables, such as \"${client.address} ${status}\"", diag.Quote(line))
		}
		checkLogText(c, at+".format", line)
	}
	if slices.Contains(a.Fields, logNone) && len(a.Fields) > 1 {
		c.Add(at+".fields", "lists none together with other fields: write none alone, or remove it")
	}
	if len(a.Fields) == 1 && a.Fields[0] == logNone && len(a.Add) == 0 {
		c.Add(at+".fields", "is none, so add must have at least one field: to write no lines, set access_log to off in the node files")
	}
	for _, name := range slices.Sorted(maps.Keys(a.Add)) {
		if slices.Contains(a.Fields, LogField(name)) || len(a.Fields) == 0 && slices.Contains(a.usual(), name) {
			c.Add(diag.Join(at+".add", name), "is already the name of a built-in field: choose another name, or leave the built-in field out of fields")
		}
		checkLogText(c, diag.Join(at+".add", name), a.Add[name])
	}
}

// usual returns the fields that a line has if none are chosen.
func (a AccessLog) usual() []string {
	words := schema.Of(reflect.TypeFor[AccessLog]()).ByKey["fields"].Words
	return words[1 : len(words)-3]
}

// checkLogText checks a text of the access log.
func checkLogText(c *Checker, path, s string) {
	pieces, err := ParseLogText(s)
	if err != nil {
		c.Add(path, "%s", err)
		return
	}
	for _, p := range pieces {
		switch {
		case len(p.Filters) > 0:
			c.Add(path, "has the filter %s, which works only in the texts of routes: use it in log_fields of the route", p.Filters[0].Name)
		case p.Variable == variable.Group:
			c.Add(path, "has $%s, a group of a route's path_regex: use it in log_fields of the route", p.Name)
		case p.Variable == variable.HostGroup:
			c.Add(path, "has ${host.%s}, a group of a route's host_regex: use it in log_fields of the route", p.Name)
		case strings.ContainsFunc(p.Text, unicode.IsControl):
			c.Add(path, "has a control character, such as the end of a line: each request has one line")
		}
	}
}

// Shows reports whether a line has one of these fields or variables. A header is named as in header.user-agent.
func (a AccessLog) Shows(names ...variable.Name) bool {
	texts := []string{a.Line()}
	if a.Line() == "" {
		if slices.ContainsFunc(a.Chosen(a.usual()), func(field string) bool { return slices.Contains(names, variable.Name(field)) }) {
			return true
		}
		texts = slices.Collect(maps.Values(a.Add))
	}
	for _, text := range texts {
		pieces, _ := ParseLogText(text) // It has been validated.
		for _, p := range pieces {
			if slices.Contains(names, p.Variable) || p.Variable == variable.Header && slices.Contains(names, variable.Name("header."+strings.ToLower(p.Name))) {
				return true
			}
		}
	}
	return false
}

// ShowsClient reports whether a line has the client's address.
func (a AccessLog) ShowsClient() bool {
	return a.Shows(variable.Name(LogClient), variable.ClientAddress)
}
