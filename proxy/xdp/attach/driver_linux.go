package attach

import (
	"errors"
	"fmt"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/loader"
)

// Driver attaches a program to the drivers of interfaces (native XDP), where it processes
// frames before the kernel does. An interface has room for only one program of any application.
// Like that of a Filter, the program stays attached after the process has ended. The loader, or
// CAP_SYS_ADMIN, is required to distinguish it from programs of other applications.
type Driver struct {
	Name   string // name of the program
	Kernel *netlink.Handle
}

// Attach attaches the program to an interface. It replaces a program that an earlier process
// has left there. If the interface had none, some drivers interrupt the link for a moment.
func (d Driver) Attach(device string, program int) error {
	link, err := d.Kernel.LinkByName(device)
	if err != nil {
		return fmt.Errorf("interface %s: %w", device, err)
	}
	if !loader.InUse() && !loader.Privileged() {
		return errors.New("it needs the eBPF loader or CAP_SYS_ADMIN: otherwise, the next process could not take over")
	}
	if _, err := d.owned(link); err != nil {
		return err
	}
	if err := sends(link); err != nil {
		return fmt.Errorf("interface %s: %w", device, err)
	}
	if err := netlink.LinkSetXdpFdWithFlags(link, program, nl.XDP_FLAGS_DRV_MODE); err != nil {
		return fmt.Errorf("interface %s: its driver rejects the program (is its MTU too large for XDP?): %w", device, err)
	}
	return nil
}

// Attached returns the id of the program on an interface, or 0 if there is none. If there is a
// program of another application, it returns an error.
func (d Driver) Attached(device string) (id int, err error) {
	link, err := d.Kernel.LinkByName(device)
	if err != nil {
		return 0, fmt.Errorf("interface %s: %w", device, err)
	}
	return d.owned(link)
}

func (d Driver) owned(link netlink.Link) (id int, err error) {
	x := link.Attrs().Xdp
	if x == nil || !x.Attached {
		return 0, nil
	}
	switch name, err := loader.ProgramName(ebpf.ProgramID(x.ProgId)); {
	case err != nil:
		return 0, fmt.Errorf("interface %s: identify its XDP program %d: %w", link.Attrs().Name, x.ProgId, err)
	case name == d.Name:
		return int(x.ProgId), nil
	}
	return 0, fmt.Errorf("interface %s already has the XDP program %d of other software, and can have only one", link.Attrs().Name, x.ProgId)
}

// Detach removes the program with this id from an interface. It does not remove other programs.
// If id is 0, it removes any program with the Driver's name.
func (d Driver) Detach(device string, id int) error {
	link, err := d.Kernel.LinkByName(device)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil
	} else if err != nil {
		return fmt.Errorf("interface %s: %w", device, err)
	}
	if found, err := d.owned(link); err != nil || found == 0 || id != 0 && found != id {
		return nil // the program belongs to another process or application
	}
	if err := netlink.LinkSetXdpFdWithFlags(link, -1, nl.XDP_FLAGS_DRV_MODE); err != nil {
		return fmt.Errorf("interface %s: detach the program from its driver: %w", device, err)
	}
	return nil
}

// CleanUp is like [Filter.CleanUp].
func (d Driver) CleanUp() error { return cleanUp(d.Kernel, d) }

// Keep is like [Filter.Keep].
func (d Driver) Keep(on, want []string, fd, id int) (now []string, err error) {
	return keep(d, on, want, fd, id)
}

// The kernel's netdev family of netlink, which golang.org/x/sys does not have
// (linux/netdev.h).
const (
	netdevGet      = 1
	netdevIfindex  = 1
	netdevFeatures = 3
	featureBasic   = 1
	featureXmit    = 4
)

// genericHeader has a command and its version. The type in package nl does not initialise the
// last two bytes, but this family requires them to be 0.
type genericHeader [nl.SizeofGenlmsg]byte

func (h genericHeader) Len() int          { return len(h) }
func (h genericHeader) Serialize() []byte { return h[:] }

// sends returns an error if an interface's driver cannot send back frames that an XDP program
// has changed. A veth drops such frames unless its peer accepts them, which is shown in its
// features.
func sends(link netlink.Link) error {
	family, err := netlink.GenlFamilyGet("netdev")
	if errors.Is(err, unix.ENOENT) && link.Type() != "veth" {
		return nil // before Linux 6.3, only attaching the program shows what a driver supports
	}
	if err != nil {
		return fmt.Errorf("the kernel does not tell whether its peer accepts XDP frames (Linux 6.3 or later does): %w", err)
	}
	request := nl.NewNetlinkRequest(int(family.ID), unix.NLM_F_ACK)
	request.AddData(genericHeader{netdevGet, 1})
	request.AddData(nl.NewRtAttr(netdevIfindex, nl.Uint32Attr(uint32(link.Attrs().Index))))
	answers, err := request.Execute(unix.NETLINK_GENERIC, 0)
	if err != nil {
		return fmt.Errorf("ask for the features of its driver: %w", err)
	}
	var features uint64
	for _, answer := range answers {
		attributes, err := nl.ParseRouteAttr(answer[nl.SizeofGenlmsg:])
		if err != nil {
			return fmt.Errorf("ask for the features of its driver: %w", err)
		}
		for _, a := range attributes {
			if a.Attr.Type == netdevFeatures && len(a.Value) == 8 {
				features = nl.NativeEndian().Uint64(a.Value)
			}
		}
	}
	switch {
	case features&featureBasic == 0:
		return errors.New("its driver has no native XDP")
	case link.Type() == "veth" && features&featureXmit == 0:
		return errors.New("its peer accepts no XDP frames: turn on GRO there (ethtool -K PEER gro on)")
	}
	return nil
}
