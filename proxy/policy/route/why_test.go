package route

import (
	"net/netip"
	"testing"
)

func TestWhyARuleDoesNotMatch(t *testing.T) {
	r := get("api.example.com/v1/users?q=1").with(header("x-beta", "2")).with(from("192.0.2.7"))
	for _, row := range []struct {
		rule Rule
		want string
	}{
		{Rule{}, ""},
		{Rule{Hosts: []string{"*.example.com"}, Path: "/v1", Methods: []string{"GET"}, Query: []Field{{Name: "q"}}}, ""},
		{Rule{Hosts: []string{"a.net", "b.net"}, Path: "/x"}, "the host is not a.net or b.net"},
		{Rule{HostRegex: "b.*"}, "the host does not match b.*"},
		{Rule{Path: "/v2", Methods: []string{"POST"}}, "the path is not below /v2"},
		{Rule{Path: "/v1", PathKind: Exact}, "the path is not /v1"},
		{Rule{Path: "/u/.*", PathKind: Regex}, "the path does not match /u/.*"},
		{Rule{Path: "/v1", Methods: []string{"POST"}}, "the method is not POST"},
		{Rule{Sources: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}, "the client is not in 10.0.0.0/8"},
		{Rule{Headers: []Field{{Name: "X-Beta", Value: "1"}}}, `the header X-Beta is not "1"`},
		{Rule{Headers: []Field{{Name: "X-Beta", Absent: true}}}, "there is a header X-Beta"},
		{Rule{Cookies: []Field{{Name: "beta"}}}, "there is no cookie beta"},
		{Rule{Query: []Field{{Name: "q", Regex: "[a-z]"}}}, "the parameter q does not match [a-z]"},
	} {
		if got := Why(row.rule, Strict, r); got != row.want {
			t.Errorf("%+v: %q, want %q", row.rule, got, row.want)
		}
	}
}
