package modsecurity

import (
	"cmp"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/report"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// This file reads SecLang, the language of ModSecurity's rules. Pharos has the core rule set and the recommended rules built
// in, so only the settings and the operator's own rules remain.

// maxRules limits the bytes of waf.rules.
var maxRules = config.MaxOf[config.WAF]("Rules")

// These are the range and the default of waf.max_body.
const leastInspected, mostInspected, usuallyInspected = 1 << 10, 4 << 20, 128 << 10

// secRules collects the rules of one block.
type secRules struct {
	*report.Report
	draft    *importer.Draft
	dir      parse.Dir
	compiled map[string]string // See Firewalls.compiled.

	open     map[string]bool      // These files are being read.
	files    int                  // It counts the files that have been read.
	source   *directive.Directive // This line of nginx is being read.
	losses   []string             // They belong to source.
	settings map[string]string    // The names and the values are in lower case.
	waf      config.WAF
	own      strings.Builder
	ids      map[int]bool // These rules are in own.
	updates  []update
	removals strings.Builder
	size     int  // It counts the bytes of own, updates and removals.
	core     bool // The core rule set is included.
	partly   bool // Some files cannot be read.
}

// statement is a directive of SecLang. A chain of rules is one statement.
type statement struct {
	text string
	line int
}

var (
	chainsOn = regex.Pattern(`(?i)[",]\s*chain\s*(?:[,"]|$)|\schain$`)
	ruleID   = regex.Pattern(`\bid:\s*'?(\d+)`)
	// lastArgument finds the actions of a rule, which can have quotes behind a backslash.
	lastArgument = regex.Pattern(`\s("(?:[^"\\]|\\.)*"|\S+)$`)
	// bareOperator and bareActions find arguments without quotes. ModSecurity accepts these, and the engine of a waf does not.
	bareOperator = regex.Pattern(`(?im)^(SecRule +[^\s"]+ +)([^\s"]+)( |$)`)
	bareActions  = regex.Pattern(`(?im)^(SecRule +\S+ +"(?:[^"\\\n]|\\.)*" +)([^\s"]+)$`)
	// recommended finds the rules of ModSecurity's own file and the version of the core rule set, which Pharos has built in.
	recommended = regex.Pattern(`(?i)^SecAction\s.*crs_setup_version|^SecRule\s+"?(?:REQUEST_HEADERS:Content-Type\s+"\S*(?:xml|json)\S*"\s.*requestBodyProcessor|REQBODY_ERROR|MULTIPART_|TX:/\^MSC_|&ARGS\s+"@ge 1000")`)
	// coreFile finds the files of the core rule set, except the two that are meant for the operator's exclusions.
	coreFile      = regex.Pattern(`^(?:REQUEST|RESPONSE)-9(?:0[1-9]|[1-8]\d)[-.]|^REQUEST-999-COMMON-`)
	coreDirectory = regex.Pattern(`(?i)(?:crs|coreruleset).*/rules/[^/]*\*[^/]*$`)
	paranoia      = regex.Pattern(`(?i)setvar:'?tx\.(?:blocking_)?paranoia_level=([1-4])\b`)
	// beyondRules finds the rules that need files, other servers, values that outlast a request, or a regex with a look-around.
	beyondRules = regex.Pattern(`(?i)@(?:rbl|inspectfile|geolookup|pmfromfile|pmf|ipmatchfromfile|ipmatchf|fuzzyhash|validateschema|validatedtd|verifycc|verifyssn)\b|` +
		`\(\?<?[=!]|\bsanitise(?:arg|matched|re)[a-z]*|\b(?:initcol|setsid|setuid|exec):|\bsetvar:'?!?(?:ip|session|user|global|resource)\.|^SecRule\s+"?&?(?:ip|session|user|global|resource|geo):`)
	forResponse = regex.Pattern(`(?i)\bphase:\s*'?(?:3|4|response)\b`)
	// idleSetting finds the settings for logs, temporary files and the engine's own limits.
	idleSetting = regex.Pattern(`^sec(?:audit|debug|tmp|upload|pcre|datadir|statusengine|unicodemapfile|collectiontimeout|componentsignature|argumentslimit|` +
		`requestbody(?:inmemorylimit|jsondepthlimit)|responsebody(?:mimetype|limit))|^(?:secargumentseparator &|seccookieformat 0)$`)
)

// statementsOf splits a text. A line that ends with a backslash continues in the next one.
func statementsOf(text string) (all []statement) {
	var one, link strings.Builder
	begin := 0
	for i, line := range strings.Split(text+"\n", "\n") {
		if line = strings.TrimSpace(line); link.Len() == 0 && (line == "" || line[0] == '#') {
			continue
		}
		begin = cmp.Or(begin, i+1)
		part, continues := strings.CutSuffix(line, `\`)
		if link.WriteString(part); continues {
			continue
		}
		if one.WriteString(link.String()); chainsOn().MatchString(link.String()) {
			one.WriteByte('\n')
		} else {
			all, begin = append(all, statement{one.String(), begin}), 0
			one.Reset()
		}
		link.Reset()
	}
	if one.Len() > 0 { // ruleError names this chain without an end.
		all = append(all, statement{strings.TrimSpace(one.String()), begin})
	}
	return all
}

// readSource reads the rules that a line of nginx has or names, and reports what becomes of them.
func (r *secRules) readSource(d *directive.Directive) {
	r.source, r.losses = d, nil
	switch d.Name() {
	case "modsecurity_rules":
		r.read(d.At.File, d.Arg(1), d.At.Line-1)
	case "modsecurity_rules_file":
		r.include(r.dir.Path(d.Arg(1)), false)
	default:
		r.partly, r.losses = true, []string{"Pharos does not download rules: put them into waf.rules_files"}
	}
	const shown = 5
	if more := len(r.losses) - shown; more > 0 {
		r.losses = append(r.losses[:shown], fmt.Sprintf("%d more lines are not converted", more))
	}
	if r.Say(d, importer.Converted, ""); len(r.losses) > 0 {
		r.Say(d, importer.Lost, strings.Join(r.losses, "; "))
	}
}

// include reads the files that a pattern names.
func (r *secRules) include(pattern string, optional bool) {
	names := []string{pattern}
	if strings.ContainsAny(pattern, "*?[") {
		names, _ = r.draft.System.Glob(pattern)
		if len(names) == 0 && (coreDirectory().MatchString(pattern) || coreFile().MatchString(filepath.Base(pattern))) {
			r.core = true
			r.SetNote(r.source, "no file matches "+pattern+", so the import assumes the core rule set without exclusions")
		} else if len(names) == 0 && !optional {
			r.partly, r.losses = true, append(r.losses, "no file matches "+pattern+" on this machine")
		}
	}
	for _, name := range names {
		r.Spend(r.source.At, 10)
		if r.isCore(name) {
			r.core = true
			continue
		}
		if r.files++; r.open[name] || r.files > parse.MaxIncludes || len(r.open) > parse.MaxDepth {
			r.partly, r.losses = true, append(r.losses, name+" includes itself, or too many files are included")
			return
		}
		text, err := r.draft.ReadText(name)
		if err != nil && !optional {
			r.partly, r.losses = true, append(r.losses, name+" cannot be read: "+report.WhyUnreadable(err))
		}
		r.open[name] = true
		r.read(name, string(text), 0)
		delete(r.open, name)
	}
}

// isCore reports whether a file belongs to the core rule set. Operators give their own files such names too, to decide the order.
func (r *secRules) isCore(name string) bool {
	if !coreFile().MatchString(filepath.Base(name)) {
		return false
	}
	text, err := r.draft.ReadText(name)
	r.Spend(r.source.At, len(text)/200)
	return err != nil || strings.Contains(string(text), "ver:'OWASP_CRS/")
}

// settingValues matches the values of the settings that the import reads.
var settingValues = regex.Pattern(`^(?:secruleengine (?:on|off|detectiononly)|\w+access (?:on|off)|\w+limit \d+|\w+limitaction (?:reject|processpartial))$`)

// read converts the statements of a text, which begins behind some lines of a file.
func (r *secRules) read(file, text string, before int) {
	r.Spend(r.source.At, len(text)/200)
	for _, one := range statementsOf(text) {
		r.Spend(r.source.At, 4+len(one.text)/2) // Several regexes read each statement.
		where := fmt.Sprintf("%s:%d", file, before+one.line)
		if why := r.convert(file, where, one.text); why != "" {
			r.losses = append(r.losses, where+": "+why)
		}
	}
}

// convert converts one statement. If that is not possible, it says why.
func (r *secRules) convert(file, where, text string) (why string) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return ""
	}
	name, value := strings.ToLower(words[0]), strings.Trim(strings.Join(words[1:], " "), `"`)
	switch name {
	case "include", "includeoptional":
		if !filepath.IsAbs(value) {
			value = filepath.Join(filepath.Dir(file), value)
		}
		r.include(value, name != "include")
	case "secruleengine", "secrequestbodyaccess", "secresponsebodyaccess", "secrequestbodylimit", "secrequestbodynofileslimit", "secrequestbodylimitaction":
		if r.settings[name] = strings.ToLower(value); !settingValues().MatchString(name + " " + r.settings[name]) {
			r.partly = true // The line may turn the engine on.
			return "the import does not know this value of " + words[0] + ": write only the value on its line"
		}
	case "secdefaultaction": // The core rule set of Pharos has its own, and a phase can have only one.
		if !slices.Contains(strings.Split(strings.ReplaceAll(value, " ", ""), ","), "pass") {
			return "the default action is always pass, and the score of all rules decides: write deny in your own rules"
		}
		if strings.Contains(strings.ReplaceAll(strings.ToLower(value), "t:none", ""), ",t:") {
			return "a default action has no transformations in Pharos: write them in your own rules"
		}
	case "secrule", "secaction":
		return r.rule(text)
	case "secmarker", "secruleremovebyid", "secruleremovebytag", "secruleremovebymsg":
		if why := r.compileError(text); why != "" {
			return leftOut(words[0], why)
		}
		if name == "secmarker" {
			return r.keep(&r.own, text)
		}
		return r.keep(&r.removals, text)
	case "secruleupdatetargetbymsg": // The engine accepts this, but does nothing.
		return "Pharos cannot find rules by their message for an update: use SecRuleUpdateTargetById"
	case "secruleupdatetargetbyid", "secruleupdatetargetbytag", "secruleupdateactionbyid":
		if !r.hasRoom(text) {
			return rulesTooLong
		}
		r.updates = append(r.updates, update{r.source, where, text})
	default:
		if !idleSetting().MatchString(name + " " + value) {
			return words[0] + " has no equivalent in a waf"
		}
	}
	return ""
}

// idOf returns the id of a rule, or 0 if it has none.
func idOf(text string) (id int) {
	first, _, _ := strings.Cut(text, "\n")
	if m := ruleID().FindStringSubmatch(lastArgument().FindString(strings.TrimSpace(first))); m != nil {
		id, _ = strconv.Atoi(m[1])
	}
	return id
}

// rule converts a SecRule or a SecAction.
func (r *secRules) rule(text string) (why string) {
	id := idOf(text)
	switch level := paranoia().FindStringSubmatch(text); {
	case (id >= 200000 && id <= 200007 || id == 900990) && recommended().MatchString(text):
		return ""
	case id >= 200000 && id <= 200007, id == 900990, id >= 200010 && id <= 200012, id >= 901000 && id <= 989999:
		return fmt.Sprintf("the id %d is reserved for the built-in rules: give this rule another one", id)
	case level != nil && strings.EqualFold(strings.Fields(text)[0], "SecAction") && strings.Count(text, "setvar:") == 1:
		r.waf.Paranoia, _ = strconv.Atoi(level[1])
		return ""
	}
	for link := range strings.SplitSeq(text, "\n") {
		if found := beyondRules().FindString(link); found != "" {
			return fmt.Sprintf("the rule %d is left out, since rules cannot use %s", id, strings.TrimRight(found, ":."))
		}
	}
	text = bareActions().ReplaceAllString(bareOperator().ReplaceAllString(text, `$1"$2"$3`), `$1"$2"`)
	text = withPhase(text)
	if !r.hasRoom(text) { // This comes first, so that a huge file is not compiled in vain.
		return rulesTooLong
	}
	if why := r.ruleError(id, text); why != "" {
		return leftOut(fmt.Sprintf("the rule %d", id), why)
	}
	r.ids[id] = id != 0
	if forResponse().MatchString(text) {
		r.waf.Responses = new(true)
	}
	r.own.WriteString(text + "\n")
	return shortfall(id, text)
}

const rulesTooLong = "the rules are too long for the document: put the rest into waf.rules_files"

// hasRoom reports whether a statement fits into waf.rules, and reserves its bytes if it does.
func (r *secRules) hasRoom(text string) bool {
	if r.size+len(text)+len(withoutCore) >= maxRules {
		return false
	}
	r.size += len(text) + 1
	return true
}

func (r *secRules) keep(to *strings.Builder, text string) (why string) {
	if !r.hasRoom(text) {
		return rulesTooLong
	}
	to.WriteString(text + "\n")
	return ""
}

// withoutCore removes the core rule set, which Pharos always loads.
const withoutCore = "SecRuleRemoveById 901000-989999\n"

// finish returns the waf, or nil if the engine is off. on is the line that turns ModSecurity on, and longest is
// nginx's own limit for bodies, or 0 for none.
func (r *secRules) finish(on *directive.Directive, longest int64) *config.WAF {
	w := &r.waf
	notes := []string{"Pharos inspects only requests for servers and files"}
	switch engine := r.settings["secruleengine"]; {
	case r.partly && engine != "on" && engine != "detectiononly":
		w.Mode = config.WAFBlock // A missing file may turn the engine on, so the website must not stay open.
		r.Say(on, importer.Lost, "some rules are missing: import them too; until then, the waf blocks with the core rule set")
	case engine == "off":
		r.Say(on, importer.NotNeeded, "SecRuleEngine is off")
		return nil
	case engine == "on":
		w.Mode = config.WAFBlock
	default: // Without SecRuleEngine, ModSecurity refuses nothing.
		w.Mode = config.WAFDetect
	}
	r.writeChanges()
	if r.core || r.partly {
		notes = append(notes, "it uses all of its own copy of the core rule set, version 4, and runs your rules before that")
	} else {
		r.own.WriteString(withoutCore)
	}
	if r.settings["secrequestbodyaccess"] != "on" {
		notes = append(notes, "it also inspects bodies")
	}
	w.Rules = r.own.String()
	if r.core && r.settings["secresponsebodyaccess"] == "on" {
		w.Responses = new(true)
	}
	r.Say(on, importer.Converted, strings.Join(notes, "; "))
	if w.Mode != config.WAFBlock && strings.Contains(strings.ToLower(w.Rules), "ctl:ruleengine=on") {
		r.Say(on, importer.Lost, "a rule cannot turn blocking on: give the routes that it is for a waf with mode block")
	}
	r.bodyLimit(on, longest)
	return w
}

// bodyLimit converts the limits for bodies. max_body is like the one for bodies without their files.
func (r *secRules) bodyLimit(on *directive.Directive, longest int64) {
	if r.settings["secrequestbodyaccess"] != "on" {
		return
	}
	whole, _ := strconv.Atoi(r.settings["secrequestbodylimit"])
	withoutFiles, _ := strconv.Atoi(r.settings["secrequestbodynofileslimit"])
	arrives := int(cmp.Or(longest, math.MaxInt64))
	limit := cmp.Or(min(whole, withoutFiles), whole, withoutFiles, arrives)
	inspected := min(max(limit, leastInspected), mostInspected)
	if inspected != usuallyInspected {
		r.waf.MaxBody = inspected
	}
	partial := r.settings["secrequestbodylimitaction"] == "processpartial"
	if partial {
		r.waf.BeyondLimits = config.WAFBeyondPass
	}
	switch {
	case r.waf.Mode != config.WAFBlock, inspected >= min(limit, arrives):
	case partial:
		r.Say(on, importer.Lost, fmt.Sprintf("ModSecurity inspects longer bodies, but the waf inspects the first %d bytes and passes the rest", inspected))
	default:
		r.Say(on, importer.Lost, fmt.Sprintf("ModSecurity inspects longer bodies, but the waf refuses those with more than %d bytes besides files", inspected))
	}
	if r.waf.Mode == config.WAFBlock && !partial && whole > 0 && whole < arrives {
		r.Say(on, importer.Lost, fmt.Sprintf("the waf does not limit the size of files: set limits.body of the listener to %d", whole))
	}
}
