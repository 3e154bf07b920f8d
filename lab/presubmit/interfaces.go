package presubmit

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Interfaces lists the interfaces on which scripts, dashboards and other programs rely, one on each
// line: commands and their flags, calls and messages of the API, what `-o json` prints, metrics,
// and the keys of the node file. Keys of the configuration have a test of their own in package fsm,
// since nodes of several releases read them.
//
// It reads sources that other tests keep up to date: the program's help, pharos.proto, and the
// golden files of the commands and the metrics.
func Interfaces(root string, help Help) ([]string, error) {
	var all []string
	// The help no longer lists these drills, but a release has offered them.
	for _, command := range [][]string{nil, {"drill", "arp-campaign"}, {"drill", "apply-latency"}} {
		if err := commandInterfaces(&all, help, command); err != nil {
			return nil, err
		}
	}
	for _, part := range []struct {
		files string
		lines func(name, text string) ([]string, error)
	}{
		{"cluster/api/pharosv1/pharos.proto", protoInterfaces},
		{"cmd/pharos/testdata/*-json.golden", jsonInterfaces},
		{"node/status/metrics/testdata/sample.prom", metricInterfaces},
		{"node/nodefile/config.go", nodeFileInterfaces},
	} {
		files, err := filepath.Glob(filepath.Join(root, part.files))
		if err != nil {
			return nil, err
		}
		found := 0
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			lines, err := part.lines(strings.TrimSuffix(filepath.Base(file), "-json.golden"), string(text))
			if err != nil {
				return nil, fmt.Errorf("%s: %w", file, err)
			}
			found += len(lines)
			all = append(all, lines...)
		}
		if found == 0 {
			return nil, fmt.Errorf("%s: no interface was found there", part.files)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// commandInterfaces lists a command's flags, and its subcommands.
func commandInterfaces(all *[]string, help Help, words []string) error {
	text, err := help(words...)
	if err != nil {
		return err
	}
	h := parseHelp(text)
	name := strings.Join(append([]string{"command pharos"}, words...), " ")
	*all = append(*all, name)
	for flag, value := range h.flags {
		if value {
			flag += " VALUE"
		}
		*all = append(*all, name+" "+flag)
	}
	for _, sub := range h.subcommands {
		if sub == "help" || sub == "completion" {
			continue // cobra adds these by itself
		}
		if err := commandInterfaces(all, help, append(slices.Clone(words), sub)); err != nil {
			return err
		}
	}
	return nil
}

var (
	protoBlock = regexp.MustCompile(`^(?:service|message|enum) (\w+) \{`)
	protoRPC   = regexp.MustCompile(`^  rpc (\w+)\((.*?)\) returns \((.*?)\)`)
	protoField = regexp.MustCompile(`^ +(repeated |optional )?([\w.]+|map<.*?>) (\w+) = (\d+)`)
	protoValue = regexp.MustCompile(`^  (\w+) = (\d+);`)
)

func protoInterfaces(_, text string) (all []string, err error) {
	block := ""
	for line := range strings.Lines(text) {
		if m := protoBlock.FindStringSubmatch(line); m != nil {
			block = m[1]
		} else if m := protoRPC.FindStringSubmatch(line); m != nil {
			all = append(all, fmt.Sprintf("rpc %s.%s %s -> %s", block, m[1], m[2], m[3]))
		} else if m := protoField.FindStringSubmatch(line); m != nil {
			// The word optional does not change how a field is read and written.
			all = append(all, fmt.Sprintf("field %s.%s %s%s = %s", block, m[3], strings.Replace(m[1], "optional ", "", 1), m[2], m[4]))
		} else if m := protoValue.FindStringSubmatch(line); m != nil {
			all = append(all, fmt.Sprintf("value %s.%s = %s", block, m[1], m[2]))
		}
	}
	return all, nil
}

// jsonInterfaces lists the fields of a golden file, in which the JSON stands between command lines
// and exit codes.
func jsonInterfaces(name, text string) (all []string, err error) {
	var walk func(at string, v any)
	walk = func(at string, v any) {
		kind := "null"
		switch v := v.(type) {
		case map[string]any:
			kind = "object"
			for key, value := range v {
				walk(at+"."+key, value)
			}
		case []any:
			kind = "list"
			for _, value := range v {
				walk(at+"[]", value)
			}
		case string:
			kind = "text"
		case float64:
			kind = "number"
		case bool:
			kind = "boolean"
		}
		if kind != "null" { // null has no type; another example shows the field's type
			all = append(all, fmt.Sprintf("json %s %s", at, kind))
		}
	}
	for rest := text; ; {
		begin := regexp.MustCompile(`(?m)^[{\[]`).FindStringIndex(rest)
		if begin == nil {
			return all, nil
		}
		rest = rest[begin[0]:]
		decoder := json.NewDecoder(strings.NewReader(rest))
		var v any
		if err := decoder.Decode(&v); err != nil {
			return nil, err
		}
		walk(name, v)
		rest = rest[decoder.InputOffset():]
	}
}

var (
	metricType   = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)
	metricLabels = regexp.MustCompile(`(?m)^(\w+)\{(.*)\} `)
	metricLabel  = regexp.MustCompile(`(\w+)="`)
)

func metricInterfaces(_, text string) (all []string, err error) {
	for _, m := range metricType.FindAllStringSubmatch(text, -1) {
		all = append(all, "metric "+m[1]+" "+m[2])
	}
	for _, m := range metricLabels.FindAllStringSubmatch(text, -1) {
		for _, label := range metricLabel.FindAllStringSubmatch(m[2], -1) {
			all = append(all, "metric "+m[1]+" label "+label[1])
		}
	}
	return all, nil
}

var nodeFileKey = regexp.MustCompile("(?m)^\t[A-Z].*`(?:yaml|json):\"(\\w+)")

func nodeFileInterfaces(_, text string) (all []string, err error) {
	_, text, _ = strings.Cut(text, "\ntype Config struct {")
	text, _, _ = strings.Cut(text, "\n}")
	for _, m := range nodeFileKey.FindAllStringSubmatch(text, -1) {
		all = append(all, "node file "+m[1])
	}
	return all, nil
}
