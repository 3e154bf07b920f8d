package presubmit

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

var (
	// declaration matches a package clause or a function, with the comments above it.
	declaration = regexp.MustCompile(`(?m)^((?://.*\n)*)(package|func) (\w+)`)
	classLine   = regexp.MustCompile(`(?m)^//test:(.*)`)
	// startsGoroutine matches the statement go, and the calls of the standard library that do the same.
	startsGoroutine = regexp.MustCompile(`(?m)^\s*go [\w.]+\(|\.(Go|AfterFunc|Parallel|RunParallel)\(|httptest\.New\w*Server\(`)
)

// classesFor lists the classes that test.sh supports above a kind of declaration.
func classesFor(kind string) []string {
	if kind == "package" {
		return []string{"timed", "norace", "external"}
	}
	return []string{"norace", "allocs", "alone", "peers", "newest"}
}

// Classes checks the //test: comments by which tests declare how test.sh runs them. A mistake there would silently take
// the race detector from a test, or leave the test out.
func Classes(root string) (Report, error) {
	var r Report
	sources, err := readSources(root)
	if err != nil {
		return r, err
	}
	sequential, classesOf := map[string]bool{}, map[string]string{}
	for _, s := range sources {
		r.Checked++
		unplaced := len(classLine.FindAll(s.data, -1))
		for _, d := range declaration.FindAllStringSubmatch(string(s.data), -1) {
			comment, kind, name := d[1], d[2], d[3]
			if !s.test || kind == "func" && !strings.HasPrefix(name, "Test") {
				continue
			}
			var classes []string
			for _, line := range classLine.FindAllStringSubmatch(comment, -1) {
				unplaced--
				if classes = append(classes, line[1]); !slices.Contains(classesFor(kind), line[1]) {
					r.errorf("%s: %s %s has the class %q: use one of %v", s.path, kind, name, line[1], classesFor(kind))
				}
			}
			if kind == "package" {
				sequential[s.dir()] = sequential[s.dir()] || slices.Contains(classes, "norace")
				continue
			}
			// Go selects tests by their names, in all packages at once.
			if other, taken := classesOf[name]; taken && other != strings.Join(classes, " ") {
				r.errorf("%s: another package has a %s of another class: rename one", s.path, name)
			}
			classesOf[name] = strings.Join(classes, " ")
		}
		if unplaced > 0 {
			r.errorf("%s: a //test: comment must be directly above a test, or above the package clause of a test file", s.path)
		}
	}
	for _, s := range sources {
		if found := startsGoroutine.Find(s.data); found != nil && sequential[s.dir()] {
			r.errorf("%s: starts a goroutine with %q: remove //test:norace from its package", s.path, bytes.TrimSpace(found))
		}
	}
	return r, nil
}
