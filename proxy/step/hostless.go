package step

import "strconv"

// appendVIP appends the VIP in the form of a host. It stands for the host of a request that names none, as HTTP/1.0
// allows (RFC 9112 section 3.3).
func appendVIP(dst []byte, r Request) []byte {
	vip := r.VIP()
	if vip.Is6() {
		return append(vip.AppendTo(append(dst, '[')), ']')
	}
	return vip.AppendTo(dst)
}

// AppendVIPAndPort appends the VIP as a value of Host. It leaves out the usual port of the scheme.
func AppendVIPAndPort(dst []byte, r Request) []byte {
	dst = appendVIP(dst, r)
	if port := r.VIPPort(); port != 0 && (r.Secure() && port != 443 || !r.Secure() && port != 80) {
		dst = strconv.AppendUint(append(dst, ':'), uint64(port), 10)
	}
	return dst
}
