package configcmd

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

func TestAHealthCheckInWords(t *testing.T) {
	service := ""
	for _, tt := range []struct {
		check *config.HealthCheck
		want  string
	}{
		{nil, "none"},
		{&config.HealthCheck{}, "tcp every 2s"},
		{&config.HealthCheck{GRPC: &service}, "grpc every 2s"},
		{&config.HealthCheck{HTTP: "/primary", Port: 8008}, "http /primary on port 8008 every 2s"},
		{&config.HealthCheck{Port: 8008, Address: netip.MustParseAddr("10.0.0.1")}, "tcp at 10.0.0.1 on port 8008 every 2s"},
	} {
		if tt.check != nil {
			tt.check.Interval = 2 * time.Second
		}
		if got := checkWords(tt.check); got != tt.want {
			t.Errorf("%+v is %q, want %q", tt.check, got, tt.want)
		}
	}
}

func TestTablesOfKubernetesHaveOwners(t *testing.T) {
	c := config.Config{
		Kubernetes: []config.Kubernetes{{Name: "prod", Kubeconfig: "/prod"}},
		VIPs:       []config.VIP{{Name: "web"}, {Name: "prod.a", Owner: "kubernetes-prod"}},
	}
	for kind, want := range map[string]string{"kubernetes": "prod\t-\tbgp\tno\tnode_ports\t/prod\tkubernetes-prod\n", "vip": "web\tbgp\t-\t-\nprod.a\tbgp\t-\tkubernetes-prod\n"} {
		var got strings.Builder
		if configTable(&got, kind, config.Snapshot{Config: c.WithDefaults()}); !strings.HasSuffix(got.String(), "\tOWNER\n"+want) {
			t.Errorf("the table of %s is %q", kind, &got)
		}
	}
}
