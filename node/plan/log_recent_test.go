package plan

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/recent"
)

func TestRecentRequestsLackThePersonalDataThatTheLogOmits(t *testing.T) {
	for _, tt := range []struct {
		log  *config.AccessLog
		want string
	}{
		{nil, "192.0.2.7|ann|shop.example|/cart?key=1|curl"},
		{&config.AccessLog{Add: map[string]string{"n": "${node}"}}, "192.0.2.7|ann|shop.example|/cart?key=1|curl"},
		{&config.AccessLog{Format: config.LogCombined}, "192.0.2.7|ann||/cart?key=1|curl"},
		{&config.AccessLog{Format: "${status} ${host} ${path} ${query.page} ${header.Referer}"}, "invalid IP||shop.example|/cart|"},
		{&config.AccessLog{Fields: []config.LogField{"time", "status"}}, "invalid IP||||"},
		{&config.AccessLog{Fields: []config.LogField{"none"}, Add: map[string]string{"a": "${client.address}", "b": "${path}?${query}"}}, "192.0.2.7|||/cart?key=1|"},
	} {
		log, _ := accesslog.Open("", accesslog.Limits{})
		log.Recent = recent.New(1 << 20)
		log.Buffer().Add(&accesslog.Record{
			At: time.Now(), Client: netip.MustParseAddrPort("192.0.2.7:1"), User: "ann", Host: []byte("shop.example"), Target: []byte("/cart?key=1"), Agent: []byte("curl"),
			Format: lineOf(tt.log).format,
		})
		e := log.Recent.Search(recent.Query{Limit: 1}).Entries[0]
		if got := fmt.Sprintf("%s|%s|%s|%s|%s", e.Client.Addr(), e.User, e.Host, e.Target, e.Agent); got != tt.want {
			t.Errorf("%+v: got %s, want %s", tt.log, got, tt.want)
		}
	}
}
