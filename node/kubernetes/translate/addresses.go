package translate

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/pharos-lb/pharos/cluster/config"
)

// allocator gives out the addresses of a cluster's ranges. It keeps nothing: the configuration says who has which, so an
// address is given out exactly when the Service's objects are committed.
type allocator struct {
	ranges  []netip.Prefix
	foreign map[netip.Addr]string // the VIPs of other owners
	// users has a Service that has each address. Only Services of its namespace may share it, since one that takes a free
	// port of another team's address could pose as that team.
	users map[netip.Addr]string
	// wanted has the addresses that some Service requests or shows, perhaps that of another load balancer.
	wanted map[netip.Addr]bool
}

// refusal says why a Service cannot have an address, or is "".
func (a *allocator) refusal(key string, address netip.Addr) string {
	user, used := a.users[address]
	switch {
	case !config.Covers(a.ranges, address):
		return "it is in none of the cluster's ranges"
	case a.foreign[address] != "":
		return "it is a VIP of the load balancer's own configuration"
	case used && namespaceOf(user) != namespaceOf(key):
		return "a Service of another namespace has it"
	}
	return ""
}

// choose returns a Service's address of one family, which is invalid if there is none. has are its present addresses.
func (a *allocator) choose(key string, service *corev1.Service, family corev1.IPFamily, has []netip.Addr) (netip.Addr, *Problem) {
	of := func(all []netip.Addr) netip.Addr {
		if i := slices.IndexFunc(all, func(one netip.Addr) bool { return familyOf(one) == family }); i >= 0 {
			return all[i]
		}
		return netip.Addr{}
	}
	present := of(has)
	asked, err := requested(service)
	if err != nil {
		return present, &Problem{"InvalidAddress", err.Error()}
	}
	if wanted := of(asked); wanted.IsValid() {
		if why := a.refusal(key, wanted); why != "" {
			return present, &Problem{"AddressUnavailable", fmt.Sprintf("the requested address %s cannot be used, since %s: request another one", wanted, why)}
		}
		return wanted, nil
	}
	if present.IsValid() {
		return present, nil
	}
	// The address of an earlier load balancer, or from before a restore of Pharos, stays.
	if earlier := of(Shown(service)); earlier.IsValid() {
		if why := a.refusal(key, earlier); why != "" {
			return netip.Addr{}, &Problem{"AddressNotKept", fmt.Sprintf("its address %s cannot be taken over, since %s: add its range, or request another address with the annotation %s", earlier, why, AddressesAnnotation)}
		}
		return earlier, nil
	}
	if free := a.free(key, family); free.IsValid() {
		return free, nil
	}
	if !slices.ContainsFunc(a.ranges, func(p netip.Prefix) bool { return familyOf(p.Addr()) == family }) {
		if len(service.Spec.IPFamilies) > 1 && valueOr(service.Spec.IPFamilyPolicy, "") == corev1.IPFamilyPolicyPreferDualStack {
			return netip.Addr{}, nil
		}
		return netip.Addr{}, &Problem{"NoRange", fmt.Sprintf("the load balancer has no %s range for this cluster: add one to its addresses, or change ipFamilies", family)}
	}
	return netip.Addr{}, &Problem{"RangeFull", fmt.Sprintf("all %s addresses of this cluster are in use: add a range to its addresses, or share an address of this namespace", family)}
}

// free returns an unused address. The search starts at a hash of the Service's name. So a Service that is created again
// usually gets its old address, and another one rarely gets the clients of a Service that was just deleted.
func (a *allocator) free(key string, family corev1.IPFamily) netip.Addr {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key)) // never fails
	for _, p := range a.ranges {
		if familyOf(p.Addr()) != family {
			continue
		}
		size := uint32(1) << min(p.Addr().BitLen()-p.Bits(), 16)
		for i := range size {
			b := p.Addr().AsSlice()
			last := b[len(b)-4:]
			binary.BigEndian.PutUint32(last, binary.BigEndian.Uint32(last)+(h.Sum32()+i)%size)
			address, _ := netip.AddrFromSlice(b)
			// Some clients take .0 and .255 for broadcast addresses, and ::0 is the anycast address of a subnet's routers.
			odd := address.Is4() && (last[3] == 0 || last[3] == 255) || address.Is6() && address == p.Addr()
			if _, used := a.users[address]; !used && !a.wanted[address] && a.foreign[address] == "" && (!odd || size == 1) {
				return address
			}
		}
	}
	return netip.Addr{}
}

// requested returns the addresses that a Service asks for. MetalLB's annotations count too, so that manifests can stay.
func requested(service *corev1.Service) (all []netip.Addr, err error) {
	notes := service.Annotations
	//lint:ignore SA1019 The field is deprecated, but many charts still set it.
	text := cmp.Or(notes[AddressesAnnotation], notes["metallb.io/loadBalancerIPs"], notes["metallb.universe.tf/loadBalancerIPs"], service.Spec.LoadBalancerIP)
	for word := range strings.FieldsFuncSeq(text, isSeparator) {
		a, err := netip.ParseAddr(word)
		switch a = a.Unmap(); {
		case err != nil || a.Zone() != "":
			return nil, fmt.Errorf("the requested address %.100q is no IP address: write one for each family, separated by a comma", word)
		case !slices.Contains(familiesOf(service), familyOf(a)):
			return nil, fmt.Errorf("the requested address %s is %s, which the Service's ipFamilies lack", a, familyOf(a))
		case slices.ContainsFunc(all, func(other netip.Addr) bool { return familyOf(other) == familyOf(a) }):
			return nil, fmt.Errorf("two %s addresses are requested: write one for each family", familyOf(a))
		}
		all = append(all, a)
	}
	return all, nil
}

func isSeparator(r rune) bool { return strings.ContainsRune(", \t\r\n", r) }

// Shown returns the addresses in a Service's status.
func Shown(service *corev1.Service) (all []netip.Addr) {
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		if a, err := netip.ParseAddr(ingress.IP); err == nil {
			all = append(all, a)
		}
	}
	return all
}

// Ingress returns the status that shows a Service's addresses. They have ipMode Proxy, since kube-proxy would otherwise let
// pods bypass the load balancer and its PROXY header. But an address of an earlier load balancer keeps its entry if there is
// no such header: MetalLB still announces it during the move, and its traffic needs kube-proxy's rules for that address.
func Ingress(service *corev1.Service, addresses []netip.Addr) (all []corev1.LoadBalancerIngress) {
	shown := service.Status.LoadBalancer.Ingress
	for _, a := range addresses {
		entry := corev1.LoadBalancerIngress{IP: a.String(), IPMode: new(corev1.LoadBalancerIPModeProxy)}
		if at := slices.IndexFunc(shown, func(one corev1.LoadBalancerIngress) bool { return one.IP == entry.IP }); at >= 0 && service.Annotations[ProxyAnnotation] == "" {
			entry = shown[at]
		}
		all = append(all, entry)
	}
	return all
}

func namespaceOf(key string) string {
	namespace, _, _ := strings.Cut(key, "/")
	return namespace
}
