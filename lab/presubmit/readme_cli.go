package presubmit

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// These patterns find the subcommands and flags in a help text of cobra and pflag.
var (
	// Only one space follows the longest name of a list.
	subcommandLine = regexp.MustCompile(`^  ([a-z][a-z0-9-]*)(?: |$)`)
	flagLine       = regexp.MustCompile(`^ +(?:-(\w), )?--([a-zA-Z][\w-]*)(?:\[=\S*\])?( \S+)?(?: {2,}|$)`)
)

// commandHelp has the subcommands and flags that a help text lists.
type commandHelp struct {
	subcommands []string
	arguments   bool            // The command also takes other words than its subcommands.
	flags       map[string]bool // The keys are "--name" and "-n". The value is true if the flag takes a value.
}

func parseHelp(text string) commandHelp {
	h := commandHelp{flags: map[string]bool{"--help": false, "-h": false}}
	section := ""
	for line := range strings.Lines(text) {
		line = strings.TrimRight(line, " \n")
		if line != "" && !strings.HasPrefix(line, " ") {
			section = line
			continue
		}
		switch {
		case section == "Usage:":
			h.arguments = h.arguments || line != strings.ToLower(line) // placeholders are in capitals
		case strings.HasSuffix(section, "Commands:"):
			if m := subcommandLine.FindStringSubmatch(line); m != nil {
				h.subcommands = append(h.subcommands, m[1])
			}
		case strings.HasSuffix(section, "Flags:"):
			if m := flagLine.FindStringSubmatch(line); m != nil {
				value := strings.TrimSpace(m[3]) != ""
				h.flags["--"+m[2]] = value
				if m[1] != "" {
					h.flags["-"+m[1]] = value
				}
			}
		}
	}
	return h
}

// checkPharos checks each word of a command line against the program's help texts.
func checkPharos(args []string, help Help) ([]string, error) {
	var errs, at []string
	text, err := help()
	if err != nil {
		return nil, err
	}
	known := parseHelp(text)
	descending := true
	for i := 0; i < len(args); i++ {
		arg := args[i]
		switch {
		case arg == "--":
			// The remaining words are another command. If that is a pharos command, it is checked too.
			if rest := args[i+1:]; len(rest) > 0 && rest[0] == "pharos" {
				inner, err := checkPharos(rest[1:], help)
				return append(errs, inner...), err
			}
			return errs, nil
		case arg == ">":
			return errs, nil // the file for the output
		case strings.HasPrefix(arg, "-") && arg != "-":
			name, _, inOne := strings.Cut(arg, "=")
			takesValue, ok := known.flags[name]
			if !ok {
				errs = append(errs, fmt.Sprintf("pharos %shas no flag %s", prefix(at), name))
				continue
			}
			if takesValue && !inOne {
				i++
			}
		case descending && len(known.subcommands) > 0 && (!known.arguments || slices.Contains(known.subcommands, arg)):
			if !slices.Contains(known.subcommands, arg) {
				// Flags can be checked only if the command is known.
				return append(errs, fmt.Sprintf("pharos %shas no command %q", prefix(at), arg)), nil
			}
			at = append(at, arg)
			text, err := help(at...)
			if err != nil {
				return nil, err
			}
			known = parseHelp(text)
		default:
			descending = false // an argument
		}
	}
	return errs, nil
}

func prefix(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return strings.Join(words, " ") + " "
}
