package step

import (
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
)

// These are the formats in which nginx and HAProxy write the times of a certificate.
const (
	opensslTime = "Jan _2 15:04:05 2006 GMT"
	shortTime   = "060102150405Z"
)

// certificateFaults has OpenSSL's texts for the numbers of Request.CertificateError.
var certificateFaults = map[int]string{
	9: "certificate is not yet valid", 10: "certificate has expired", 18: "self-signed certificate",
	21: "unable to verify the first certificate", 23: "certificate revoked",
}

// appendTLS appends what is known of the client's TLS connection. fault is its Request.CertificateError.
func appendTLS(dst []byte, v Variable, state *tls.ConnectionState, fault int) []byte {
	switch v {
	case CertificateError:
		return strconv.AppendInt(dst, int64(fault), 10)
	case TLSVersion:
		return append(append(dst, "TLSv1."...), byte('0'+state.Version-tls.VersionTLS10))
	case TLSCipher:
		return append(dst, tls.CipherSuiteName(state.CipherSuite)...)
	}
	if len(state.PeerCertificates) == 0 {
		switch v {
		case CertificateStatus:
			return append(dst, "NONE"...)
		case CertificateUsed:
			return append(dst, '0')
		}
		return dst
	}
	shown := state.PeerCertificates[0]
	switch v {
	case Subject:
		return appendName(dst, shown.RawSubject, shown.Subject.Names)
	case Issuer:
		return appendName(dst, shown.RawIssuer, shown.Issuer.Names)
	case SlashedSubject:
		return appendSlashedName(dst, shown.Subject.Names)
	case SlashedIssuer:
		return appendSlashedName(dst, shown.Issuer.Names)
	case CertificateStatus:
		if fault != 0 {
			return append(append(dst, "FAILED:"...), certificateFaults[fault]...)
		}
		return append(dst, "SUCCESS"...)
	case CertificateUsed:
		return append(dst, '1')
	case Serial:
		return fmt.Appendf(dst, "%02X", shown.SerialNumber.Bytes())
	case SHA1:
		return fmt.Appendf(dst, "%x", sha1.Sum(shown.Raw))
	case UpperSHA1:
		return fmt.Appendf(dst, "%X", sha1.Sum(shown.Raw))
	case NotBefore:
		return shown.NotBefore.UTC().AppendFormat(dst, opensslTime)
	case NotAfter:
		return shown.NotAfter.UTC().AppendFormat(dst, opensslTime)
	case ShortNotBefore:
		return shown.NotBefore.UTC().AppendFormat(dst, shortTime)
	case ShortNotAfter:
		return shown.NotAfter.UTC().AppendFormat(dst, shortTime)
	case CommonName:
		return append(dst, shown.Subject.CommonName...)
	case FirstCommonName:
		for _, attribute := range shown.Subject.Names {
			if name, isText := attribute.Value.(string); isText && attribute.Type.Equal([]int{2, 5, 4, 3}) { // RFC 4519 section 2.3
				return append(dst, name...)
			}
		}
		return dst
	case Fingerprint:
		sum := sha256.Sum256(shown.Raw)
		return hex.AppendEncode(dst, sum[:])
	case PEM:
		return appendPEM(dst, shown)
	case DER:
		return base64.StdEncoding.AppendEncode(dst, shown.Raw)
	}
	return dst
}

// appendPEM appends a certificate in PEM, percent-encoded, as nginx's variable
// ssl_client_escaped_cert has it.
func appendPEM(dst []byte, c *x509.Certificate) []byte {
	dst = append(dst, "-----BEGIN%20CERTIFICATE-----%0A"...)
	var line [64]byte
	for rest := c.Raw; len(rest) > 0; {
		n := min(len(rest), 48)
		base64.StdEncoding.Encode(line[:], rest[:n])
		dst = appendEscaped(dst, line[:base64.StdEncoding.EncodedLen(n)], "")
		dst = append(dst, "%0A"...)
		rest = rest[n:]
	}
	return append(dst, "-----END%20CERTIFICATE-----%0A"...)
}
