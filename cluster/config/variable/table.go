package variable

import (
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
	"time"
)

// table has all variables, in the order of the configuration reference. In a header, what comes from the request's path or
// query is as the client sent it, percent-encoded.
var table = []Definition{
	{
		Name: ClientAddress, Description: "the client's IP address: 192.0.2.7; behind trusted_sources, the address that they report",
		Read: func(dst []byte, r Request, _ string) []byte { return r.Client().AppendTo(dst) },
	},
	{
		Name: ClientPort, Description: "the client's port: 50312; empty behind trusted_sources",
		Read: func(dst []byte, r Request, _ string) []byte {
			if port := r.ClientPort(); port != 0 {
				return appendNumber(dst, port)
			}
			return dst
		},
	},
	{
		Name: VIPAddress, Description: "the address that the client connected to: 198.51.100.1; behind accept_proxy, the destination in the PROXY header; in a host, an IPv6 address has brackets; empty in the log of tcp, tls and udp",
		Read: func(dst []byte, r Request, _ string) []byte { return r.VIP().AppendTo(dst) },
	},
	{
		Name: "vip.port", Description: "the port that the client connected to: 443; behind accept_proxy, that of the destination in the PROXY header; empty in the log of tcp, tls and udp",
		Read: func(dst []byte, r Request, _ string) []byte { return appendNumber(dst, r.VIPPort()) },
	},
	{
		Name: "method", Description: "the request method: GET",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Method()...) },
	},
	{
		Name: "scheme", Description: "the scheme of the client's URL: http or https; trusted_sources can report it, as well as host and port",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Origin().Scheme()...) },
	},
	{
		Name: Host, Description: "the requested host, in lower case and without the port: www.example.com",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Origin().Host...) },
	},
	{
		Name: "port", Description: "the port in the Host header, or the scheme's standard port: 443",
		Read: func(dst []byte, r Request, _ string) []byte { return r.Origin().AppendPort(dst) },
	},
	{
		Name: Path, Description: "the path, percent-encoded: /a%20b",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Path()...) },
	},
	{Name: NormalizedPath, Description: "the normalized path: /a/b for /a/./b, and with path_normalization: merge_slashes also for //a%2Fb"},
	{Name: DecodedPath, Description: "the decoded path, as path_regex sees it: /a/b for /%61/./b, with spaces in place of control characters other than tabs; use it in `when`, but not in a new path, where it loses its slashes"},
	{
		Name: Query, Description: "the query string, without the question mark: id=42&q=x",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Query()...) },
	},
	{
		Name: Target, Description: "the path and the query as the client sent them: /a%20b?id=42; it has no dot segments once the route is selected; in a new path, it is allowed only after the question mark, where it is percent-encoded: /login?next=${target}",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Target()...) },
	},
	{Name: Parameter, Description: "the first query parameter of that name, as in ${query.id}"},
	{
		Name: Header, Description: "the first request header of that name, as in ${header.User-Agent}",
		Read: func(dst []byte, r Request, name string) []byte {
			value, _ := r.Header(name)
			return append(dst, value...)
		},
	},
	{
		Name: Cookie, Description: "the cookie of that name, as in ${cookie.session}",
		Read: func(dst []byte, r Request, name string) []byte {
			value, _ := r.Cookie(name)
			return append(dst, value...)
		},
	},
	{
		Name: "request.id", Description: "the request ID: 32 hexadecimal digits, new for each request; behind trusted_sources, or with request_id: keep, the incoming X-Request-ID",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.ID()...) },
	},
	{Name: TraceID, Description: "the trace ID that the server gets in traceparent: 32 hexadecimal digits, or empty without a trace"},
	{
		Name: "listener", Description: "the listener's name",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Names().Listener...) },
	},
	{
		Name: Route, Stage: Routed, Description: "the route's name",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Names().Route...) },
	},
	{
		Name: Pool, Stage: PoolChosen, Description: "the pool's name; in request_headers, response_headers and success_headers",
		ReadLater: func(dst []byte, u Upstream) []byte { return append(dst, u.Pool...) },
	},
	{
		Name: Server, Stage: ServerChosen, Description: "the name of the server that responds; in response_headers and success_headers; with @ and the address if it was found by a host name: app@10.0.1.10:8080",
		ReadLater: func(dst []byte, u Upstream) []byte { return append(dst, u.Server...) },
	},
	{
		Name: "server.name", Stage: ServerChosen, Description: "the server's name without the address: app; not in the access log",
		ReadLater: func(dst []byte, u Upstream) []byte {
			name, _, _ := strings.Cut(u.Server, "@")
			return append(dst, name...)
		},
	},
	{
		Name: "server.address", Stage: ServerChosen, Description: "the server's IP address; a dash for a unix socket; not in the access log",
		ReadLater: ofAddress(func(dst []byte, a netip.AddrPort) []byte { return a.Addr().AppendTo(dst) }),
	},
	{
		Name: "server.port", Stage: ServerChosen, Description: "the server's port, with the same exceptions",
		ReadLater: ofAddress(func(dst []byte, a netip.AddrPort) []byte { return appendNumber(dst, a.Port()) }),
	},
	{
		Name: Node, Description: "the name of the node that serves the request",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Names().Node...) },
	},
	{
		Name: "http.version", Description: "the client's HTTP version: HTTP/1.0, HTTP/1.1, HTTP/2.0 or HTTP/3.0",
		Read: func(dst []byte, r Request, _ string) []byte { return append(dst, r.Protocol()...) },
	},
	{
		Name: "tls.version", Description: "the TLS version: TLSv1.3; empty on http",
		Read: ofTLS(func(dst []byte, s *tls.ConnectionState, _ int) []byte {
			return appendNumber(append(dst, "TLSv1."...), s.Version-tls.VersionTLS10)
		}),
	},
	{
		Name: "tls.cipher", Description: "the cipher suite: TLS_AES_128_GCM_SHA256; empty on http",
		Read: ofTLS(func(dst []byte, s *tls.ConnectionState, _ int) []byte {
			return append(dst, tls.CipherSuiteName(s.CipherSuite)...)
		}),
	},
	{
		Name: "certificate.subject", Description: "the subject of the client certificate (mTLS), as OpenSSL writes it by RFC 2253: CN=alice,O=Example; empty without one",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return appendName(dst, c.RawSubject, c.Subject.Names) }),
	},
	{
		Name: "certificate.common_name", Description: "the CN of its subject: alice; the last one if it has several",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return append(dst, c.Subject.CommonName...) }),
	},
	{
		Name: "certificate.first_common_name", Description: "the first CN, which HAProxy reads: Users for /CN=Users/CN=alice",
		Read: ofCertificate(appendFirstCommonName),
	},
	{
		Name: "certificate.fingerprint", Description: "its SHA-256 fingerprint, in 64 hexadecimal digits",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte {
			sum := sha256.Sum256(c.Raw)
			return hex.AppendEncode(dst, sum[:])
		}),
	},
	{
		Name: "certificate.pem", Description: "the certificate in PEM, percent-encoded",
		Read: ofCertificate(appendPEM),
	},
	{
		Name: "certificate.der", Description: "the certificate in DER, as one line of base64",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return base64.StdEncoding.AppendEncode(dst, c.Raw) }),
	},
	{
		Name: "certificate.status", Description: "SUCCESS for a valid certificate, NONE without one, and with ignore_client_errors a text such as FAILED:certificate has expired; empty on http",
		Read: ofTLS(appendCertificateStatus),
	},
	{
		Name: "certificate.error", Description: "0, or OpenSSL's number for an ignored error: 9 not yet valid, 10 expired, 18 self-signed, 21 untrusted otherwise, 23 revoked; also 0 without a certificate",
		Read: ofTLS(func(dst []byte, _ *tls.ConnectionState, failure int) []byte { return appendNumber(dst, failure) }),
	},
	{
		Name: "certificate.used", Description: "1 if the client has sent a certificate, and otherwise 0",
		Read: ofTLS(func(dst []byte, s *tls.ConnectionState, _ int) []byte {
			return appendNumber(dst, min(len(s.PeerCertificates), 1))
		}),
	},
	{
		Name: "certificate.issuer", Description: "its issuer, written like the subject",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return appendName(dst, c.RawIssuer, c.Issuer.Names) }),
	},
	{
		Name: "certificate.subject_slashes", Description: "its subject as HAProxy writes it: /O=Example/CN=alice; a slash within a value is not escaped",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return appendSlashedName(dst, c.Subject.Names) }),
	},
	{
		Name: "certificate.issuer_slashes", Description: "its issuer, likewise",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return appendSlashedName(dst, c.Issuer.Names) }),
	},
	{
		Name: "certificate.serial", Description: "its serial number, in hexadecimal digits: 0A1B",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return fmt.Appendf(dst, "%02X", c.SerialNumber.Bytes()) }),
	},
	{
		Name: "certificate.sha1", Description: "its SHA-1 fingerprint, in 40 hexadecimal digits, for servers that identify clients by it",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return fmt.Appendf(dst, "%x", sha1.Sum(c.Raw)) }),
	},
	{
		Name: "certificate.sha1_upper", Description: "the same with capital letters",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return fmt.Appendf(dst, "%X", sha1.Sum(c.Raw)) }),
	},
	{
		Name: "certificate.not_before", Description: "when it became valid, as nginx writes it: Dec 22 01:02:03 2026 GMT",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return c.NotBefore.UTC().AppendFormat(dst, opensslTime) }),
	},
	{
		Name: "certificate.not_after", Description: "when it expires, likewise",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return c.NotAfter.UTC().AppendFormat(dst, opensslTime) }),
	},
	{
		Name: "certificate.not_before_short", Description: "when it became valid, as HAProxy writes it: 261222010203Z",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return c.NotBefore.UTC().AppendFormat(dst, shortTime) }),
	},
	{
		Name: "certificate.not_after_short", Description: "when it expires, likewise",
		Read: ofCertificate(func(dst []byte, c *x509.Certificate) []byte { return c.NotAfter.UTC().AppendFormat(dst, shortTime) }),
	},
	{
		Name: "server.status", Stage: Responded, Description: "the status that the server sent: 200; empty for a file or a response from the cache; this and the next six work in response_headers, success_headers and log_fields",
		ReadLater: ifAnswered(func(dst []byte, u Upstream) []byte { return appendNumber(dst, u.Status) }),
	},
	{
		Name: "server.seconds", Stage: Responded, Description: "the time from the selection of the last server to its response headers: 0.012; empty like server.status",
		ReadLater: ifAnswered(func(dst []byte, u Upstream) []byte { return appendSeconds(dst, u.Connect+u.Wait) }),
	},
	{
		Name: "server.connect_seconds", Stage: Responded, Description: "the part of that time before the request was sent: 0.001",
		ReadLater: ifAnswered(func(dst []byte, u Upstream) []byte { return appendSeconds(dst, u.Connect) }),
	},
	{
		Name: "server.connect_ms", Stage: Responded, Description: "the same in milliseconds: 1",
		ReadLater: ifAnswered(func(dst []byte, u Upstream) []byte { return appendNumber(dst, u.Connect.Milliseconds()) }),
	},
	{
		Name: "server.wait_ms", Stage: Responded, Description: "the rest of that time, in milliseconds: 11",
		ReadLater: ifAnswered(func(dst []byte, u Upstream) []byte { return appendNumber(dst, u.Wait.Milliseconds()) }),
	},
	{
		Name: "request.seconds", Stage: Responded, Description: "the time from the request headers to the response headers, including queues and retries: 0.013",
		ReadLater: func(dst []byte, u Upstream) []byte { return appendSeconds(dst, u.Total) },
	},
	{Name: ResponseHeader, Stage: Responded, Description: "the first response header of that name, before the route changes it: ${response.ETag}"},
	{Name: Auth, Stage: Authenticated, Description: "the headers of that name in the response of auth.forward, joined by commas; only in its server_headers and sign_in"},
	{
		Name: "date.unix", Description: "when the route matched the request, as Unix time in seconds: 1797901323; empty in the log of tcp, tls and udp",
		Read: func(dst []byte, _ Request, _ string) []byte { return appendNumber(dst, time.Now().Unix()) },
	},
	{
		Name: "date.unix_ms", Description: "the same in milliseconds, as for X-Request-Start: 1797901323456",
		Read: func(dst []byte, _ Request, _ string) []byte { return appendNumber(dst, time.Now().UnixMilli()) },
	},
	{
		Name: "date.decimal", Description: "the same in seconds, with three decimal places: 1797901323.456",
		Read: func(dst []byte, _ Request, _ string) []byte {
			now := time.Now()
			return now.AppendFormat(appendNumber(dst, now.Unix()), ".000")
		},
	},
	{
		Name: "date.iso", Description: "the same in ISO 8601, in the node's time zone: 2026-12-22T01:02:03+00:00",
		Read: func(dst []byte, _ Request, _ string) []byte { return time.Now().AppendFormat(dst, isoTime) },
	},
	{
		Name: "date.http", Description: "the same in the format of the Date header: Tue, 22 Dec 2026 01:02:03 GMT",
		Read: func(dst []byte, _ Request, _ string) []byte { return time.Now().UTC().AppendFormat(dst, httpTime) },
	},
	{Name: HostGroup, Stage: Routed, Description: "a capture group of host_regex, up to ${host.9}"},
	{Name: Group, Stage: Routed, Description: "a capture group of path_regex, up to 9; $1 means the same"},
}
