package formation

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cluster/textfile"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/privileges"
)

const (
	minSecret = 16 // bytes
	maxSecret = 64 << 10
	maxPeers  = 64
)

// Input has the settings as a user gives them: by flags, the environment or the node file.
type Input struct {
	Peers         []string
	SecretFile    string
	ConfigFile    string
	Name          string   // default: the host name
	Address       string   // default: the peer address that this machine has
	NodeAddresses []string // default: see nodefile.OwnAddresses
}

// Environment returns the settings that the environment has.
func Environment() Input {
	list := func(name string) []string { return words(os.Getenv(name)) }
	return Input{
		Peers: list("PHAROS_PEERS"), SecretFile: os.Getenv("PHAROS_SECRET_FILE"), ConfigFile: os.Getenv("PHAROS_CONFIG_FILE"),
		Name: os.Getenv("PHAROS_NAME"), Address: os.Getenv("PHAROS_ADDRESS"), NodeAddresses: list("PHAROS_NODE_ADDRESS"),
	}
}

func words(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// Or returns in, with the settings of other in place of those that it lacks. The name and the address get their usual spelling.
func (in Input) Or(other Input) Input {
	if len(in.Peers) == 0 {
		in.Peers = other.Peers
	}
	if len(in.NodeAddresses) == 0 {
		in.NodeAddresses = other.NodeAddresses
	}
	in.SecretFile, in.ConfigFile = cmp.Or(in.SecretFile, other.SecretFile), cmp.Or(in.ConfigFile, other.ConfigFile)
	in.Name = strings.ToLower(cmp.Or(in.Name, other.Name))
	in.Address = formats.BareAddress(cmp.Or(in.Address, other.Address))
	return in
}

// Forms reports whether in asks to form a cluster.
func (in Input) Forms() bool { return len(in.Peers) > 0 || in.SecretFile != "" || in.ConfigFile != "" }

// Settings are the checked Input, with the contents of its files.
type Settings struct {
	Name          string           `json:"name"`
	Address       netip.AddrPort   `json:"address"`
	NodeAddresses []netip.Addr     `json:"node_addresses,omitempty"`
	Peers         []netip.AddrPort `json:"peers"` // sorted, with Address
	Secret        []byte           `json:"secret"`
	Document      Document         `json:"document,omitzero"`
	// Run is random for each run of "pharos init", so that the service starts again even with the same settings.
	Run string `json:"run,omitempty"`
}

// missingError names something that a machine which is still starting may get later.
type missingError struct {
	what string
	err  error
}

func (e *missingError) Error() string { return e.err.Error() }

// Read checks in, and reads its files. A node file in dir provides the settings that in lacks, and must not contradict it.
func (in Input) Read(dir string) (Settings, error) {
	given := in
	file, err := nodefile.Load(dir)
	hasFile := err == nil
	if hasFile {
		in = in.Or(Input{Peers: words(List(PeersOf(file))), SecretFile: file.SecretFile, ConfigFile: file.ConfigFile, Name: file.Name, Address: file.Address})
	} else if !errors.Is(err, nodefile.ErrNoNode) {
		return Settings{}, err
	}
	s, err := in.node()
	if err != nil {
		return Settings{}, err
	}
	if own, _ := netip.ParseAddrPort(file.Address); hasFile && (s.Name != file.Name || s.Address != own || !slices.Equal(s.Peers, PeersOf(file))) {
		return Settings{}, fmt.Errorf("%s has the name %s, the address %s and the peers %s, which differ from those that were given: correct or remove that file",
			filepath.Join(dir, nodefile.FileName), file.Name, file.Address, List(PeersOf(file)))
	}
	return in.withFiles(s, given)
}

// ReadAlone is Read for a node that replaces the one in its directory, so the node file does not count.
func (in Input) ReadAlone() (Settings, error) {
	s, err := in.node()
	if err != nil {
		return Settings{}, err
	}
	return in.withFiles(s, in)
}

// withFiles adds the secret and the document to s. given has the files that the caller, and not the node file, has named.
func (in Input) withFiles(s Settings, given Input) (_ Settings, err error) {
	if len(s.Peers) > 1 || in.SecretFile != "" {
		read := func() ([]byte, error) { return readSecret(in.SecretFile) }
		if s.Secret, err = privileges.AsCallerIf(given.SecretFile != "", read); err != nil {
			return Settings{}, err
		}
	}
	if in.ConfigFile != "" {
		s.Document.File = in.ConfigFile
		read := func() ([]byte, error) { return readFile("the configuration", in.ConfigFile, yamldoc.MaxDocument) }
		s.Document.Text, err = privileges.AsCallerIf(given.ConfigFile != "", read)
	}
	return s, err
}

// node returns the Settings that need no file.
func (in Input) node() (s Settings, err error) {
	if s.Peers, err = ParsePeers(in.Peers); err != nil {
		return s, err
	}
	if s.Address, err = ownAddress(in.Address, s.Peers); err != nil {
		return s, err
	}
	if s.Name = in.Name; s.Name == "" {
		if s.Name, err = nodefile.HostName(); err != nil {
			return s, fmt.Errorf("%w: give the node a name with --name or PHAROS_NAME", err)
		}
	}
	for _, text := range in.NodeAddresses {
		a, err := netip.ParseAddr(formats.BareAddress(text))
		if err != nil {
			return s, fmt.Errorf("the node address %q is not an IP address", text)
		}
		s.NodeAddresses = append(s.NodeAddresses, a)
	}
	if err := s.nodeFile().Validate(); err != nil {
		return s, fmt.Errorf("the node cannot be created: %w", err)
	}
	return s, nil
}

// ParsePeers returns the control addresses in a list, sorted.
func ParsePeers(list []string) ([]netip.AddrPort, error) {
	list = words(strings.Join(list, ","))
	if len(list) == 0 || len(list) > maxPeers {
		return nil, fmt.Errorf("there are %d peers: list the addresses of 1 to %d nodes, this one included, in --peers or PHAROS_PEERS", len(list), maxPeers)
	}
	var peers []netip.AddrPort
	for _, text := range list {
		peer, err := nodefile.ParseHostPort(nodefile.WithControlPort(text))
		if err != nil || peer.Addr().IsMulticast() || peer.Addr().Is6() && peer.Addr().IsLinkLocalUnicast() {
			return nil, fmt.Errorf("the peer %q is invalid: it must be an IP address that the other nodes can reach, "+
				"with an optional port, and without a prefix length", text)
		}
		if slices.Contains(peers, peer) { // A template that repeats the own address would make each machine a cluster.
			return nil, fmt.Errorf("the peer %s is listed twice: list each node once", text)
		}
		peers = append(peers, peer)
	}
	slices.SortFunc(peers, netip.AddrPort.Compare)
	return peers, nil
}

// PeersOf returns the peers of a valid node file, with the node itself.
func PeersOf(file nodefile.Config) []netip.AddrPort {
	var peers []netip.AddrPort
	for _, address := range append([]string{file.Address}, file.Peers...) {
		peer, _ := netip.ParseAddrPort(address)
		peers = append(peers, peer)
	}
	slices.SortFunc(peers, netip.AddrPort.Compare)
	return slices.Compact(peers)
}

// ownAddress returns the peer that has the given address or, without one, the peer whose address this machine has.
func ownAddress(given string, peers []netip.AddrPort) (netip.AddrPort, error) {
	var isOwn func(netip.AddrPort) bool
	if ip, err := netip.ParseAddr(given); err == nil {
		isOwn = func(p netip.AddrPort) bool { return p.Addr() == ip }
	} else if given != "" {
		own, _ := netip.ParseAddrPort(nodefile.WithControlPort(given))
		isOwn = func(p netip.AddrPort) bool { return p == own }
	} else {
		// Binding would not tell, since load balancers often have net.ipv4.ip_nonlocal_bind.
		local, err := net.InterfaceAddrs()
		if err != nil {
			return netip.AddrPort{}, fmt.Errorf("read the addresses of this machine: %w", err)
		}
		isOwn = func(p netip.AddrPort) bool {
			return slices.ContainsFunc(local, func(a net.Addr) bool { return strings.HasPrefix(a.String(), p.Addr().String()+"/") })
		}
	}
	own := slices.DeleteFunc(slices.Clone(peers), func(p netip.AddrPort) bool { return !isOwn(p) })
	switch {
	case len(own) == 1:
		return own[0], nil
	case len(own) > 1:
		return netip.AddrPort{}, fmt.Errorf("the peers %s are all on this machine: choose one with --address or PHAROS_ADDRESS", List(own))
	case given != "":
		return netip.AddrPort{}, fmt.Errorf("this node's address %s is not among the peers %s: list all nodes, this one included", given, List(peers))
	}
	return netip.AddrPort{}, &missingError{
		"this machine to have one of the addresses " + List(peers),
		fmt.Errorf("this machine has none of the addresses %s: list all nodes, this one included", List(peers)),
	}
}

func readSecret(file string) ([]byte, error) {
	const create = `create one with "openssl rand -hex 32", and copy it to all nodes`
	if file == "" {
		return nil, errors.New("the peers need a shared secret in the file that --secret-file or PHAROS_SECRET_FILE names: " + create)
	}
	data, err := readFile("the secret", file, maxSecret)
	if err != nil {
		return nil, err
	}
	secret := bytes.TrimSpace(bytes.ReplaceAll(textfile.Decode(data), []byte("\r\n"), []byte("\n")))
	if len(secret) < minSecret {
		return nil, fmt.Errorf("the secret in %s has %d bytes, and needs at least %d: %s", file, len(secret), minSecret, create)
	}
	return secret, nil
}

func readFile(what, file string, limit int64) ([]byte, error) {
	data, err := boundedfile.ReadFile(file, limit)
	if err == nil && len(data) == 0 {
		err = fmt.Errorf("%s is empty", file)
	} else if !errors.Is(err, fs.ErrNotExist) && err != nil {
		return nil, fmt.Errorf("read %s: %w", what, err)
	}
	if err != nil {
		return nil, &missingError{what + " in " + file, fmt.Errorf("read %s: %w", what, err)}
	}
	return data, nil
}

// nodeFile returns the node file of a node that has none yet.
func (s Settings) nodeFile() nodefile.Config {
	c := nodefile.Config{Name: s.Name, Address: s.Address.String(), Addresses: s.NodeAddresses}
	if len(c.Addresses) == 0 {
		c.Addresses = nodefile.OwnAddresses(s.Address.Addr())
	}
	for _, peer := range s.others() {
		c.Peers = append(c.Peers, peer.String())
	}
	return c.WithDefaults()
}

func (s Settings) others() []netip.AddrPort {
	return slices.DeleteFunc(slices.Clone(s.Peers), func(p netip.AddrPort) bool { return p == s.Address })
}

func (s Settings) founder() netip.AddrPort { return s.Peers[0] }

// List returns addresses as a user types them: separated by commas, and without the default port.
func List(peers []netip.AddrPort) string {
	texts := make([]string, len(peers))
	for i, p := range peers {
		if texts[i] = p.String(); p.Port() == nodefile.DefaultControlPort {
			texts[i] = p.Addr().String()
		}
	}
	return strings.Join(texts, ",")
}
