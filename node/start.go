package node

import (
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
)

// startLimit is the longest wait for the event loops. It is below systemd's 90 s, so that the log has a reason.
const startLimit = time.Minute

var errSlowStart = fmt.Errorf("the event loops do not run after %v: check whether the machine or the service is short of CPU or memory",
	startLimit)

// startDescriptors is how many file descriptors must be free once the proxy runs. The other parts of a node open about half
// of them, and would start without complaint but work badly if they got none.
const startDescriptors = 64

func checkDescriptors() error {
	open, limit, err := budget.CountDescriptors() // After an error, all count as open.
	if free := limit - open; free < startDescriptors {
		return fmt.Errorf("%d file descriptors are free, but a node needs %d: %w", free, startDescriptors,
			cmp.Or[error](err, syscall.EMFILE))
	}
	return nil
}

// adviseDescriptors adds the remedy to an error that a lack of file descriptors has caused.
func adviseDescriptors(err error) error {
	switch {
	case errors.Is(err, syscall.EMFILE):
		_, limit, _ := budget.CountDescriptors()
		return fmt.Errorf("%w: raise LimitNOFILE (ulimit -n), which is %d", err, limit)
	case errors.Is(err, syscall.ENFILE):
		return fmt.Errorf("%w: raise fs.file-max", err)
	}
	return err
}
