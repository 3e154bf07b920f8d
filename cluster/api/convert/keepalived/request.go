package keepalived

import (
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/registry"
)

var (
	plainTarget = regexp.MustCompile(`^[\w./?=&-]*$`)
	// ofOutput finds the words that only say what becomes of a program's output, or how long it waits.
	ofOutput = regexp.MustCompile(`^([12&]?>(&[12]|/dev/null)?|/dev/null|-|[0-9.]+|--(silent|show-error|quiet|output|max-time|connect-timeout|timeout(=[0-9]+)?))$`)
	// harmless has the other options of each program that a check of Pharos can stand for.
	harmless = map[string]*regexp.Regexp{
		"curl": regexp.MustCompile(`^(-[sSkf]*[om]?[0-9]*|--fail|--insecure)$`),
		"wget": regexp.MustCompile(`^(-q?[OT]?-?[0-9]*|--no-check-certificate)$`),
	}
)

// requestOf returns the check that does what curl or wget does with these arguments. It is nil if they
// ask for more than a status of the node's own service, since the program itself has to run then.
func requestOf(program string, args []string) *registry.HealthCheck {
	var h *registry.HealthCheck
	for _, word := range args {
		if ofOutput.MatchString(word) || harmless[program].MatchString(word) {
			continue
		}
		u, err := url.Parse(word)
		if h != nil || err != nil || u.Scheme != "http" && u.Scheme != "https" || !isLocal(u.Hostname()) || u.User != nil {
			return nil
		}
		port, err := strconv.ParseUint(u.Port(), 10, 16)
		if err != nil || port == 0 || !plainTarget.MatchString(u.RequestURI()) {
			return nil
		}
		h = &registry.HealthCheck{HTTP: u.RequestURI(), Port: uint16(port), Address: netip.AddrFrom4([4]byte{127, 0, 0, 1})}
		if a, err := netip.ParseAddr(u.Hostname()); err == nil && a.Zone() == "" {
			h.Address = a.Unmap()
		}
		if u.Scheme == "https" {
			h.TLS = &registry.CheckTLS{InsecureSkipVerify: true}
		}
	}
	if h == nil {
		return nil
	}
	// Without --fail, curl is content with any answer, such as the 401 of a service that wants a password.
	h.ExpectStatus = statuses(200, 599)
	if program == "wget" || slices.ContainsFunc(args, func(word string) bool {
		return strings.HasPrefix(word, "-") && strings.Contains(word, "f")
	}) {
		h.ExpectStatus = statuses(200, 399)
	}
	return h
}
