package loader

import (
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/cilium/ebpf"
)

// ask sends a request to the loader. The caller must close the descriptors.
func ask(r request) (answer, []int, error) {
	a, fds, err := exchange(os.Getenv(EnvSocket), r)
	switch {
	case err != nil:
		return a, nil, fmt.Errorf(`%w: %w: run "systemctl start pharos-bpf.socket", and see "journalctl -u 'pharos-bpf*'"`,
			ErrUnavailable, err)
	case a.Unknown:
		err = fmt.Errorf("%w: it has the programs of another version of Pharos: the node and pharos-bpf@.service must run the same "+
			"binary, which is /usr/bin/pharos in the package", ErrUnavailable)
	case a.Error != "":
		err = errors.New(a.Error)
	case len(fds) != len(a.Programs)+len(a.Maps):
		err = fmt.Errorf("the eBPF loader has sent %d descriptors for %d programs and %d maps", len(fds), len(a.Programs), len(a.Maps))
	default:
		return a, fds, nil
	}
	closeAll(fds)
	return a, nil, err
}

func exchange(path string, r request) (a answer, fds []int, err error) {
	conn, err := net.DialUnix(network, nil, &net.UnixAddr{Name: path, Net: network})
	if err != nil {
		return a, nil, err
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	if err := send(conn, r, nil); err != nil {
		return a, nil, err
	}
	fds, err = receive(conn, &a, maxDescriptors)
	return a, fds, err
}

// fetch has the loader load the object.
func (o Object) fetch(options Options) (*ebpf.Collection, error) {
	a, fds, err := ask(request{Action: actionLoad, Objects: []string{o.id()}, Options: options})
	if err != nil {
		return nil, err
	}
	// Each descriptor is opened, also after an error, so that one call closes all.
	c := &ebpf.Collection{Programs: map[string]*ebpf.Program{}, Maps: map[string]*ebpf.Map{}}
	var errs []error
	for i, name := range a.Programs {
		c.Programs[name], err = ebpf.NewProgramFromFD(fds[i])
		errs = append(errs, err)
	}
	for i, name := range a.Maps {
		c.Maps[name], err = ebpf.NewMapFromFD(fds[len(a.Programs)+i])
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		c.Close()
		return nil, fmt.Errorf("use the programs from the eBPF loader: %w", err)
	}
	// A process must recognize its own programs to remove them, also if the loader has stopped.
	for _, p := range c.Programs {
		if info, err := p.Info(); err == nil {
			id, _ := info.ID()
			names.Store(id, info.Name)
		}
	}
	return c, nil
}
