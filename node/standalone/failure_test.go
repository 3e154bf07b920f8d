package standalone

import (
	"errors"
	"log/slog"
	"syscall"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAProxyThatCannotStartEndsWithTheCause(t *testing.T) {
	p, err := New(config.Config{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before) }()
	ended := make(chan error, 1)
	go func() { ended <- p.Run(t.Context()) }()
	if _, err := p.Start(t.Context()); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("Start: %v", err)
	}
	if err := <-ended; !errors.Is(err, syscall.EMFILE) {
		t.Errorf("Run: %v", err)
	}
}
