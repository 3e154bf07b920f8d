package plan

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/advice"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/database"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/policy"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
)

// Refusals returns the reasons why a node would refuse to run a configuration, whatever
// addresses the node has. They come from the parts that would have to run it. Refusals does
// not check certificates whose keys are sealed.
func Refusals(c config.Config) diag.FieldErrors {
	return withGaps(append(refusalsOf(c, proxy.Config.FieldErrors), plainKeyRefusals(c, fsm.State{})...), c, fsm.Desired{})
}

// EarlyRefusals returns Refusals for the document of a configuration. It begins at once on another CPU, while
// the caller writes the document and reads it again. If it finds a fault, the document itself is checked.
func EarlyRefusals(cfg config.Config) config.Refusals {
	if runtime.GOMAXPROCS(0) == 1 {
		return Refusals
	}
	runs := sync.OnceValue(func() bool {
		filled := cfg.WithDefaults()
		return len(filled.Validate()) == 0 && len(Refusals(filled)) == 0
	})
	go runs()
	return func(read config.Config) diag.FieldErrors {
		if runs() {
			return nil
		}
		return Refusals(read)
	}
}

// ClusterRefusals does the same as Refusals for a cluster that runs. It also checks the sealed secrets, and the
// configuration with the addresses of the known nodes.
func ClusterRefusals(c config.Config, state fsm.State, known []nodefile.Config, open credential.Opener, check proxyCheck) diag.FieldErrors {
	c, err := openForCheck(c, open)
	if err != nil {
		return diag.FieldErrors{{Message: err.Error()}}
	}
	return withGaps(append(refusalsOf(c, check, known...), plainKeyRefusals(c, state)...), c, state.Desired)
}

// refusalsOf does the same as Refusals, and also checks the configuration with the addresses
// of known nodes.
func refusalsOf(c config.Config, check proxyCheck, known ...nodefile.Config) diag.FieldErrors {
	return slices.Concat(proxyRefusals(c, check), kernelRefusals(c), portRefusals(c, known), bfdRefusals(c), bgpRefusals(c, known), registryRefusals(c))
}

// proxyCheck returns the reasons why the proxy would refuse a configuration.
type proxyCheck func(proxy.Config) []*policy.FieldError

func proxyRefusals(c config.Config, check proxyCheck) (faults diag.FieldErrors) {
	pc := ProxyConfig(c)
	for i, cert := range c.Certificates {
		if cert.Sealed() || cert.Files != nil {
			pc.Certificates[i].Chain, pc.Certificates[i].Key = standIn()
		}
	}
	pc.CookieKeys = []sticky.Key{{1}} // any key will do for this check
	for _, f := range check(pc) {
		path := portOf.ReplaceAllString(inDocument.Replace(f.Field), ".port")
		var pool, k int
		if _, err := fmt.Sscanf(path, "pools[%d].servers[%d]", &pool, &k); err == nil && k >= len(c.Pools[pool].Servers) { // see AllServers
			path = strings.Replace(path, fmt.Sprintf("servers[%d]", k), fmt.Sprintf("servers_by_dns[%d]", k-len(c.Pools[pool].Servers)), 1)
		}
		faults = append(faults, diag.FieldError{Path: path, Message: inDocument.Replace(f.Reason)})
	}
	return faults
}

// The proxy reports faults with its own field names. These convert them to the names in the
// configuration document. In the proxy, a listener's port is part of each of its addresses.
var (
	inDocument = strings.NewReplacer("rules[", "routes[")
	portOf     = regexp.MustCompile(`\.addresses\[\d+\]$`)
)

// openForCheck decrypts the secrets that refusalsOf needs. A sealed connection string stays sealed: it was checked when
// it was applied, and one that an earlier release accepted must not block other changes or a rollback.
func openForCheck(c config.Config, open credential.Opener) (config.Config, error) {
	return c.MapKeys(func(purpose, secret string) (string, error) {
		if !strings.HasPrefix(secret, credential.SealedPrefix) || purpose == config.RegistryPurpose {
			return secret, nil // Secrets of a new document are not sealed yet.
		}
		return open(purpose, secret)
	})
}

// standIn creates a certificate for listeners whose own certificate has a sealed key.
var standIn = sync.OnceValues(func() (chain, key []byte) {
	private, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // never fails, nor does the rest
	of := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"sealed.invalid"}, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	der, _ := x509.CreateCertificate(rand.Reader, of, of, private.Public(), private)
	keyDER, _ := x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
})

// registryRefusals checks the connection string of the registry's database.
func registryRefusals(c config.Config) diag.FieldErrors {
	if c.Registry == nil || strings.HasPrefix(string(c.Registry.Postgres), credential.SealedPrefix) {
		return nil
	}
	if reason := database.Fault(string(c.Registry.Postgres)); reason != "" {
		return diag.FieldErrors{{Path: "registry.postgres", Message: reason}}
	}
	return nil
}

// bfdRefusals checks the timing of all BFD sessions.
func bfdRefusals(c config.Config) (faults diag.FieldErrors) {
	for i, n := range c.Neighbors {
		if b := bfdConfig(n); b != nil {
			if err := b.Validate(); err != nil {
				field, problem, _ := strings.Cut(err.Error(), ": ")
				faults = append(faults, diag.FieldError{Path: fmt.Sprintf("neighbors[%d].bfd.%s", i, field), Message: problem})
			}
		}
	}
	return faults
}

// bgpRefusals checks the configuration with the BGP speakers of all nodes whose next hops are
// known: the known nodes, and those for which the configuration sets next_hops.
func bgpRefusals(c config.Config, known []nodefile.Config) (faults diag.FieldErrors) {
	asked := map[string]bool{}
	for _, node := range known {
		asked[node.Name] = true
		faults = append(faults, speakerRefusals(c, node)...)
	}
	for _, n := range c.Neighbors {
		for _, name := range slices.Sorted(maps.Keys(n.NextHops)) {
			if !asked[name] {
				asked[name] = true
				faults = append(faults, speakerRefusals(c, nodefile.Config{Name: name})...)
			}
		}
	}
	return faults
}

func speakerRefusals(c config.Config, node nodefile.Config) (faults diag.FieldErrors) {
	state, err := BGPState(c, node, func(string) bool { return true })
	if err == nil {
		err = state.Validate()
	}
	var invalid *bgp.InvalidStateError
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &invalid):
		return diag.FieldErrors{{Path: "neighbors", Message: err.Error()}}
	}
	for _, f := range invalid.FieldErrors {
		i := slices.IndexFunc(c.Neighbors, func(n config.Neighbor) bool { return n.Name == f.Neighbor })
		fault := diag.FieldError{Path: fmt.Sprintf("neighbors[%d].next_hops.%s", i, node.Name), Message: f.Problem}
		if !slices.Contains(faults, fault) { // each VIP has the same next hop
			faults = append(faults, fault)
		}
	}
	return faults
}

// withGaps adds the settings that would go off silently. It spares those of the stored configuration, which an earlier release
// has accepted, so that it can still be changed.
func withGaps(faults diag.FieldErrors, c config.Config, stored fsm.Desired) diag.FieldErrors {
	if len(faults) > 0 { // The proxy reports routes that can never match, and the conditions of others may be invalid.
		return faults
	}
	spared := sync.OnceValue(func() map[string]bool {
		all := map[string]bool{}
		for _, gap := range inherit.Gaps(written(stored)) {
			all[gap.ID] = true
		}
		return all
	})
	for _, gap := range inherit.Gaps(c) {
		if !spared()[gap.ID] {
			faults.Add(gap.FieldError)
		}
	}
	return faults
}

// plainKeyRefusals refuses token keys by plain HTTP without allow_http. It spares addresses that the cluster has stored in
// this form, so that a configuration of an earlier release can still be changed, and rolled back to.
func plainKeyRefusals(c config.Config, state fsm.State) diag.FieldErrors {
	present := sync.OnceValue(func() map[string]bool { return addPlainKeys(map[string]bool{}, state.Snapshot.Config) })
	earlier := sync.OnceValue(func() map[string]bool {
		all, config := map[string]bool{}, state.Snapshot.Config
		for _, version := range slices.Backward(state.History) {
			if undo := version.Undo; undo != nil {
				var err error
				if config, err = (*undo).Apply(config); err != nil {
					break // Nobody can roll back to it either.
				}
				addPlainKeys(all, config)
			}
		}
		return all
	})
	return advice.PlainKeyErrors(c, func(address string) bool { return present()[address] || earlier()[address] })
}

func addPlainKeys(to map[string]bool, c config.Config) map[string]bool {
	for _, address := range advice.PlainKeys(c) {
		to[address] = true
	}
	return to
}
