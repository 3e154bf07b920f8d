// Package confine starts a node as its systemd unit does: with the unit's user, capabilities, limits and system call
// filter. Labs and benchmarks thus test what the package runs, on machines that have neither the package nor systemd.
//
// The node still sees the machine's files and processes. Only the tests with a real systemd cover ProtectSystem and the like.
package confine

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cmd/pharos/packaging"
)

// UID is the user and group ID that stands for the unit's user, which the machine need not have. Neither Debian nor
// systemd allocates it (https://systemd.io/UIDS-GIDS).
const UID = 65520

// Unit is what the section [Service] of a unit file allows a process (systemd.exec(5)).
type Unit struct {
	ownUser         bool // false: root
	bounding        capabilitySet
	ambient         capabilitySet
	noNewPrivileges bool
	umask           int
	stateMode       fs.FileMode
	openFiles       unix.Rlimit
	lockedMemory    unix.Rlimit // bytes
	filter          filter
	services        []Service
}

// Packaged returns the unit of the package.
func Packaged() (*Unit, error) { return Parse(packaging.Unit) }

// Parse reads a unit file. It refuses a directive that it can neither apply nor ignore.
func Parse(text string) (*Unit, error) {
	u := &Unit{ // These are systemd's defaults.
		bounding: allCapabilities, umask: 0o022, stateMode: 0o755,
		openFiles:    unix.Rlimit{Cur: 1024, Max: 512 << 10},
		lockedMemory: unix.Rlimit{Cur: 8 << 20, Max: 8 << 20},
		filter:       newFilter(),
	}
	var section string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "["):
			section = line
		case section == "[Service]" && line != "" && line[0] != '#' && line[0] != ';':
			key, value, _ := strings.Cut(line, "=")
			if err := u.set(strings.TrimSpace(key), strings.TrimSpace(value)); err != nil {
				return nil, fmt.Errorf("the unit's line %q: %w", line, err)
			}
		}
	}
	return u, nil
}

var errUnsupported = errors.New("labs and benchmarks cannot apply it")

// set applies one directive.
func (u *Unit) set(key, value string) (err error) {
	switch key {
	case "User":
		u.ownUser = value != "" && value != "root" && value != "0"
	case "CapabilityBoundingSet":
		if u.bounding == allCapabilities {
			u.bounding = 0
		}
		err = u.bounding.add(value)
	case "AmbientCapabilities":
		err = u.ambient.add(value)
	case "NoNewPrivileges":
		u.noNewPrivileges, err = parseBool(value)
	case "Environment":
		err = u.addEnvironment(value)
	case "UnsetEnvironment":
		u.services = slices.DeleteFunc(u.services, func(s Service) bool { return slices.Contains(strings.Fields(value), s.variable) })
	case "UMask":
		_, err = fmt.Sscanf(value, "%o", &u.umask)
	case "StateDirectoryMode":
		_, err = fmt.Sscanf(value, "%o", &u.stateMode)
	case "LimitNOFILE":
		u.openFiles, err = parseLimit(value)
	case "LimitMEMLOCK":
		u.lockedMemory, err = parseLimit(value)
	case "SystemCallFilter":
		err = u.filter.addList(value)
	case "SystemCallErrorNumber":
		err = u.filter.setError(value)
	case "RestrictAddressFamilies":
		err = u.filter.addFamilies(value)
	default:
		if _, ok := restrictions()[key]; ok {
			u.filter.restricted[key], err = parseBool(value)
		} else if !slices.Contains(ignored(), key) {
			err = errUnsupported
		}
	}
	return err
}

// ignored lists the directives that do not concern the user, capabilities, limits or system calls of a static native program.
func ignored() []string {
	return strings.Fields(`
		Type NotifyAccess ExecStart ExecStartPre ExecStartPost ExecReload ExecStop ExecStopPost Restart RestartSec KillMode
		TimeoutStartSec TimeoutStopSec FileDescriptorStoreMax FileDescriptorStorePreserve
		Group StateDirectory LogsDirectory LogsDirectoryMode RuntimeDirectory RuntimeDirectoryMode RuntimeDirectoryPreserve
		ProtectSystem ProtectHome ProtectControlGroups ProtectProc PrivateMounts PrivateTmp PrivateIPC RemoveIPC ReadWritePaths
		SystemCallArchitectures`)
}

func parseBool(value string) (bool, error) {
	switch value {
	case "yes", "true", "on", "1":
		return true, nil
	case "no", "false", "off", "0":
		return false, nil
	}
	return false, errUnsupported
}

// parseLimit reads "SOFT:HARD", or one value for both.
func parseLimit(value string) (unix.Rlimit, error) {
	soft, hard, both := strings.Cut(value, ":")
	if !both {
		hard = soft
	}
	current, softErr := parseAmount(soft)
	most, hardErr := parseAmount(hard)
	return unix.Rlimit{Cur: current, Max: most}, errors.Join(softErr, hardErr)
}

func parseAmount(value string) (uint64, error) {
	if value == "infinity" {
		return unix.RLIM_INFINITY, nil
	}
	for i, suffix := range []string{"K", "M", "G"} {
		if digits, ok := strings.CutSuffix(value, suffix); ok {
			n, err := strconv.ParseUint(digits, 10, 32)
			return n << (10 * (i + 1)), err
		}
	}
	return strconv.ParseUint(value, 10, 64)
}

// capabilitySet has a bit for each capability (capabilities(7)).
type capabilitySet uint64

const allCapabilities = ^capabilitySet(0)

// add adds the capabilities of a directive. An empty one resets the set.
func (s *capabilitySet) add(names string) error {
	numbers := map[string]int{
		"CAP_BPF": unix.CAP_BPF, "CAP_CHOWN": unix.CAP_CHOWN, "CAP_DAC_OVERRIDE": unix.CAP_DAC_OVERRIDE,
		"CAP_DAC_READ_SEARCH": unix.CAP_DAC_READ_SEARCH, "CAP_IPC_LOCK": unix.CAP_IPC_LOCK, "CAP_KILL": unix.CAP_KILL,
		"CAP_NET_ADMIN": unix.CAP_NET_ADMIN, "CAP_NET_BIND_SERVICE": unix.CAP_NET_BIND_SERVICE, "CAP_NET_RAW": unix.CAP_NET_RAW,
		"CAP_PERFMON": unix.CAP_PERFMON, "CAP_SETGID": unix.CAP_SETGID, "CAP_SETUID": unix.CAP_SETUID,
		"CAP_SYS_ADMIN": unix.CAP_SYS_ADMIN, "CAP_SYS_NICE": unix.CAP_SYS_NICE, "CAP_SYS_RESOURCE": unix.CAP_SYS_RESOURCE,
	}
	if names == "" {
		*s = 0
	}
	for name := range strings.FieldsSeq(names) {
		number, ok := numbers[name]
		if !ok {
			return fmt.Errorf("%s is not one of %s", name, strings.Join(slices.Sorted(maps.Keys(numbers)), ", "))
		}
		*s |= 1 << number
	}
	return nil
}

func (s capabilitySet) has(capability uintptr) bool { return s&(1<<capability) != 0 }
