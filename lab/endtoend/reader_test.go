package endtoend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// reader follows the manual in a lab: it enters the commands of a page into a shell on one of the machines.
type reader struct {
	*testbed
	manual *manual
	page   string // the one that is open
	home   string // the directory in which commands run, on all machines
}

// outside is the place of commands that run on no machine of the lab.
const outside = ""

func newReader(s *testbed, m *manual) *reader {
	return &reader{testbed: s, manual: m, home: publicDir(s.t)}
}

// chapter runs a subtest with a page open. A chapter builds on those before it, so the first failure ends the test.
func (r *reader) chapter(page, about string, follow func()) {
	t := r.t
	passed := t.Run(page+": "+about, func(t *testing.T) {
		r.t, r.page = t, page
		follow()
	})
	if r.t = t; !passed {
		t.FailNow()
	}
}

// command returns the command of the open page that begins with these words.
func (r *reader) command(words string) string {
	r.t.Helper()
	return r.manual.command(r.t, r.page, words)
}

// document returns the document of the open page that has this text.
func (r *reader) document(has string) string {
	r.t.Helper()
	return r.manual.document(r.t, r.page, has)
}

// shell prepares a line for the shell of a machine. The line fails if a part of a pipe does, and is killed if it
// hangs.
func (r *reader) shell(machine, line string) *exec.Cmd {
	argv := []string{"bash", "-e", "-o", "pipefail", "-c", line}
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	r.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	if machine != outside {
		cmd = r.lab.Command(ctx, machine, argv...)
	}
	cmd.Dir, cmd.WaitDelay = r.home, patience
	return cmd
}

// attempt runs a line, and returns all that it has printed. It is an error if the exit code is not 0, or if one of
// these texts is missing.
func (r *reader) attempt(machine, line string, says ...string) (string, error) {
	r.t.Helper()
	result := r.finish(r.shell(machine, line))
	said := result.stdout + result.stderr
	if result.code != 0 {
		return said, fmt.Errorf("%s: exit code %d\n%s", line, result.code, said)
	}
	for _, want := range says {
		if !strings.Contains(said, want) {
			return said, fmt.Errorf("%s does not say %q:\n%s", line, want, said)
		}
	}
	return said, nil
}

// does runs a line that must succeed and print these texts.
func (r *reader) does(machine, line string, says ...string) string {
	r.t.Helper()
	said, err := r.attempt(machine, line, says...)
	if err != nil {
		r.t.Fatal(err)
	}
	return said
}

// enter runs the command of the open page that begins with these words. It must succeed and print these texts.
func (r *reader) enter(machine, words string, says ...string) string {
	r.t.Helper()
	return r.does(machine, r.command(words), says...)
}

// sees repeats a line that changes nothing until it succeeds and prints these texts.
func (r *reader) sees(machine, line string, says ...string) (said string) {
	r.t.Helper()
	r.await(fmt.Sprintf("%q", says), func() (err error) {
		said, err = r.attempt(machine, line, says...)
		return err
	})
	return said
}

// look is sees for a command of the open page.
func (r *reader) look(machine, words string, says ...string) string {
	r.t.Helper()
	return r.sees(machine, r.command(words), says...)
}

// answer runs a command of the open page on a terminal, on which these lines are typed.
func (r *reader) answer(machine, words string, typed ...string) string {
	r.t.Helper()
	r.put("asks.sh", r.command(words)+"\n")
	r.put("typed", strings.Join(typed, "\n")+"\n")
	return r.does(machine, "script --quiet --return --command 'sh asks.sh' /dev/null <typed")
}

// put writes a file, which may be a program. A relative name is one in the reader's directory.
func (r *reader) put(name, text string) {
	r.t.Helper()
	if !filepath.IsAbs(name) {
		name = filepath.Join(r.home, name)
	} else if !inSandbox() {
		r.t.Fatalf("%s is a file of this machine", name)
	}
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o755)); err != nil {
		r.t.Fatal(err)
	}
}

// background is a command that goes on while the reader does something else.
type background struct {
	*reader
	line   string
	cmd    *exec.Cmd
	output string // the file that has it
	ended  chan struct{}
}

// leave starts a line, and leaves it running until the chapter ends at most.
func (r *reader) leave(machine, line string) *background {
	r.t.Helper()
	output, err := os.Create(filepath.Join(r.t.TempDir(), "output"))
	if err != nil {
		r.t.Fatal(err)
	}
	defer output.Close()
	b := &background{r, line, r.shell(machine, "exec "+line), output.Name(), make(chan struct{})}
	b.cmd.Stdout, b.cmd.Stderr = output, output
	if err := b.cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	go func() { defer close(b.ended); _ = b.cmd.Wait() }() // ends reads the exit code
	r.t.Cleanup(func() {
		_ = b.cmd.Process.Kill() // an error: it has ended
		<-b.ended
	})
	return b
}

// printed is an error until the command has printed a text.
func (b *background) printed(want string) error {
	said, err := os.ReadFile(b.output)
	if err == nil && !strings.Contains(string(said), want) {
		err = fmt.Errorf("%s does not say %q:\n%s", b.line, want, said)
	}
	return err
}

// ends waits for the end of the command, which must have this exit code and have printed a text.
func (b *background) ends(code int, says string) {
	b.t.Helper()
	select {
	case <-b.ended:
	case <-time.After(patience):
		b.t.Fatalf("%s does not end: %v", b.line, b.printed(says))
	}
	if said, _ := os.ReadFile(b.output); b.cmd.ProcessState.ExitCode() != code || b.printed(says) != nil {
		b.t.Fatalf("%s: %s, want exit code %d and %q:\n%s", b.line, b.cmd.ProcessState, code, says, said)
	}
}

// interrupt does what Ctrl-C does, after which the command must end well.
func (b *background) interrupt(says string) {
	b.t.Helper()
	if err := b.cmd.Process.Signal(syscall.SIGINT); err != nil {
		b.t.Errorf("%s: %v", b.line, err)
	}
	b.ends(0, says)
}
