package configtest

import (
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"pgregory.net/rapid"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Generator generates any valid configuration, also with unusual names. Single values follow
// the tags of the fields. Afterwards, the values are corrected that must agree with each other.
func Generator() *rapid.Generator[config.Config] {
	return rapid.Custom(func(t *rapid.T) config.Config {
		g := &generator{T: t}
		var c config.Config
		for i, name := range g.names(0, 2, "certificates") {
			cert := Certificates()[i]
			cert.Name = name
			switch rapid.IntRange(0, 3).Draw(t, "source") {
			case 0:
				cert.Key = credential.SealedPrefix + "c2VhbGVk"
			case 1:
				cert = config.Certificate{Name: name, ACME: g.acme()}
			case 2:
				cert = config.Certificate{Name: name, Files: &config.CertificateFiles{Chain: g.text("file")}}
				if g.bool("key") {
					cert.Files.Key = g.text("file")
				} else if g.bool("directory") {
					cert.Files = &config.CertificateFiles{Directory: g.text("file")}
				}
			}
			c.Certificates = append(c.Certificates, cert)
			g.certificates = append(g.certificates, name)
		}
		addresses := rapid.SliceOfNDistinct(genAddress(), 3, 6, rapid.ID[netip.Addr]).Draw(t, "addresses")
		for i, name := range g.names(0, 3, "vips") {
			v := g.vip()
			v.Name, v.Addresses = name, addresses[i:i+1]
			c.VIPs = append(c.VIPs, v)
		}
		for i, name := range g.names(0, 3, "neighbors") {
			c.Neighbors = append(c.Neighbors, g.neighbor(name, addresses[i]))
		}
		for i := range c.VIPs {
			g.announce(&c.VIPs[i], c.Neighbors)
		}
		if len(c.VIPs) > 1 && g.bool("has a group") {
			g.group(&c.VIPs[0], &c.VIPs[1])
		}
		least := 10000
		for i, name := range g.names(0, 4, "pools") {
			p := g.pool(i%2 == 0)
			p.Name = name
			g.pools = append(g.pools, name)
			if i%2 == 0 {
				g.plain = append(g.plain, name)
			}
			least = min(least, len(p.Servers))
			c.Pools = append(c.Pools, p)
		}
		for i := range c.VIPs {
			c.VIPs[i].MinHealthy = min(c.VIPs[i].MinHealthy, least)
		}
		if rapid.Bool().Draw(t, "history") {
			h := drawRecord[config.History](g)
			c.History = &h
		}
		if rapid.Bool().Draw(t, "steering") {
			c.Steering = g.steering()
		}
		g.discover(&c)
		g.weigh(&c)
		if rapid.Bool().Draw(t, "registry") || slices.ContainsFunc(c.Pools, func(p config.Pool) bool { return p.Source() != "" }) {
			r := drawRecord[config.Registry](g)
			if slices.ContainsFunc(c.Pools, func(p config.Pool) bool { return p.Source() != "" }) {
				r.Mode = config.RegistrySource
			}
			if r.Mode == config.RegistryMirror {
				r.MaxRemoval = nil
			}
			c.Registry = &r
		}
		if rapid.Bool().Draw(t, "access log") {
			c.AccessLog = g.accessLog()
		}
		if rapid.Bool().Draw(t, "tracing") {
			c.Tracing = g.tracing()
		}
		g.traced = c.Tracing != nil
		if len(c.VIPs) == 0 || len(c.Pools) == 0 {
			return c
		}
		for i, name := range g.names(0, 3, "listeners") {
			c.Listeners = append(c.Listeners, g.listener(name, rapid.SampledFrom(c.VIPs).Draw(t, "vip").Name, uint16(80+i)))
		}
		repairForwarding(&c)
		repairUses(&c)
		repairOthers(&c)
		addGatewayPool(&c, least)
		if g.bool("has an owner") {
			g.addOwner(&c)
		}
		if g.bool("has Kubernetes") {
			g.addKubernetes(&c)
		}
		return c
	})
}

// generator draws the parts of a Config.
type generator struct {
	*rapid.T
	protocol     config.Protocol
	certificates []string
	pools        []string // all
	plain        []string // those that any listener can use
	traced       bool     // there is a collector of traces
	shown        bool     // clients of the listener show certificates
}

func (g *generator) names(low, high int, label string) []string {
	return rapid.SliceOfNDistinct(genName(), low, high, rapid.ID[string]).Draw(g.T, label)
}

func genName() *rapid.Generator[string] {
	return rapid.OneOf(
		rapid.StringMatching(`[a-z0-9][a-z0-9_.-]{0,62}`),
		rapid.SampledFrom([]string{"true", "no", "null", "on", "y", "1", "1.5", "0x1f", "010", "1e3", "1_0", "n-", "a.", "2026-11-22", "12.30"}),
	)
}

func genAddress() *rapid.Generator[netip.Addr] {
	return rapid.Custom(func(t *rapid.T) netip.Addr {
		n := rapid.Uint16().Draw(t, "address")
		if rapid.Bool().Draw(t, "ipv6") {
			return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 14: byte(n >> 8), 15: byte(n)})
		}
		return netip.AddrFrom4([4]byte{10, 1, byte(n >> 8), byte(n)})
	})
}

func (g *generator) bool(label string) bool { return rapid.Bool().Draw(g.T, label) }

// fill draws the fields of a struct that are required, and some others.
func (g *generator) fill(v reflect.Value) {
	fields := schema.Of(v.Type()).Fields
	for i := range fields {
		f := &fields[i]
		if len(f.Protocols) > 0 && !slices.Contains(f.Protocols, string(g.protocol)) {
			continue
		}
		if f.Ref == "vips" || f.Ref == "owners" || f.Ref == "listeners" || f.Key == "services" || f.Ref == "certificates" && len(g.certificates) == 0 {
			continue
		}
		if f.Required || f.Filled || g.bool("has "+f.Key) {
			g.value(v.Field(f.Index), f)
		}
	}
}

func drawRecord[T any](g *generator) T {
	var v T
	g.fill(reflect.ValueOf(&v).Elem())
	return v
}

func (g *generator) value(v reflect.Value, f *schema.Field) {
	t := v.Type()
	switch {
	case t == reflect.TypeFor[netip.Addr]():
		v.Set(reflect.ValueOf(genAddress().Draw(g.T, f.Key)))
	case f.Statuses:
		all := rapid.SliceOfNDistinct(rapid.IntRange(200, 599), 1, 9, rapid.ID[int]).Draw(g.T, f.Key)
		if g.bool("sorted") {
			slices.Sort(all)
		}
		v.Set(reflect.ValueOf(all))
	case t == reflect.TypeFor[netip.Prefix]():
		a := genAddress().Draw(g.T, f.Key)
		v.Set(reflect.ValueOf(netip.PrefixFrom(a, rapid.IntRange(1, a.BitLen()).Draw(g.T, "bits")).Masked()))
	case t == reflect.TypeFor[config.Endpoint]() && f.Format == "name_server":
		v.SetString(genAddress().Draw(g.T, f.Key).String())
	case t == reflect.TypeFor[config.Endpoint]() && f.Format == "name_server_host":
		v.SetString(g.text("host") + ".example:53")
	case t == reflect.TypeFor[config.Endpoint](): // drawn with the pool
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		g.value(v.Elem(), f)
	case t.Kind() == reflect.Slice:
		g.list(v, f)
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for i := range rapid.IntRange(1, 3).Draw(g.T, f.Key) {
			key := fmt.Sprintf("%s-%d", rapid.SampledFrom([]string{"X-A", "yes", "X_b", "e.f", "!"}).Draw(g.T, "name"), i)
			v.SetMapIndex(reflect.ValueOf(key), reflect.ValueOf(g.text("header_value")).Convert(t.Elem()))
		}
	case !schema.IsScalar(t):
		g.fill(v)
	case t.Kind() == reflect.Bool:
		v.SetBool(g.bool(f.Key))
	case t.Kind() == reflect.String:
		v.SetString(g.word(f))
	default:
		g.number(v, f)
	}
}

func (g *generator) list(v reflect.Value, f *schema.Field) {
	seen := map[any]bool{}
	for range rapid.IntRange(1, 3).Draw(g.T, f.Key) {
		e := reflect.New(v.Type().Elem()).Elem()
		g.value(e, f)
		if schema.IsScalar(e.Type()) {
			if seen[e.Interface()] {
				continue
			}
			seen[e.Interface()] = true
		}
		v.Set(reflect.Append(v, e))
	}
}

func (g *generator) word(f *schema.Field) string {
	switch {
	case len(f.Words) > 0:
		return rapid.SampledFrom(f.Words).Draw(g.T, f.Key)
	case f.Ref == "certificates":
		return rapid.SampledFrom(g.certificates).Draw(g.T, f.Key)
	case f.Ref == "pools" && g.protocol.HTTP():
		return rapid.SampledFrom(g.pools).Draw(g.T, f.Key)
	case f.Ref == "pools":
		return rapid.SampledFrom(g.plain).Draw(g.T, f.Key)
	case f.Format == "name":
		return genName().Draw(g.T, f.Key)
	case f.Format != "":
		return g.text(f.Format)
	}
	return g.text(f.Key)
}

// text draws text of a format, or for a key that has none.
func (g *generator) text(format string) string {
	patterns := map[string]string{
		"sign_in": `/login(\?next=\$\{path\})?`, "otlp": `https?://[a-z]{1,9}(:4318)?(/[a-z]{1,5})?`,
		"alpn": `[!-~]{1,9}`, "rows": `[a-zé /:.]{1,9}`, "postgres": `host=[a-z]{1,9}`, "table": `([a-z_]{1,5}\.)?([a-z][a-z0-9]{0,9}|"[a-z -]{1,5}")`, "file": `/[a-z]{1,9}(/[a-z_. -]{0,5}[a-z])?`,
		"token": "[!#$%&'*+.^_`|~0-9A-Za-z-]{1,12}", "header": `[X!~][_A-Za-z0-9]{1,6}`,
		"host": `[a-z0-9]{1,5}(\.[a-z]([a-z0-9-]{0,3}[a-z0-9])?){0,2}`, "method": `[A-Z_]{1,4}[0-9]`,
		"path": `/([!"$&->@-~]|%2f){0,9}(\?[!"$-~]{0,9})?`, "route_path": `/([!"$&-.0-:<=>@A-Z\[\]^_a-z{|}~]|%20){1,9}z`, "redirect_path": `/([!"&->@-~]|%2f){0,9}`,
		"cookie_path": `/[!-"$-:<-~]{0,9}`, "grpc_service": `([a-zA-Z.]{1,9})?`, "media_type": `[a-z]{1,5}/[a-z+.-]{1,5}(; charset=utf-8)?`,
		"command": `[a-z][ -.0-~é]{0,9}`, "send": `[ -~é	\r\n]{1,9}`, "hex": "([0-9a-fA-F]{2}){1,4}", "send_hex": "([0-9a-fA-F]{2} ?){1,4}", "expect_hex": "([0-9a-fA-F]{2} ?){1,4}",
		"root": `/[a-z ]{1,9}`, "interface": `(eth|br-|bond0\.)[0-9]{1,3}`, "header_value": `([!-~]([ -~é	]{0,9}[!-~é])?)?`, "regexp": `[a-z\\./-]{0,5}([.*+]|\([a-z]*\)|[a-z]\{2,3\}|\[\^"#: \])`,
		"fingerprint": `([0-9a-f]{2}:){31}[0-9a-f]{2}|[0-9A-F]{64}`, "client_crl": `-----BEGIN X509 CRL-----\n[a-z]{4}\n-----END X509 CRL-----\n`,
		"public_keys": regexp.QuoteMeta(PublicKey()),
		"tsig_name":   `[a-z]{1,5}(_[a-z]{1,3})?\.?`, "hmac": `([A-Za-z0-9_-]{4}){1,9}`, "secret": `([A-Za-z0-9+/]{4}){1,9}`,
		"waf_rule": `9[0-9]{5}`, "waf_text": `[a-z_/*\[\]]{1,9}`, "rules": `SecMarker [a-z]{1,9}\n`,
		"directory": `/[a-z /]{0,9}`, "cgi_variable": `[A-Z_]{1,9}`, "parameters": `[ -~é\n]{0,9}`,
		"from": `[ -~é\n]{1,9}`, "to": `[ -~é\n]{0,9}`,
		"http_url": `https?://[a-z]{1,9}(:8080)?/[a-z]{0,5}`, "htpasswd": `[a-zé ]{0,9}[a-z]:\$2y\$05\$[./A-Za-z0-9]{53}`,
	}
	switch format {
	case "password":
		return g.text("token")
	case "email":
		return g.text("host") + "@" + g.text("host")
	case "https_url":
		return "https" + strings.TrimPrefix(strings.TrimPrefix(g.text("http_url"), "https"), "http")
	case "acme_domain", "server_host":
		return g.text("host") + ".example"
	case "certificates":
		return rapid.SampledFrom(Certificates()).Draw(g.T, format).Chain
	case "cipher":
		return rapid.SampledFrom([]string{"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"}).Draw(g.T, format)
	case "route_host", "server_name":
		return rapid.SampledFrom([]string{"", "*.", "x."}).Draw(g.T, "wildcard") + g.text("host") + ".example"
	case "host_field":
		return rapid.SampledFrom([]string{g.text("host"), "a:8080", "a_b", "[2001:db8::1]", "[2001:db8::1]:80", "10.0.0.1:1"}).Draw(g.T, format)
	case "name": // the name in a condition, which has no format, since a query parameter can have any name
		return rapid.StringMatching(patterns["token"]).Draw(g.T, format)
	case "value", "text", "equals":
		return rapid.StringMatching(`[!-~]([ -~é]{0,9}[!-~])?`).Draw(g.T, format)
	case "body":
		return rapid.OneOf(
			rapid.StringMatching(`([!-~ ]{1,9}\n){1,4}([a-z]{1,5})?`), rapid.StringMatching(`[ -~é☃𝄞	\n\r]{0,20}`),
			rapid.SampledFrom([]string{"a\nb", "# a\n# b\n", "- a\n- b", "a: b\nc: d\n", "---\n...\n", "\n\n", "a\n\nb\n", " a\nb\n", "a\n b\n", "|\n>\n", "\"a\n'b", "%a\n@b\n"}),
		).Draw(g.T, format)
	}
	pattern, ok := patterns[format]
	if !ok {
		panic("no text of format " + format)
	}
	s := rapid.StringMatching(pattern).Draw(g.T, format)
	if format == "regexp" {
		if _, err := new(formats.Regexps).Groups(s); err != nil {
			return "a+"
		}
	}
	if format == "route_path" {
		return strings.NewReplacer("/./", "/", "/../", "/").Replace(s)
	}
	return s
}

func (g *generator) number(v reflect.Value, f *schema.Field) {
	if len(f.Words) > 0 {
		v.SetInt(int64(schema.Magnitude(rapid.SampledFrom(f.Words).Draw(g.T, f.Key))))
		return
	}
	low, high := f.Bounds.Low, f.Bounds.High
	if f.Bounds.Off != "" && g.bool("off") {
		low, high = schema.Magnitude(f.Bounds.Off), schema.Magnitude(f.Bounds.Off)
	}
	switch {
	case v.CanFloat():
		n := rapid.IntRange(int(low*1000), int(high*1000)).Draw(g.T, f.Key)
		if f.Bounds.Open && low == f.Bounds.Low && float64(n) == low*1000 {
			n++
		}
		v.SetFloat(float64(n) / 1000)
	case v.CanUint():
		v.SetUint(rapid.Uint64Range(uint64(low), uint64(high)).Draw(g.T, f.Key))
	default:
		unit := int64(1)
		if f.Whole {
			unit = int64(time.Second)
		}
		v.SetInt(rapid.Int64Range(int64(low)/unit, int64(high)/unit).Draw(g.T, f.Key) * unit)
	}
}
