package rest

import (
	"fmt"
	"net/http/httptest"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// BenchmarkAThousandServers writes the longest answer that the dashboard asks for every few seconds: 1,000 servers as three
// nodes see them.
func BenchmarkAThousandServers(b *testing.B) {
	answer, at := &pharosv1.ListServersResponse{}, timestamppb.New(time.Unix(1_800_000_000, 123_456_789))
	for i := range 1000 {
		name, address := fmt.Sprintf("server-%03d", i), fmt.Sprintf("10.0.%d.%d", i/250, i%250)
		s := &pharosv1.Server{Id: "afa32799-91ea-8144-9a0b-1c6c176bc745", Pool: "app", Name: name, Address: address, Port: 8080, Weight: 1, ConfiguredWeight: 1, OperatorState: "READY", Created: at}
		for _, node := range []string{"n1", "n2", "n3"} {
			s.Nodes = append(s.Nodes, &pharosv1.ServerOnNode{Node: node, Status: &pharosv1.ServerStatus{
				Name: name, Address: address + ":8080", Weight: 1, Healthy: true, LastCheck: at, LastReason: "ok", InFlight: int64(i % 7), Connections: uint64(1000 * i),
				Id: s.GetId(), State: "HEALTHY", Created: at, EffectiveWeight: 1,
			}})
		}
		answer.Servers = append(answer.Servers, s)
	}
	for _, coding := range []string{"identity", "gzip"} {
		b.Run(coding, func(b *testing.B) {
			r := httptest.NewRequest("GET", "/v1/servers", nil)
			r.Header.Set("Accept-Encoding", coding)
			sent := 0
			for b.Loop() {
				sent = len(compressed(httptest.NewRecorder(), r, encode(answer)))
			}
			b.ReportMetric(float64(sent), "bytes/answer")
		})
	}
}
