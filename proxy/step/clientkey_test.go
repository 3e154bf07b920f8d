package step

import (
	"net/netip"
	"testing"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

func TestWhichRequestsShareALimit(t *testing.T) {
	via := func(values ...string) *asked {
		r := &asked{}
		for _, v := range values {
			r.fields = append(r.fields, http1.Field{Name: []byte("X-Forwarded-for"), Value: []byte(v)})
		}
		return r
	}
	to := func(target string) *asked { return &asked{target: target} }
	forwarded := shed.ClientConfig{Key: shed.ByHeaderAddress, Name: "X-Forwarded-For"}
	exempting, onlyNamed := forwarded, forwarded
	exempting.Exempt, onlyNamed.OnlyNamed = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}, true
	query := shed.ClientConfig{Key: shed.ByQuery, Name: "key"}
	for _, tt := range []struct {
		name          string
		config        shed.ClientConfig
		first, second *asked
		share         bool
	}{
		{"two addresses", forwarded, via("203.0.113.1"), via("203.0.113.2"), false},
		{"invented addresses before the last one", forwarded, via("1.1.1.1, 203.0.113.1"), via("2.2.2.2,203.0.113.1"), true},
		{"an invented field before the last one", forwarded, via("1.1.1.1", "203.0.113.1"), via("203.0.113.1"), true},
		{"two ports", forwarded, via("203.0.113.1:1000"), via("::ffff:203.0.113.1"), true},
		{"one network of IPv6", forwarded, via("2001:db8::1"), via("[2001:DB8::2]:80"), true},
		{"texts that are no addresses", forwarded, via("unknown"), via("1.1.1.1,"), true},
		{"those are not counted on demand", onlyNamed, via("unknown"), via(), false},
		{"the address of a client that sends no field", forwarded, via("192.0.2.1"), via(), false},
		{"a field exempts nobody", exempting, via("10.0.0.1"), via("10.0.0.1"), true},
		{"two parameters", query, to("/?key=a"), to("/?key=b"), false},
		{"two spellings", query, to("/x?key=a"), to("/y?other=1&key=%61"), true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.config.Rate, tt.config.Burst, tt.config.PrefixV6 = 1, 1, 64
			l := &ClientRate{Clients: shed.NewClientLimiter(tt.config, shed.NewSeed())}
			if got := l.Request(tt.first).Refusal; got.Status != 0 {
				t.Fatalf("the first request is refused: %+v", got)
			}
			if got := l.Request(tt.second).Refusal.Status == 429; got != tt.share {
				t.Errorf("the second request is refused: %t, want %t", got, tt.share)
			}
		})
	}
}
