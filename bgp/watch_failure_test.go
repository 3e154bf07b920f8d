package bgp

import (
	"errors"
	"syscall"
	"testing"
)

func TestASpeakerWhoseBFDCannotStartEndsWithTheCause(t *testing.T) {
	s := New(Config{})
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before) }()
	if err := s.Run(t.Context()); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("Run: %v", err)
	}
	select {
	case <-s.Watching():
		t.Error("in an upgrade, the previous process would stop sending BFD packets")
	default:
	}
}
