package filter

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestOf(t *testing.T) {
	type request = pharosv1.LogsRequest
	for want, r := range map[string]*request{
		"500-599":                    {Status: "5XX"},
		"502-502":                    {Status: "502"},
		"errors true":                {Status: "error"},
		"192.0.2.7/32":               {Client: "::ffff:192.0.2.7"},
		"192.0.2.0/24":               {Client: "::ffff:192.0.2.0/120"},
		"fe80::1/128":                {Client: "fe80::1%eth0"},
		"web cart app a1":            {Route: "web/cart", Pool: "app", Server: "app/a1"},
		`status "50x" is invalid`:    {Status: "50x"},
		`"192.0.2.7:80" is invalid`:  {Client: "192.0.2.7:80"},
		"it must be 1 to 10000":      {Limit: 10001},
		"NAME or LISTENER/NAME":      {Route: "web/"},
		`is not in the pool "db"`:    {Pool: "db", Server: "app/a1"},
		"must be earlier than until": {Since: &timestamppb.Timestamp{Seconds: 2}, Until: &timestamppb.Timestamp{Seconds: 1}},
	} {
		f, err := Of(r)
		got := fmt.Sprintf("%d-%d errors %v %s %s %s %s %s", f.MinStatus, f.MaxStatus, f.Errors, f.Client, f.Listener, f.Route, f.Pool, f.Server)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%v: got %s, want %s", r, got, want)
		}
	}
}
