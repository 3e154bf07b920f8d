package loader

import (
	"encoding/json"
	"errors"
	"net"
	"time"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// A connection carries one request and one answer, each as one packet of JSON. The proxy cannot connect to this type of
// socket, so a pool that names the socket as a server gives clients no access to the loader.
const (
	network        = "unixpacket"
	maxPacket      = 64 << 10
	maxDescriptors = 253             // SCM_MAX_FD, unix(7)
	timeout        = 2 * time.Minute // The verifier needs under a second, but a hundred times that on an emulated CPU.
)

type action string

const (
	actionCheck action = "check" // whether the loader has the Objects
	actionLoad  action = "load"  // one of the Objects, with the Options
	actionName  action = "name"  // of the Program
)

type request struct {
	Action  action         `json:"action"`
	Objects []string       `json:"objects,omitempty"` // from Object.id
	Options Options        `json:"options,omitzero"`
	Program ebpf.ProgramID `json:"program,omitempty"`
}

// answer comes with the descriptors of its Programs, and then of its Maps.
type answer struct {
	Unknown  bool     `json:"unknown,omitempty"` // The loader does not have an object, or the action.
	Error    string   `json:"error,omitempty"`
	Name     string   `json:"name,omitempty"`
	Programs []string `json:"programs,omitempty"`
	Maps     []string `json:"maps,omitempty"`
}

func send(conn *net.UnixConn, message any, fds []int) error {
	packet, err := json.Marshal(message)
	if err != nil {
		return err
	}
	_, _, err = conn.WriteMsgUnix(packet, unix.UnixRights(fds...), nil)
	return err
}

// receive reads a message with at most this number of descriptors.
func receive(conn *net.UnixConn, message any, descriptors int) (fds []int, err error) {
	packet := make([]byte, maxPacket)
	control := make([]byte, unix.CmsgSpace(4*descriptors))
	n, controlLen, flags, _, err := conn.ReadMsgUnix(packet, control)
	if err != nil {
		return nil, err
	}
	parts, _ := unix.ParseSocketControlMessage(control[:controlLen]) // The kernel has written them.
	for _, part := range parts {
		if rights, err := unix.ParseUnixRights(&part); err == nil {
			fds = append(fds, rights...)
		}
	}
	switch {
	case flags&unix.MSG_TRUNC != 0:
		err = errors.New("the message is too long")
	case flags&unix.MSG_CTRUNC != 0:
		err = errors.New("the message has more descriptors than this process accepts")
	default:
		err = json.Unmarshal(packet[:n], message)
	}
	if err != nil {
		closeAll(fds)
		return nil, err
	}
	return fds, nil
}

func closeAll(fds []int) {
	for _, fd := range fds {
		_ = unix.Close(fd)
	}
}
