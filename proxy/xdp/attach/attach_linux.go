// Package attach attaches BPF programs to the ingress of interfaces. It uses filters
// of the clsact qdisc instead of TCX links, because programs must stay attached after
// the process was killed, and a link would have to be pinned in a bpffs for this.
// Driver attaches programs to the interfaces' drivers instead.
package attach

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/loader"
)

// Filter attaches one program to interfaces. Programs with a lower Priority process a
// packet earlier.
type Filter struct {
	Name     string
	Priority uint16
	// Kernel is the netlink socket for requests; nil means a new socket for each
	// request.
	Kernel *netlink.Handle
}

// Held returns a copy of f with its own netlink socket. The caller must close it with
// Kernel.Close. The copy still works if the process cannot open any more descriptors.
func (f Filter) Held() Filter {
	var err error
	if f.Kernel, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		f.Kernel = &netlink.Handle{} // a new socket for each request
	}
	return f
}

func (f Filter) kernel() *netlink.Handle { return cmp.Or(f.Kernel, &netlink.Handle{}) }

const handle = 1

// Attach attaches the program to the ingress of an interface. It replaces a program
// that an earlier process has left there.
func (f Filter) Attach(device string, program int) error {
	link, err := f.kernel().LinkByName(device)
	if err != nil {
		return fmt.Errorf("interface %s: %w", device, err)
	}
	qdisc := &netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT,
	}}
	if err := f.kernel().QdiscAdd(qdisc); err != nil && !errors.Is(err, os.ErrExist) {
		return fmt.Errorf("interface %s: add the qdisc clsact: %w", device, err)
	}
	filter := &netlink.BpfFilter{
		FilterAttrs: netlink.FilterAttrs{
			LinkIndex: link.Attrs().Index, Parent: netlink.HANDLE_MIN_INGRESS, Handle: handle,
			Protocol: unix.ETH_P_ALL, Priority: f.Priority,
		},
		Fd: program, Name: f.Name, DirectAction: true,
	}
	if err := f.kernel().FilterReplace(filter); err != nil {
		return fmt.Errorf("interface %s: attach the program: %w", device, err)
	}
	return nil
}

// Attached returns the id of this filter's program on an interface, or 0 if there is
// none.
func (f Filter) Attached(device string) (id int, err error) {
	found, err := f.find(device)
	if found == nil {
		return 0, err
	}
	return found.Id, nil
}

func (f Filter) find(device string) (*netlink.BpfFilter, error) {
	link, err := f.kernel().LinkByName(device)
	if err != nil {
		return nil, err
	}
	filters, err := f.kernel().FilterList(link, netlink.HANDLE_MIN_INGRESS)
	if err != nil {
		return nil, fmt.Errorf("interface %s: list its filters: %w", device, err)
	}
	for _, each := range filters {
		if b, ok := each.(*netlink.BpfFilter); ok && b.Priority == f.Priority && b.Name == f.Name {
			return b, nil
		}
	}
	return nil, nil
}

// Detach removes the program with this id from an interface. It does not remove a
// program with another id, since another process may have replaced it. If id is 0, it
// removes this filter's program with any id.
func (f Filter) Detach(device string, id int) error {
	found, err := f.find(device)
	switch _, gone := errors.AsType[netlink.LinkNotFoundError](err); {
	case gone:
		return nil
	case err != nil:
		return err
	case found == nil || id != 0 && found.Id != id:
		return nil
	}
	if err := f.kernel().FilterDel(found); err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("interface %s: detach the program: %w", device, err)
	}
	return nil
}

// CleanUp removes the programs that a killed process has left on any interface.
func (f Filter) CleanUp() error { return cleanUp(f.kernel(), f) }

// hook is the common interface of Filter and Driver.
type hook interface {
	Attach(device string, program int) error
	Attached(device string) (id int, err error)
	Detach(device string, id int) error
}

func cleanUp(kernel *netlink.Handle, h hook) error {
	links, err := kernel.LinkList()
	if err != nil {
		return fmt.Errorf("list interfaces: %w", err)
	}
	var faults []error
	for _, l := range links {
		if err := h.Detach(l.Attrs().Name, 0); err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
			faults = append(faults, err)
		}
	}
	return errors.Join(faults...)
}

// Keep attaches the program to the interfaces in want and removes it from the others.
// on are the interfaces to which it was attached before. Keep returns the interfaces
// that have the program now. These include interfaces from which it could not be
// removed, so that the next call tries again.
func (f Filter) Keep(on, want []string, fd, id int) (now []string, err error) {
	return keep(f, on, want, fd, id)
}

func keep(h hook, on, want []string, fd, id int) (now []string, err error) {
	want = slices.Compact(slices.Sorted(slices.Values(want)))
	var faults []error
	for _, device := range on {
		if !slices.Contains(want, device) && h.Detach(device, id) != nil {
			now = append(now, device)
		}
	}
	for _, device := range want {
		// An interface that was created again has no program. If an interface has a
		// program with another id, another process has replaced it during an upgrade
		// of the node.
		if there, err := h.Attached(device); err != nil || there == 0 || !slices.Contains(on, device) {
			if err := h.Attach(device, fd); err != nil {
				faults = append(faults, err)
				continue
			}
		}
		now = append(now, device)
	}
	return now, errors.Join(faults...)
}

// Missing reports whether err only says that one or more interfaces do not exist. No packet can arrive on those.
func Missing(err error) bool {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		return !slices.ContainsFunc(several.Unwrap(), func(err error) bool { return !Missing(err) })
	}
	var gone netlink.LinkNotFoundError
	return errors.As(err, &gone) || errors.Is(err, unix.ENODEV)
}

// ErrForbidden means that the process lacks a privilege to load a program.
var ErrForbidden = errors.New("the kernel does not let this process load programs: " +
	"it needs CAP_NET_ADMIN and CAP_BPF, and CAP_PERFMON or the eBPF loader (" + loader.EnvSocket + ")")

// Refusal explains to an operator why the kernel has not loaded a program.
func Refusal(err error) error {
	// Both the verifier and a security module such as SELinux answer with EACCES. Only the verifier writes a log.
	var verifier *ebpf.VerifierError
	unsafe := errors.Is(err, unix.EACCES) && errors.As(err, &verifier) && len(verifier.Log) > 0
	if errors.Is(err, os.ErrPermission) && (!unsafe || !hasPerfmon()) {
		return fmt.Errorf("%w: %w", ErrForbidden, err)
	}
	return fmt.Errorf("the kernel rejects the BPF program (Linux 6.1 or later accepts it): %w", err)
}

// hasPerfmon reports whether the process has CAP_PERFMON or CAP_SYS_ADMIN. Without them, the verifier has stricter rules.
func hasPerfmon() bool {
	var sets [2]unix.CapUserData
	_ = unix.Capget(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]) // It fails only for another process.
	effective := uint64(sets[1].Effective)<<32 | uint64(sets[0].Effective)
	return effective&(1<<unix.CAP_PERFMON|1<<unix.CAP_SYS_ADMIN) != 0
}
