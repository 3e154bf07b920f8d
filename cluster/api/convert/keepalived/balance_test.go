package keepalived

import "testing"

func TestSchedulers(t *testing.T) {
	two := realServer("1 80", "weight 2") + realServer("2 80", "weight 5")
	run(t, []example{
		{name: "rr ignores weights", text: lvs("lb_algo rr;" + two), lacks: []string{"weight: 2", "weight: 5"}},
		{name: "wrr keeps them", text: lvs(two), has: []string{"weight: 2", "weight: 5"}},
		{name: "fo has one server at work", text: lvs("lb_algo fo;" + two), has: []string{"weight: 2, backup: true", "weight: 5}"}},
		{name: "backups have no order", text: lvs("lb_algo fo;" + two + realServer("3 80", "")), lost: []string{"lb_algo"}},
		{name: "ovf is no round robin", text: lvs("lb_algo ovf;" + two), lost: []string{"lb_algo"}},
		{name: "wlc in the kernel", text: lvs("lb_algo wlc;" + two), has: []string{"least_conn", "dataplane: kernel", "count_flows: true"}},
		{name: "wlc without slow start", text: lvs("lb_algo wlc; sorry_server 127.0.0.1 81;" + two), has: []string{"least_conn", "dataplane: user", "slow_start: 0s"}},
		{name: "twos with direct routing", text: lvs("lb_algo twos; lb_kind DR;" + two), lost: []string{"lb_algo"}},
		{name: "connections outlive their node", text: vrrp("lvs_sync_daemon_interface eth0") + lvs("lb_kind DR;"+two)},
		{name: "counted ones do not", text: vrrp("lvs_sync_daemon_interface eth0") + lvs("lb_algo lc; lb_kind DR;"+two), lost: []string{"lvs_sync_daemon_interface"}},
		{name: "nor do those of NAT", text: "global_defs { lvs_sync_daemon eth0 VI_1 };" + lvs(two), lost: []string{"lvs_sync_daemon"}},
		{name: "wlc with direct routing", text: lvs("lb_algo wlc; lb_kind DR;" + two), has: []string{"least_conn", "mode: dsr, count_flows: true"}},
		{name: "wlc with nothing to choose", text: lvs("lb_algo wlc; lb_kind DR; sorry_server 198.51.100.9 80;" + realServer("1 80", "") + realServer("2 80", "weight 0")), has: []string{"mode: dsr"}},
		{name: "wlc behind persistence", text: lvs("lb_algo wlc; lb_kind DR; persistence_timeout 30;" + two), has: []string{"balance: source_hash"}},
		{name: "the defaults are wlc and UDP", text: "virtual_server 192.0.2.1 53 {;" + two + "}", has: []string{"least_conn", "protocol: udp"}},
		{name: "a server for each datagram", text: lvs("protocol UDP; ops;" + two), lost: []string{"ops"}},
		{name: "a server for each network", text: lvs("persistence_timeout; persistence_granularity 255.255.0.0;" + two), lost: []string{"persistence_granularity"}},
		{name: "a quorum is a weight", text: vrrp("") + lvs("quorum 6;"+two), has: []string{"min_healthy: 2"}},
	})
}

func TestServers(t *testing.T) {
	run(t, []example{
		{name: "a limit of connections", text: lvs(realServer("1 80", "uthreshold 40")), has: []string{"max_requests: 40", "dataplane: kernel"}},
		{name: "a limit with direct routing", text: lvs("lb_kind DR;" + realServer("1 80", "uthreshold 40")), lost: []string{"uthreshold"}},
		{name: "a way of forwarding of its own", text: lvs(realServer("1 80", "lvs_method DR")), lost: []string{"lvs_method"}},
		{name: "on the node itself", text: lvs("sorry_server 127.0.0.1 8080;" + realServer("1 80", "")), has: []string{"dataplane: user"}},
		{name: "on the node with direct routing", text: lvs("lb_kind DR; sorry_server 127.0.0.1 80;" + realServer("1 80", "")), has: []string{"mode: dsr", "127.0.0.1:80"}},
		{name: "on the node with a tunnel", text: lvs("lb_kind TUN; sorry_server 127.0.0.1 80;" + realServer("1 80", "")), lost: []string{"sorry_server"}},
		{
			name: "asked for different hosts",
			text: lvs(realServer("1 80", "virtualhost a.example; HTTP_GET { }") + realServer("2 80", "virtualhost b.example; HTTP_GET { }")),
			lost: []string{"HTTP_GET"},
		},
	})
}
