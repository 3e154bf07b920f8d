package presubmit

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
)

// mayImport lists, for each top-level directory, what its packages may import from the other ones (architecture.md,
// "Imports"). A name stands for the directory and all below it.
func mayImport() map[string][]string {
	return map[string][]string{
		"cmd":     {"node", "cluster/api", "lab"},
		"node":    {"cluster", "bgp", "vip", "proxy"},
		"bgp":     nil,
		"vip":     nil,
		"proxy":   nil,
		"cluster": nil,
		"lab":     {"cluster/api", "cmd/pharos/packaging"},
	}
}

// forAll lists the packages that every directory may import.
func forAll() []string {
	return []string{"cluster/config", "cluster/atomicfile", "cluster/boundedfile", "cluster/textfile"}
}

// forTests lists what the tests of every directory may import too.
func forTests() []string { return []string{"lab/testkit", "lab/freeport"} }

// keptApart lists imports that the tables above would allow, but that source files must not have, even indirectly.
func keptApart() map[string][]string {
	model := []string{module + "/cluster/config"} // These packages keep small inputs of their own.
	return map[string][]string{
		"bgp": model, "vip": model, "proxy/loop": model, "proxy/wire": model, "proxy/policy": model,
		"cluster/api/client": {"github.com/hashicorp/raft", "go.etcd.io/bbolt"},
		"cmd/pharos":         {module + "/lab/bench", module + "/lab/presubmit"},
	}
}

// pure lists the packages that only make decisions and do no I/O. Only their tests, and packages of
// test helpers, may use the forbidden imports.
func pure() (folders, forbidden []string) {
	return []string{
			"cluster/config", "cluster/fsm", "cluster/canary", "node/announce", "node/kubernetes/translate", "node/rollout",
			"proxy/policy", "vip/owner", "lab/drill/oracle", "lab/drill/mix/plan", "lab/drill/mix/judge",
		},
		[]string{"net/http", "os", "os/exec", "syscall", "log", "log/slog", "golang.org/x/sys/unix"}
}

// Imports checks that each package follows mayImport, that the pure packages do no I/O, and that
// only one file imports GoBGP.
func Imports(root string) (Report, error) {
	var r Report
	sources, err := readSources(root)
	if err != nil {
		return r, err
	}
	rules := mayImport()
	pureFolders, forbidden := pure()
	for _, s := range sources {
		r.Checked++
		top, _, _ := strings.Cut(s.path, "/")
		allowed, known := rules[top]
		if !known {
			r.errorf("%s: no rule says what its directory may import", s.path)
			continue
		}
		for _, imported := range s.imports() {
			if inside, ok := strings.CutPrefix(imported, module+"/"); ok {
				if !withinAny(inside, slices.Concat(allowed, forAll(), []string{top})) && !(s.test && withinAny(inside, forTests())) {
					r.errorf("%s: imports %s, and %s may import only %s", s.path, inside, top, words(allowed))
				}
			}
			isPure := withinAny(s.dir(), pureFolders) && !strings.HasSuffix(s.dir(), "test")
			if isPure && !s.test && slices.Contains(forbidden, imported) {
				r.errorf("%s: imports %s, but this package must not do I/O", s.path, imported)
			}
			if isPure && !s.test && imported == "net" {
				for _, name := range socketsOf(s) {
					r.errorf("%s: uses net.%s, but this package must not do I/O", s.path, name)
				}
			}
			if strings.HasPrefix(imported, "github.com/osrg/gobgp/") && s.path != "bgp/gobgp.go" && !s.test {
				r.errorf("%s: imports GoBGP, which only bgp/gobgp.go may", s.path)
			}
		}
	}
	checkKeptApart(&r, sources)
	return r, nil
}

func checkKeptApart(r *Report, sources []source) {
	imports := map[string][]string{}
	for _, s := range sources {
		if !s.test {
			imports[module+"/"+s.dir()] = append(imports[module+"/"+s.dir()], s.imports()...)
		}
	}
	for dir, refused := range keptApart() {
		seen := map[string]bool{}
		var visit func(from string)
		visit = func(from string) {
			for _, to := range imports[from] {
				if !seen[to] {
					seen[to] = true
					if withinAny(to, refused) {
						r.errorf("%s must not depend on %s, which %s imports", dir, to, from)
					}
					visit(to)
				}
			}
		}
		for from := range imports {
			if within(from, module+"/"+dir) {
				visit(from)
			}
		}
	}
}

var opensSockets = regexp.MustCompile(`^(Dial|Listen|Lookup|Resolve|Interface|File)|^(Dialer|Resolver|DefaultResolver)$`)

// socketsOf returns the names from package net that a file uses, except those that only parse or
// print addresses.
func socketsOf(s source) []string {
	file, err := parser.ParseFile(token.NewFileSet(), s.path, s.data, 0)
	if err != nil {
		return []string{"? (the file cannot be parsed)"}
	}
	var names []string
	ast.Inspect(file, func(n ast.Node) bool {
		if selector, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := selector.X.(*ast.Ident); ok && x.Name == "net" && opensSockets.MatchString(selector.Sel.Name) {
				names = append(names, selector.Sel.Name)
			}
		}
		return true
	})
	return names
}

// within says whether a package path is a directory or below it.
func within(p, folder string) bool {
	return p == folder || strings.HasPrefix(p, path.Clean(folder)+"/")
}

func withinAny(p string, folders []string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return within(p, f) })
}

func words(list []string) string {
	if len(list) == 0 {
		return "itself"
	}
	return strings.Join(list, ", ") + " and itself"
}
