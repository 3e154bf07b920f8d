package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

func TestHelpGroupsAllCommandsAndStartsWithThree(t *testing.T) {
	help, _, _ := pharos(t, "", "--help")
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`).FindAllStringSubmatch(help, -1) {
		listed = append(listed, m[1])
	}
	if len(listed) < 3 || !slices.Equal(listed[:3], []string{"init", "apply", "status"}) {
		t.Errorf("the help starts with %q", listed)
	}
	if _, other, ok := strings.Cut(help, "Other Commands:"); ok {
		t.Errorf("add these commands to a group in cli/usage.go:%s", other)
	}
	for _, cmd := range newRoot().Commands() {
		if slices.Contains(listed, cmd.Name()) == cmd.Hidden {
			t.Errorf("%s: hidden is %v, and the help lists %q", cmd.Name(), cmd.Hidden, listed)
		}
	}
}

// The list of commands has one line for each parent, so its text is where people learn of its subcommands.
func TestParentsNameTheirSubcommands(t *testing.T) {
	for _, parent := range newRoot().Commands() {
		subcommands := slices.DeleteFunc(slices.Clone(parent.Commands()), func(c *cobra.Command) bool { return c.Hidden })
		if len(subcommands) > 7 || parent.Name() == "lab" {
			continue // A sentence would only repeat the list that follows it.
		}
		for _, sub := range subcommands {
			if !regexp.MustCompile(`(?i)\b` + sub.Name() + `\b`).MatchString(parent.Short + " " + parent.Long) {
				t.Errorf("the description of %q does not name %q", parent.CommandPath(), sub.Name())
			}
		}
	}
}

// One line is not enough to choose between flags, or to learn what a command takes.
func TestCommandsWithFlagsHaveADescription(t *testing.T) {
	commands := newRoot().Commands()
	for len(commands) > 0 {
		cmd := commands[0]
		commands = commands[1:]
		if cmd.Hidden || cmd.Name() == "lab" { // The commands of a lab share the description of their parent.
			continue
		}
		commands = append(commands, cmd.Commands()...)
		if cmd.Long == "" && cmd.HasAvailableLocalFlags() {
			t.Errorf("%q has flags, but no description", cmd.CommandPath())
		}
	}
}

func TestGuessedCommandsGetAHint(t *testing.T) {
	for guess, want := range map[string]string{
		"reload":                   "pharos apply -f FILE",
		"restart":                  "pharos upgrade",
		"start":                    "pharos serve",
		"run --config pharos.yaml": "pharos serve",
		"stop":                     "systemctl stop pharos",
		"validate -f cluster.yaml": "pharos check -f FILE",
		"test":                     "pharos check -f FILE",
		"tail -f":                  "journalctl -u pharos",
		"stats":                    "pharos top",
		"config show":              "pharos get -o yaml",
		"nodes":                    "pharos member list",
		"backends":                 "pharos server list",
		"failover":                 "pharos drain NODE",
		"server enable app/b1":     "pharos server ready",
		"member add n4":            "pharos token create",
		"-t":                       "pharos check -f FILE",
		"-t -c cluster.yaml":       "pharos check -f FILE",
		"-c cluster.yaml":          "pharos apply -f FILE",
		"-s reload":                "pharos apply -f FILE",
		"serve --config=x.yaml":    "pharos apply -f FILE",
		"check -c cluster.yaml":    "-f FILE",
		"aply -f cluster.yaml":     `did you mean "pharos apply"?`,
		"member reload":            `see "pharos member --help"`,
		"status -t":                `see "pharos status --help"`,
	} {
		stdout, stderr, code := pharos(t, "", strings.Fields(guess)...)
		if code != cli.ExitUsage || stdout != "" || !strings.Contains(stderr, want) {
			t.Errorf("pharos %s: exit code %d, want 2 and %q: %s%s", guess, code, want, stdout, stderr)
		}
	}
}

func TestHintsNameCommandsThatExist(t *testing.T) {
	source, err := os.ReadFile("cli/hints.go")
	if err != nil {
		t.Fatal(err)
	}
	code := regexp.MustCompile(`(?m)^\s*//.*`).ReplaceAllString(string(source), "")
	advised := regexp.MustCompile(`"pharos ([^"]+)"`).FindAllStringSubmatch(code, -1)
	if len(advised) == 0 {
		t.Fatal("found no commands")
	}
	for _, m := range advised {
		cmd, rest, err := newRoot().Find(strings.Fields(m[1]))
		if err == nil {
			err = cmd.ParseFlags(rest)
		}
		if err == nil {
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
		if err != nil || !cmd.HasParent() || cmd.HasSubCommands() && cmd.Name() != "docs" && cmd.Flags().NArg() > 0 {
			t.Errorf("%s is not a whole command: %v", m[0], err)
		}
	}
}
