package loader

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
)

var refusing = Object{Name: "test", ELF: []byte("1"), Create: func(o Options) (*ebpf.Collection, error) {
	return nil, errors.New("no room on " + strings.Join(o.Interfaces, ","))
}}

// answerOnce starts a loader for one request, and returns the result of Answer.
func answerOnce(t *testing.T) <-chan error {
	t.Chdir(t.TempDir()) // The path of a socket must be short.
	l, err := Listen("socket")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	t.Setenv(EnvSocket, "socket")
	result := make(chan error, 1)
	go func() {
		conn, err := l.AcceptUnix()
		if err == nil {
			err = Answer(conn, refusing)
		}
		result <- err
	}()
	return result
}

func TestAnswersOfTheLoader(t *testing.T) {
	known := []string{refusing.id()}
	newer := []string{refusing.id(), Object{Name: refusing.Name, ELF: []byte("2")}.id()}
	for _, row := range []struct {
		name        string
		request     request
		want        string
		unavailable bool
	}{
		{"a check", request{Action: actionCheck, Objects: known}, "", false},
		{"a refusal", request{Action: actionLoad, Objects: known, Options: Options{Interfaces: []string{"a"}}}, "no room on a", false},
		{"a check of another version", request{Action: actionCheck, Objects: newer}, "another version", true},
		{"programs of another version", request{Action: actionLoad, Objects: newer}, "another version", true},
		{"an action of another version", request{Action: "pin", Objects: known}, "another version", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			answered := answerOnce(t)
			_, _, err := ask(row.request)
			if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
			if errors.Is(err, ErrUnavailable) != row.unavailable {
				t.Errorf("%v: want unavailable: %t", err, row.unavailable)
			}
			if err := <-answered; err != nil {
				t.Error(err)
			}
		})
	}
}

func TestBadRequestsGetNoAnswer(t *testing.T) {
	for _, row := range []struct {
		want    string
		message any
		fds     []int
	}{
		{"too long", strings.Repeat("a", maxPacket), nil},
		{"more descriptors", request{Action: actionCheck}, []int{int(os.Stderr.Fd())}},
		{"cannot unmarshal", 1, nil},
	} {
		t.Run(row.want, func(t *testing.T) {
			answered := answerOnce(t)
			conn, err := net.DialUnix(network, nil, &net.UnixAddr{Name: "socket"})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if err := send(conn, row.message, row.fds); err != nil {
				t.Fatal(err)
			}
			if err := <-answered; err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestListenReplacesOnlyASocket(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for range 2 {
		l, err := Listen("socket")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}
	if info, err := os.Stat(filepath.Join(dir, "socket")); err != nil || info.Mode() != os.ModeSocket|0o600 {
		t.Errorf("the socket is %v, %v", info, err)
	}
	if err := os.WriteFile("file", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Listen("file"); err == nil || !strings.Contains(err.Error(), "not a socket") {
		t.Errorf("in place of a file: %v", err)
	}
}
