package routes

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cond"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/doctext"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
)

// headerChanges has changes of header fields, by their names in lower case.
type headerChanges struct {
	set, add map[string][2]string // name and value
	Remove   []string
}

func (h *headerChanges) edit(how, name, value string) error {
	key := strings.ToLower(name)
	without := func() {
		h.Remove = slices.DeleteFunc(h.Remove, func(n string) bool { return strings.EqualFold(n, name) })
	}
	switch how {
	case "del":
		if len(h.Remove) == allowed.EditedHeaders {
			return loss.Errorf("a route can remove at most %d headers", allowed.EditedHeaders)
		}
		h.Forget(key)
		without()
		h.Remove = append(h.Remove, name)
	case "set":
		if len(h.set) == allowed.EditedHeaders {
			return loss.Errorf("a route can set at most %d headers", allowed.EditedHeaders)
		}
		delete(h.add, key)
		without()
		importer.Put(&h.set, key, [2]string{name, value})
	default:
		if len(h.add) == allowed.EditedHeaders {
			return loss.Errorf("a route can add at most %d headers", allowed.EditedHeaders)
		}
		before, twice := h.add[key]
		if twice && key == "set-cookie" {
			return loss.Error("a route can add only one cookie")
		}
		if twice && before[1] != value {
			value = strings.TrimSpace(before[1] + ", " + value) // RFC 9110 section 5.3
		}
		importer.Put(&h.add, key, [2]string{name, value})
	}
	return nil
}

// Forget undoes the changes of a field.
func (h *headerChanges) Forget(key string) {
	delete(h.set, key)
	delete(h.add, key)
}

func (h *headerChanges) made(text func(string) string) config.HeaderEdit {
	list := func(m map[string][2]string) (out map[string]string) {
		for _, one := range m {
			importer.Put(&out, one[0], text(one[1]))
		}
		return out
	}
	if len(h.Remove) == 0 {
		h.Remove = nil // A later rule has set the field, and a document has no empty lists.
	}
	return config.HeaderEdit{Set: list(h.set), Add: list(h.add), Remove: h.Remove}
}

func (h *headerChanges) texts() []string {
	var all []string
	for _, m := range []map[string][2]string{h.set, h.add} {
		for _, one := range m {
			all = append(all, one[1])
		}
	}
	return all
}

// sentAlways has the header fields that servers get from Pharos in any case, with their values.
var sentAlways = map[string][]string{
	"x-forwarded-for": {"${client.address}"}, "x-real-ip": {"${client.address}"}, "x-forwarded-proto": {doctext.SchemeVariable},
	"x-forwarded-host": {"${header.Host}"},
}

// EditSeen does the same as EditTo, for a change that later rules can see. If Pharos makes this change automatically, the
// action only undoes what earlier rules have done to the field, except on listeners that pass the field on.
func EditSeen(how, name, value string, response bool) (Action, string, error) {
	does, unneeded, err := EditTo(how, name, value, response)
	if response || err != nil {
		return does, unneeded, err
	}
	if key := strings.ToLower(name); unneeded != "" {
		does.Change = func(c *Changes) error {
			if c.passesOn(key) {
				return c.Request.edit(strings.Replace(how, "add", "set", 1), name, value)
			}
			if key != "x-forwarded-for" { // There, the address comes behind the other values.
				c.Request.Forget(key)
			}
			return nil
		}
	}
	does.Edits = &HeaderEdit{how, name, value}
	return does, unneeded, nil
}

// EditTo is edit for a value that was read already. The text is why the change is not needed.
func EditTo(how, name, value string, response bool) (Action, string, error) {
	key := strings.ToLower(name)
	if !response && (strings.Contains(value, "${server.") || key == "host" && strings.Contains(value, "${pool}")) {
		return Action{}, "", loss.Error("Pharos sets request headers before it chooses the server: write the name as a literal value")
	}
	switch key {
	case "connection", "content-length", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade", "http2-settings":
		return Action{}, "Pharos sets this header itself", nil
	case "host":
		if !strings.Contains(value, "$") {
			value = strings.ToLower(value) // A document has hosts in lower case, which means the same (RFC 9110 section 4.2.3).
		}
		if how != "set" || response {
			return Action{}, "", loss.Error("a route can set the Host header, but cannot add or remove it")
		}
		if err := doctext.Check("host_field", value); err != nil {
			return Action{}, "", err
		}
		return Effect(func(c *Changes) { c.Host = value }), "", nil
	case "alt-svc":
		if response && how != "del" && importer.AdvertisesHTTP3(name, value) {
			return Action{}, importer.OwnAltSvc, nil
		}
	case "content-type":
		if response && how == "add" {
			how = "set"
		}
	}
	if reason := formats.Check("header", name); reason != "" {
		return Action{}, "", loss.Error(name + " " + reason)
	}
	if err := doctext.Check("header_value", doctext.FillPlaceholders(value, "80", "80", true)); how != "del" && err != nil {
		return Action{}, "", err
	}
	if !response && key == "x-forwarded-for" && how == "del" {
		how, value = "set", "${client.address}" // This drops the client's value, and servers still get the client's address.
	}
	if !response && how == "add" && sentAlways[key] != nil && key != "x-forwarded-for" {
		how = "set" // otherwise a server would get it beside the value of Pharos
	}
	// Pharos continues the X-Forwarded-For that a client has sent, and set must replace that.
	if !response && how != "del" && slices.Contains(sentAlways[key], value) && (key != "x-forwarded-for" || how == "add") {
		return Action{}, "Pharos always sends this header", nil
	}
	if !response && how == "del" && sentAlways[key] != nil {
		return Action{}, "Pharos replaces the value that clients send in this header", nil
	}
	return Action{Change: func(c *Changes) error {
		if key == "x-forwarded-proto" && value == map[bool]string{true: "https", false: "http"}[c.Builder.Frontend.Bind.TLS] && !response && !c.passesOn(key) {
			c.Request.Forget(key) // Pharos sends just that.
			return nil
		}
		value := c.Builder.Frontend.fillPlaceholders(value)
		if response {
			c.responses = append(c.responses, ResponseEdit{How: how, Name: name, Value: value})
			return nil
		}
		return c.Request.edit(how, name, value)
	}}, "", nil
}

// Lose reports a line as lost. If it replaces or removes a request header, the returned rule keeps the client's own value
// from the servers. That rule has no edits: later rules must not take the header for absent, since that would drop a deny.
func Lose(account *directive.Account, line *directive.Directive, reason string) (removal []*Rule) {
	name := ""
	if parts := resolve.ChangedBy(line); line.Name() == "http-send-name-header" {
		name = line.Arg(1)
	} else if len(parts) == 1 && line.Name() != "reqadd" && line.Arg(1) != "add-header" {
		if name = parts[0]; strings.EqualFold(name, line.Arg(2)) {
			name = line.Arg(2)
		}
	}
	if line.Arg(3) == "-m" && line.Arg(4) != "str" || strings.ContainsAny(name, InRegex) {
		reason += "; servers get these headers from clients"
	} else if importer.Forgeable(name) {
		reason += importer.RemovedInstead
		removal = []*Rule{{Line: line, When: cond.True(), Does: Action{Change: func(c *Changes) error { return c.Request.edit("del", name, "") }}}}
	}
	account.Say(line, importer.Lost, reason)
	return removal
}

// InRegex has the characters of header names that have a meaning in a regex.
const InRegex = ".*+|$"

// ByClaim is the kind of an edit whose value is known only after auth, so that no later rule can be given that value.
const ByClaim = "claim"
