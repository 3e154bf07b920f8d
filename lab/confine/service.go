package confine

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Service stands in for one of the package's other units, which do for a node what needs more privileges. The caller
// runs it as root in the node's network.
type Service struct {
	Name      string // its command of pharos
	variable  string // gives the node the path of the socket
	activated bool   // it inherits its socket (sd_listen_fds(3)); otherwise it has the flag --listen
}

func services() []Service {
	return []Service{
		{Name: "load-bpf", variable: "PHAROS_BPF_LOADER"},
		{Name: "run-programs", variable: "PHAROS_PROGRAMS", activated: true},
	}
}

// IsService reports whether a Service has this name.
func IsService(name string) bool {
	return slices.ContainsFunc(services(), func(s Service) bool { return s.Name == name })
}

// Services returns the services whose sockets the unit names.
func (u *Unit) Services() []Service { return slices.Clone(u.services) }

func (u *Unit) addEnvironment(assignments string) error {
	for assignment := range strings.FieldsSeq(assignments) {
		name, _, _ := strings.Cut(assignment, "=")
		i := slices.IndexFunc(services(), func(s Service) bool { return s.variable == name })
		if i < 0 {
			return errUnsupported
		}
		u.services = append(u.services, services()[i])
	}
	return nil
}

func (s Service) socket(files Files) string { return filepath.Join(files.Sockets, s.Name) }

// Command returns the command line of a service, and the extra files of its process, which the caller closes.
func (u *Unit) Command(s Service, files Files) (argv []string, extra []*os.File, err error) {
	if err := os.MkdirAll(files.Sockets, 0o700); err != nil {
		return nil, nil, err
	}
	if err := own(files.Sockets, u.uid()); err != nil {
		return nil, nil, err
	}
	if err := os.RemoveAll(s.socket(files)); err != nil {
		return nil, nil, err
	}
	if !s.activated {
		return []string{files.Program, s.Name, "--listen", s.socket(files)}, nil, nil
	}
	socket, err := listen(s.socket(files), u.uid())
	if err != nil {
		return nil, nil, fmt.Errorf("create the socket of %s: %w", s.Name, err)
	}
	return []string{"sh", "-c", `LISTEN_FDS=1 LISTEN_PID=$$ exec "$@"`, "sh", files.Program, s.Name}, []*os.File{socket}, nil
}

// await waits until the service has created its socket.
func (s Service) await(files Files) error {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		_, err := os.Stat(s.socket(files))
		if err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

func listen(path string, uid int) (*os.File, error) {
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		return nil, err
	}
	defer l.Close()
	l.SetUnlinkOnClose(false)
	if err := os.Chown(path, uid, uid); err != nil {
		return nil, err
	}
	return l.File()
}
