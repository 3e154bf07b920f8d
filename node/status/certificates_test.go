package status

import (
	"bytes"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy"
)

// The log warns of a certificate from 14 days before it expires, once a day. One that is renewed automatically counts only
// when that should have happened long ago.
func TestTheLogTellsOfCertificatesThatEnd(t *testing.T) {
	var log bytes.Buffer
	logger, told := slog.New(slog.NewTextHandler(&log, nil)), map[string]time.Time{}
	end := time.Date(2027, 1, 15, 0, 0, 0, 0, time.UTC)
	all := []proxy.CertificateStatus{
		{Name: "shop", Names: []string{"shop.example.com"}, NotAfter: end, Notice: math.MaxInt64},
		{Name: "renewed", NotAfter: end, Notice: 10 * 24 * time.Hour},
	}
	for _, row := range []struct {
		before time.Duration
		want   string
	}{
		{14*24*time.Hour + time.Minute, ""},
		{14 * 24 * time.Hour, "shop"},
		{14*24*time.Hour - time.Hour, ""},
		{13 * 24 * time.Hour, "shop"},
		{10 * 24 * time.Hour, "shop renewed"},
	} {
		log.Reset()
		logExpiring(logger, told, all, end.Add(-row.before))
		var names []string
		for line := range strings.Lines(log.String()) {
			if !strings.Contains(line, `level=WARN msg="a certificate expires soon"`) || !strings.Contains(line, "ends=2027-01-15T00:00:00.000Z") {
				t.Errorf("the line is %s", line)
			}
			_, rest, _ := strings.Cut(line, "certificate=")
			names = append(names, strings.Fields(rest)[0])
		}
		if got := strings.Join(names, " "); got != row.want {
			t.Errorf("%s before the end, the log names %q, want %q", row.before, got, row.want)
		}
	}
}

// A message of the API can only have text, and one name that is none would cost the whole status.
func TestTheStatusHasCertificatesWhateverTheirFilesAreCalled(t *testing.T) {
	c := config.Config{Certificates: []config.Certificate{{Name: "sites", Files: &config.CertificateFiles{Directory: "/etc/ssl/sites"}}}}
	all := describeCertificates(c, nil, []proxy.CertificateStatus{{Name: "sites"}, {Name: "sites/m\xfcller.pem"}}, nil)
	if _, err := proto.Marshal(&pharosv1.NodeStatusResponse{Certificates: all}); err != nil || len(all) != 2 {
		t.Errorf("%v: %v", all, err)
	}
}

func TestNamesThatHaveOnlyRSAArePointedOut(t *testing.T) {
	later := time.Now().Add(time.Hour)
	known := []proxy.CertificateStatus{
		{Name: "old", Names: []string{"a.example", "b.example", "*.c.example"}, NotAfter: later, RSA: true},
		{Name: "exact", Names: []string{"a.example", "www.c.example"}, NotAfter: later},
		{Name: "wild", Names: []string{"*.example"}, NotAfter: later},
		{Name: "expired", Names: []string{"a.example"}},
		{Name: "sites", Names: []string{"*.c.example"}, NotAfter: later},
		{Name: "sites/d.pem", Names: []string{"d.example"}, NotAfter: later, RSA: true},
	}
	for _, tt := range []struct {
		name      string
		listeners []string // the certificates of each
		want      string
	}{
		{"no listener uses them", nil, ""},
		{"only ECDSA", []string{"exact wild"}, ""},
		{"only RSA", []string{"old", "old"}, "old: a.example b.example *.c.example;"},
		{"ECDSA for one name", []string{"old exact"}, "old: b.example *.c.example;"},
		{"a wildcard covers one label", []string{"old wild"}, "old: *.c.example;"},
		{"ECDSA has expired", []string{"old expired"}, "old: a.example b.example *.c.example;"},
		{"ECDSA on another listener", []string{"old", "exact"}, "old: a.example b.example *.c.example;"},
		{"a directory", []string{"old sites"}, "old: a.example b.example;sites/d.pem: d.example;"},
	} {
		c := config.Config{Certificates: []config.Certificate{{Name: "old"}, {Name: "exact"}, {Name: "sites", Files: &config.CertificateFiles{Directory: "/etc/ssl/sites"}}}}
		for _, names := range tt.listeners {
			c.Listeners = append(c.Listeners, config.Listener{TLS: &config.ListenerTLS{Certificates: strings.Fields(names)}})
		}
		got := ""
		for _, one := range describeCertificates(c, nil, known, nil) {
			if len(one.RsaOnlyNames) > 0 {
				got += one.Name + ": " + strings.Join(one.RsaOnlyNames, " ") + ";"
			}
		}
		if got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
