package large

import (
	"bytes"
	"fmt"
)

// PoolsOfOwner is the number of pools in each document of Owned.
const PoolsOfOwner = 10

// Owner returns the name of an owner of Owned, from 0.
func Owner(i int) string { return fmt.Sprint("team", i) }

// Owned returns the pools of Document as the documents of owners, and the platform's document with their grants. All share
// one HTTPS listener, on which each has a certificate, and a route for each pool.
func Owned(pools int) (platform []byte, parts [][]byte) {
	owners := pools / PoolsOfOwner
	var b bytes.Buffer
	fmt.Fprintf(&b, "vips: [{name: vip0, addresses: [198.18.0.1]}]\nlisteners:\n  - {name: web, vip: vip0, port: 443, protocol: https, "+
		"tls: {certificates: [cert%d]}, routes: [{name: unknown, respond: {status: 404}}]}\n", owners)
	writeCertificates(&b, owners, owners+1)
	b.WriteString("owners:\n")
	for i := range owners {
		fmt.Fprintf(&b, "  - {name: %s, listeners: [web], hosts: [host%d.example.com], networks: [127.1.0.0/16]}\n", Owner(i), i)
		var part bytes.Buffer
		writeCertificates(&part, i, i+1)
		fmt.Fprintf(&part, "listeners:\n  - name: web\n    tls: {certificates: [cert%d]}\n    routes:\n", i)
		from, to := i*PoolsOfOwner, (i+1)*PoolsOfOwner
		for p := from; p < to; p++ {
			fmt.Fprintf(&part, "      - {name: route%d, host: host%d.example.com, path: /service/%[1]d, pool: pool%[1]d}\n", p, i)
		}
		writePools(&part, from, to, 1)
		parts = append(parts, part.Bytes())
	}
	return b.Bytes(), parts
}
