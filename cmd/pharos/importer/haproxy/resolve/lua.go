package resolve

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// This file reports Lua. The import cannot know what a script does, but its name often tells which feature replaces it.

// luaFeatures has the replacements for scripts, by a word in the name of their file or action. The first match counts.
var luaFeatures = []struct{ word, advice string }{
	{"jwt", "validate the tokens with auth.jwt on the routes"},
	{"auth", "ask the auth server with auth.forward on the routes"},
	{"cors", "for CORS, write routes with a condition on Origin that answer preflight requests and set the Access-Control headers"},
	{"acme", "get the certificates with certificates.acme, or serve the challenges from a route with files"},
}

// LuaLoss returns the reason for a line that loads or calls a script.
func LuaLoss(name string) error {
	for _, f := range luaFeatures {
		if strings.Contains(strings.ToLower(name), f.word) {
			return loss.Error("Pharos does not run Lua: " + f.advice)
		}
	}
	return loss.Error("Pharos does not run Lua: move the logic to a server, which a route can also call with auth.forward")
}

// HandsToScript reports whether a line gives requests or connections to a Lua action, service or filter, or to an SPOE
// agent. Any of them may refuse a client, whatever its name is.
func HandsToScript(line *directive.Directive) bool {
	if line.Words[0] == "filter" {
		return line.Arg(1) == "spoe" || strings.HasPrefix(line.Arg(1), "lua.")
	}
	return LuaAction(line) != "" && cfg.StageOf(line.Words[0], true) == cfg.OnRequest
}

// HasScripts reports whether any line of a file calls Lua or SPOE.
func HasScripts(f *cfg.File) bool {
	return f.AnyLine("calls a script", func(d *directive.Directive) bool {
		return HandsToScript(d) || callsLua().MatchString(cfg.TextOf(d))
	})
}

// LuaAction returns the words by which a rule calls a Lua action or service, or "".
func LuaAction(line *directive.Directive) string {
	switch action := line.Arg(1); {
	case strings.HasPrefix(line.Words[0], "tcp-re") && strings.HasPrefix(line.Arg(2), "lua."):
		return line.Arg(2)
	case line.Words[0] == "tcp-request" && (line.Arg(2) == "lua" || line.Arg(2) == "use-service" && strings.HasPrefix(line.Arg(3), "lua.")):
		return line.Arg(2) + " " + line.Arg(3)
	case !strings.HasPrefix(line.Words[0], "http-"):
	case strings.HasPrefix(action, "lua."):
		return action
	case action == "lua", action == "use-service" && strings.HasPrefix(line.Arg(2), "lua."):
		return action + " " + line.Arg(2)
	}
	return ""
}

// ReadsScript reports whether a line, or an ACL that it names, may read the result of a script: by a Lua sample or
// converter, or by a variable, since a script can set any of them.
func ReadsScript(f *cfg.File, s *cfg.Section, line *directive.Directive) bool {
	if !setsVariables(f) {
		return false
	}
	reads := func(d *directive.Directive) bool { return readsScript(cfg.TextOf(d)) }
	return reads(line) || slices.ContainsFunc(line.Args(), func(word string) bool {
		name := strings.TrimLeft(word, "!")
		return slices.ContainsFunc(s.ACLs[name], reads) || s.Defaults != nil && slices.ContainsFunc(s.Defaults.ACLs[name], reads)
	})
}

// ActsByScript reports whether the arguments of a rule, without its condition, may have the result of a script.
func ActsByScript(f *cfg.File, line *directive.Directive) bool {
	words := line.Args()
	if i := slices.IndexFunc(words, func(w string) bool { return w == "if" || w == "unless" }); i >= 0 {
		words = words[:i]
	}
	text := strings.Join(words, " ")
	return callsLua().MatchString(text) || line.Words[0] == "use_backend" && setsVariables(f) && readsScript(text)
}

// setsVariables reports whether a script runs before later rules. A service does not, since it ends the request.
func setsVariables(f *cfg.File) bool {
	return f.AnyLine("runs a script in a rule", func(d *directive.Directive) bool {
		return !slices.Contains(d.Words, "use-service") && (LuaAction(d) != "" || HandsToScript(d) || callsLua().MatchString(cfg.TextOf(d)))
	})
}

func readsScript(text string) bool {
	return callsLua().MatchString(text) || variable().MatchString(text)
}

var (
	// Not only the sample var reads variables, but also converters such as strcmp.
	variable   = regex.Pattern(`[(,](txn|req|sess|proc)\.`)
	luaComment = regex.Pattern(`(?m)^\s*--.*$`)
	callsLua   = regex.Pattern(`(^|[\s\[,(])lua\.`)
	// actsAlone finds the means by which code can have an effect although no rule calls it.
	actsAlone = regex.Pattern(`\b(register_(init|task|cli)|event_sub|(set|del)_map|(add|del)_acl|require|dofile|load|loadfile|os\.execute|io\.popen|Map)\b`)
)

// reportScripts reports the lines that load Lua files.
func (n *normalizer) reportScripts() {
	for _, line := range n.file.Global.OwnNamed("lua-load", "lua-load-per-thread") {
		called := n.file.AnyLine("calls Lua", func(d *directive.Directive) bool { return callsLua().MatchString(cfg.TextOf(d)) })
		switch code, _, err := n.file.ReadFile(line.Arg(1)); {
		case !called && err != nil:
			n.file.Account.Say(line, importer.Lost, fmt.Sprintf("no rule calls this script, and the import cannot check whether it also runs on its own: %v", err))
		case !called && !actsAlone().Match(luaComment().ReplaceAll(code, nil)):
			n.file.Account.Say(line, importer.NotNeeded, "no rule calls this script, and it does not run on its own")
		default:
			n.file.Account.Say(line, importer.Lost, LuaLoss(filepath.Base(line.Arg(1))).Error())
		}
	}
}
