package api

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/transport"
)

// randomDocument returns a document of 12 MB that does not compress, like one with images or keys.
func randomDocument() string {
	var b strings.Builder
	b.WriteString("vips: [{name: web, addresses: [198.51.100.1]}]\npools: [{name: web, servers: [{name: s, address: \"10.0.0.1:80\"}]}]\nlisteners:\n")
	body := make([]byte, 45_000)
	for port := 1; port <= 200; port++ {
		_, _ = rand.Read(body)
		fmt.Fprintf(&b, "  - {name: l%d, vip: web, port: %d, protocol: http, pool: web, error_pages: [{status: [500], body: %q}]}\n", port, port, base64.StdEncoding.EncodeToString(body))
	}
	return b.String()
}

//test:norace
func TestABackupMayBeLargerThanOtherMessages(t *testing.T) {
	const versions = 4
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	for range versions {
		if _, err := client.Apply(t.Context(), apply(randomDocument())); err != nil {
			t.Fatal(err)
		}
	}
	backup, err := client.BackUp(t.Context(), h.members["n1"].dir)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := backup.Write(&file); err != nil {
		t.Fatal(err)
	}
	if file.Len() <= transport.MaxMessage+64<<10 { // The other files take less than that.
		t.Fatalf("the backup has only %d bytes: the test tests nothing", file.Len())
	}
	if read, err := apiclient.ReadBackup(&file); err != nil || read.State.Snapshot.Version != versions {
		t.Errorf("the backup cannot be read with version %d: %v", versions, err)
	}
}
