package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// These are the bodies of bodyCases, besides contentPath. The servers send all of them as text/plain.
const (
	smallJSON = "/page/json-2k"
	largeJSON = "/page/json-256k"
	largeHTML = "/page/html-256k"
	hugeFile  = "/page/file-16m"
)

// bodyCases returns the cases in which the proxies compress, change, cache or serve bodies.
func bodyCases() []benchCase {
	get := func(path string, headers ...string) wrk {
		w := wrk{port: httpPort, path: path, connections: 16, headers: headers}
		if path == contentPath || path == smallJSON {
			w.connections = 64
		}
		return w
	}
	unique := func(path string) wrk { w := get(path); w.script = "unique.lua"; return w }
	const gzip, br, zstd = "Accept-Encoding: gzip", "Accept-Encoding: br", "Accept-Encoding: zstd, gzip"
	all := []benchCase{
		{name: "http-gzip", load: get(contentPath, gzip), configure: compressed},
		{name: "http-gzip-json-2k", load: get(smallJSON, gzip), configure: compressed},
		{name: "http-gzip-json-256k", load: get(largeJSON, gzip), configure: compressed},
		{name: "http-gzip-html-256k", load: get(largeHTML, gzip), configure: compressed},
		{name: "http-brotli-2k", load: get(smallJSON, br), configure: withBrotli, prepare: needBrotli, only: withoutHAProxy},
		{name: "http-brotli-256k", load: wrk{port: httpPort, path: largeHTML, connections: 4, headers: []string{br}}, configure: withBrotli, prepare: needBrotli, only: withoutHAProxy},
		// No peer supports zstd, so they answer with gzip.
		{name: "http-zstd-2k", load: get(smallJSON, zstd), configure: compressed},
		{name: "http-zstd-256k", load: get(largeHTML, zstd), configure: compressed},
		{name: "http-replace", load: get(contentPath), configure: replacing, only: withoutHAProxy},
		{name: "http-replace-256k", load: get(largeHTML), configure: replacing, only: withoutHAProxy},
		{name: "http-cache", load: get(contentPath), configure: cached},
		{name: "http-cache-256k", load: get(largeHTML), configure: cached},
		// nginx writes a file for each miss, so it is not the better peer.
		{name: "http-cache-miss", load: unique(smallJSON), configure: cached, only: withoutNginx},
		{name: "http-cache-miss-256k", load: unique(largeHTML), configure: cached, only: withoutNginx},
		{name: "http-files", load: get(contentPath), configure: fromDisk, only: withoutHAProxy},
		{name: "http-files-256k", load: get(largeHTML), configure: fromDisk, only: withoutHAProxy},
		{name: "http-files-16m", load: wrk{port: httpPort, path: hugeFile, connections: 2}, configure: fromDisk, only: withoutHAProxy},
		{name: "http-files-range-4k", load: get(hugeFile, "Range: bytes=5000000-5004095"), configure: fromDisk, only: withoutHAProxy},
		{name: "http-files-range-1m", load: get(hugeFile, "Range: bytes=5000000-6048575"), configure: fromDisk, only: withoutHAProxy},
	}
	for i := range all {
		all[i].unit, all[i].cores = "requests", 2
		if all[i].prepare == nil {
			all[i].prepare = writeBodies
		}
	}
	return all
}

// uniqueQueries is a script for wrk that gives each request another query.
const uniqueQueries = `local n = 0
local prefix = wrk.path .. "?" .. os.time() .. tostring({}):sub(8) .. "-"
function request() n = n + 1; return wrk.format(nil, prefix .. n) end
`

// writeBodies writes the bodies, which are the same each time.
func writeBodies(_ context.Context, b *box) error {
	random := rand.New(rand.NewPCG(2, 2))
	words := make([]string, 2000)
	for i := range words {
		for range 2 + random.IntN(8) {
			words[i] += string("eeeettaaooiinnsshrdlcumwfgypbvk"[random.IntN(31)])
		}
	}
	frequency := rand.NewZipf(random, 1.1, 2, uint64(len(words)-1)) // as in natural languages
	word := func() string { return words[frequency.Uint64()] }
	var html, json strings.Builder
	for html.Len() < 256<<10 {
		fmt.Fprintf(&html, "<div class=\"card\">\n  <h2><a href=\"/items/%d\">%s %s</a></h2>\n  <p>", random.IntN(100_000), word(), word())
		for range 10 + random.IntN(40) {
			html.WriteString(word() + " ")
		}
		html.WriteString("</p>\n</div>\n")
	}
	for i := 0; json.Len() < 256<<10; i++ {
		fmt.Fprintf(&json, `{"id":%d,"key":"%016x","name":"%s %s","active":%t,"price":%.2f,"tags":[%q,%q]}`+"\n",
			i, random.Uint64(), word(), word(), i%3 == 0, random.Float64()*100, word(), word())
	}
	var errs []error
	for name, text := range map[string]string{
		"www" + smallJSON: json.String()[:2<<10], "www" + largeJSON: json.String(), "www" + largeHTML: html.String(),
		"www" + hugeFile: strings.Repeat("x", 16<<20), "unique.lua": uniqueQueries,
	} {
		errs = append(errs, os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o644)) // Pharos reads files as the user nobody.
	}
	return errors.Join(errs...)
}

// compressed compresses each response. HAProxy has only one level, and nginx uses its default, which is its fastest.
func compressed(*box) (s settings) {
	s.pharos.routes = "      - {name: page, path: /page, pool: p0, compress: {encodings: [zstd, br, gzip]}}\n"
	s.haproxy.frontend = "  compression algo gzip\n  compression type text/plain\n"
	s.nginx.server = "    gzip on; gzip_types text/plain; gzip_proxied any;\n"
	return s
}

const brotliModule = "/usr/lib/nginx/modules/ngx_http_brotli_filter_module.so"

func needBrotli(ctx context.Context, b *box) error {
	if _, err := os.Stat(b.o.Peers + brotliModule); err != nil {
		return fmt.Errorf("nginx needs the Debian package libnginx-mod-http-brotli-filter (remove bin/peers, and make it again): %w", err)
	}
	return writeBodies(ctx, b)
}

// withBrotli gives nginx the level whose output is closest in size to that of Pharos.
func withBrotli(b *box) settings {
	s := compressed(b)
	s.nginx.main = "load_module " + b.o.Peers + brotliModule + ";\n"
	s.nginx.server = "    brotli on; brotli_comp_level 5; brotli_types text/plain;\n"
	return s
}

// replacing changes all links of a page, and looks for a text that it does not have. nginx always ignores case.
func replacing(*box) (s settings) {
	s.pharos.routes = "      - {name: page, path: /page, pool: p0, rewrite: {response_body: {types: [text/plain], replace: [" +
		`{from: 'href="/items/', to: 'href="/shop/items/', ignore_case: true}, {from: 'http://internal.example', to: 'https://example.com', ignore_case: true}]}}}` + "\n"
	s.nginx.server = `    sub_filter_types text/plain; sub_filter_once off; sub_filter 'href="/items/' 'href="/shop/items/'; sub_filter 'http://internal.example' 'https://example.com';` + "\n"
	return s
}

// cached caches responses in memory or, in nginx, in files that stay there.
func cached(b *box) (s settings) {
	s.pharos.routes = "      - {name: page, path: /page, pool: p0, cache: {}}\n"
	s.haproxy.sections = "cache c\n  total-max-size 64\n  max-object-size 4194304\n  max-age 600\n"
	s.haproxy.backend = "  http-request cache-use c\n  http-response cache-store c\n"
	s.nginx.http = fmt.Sprintf("  proxy_cache_path %s/cache keys_zone=c:10m;\n", b.dir)
	s.nginx.server = "    proxy_cache c; sendfile on;\n"
	return s
}

// fromDisk serves files of the proxy's own, without a server.
func fromDisk(b *box) (s settings) {
	s.pharos.routes = fmt.Sprintf("      - {name: page, path: /page, files: {root: %s/www/page}}\n", b.dir)
	s.nginx.http = "  open_file_cache max=10;\n"
	s.nginx.server = fmt.Sprintf("    location /page/ { root %s/www; sendfile on; tcp_nopush on; }\n", b.dir)
	return s
}
