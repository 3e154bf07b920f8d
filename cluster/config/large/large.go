// Package large writes configuration documents of the size that Pharos is built for, as a client of
// the API sends them. Benchmarks use them to measure how cost grows with a configuration.
package large

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"time"
)

// Pools is the number of pools of the largest installation for which figures are published. Its
// document has 10,000 servers, 10,000 routes, 1,000 certificates, 200 VIPs and 200 neighbors.
const Pools = 1000

// Port is the port of all servers.
const Port = 8080

// Servers is the number of servers in each pool.
const Servers = 10

// each is the number of servers and of routes for each pool. share is the number of pools for
// each VIP and each neighbor.
const (
	each  = Servers
	share = 5
)

// Document returns a valid configuration with the given number of pools, and the other objects
// in proportion. All certificates have the same key, since creating keys takes most of the
// time. The servers are addresses of the loopback interface, so that one process can stand for
// all of them. Node n1 speaks with the neighbors.
func Document(pools int) []byte { return document(pools, share, 1) }

// Dense returns a configuration with the same routes, certificates and servers as Document, but in one listener and one pool.
func Dense(pools int) []byte { return document(pools, pools, pools) }

// document writes a configuration with a number of hosts, of which several may have the same listener or pool.
func document(hosts, perListener, perPool int) []byte {
	var b bytes.Buffer
	groups := (hosts + share - 1) / share
	b.WriteString("vips:\n")
	for i := range groups {
		fmt.Fprintf(&b, "  - {name: vip%d, addresses: [198.18.%d.%d]}\n", i, i/250, i%250+1)
	}
	b.WriteString("neighbors:\n")
	for i := range groups {
		fmt.Fprintf(&b, "  - {name: router%d, address: 127.2.%d.%d, asn: 65000, local_asn: 65010, nodes: [n1]}\n", i, i/250, i%250+1)
	}
	writeCertificates(&b, 0, hosts)
	b.WriteString("listeners:\n")
	for i := 0; i*perListener < hosts; i++ {
		from, to := i*perListener, min(hosts, (i+1)*perListener)
		var mine []string
		for h := from; h < to; h++ {
			mine = append(mine, fmt.Sprintf("cert%d", h))
		}
		fmt.Fprintf(&b, "  - name: web%d\n    vip: vip%d\n    port: 443\n    protocol: https\n    tls: {certificates: [%s]}\n    routes:\n", i, i, strings.Join(mine, ", "))
		for h := from; h < to; h++ {
			for r := range each {
				fmt.Fprintf(&b, "      - {name: route%d-%d, host: host%d.example.com, path: /service/%d, pool: pool%d}\n", h, r, h, r, h/perPool)
			}
		}
	}
	writePools(&b, 0, hosts, perPool)
	return b.Bytes()
}

// writePools writes the servers of a range of hosts.
func writePools(b *bytes.Buffer, from, to, perPool int) {
	b.WriteString("pools:\n")
	for h := from; h < to; h++ {
		if h%perPool == 0 {
			fmt.Fprintf(b, "  - name: pool%d\n    health_check: {http: /healthz, interval: 2s}\n    servers:\n", h/perPool)
		}
		for s := range each {
			fmt.Fprintf(b, "      - {name: s%d, address: %q, weight: 1}\n", h%perPool*each+s, Server(h, s))
		}
	}
}

// Server returns the address and port of a server of a pool. Both count from 0.
func Server(pool, server int) string {
	return fmt.Sprintf("127.1.%d.%d:%d", pool/25, pool%25*each+server+1, Port)
}

// Listener returns the address and port of the last listener in a document with the given number
// of pools.
func Listener(pools int) string {
	last := (pools+share-1)/share - 1
	return fmt.Sprintf("198.18.%d.%d:443", last/250, last%250+1)
}

// WithWeight returns a document of this package in which the first server of the pool in the
// middle has another weight.
func WithWeight(document []byte, pools, weight int) []byte {
	head, rest, _ := bytes.Cut(document, fmt.Appendf(nil, "  - name: pool%d\n", pools/2))
	changed := bytes.Replace(rest, []byte("weight: 1}"), fmt.Appendf(nil, "weight: %d}", weight), 1)
	return append(fmt.Appendf(bytes.Clone(head), "  - name: pool%d\n", pools/2), changed...)
}

// WithPath returns a document of this package in which the first route has another path.
func WithPath(document []byte, path string) []byte {
	return bytes.Replace(document, []byte("path: /service/0,"), []byte("path: "+path+","), 1)
}

func writeCertificates(b *bytes.Buffer, from, to int) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err) // does not happen
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(err) // does not happen
	}
	private := indented(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	b.WriteString("certificates:\n")
	for i := from; i < to; i++ {
		of := &x509.Certificate{
			SerialNumber: big.NewInt(int64(i + 1)), DNSNames: []string{fmt.Sprintf("host%d.example.com", i)},
			NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), BasicConstraintsValid: true,
		}
		der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
		if err != nil {
			panic(err) // does not happen
		}
		chain := indented(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
		fmt.Fprintf(b, "  - name: cert%d\n    chain: |\n%s    key: |\n%s", i, chain, private)
	}
}

// indented returns PEM text as the lines of a literal block.
func indented(text []byte) string {
	return "      " + strings.ReplaceAll(strings.TrimSuffix(string(text), "\n"), "\n", "\n      ") + "\n"
}
