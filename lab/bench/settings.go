package bench

import (
	"context"
	"slices"
)

// settings are the lines that a case adds to the configuration that all cases share (proxies.go). Each part is empty, or
// ends with a newline.
type settings struct {
	pharos  pharosSettings
	haproxy haproxySettings
	nginx   nginxSettings
}

// pharosSettings are YAML, with the indentation of their place.
type pharosSettings struct {
	node      string // keys of the node file
	top       string // top-level keys of the document
	listener  string // keys of the HTTP and the HTTPS listener, indented by 4
	https     string // keys of only the HTTPS listener, indented by 4
	tls       string // keys of the HTTPS listener's tls, indented by 6
	routes    string // further routes of both listeners, indented by 6
	listeners string // further listeners on the VIP "bench", indented by 2
	pools     string // further pools, indented by 2
}

type haproxySettings struct {
	global   string
	sections string // further sections, after defaults
	bind     string // options of the HTTPS bind line, without a newline
	frontend string // lines of the frontend of HTTP and HTTPS, before its routes
	backend  string // lines of the backends p0 to p2
}

type nginxSettings struct {
	main   string // lines before events, such as load_module
	http   string
	server string // lines of the server of HTTP and HTTPS
	stream string
}

// settings returns what the case adds for the proxy that runs in b.
func (c benchCase) settings(b *box) settings {
	if c.configure == nil {
		return settings{}
	}
	return c.configure(b)
}

// forCase returns a copy of the box with the certificate, the files and the servers of a case. The caller calls its end,
// also after an error.
func (b *box) forCase(ctx context.Context, c benchCase) (*box, error) {
	own := *b
	own.stop = nil
	if c.installedPeers {
		own.o.Peers = ""
	}
	if err := own.makeTLS(c); err != nil || c.prepare == nil {
		return &own, err
	}
	return &own, c.prepare(ctx, &own)
}

// end stops the servers that were started in this box.
func (b *box) end() {
	for _, stop := range slices.Backward(b.stop) {
		stop()
	}
}

// server starts a program on both cores until the box ends, and waits until it listens at an address.
func (b *box) server(ctx context.Context, name, address, program string, args ...string) error {
	p, err := b.start(name, "0,1", program, args...)
	if err != nil {
		return err
	}
	b.stop = append(b.stop, p.End)
	return p.Listening(ctx, address)
}
