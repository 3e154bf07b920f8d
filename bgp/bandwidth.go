package bgp

import (
	"math"

	api "github.com/osrg/gobgp/v3/api"
)

// linkBandwidth returns the Link Bandwidth Extended Community (RFC 10005): a two-octet ASN, and bytes per second
// as a float. It is the transitive form, for which an FRR leaf tells its spines the sum of its nodes' bandwidths.
func linkBandwidth(asn uint32, bitsPerSecond uint64) *api.TwoOctetAsSpecificExtended {
	const subType, asTrans = 0x04, 23456
	if asn > math.MaxUint16 {
		asn = asTrans // RFC 6793 9
	}
	return &api.TwoOctetAsSpecificExtended{IsTransitive: true, SubType: subType, Asn: asn, LocalAdmin: math.Float32bits(float32(bitsPerSecond) / 8)}
}
