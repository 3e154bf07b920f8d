package arp

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// ErrKernelAnswers means that the kernel would answer for the VIPs on the loopback interface, whichever node holds them.
var ErrKernelAnswers = errors.New("the kernel answers ARP requests for VIPs that this node does not hold")

// checkKernel returns an error if arp_ignore has a value above 0 with which the kernel answers on an interface. The kernel
// uses the higher of the values for "all" and for the interface that received the request, although a higher value is not
// always stricter.
//
// Package addr raises a 0, and reports settings that cannot be read. It leaves other values alone, since an operator has
// chosen them, and they do no harm in BGP mode or on other interfaces.
func checkKernel(procSys, name string) error {
	highest := 0
	var remedy []string
	for _, conf := range []string{"all", name} {
		b, err := os.ReadFile(filepath.Join(cmp.Or(procSys, "/proc/sys"), "net/ipv4/conf", conf, "arp_ignore"))
		if err != nil {
			continue
		}
		value, _ := strconv.Atoi(strings.TrimSpace(string(b)))
		highest = max(highest, value)
		if answers(value) {
			// In a key of sysctl(8), a slash stands for a dot in the name of an interface.
			remedy = append(remedy, "net.ipv4.conf."+strings.ReplaceAll(conf, ".", "/")+".arp_ignore=1")
		}
	}
	if !answers(highest) {
		return nil
	}
	return fmt.Errorf("%w, because arp_ignore is %d: set it to 1 on the host (sysctl -w %s)", ErrKernelAnswers, highest, strings.Join(remedy, " "))
}

// answers reports whether the kernel answers for a VIP with a value of arp_ignore above 0. Only 1, 2 and 8 keep it silent. A 3
// hides only addresses with the scope host, and the kernel treats all other values like 0 (ip-sysctl.rst and net/ipv4/arp.c in Linux).
func answers(value int) bool { return value > 2 && value != 8 }
