package api

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/security"
)

// follow begins to watch over HTTP, and returns a function that waits for the next event.
func (b *browser) follow(t *testing.T, query string) func() string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), "GET", b.base+"/v1/watch"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header = b.header
	response, err := b.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = response.Body.Close() })
	if response.StatusCode != http.StatusOK {
		t.Fatalf("watch: %s", response.Status)
	}
	lines := bufio.NewScanner(response.Body)
	return func() string {
		t.Helper()
		if !lines.Scan() {
			return "end"
		}
		var e struct {
			Kind, Name, Before, State, By, Comment string
			Version, Revision                      uint64
		}
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(fmt.Sprint(e.Kind, " ", e.Name, " ", e.Before, " > ", e.State, " ", e.By, " ", e.Comment, " v", e.Version, " r", e.Revision)), " ")
	}
}

func serverStatus(state string) *pharosv1.NodeStatusResponse {
	return &pharosv1.NodeStatusResponse{
		Name:  "n1",
		Pools: []*pharosv1.PoolStatus{{Name: "web", Servers: []*pharosv1.ServerStatus{{Name: "b1", State: state}}}},
		Vips:  []*pharosv1.VIPStatus{{Name: "web", Arp: &pharosv1.ARPStatus{Holder: map[string]string{"HEALTHY": "n1", "UNHEALTHY": "n2"}[state]}}},
	}
}

func TestWatchTellsEachChange(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.members["n1"].node.report(serverStatus("HEALTHY"))
	admin := h.with(t, h.issue(t, "ci", "admin"), "n1")
	next := admin.follow(t, "")
	var answer struct{ Revision uint64 }
	change := func(want string, do func()) {
		t.Helper()
		do()
		if got := next(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	change("config > token ci first v1 r1", func() { admin.read(t, "PUT", "/v1/config?comment=first", document, &answer) })
	change("operation > token ci v1 r2", func() { admin.read(t, "POST", "/v1/servers/web/b1:drain", "", &answer) })
	change("server web/b1 HEALTHY > UNHEALTHY v1 r2", func() { h.members["n1"].node.report(serverStatus("UNHEALTHY")) })
	if got := next(); got != "vip web held by n1 > held by n2 v1 r2" {
		t.Errorf("got %q", got)
	}
	change("member n2 ready > unreachable v1 r2", func() {
		h.gossip.set(peers.Member{Name: "n2", Control: h.members["n2"].address, Build: compat.OwnBuild()})
		h.members["n1"].node.report(serverStatus("UNHEALTHY"))
	})

	// Whoever was away gets what the cluster has agreed on meanwhile.
	again := admin.follow(t, "?after_revision=1&kinds=operation&kinds=config")
	if got := again(); got != "operation > token ci v1 r2" {
		t.Errorf("got %q", got)
	}
	admin.refused(t, http.StatusNotFound, "did you mean", "GET", "/v1/watch?kinds=servers", "")

	// A token that was revoked gets no more.
	revoker := h.certified(t, "admin", "n1")
	revoker.read(t, "DELETE", "/v1/tokens/ci", "", &answer)
	revoker.read(t, "PUT", "/v1/config", weighted(4), &answer)
	if got := next(); got != "end" {
		t.Errorf("a revoked token got %q", got)
	}
}

func TestARevokedTokenLosesItsWatchAlthoughItsNameIsUsedAgain(t *testing.T) {
	h := newTestCluster(t)
	next := h.with(t, h.issue(t, "ci", "view"), "n1").follow(t, "")
	client := h.client(t, "n1", "n1")
	if _, err := client.RevokeAPIToken(t.Context(), &pharosv1.RevokeAPITokenRequest{Name: "ci"}); err != nil {
		t.Fatal(err)
	}
	h.issue(t, "ci", "view")
	mustApply(t, client, apply(document))
	if got := next(); got != "end" {
		t.Errorf("a revoked token got %q", got)
	}
}

const manyServers = 5000

// manyIn returns the status of a node whose many servers all have one state.
func manyIn(state string) *pharosv1.NodeStatusResponse {
	pool := &pharosv1.PoolStatus{Name: "web"}
	for i := range manyServers {
		pool.Servers = append(pool.Servers, &pharosv1.ServerStatus{Name: fmt.Sprint("s", i), State: state})
	}
	return &pharosv1.NodeStatusResponse{Name: "n1", Pools: []*pharosv1.PoolStatus{pool}}
}

// heldStream is a stream of events without a buffer: Send waits until the test takes the event.
type heldStream struct {
	grpc.ServerStream
	ctx    context.Context
	begun  chan struct{}
	events chan *pharosv1.Event
	ended  chan error
}

func (s heldStream) Context() context.Context { return s.ctx }

func (s heldStream) SendHeader(metadata.MD) error {
	close(s.begun)
	return nil
}

func (s heldStream) Send(e *pharosv1.Event) error {
	select {
	case s.events <- e:
		return nil
	case <-s.ctx.Done():
		return s.ctx.Err()
	}
}

// take reads a number of events. It returns the error of the call if that ends before.
func (s heldStream) take(events int) error {
	for range events {
		select {
		case <-s.events:
		case err := <-s.ended:
			return err
		}
	}
	return nil
}

func TestOnlyACallerThatDoesNotReadIsTooSlow(t *testing.T) {
	h := newTestCluster(t)
	n1 := h.members["n1"]
	watch := func(kinds ...string) heldStream {
		s := heldStream{ctx: security.WithCaller(t.Context(), security.Caller{Name: "n1"}), begun: make(chan struct{}), events: make(chan *pharosv1.Event), ended: make(chan error, 1)}
		go func() { s.ended <- n1.server.Watch(&pharosv1.WatchRequest{Kinds: kinds}, s) }()
		<-s.begun
		return s
	}
	quick, behind, filtering, stuck := watch(), watch(), watch("config"), watch()
	const changes = 1<<16/manyServers + 4 // more events than a node keeps for a caller
	for i := range changes {
		n1.node.report(manyIn([]string{"HEALTHY", "UNHEALTHY"}[i%2]))
		if err := quick.take(manyServers); err != nil {
			t.Fatalf("a caller that reads at once was ended in change %d: %v", i, err)
		}
		if i >= 2 {
			if err := behind.take(manyServers); err != nil {
				t.Fatalf("a caller that is two changes behind was ended: %v", err)
			}
		}
	}
	mustApply(t, h.client(t, "n1", "n1"), apply(document))
	if err := filtering.take(1); err != nil {
		t.Errorf("a caller that wants no events of servers was ended: %v", err)
	}
	if err := stuck.take(changes * manyServers); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a caller that did not read got %v", err)
	}
}

func TestWatchByCommand(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	mustApply(t, client, apply(document))
	mustApply(t, client, apply(weighted(3)))
	enough := fmt.Errorf("enough")
	var versions []uint64
	err := client.Events(t.Context(), new(uint64(0)), nil, func(*uint64) {}, func(e *pharosv1.Event) error {
		if versions = append(versions, e.GetVersion()); len(versions) == 2 {
			return enough
		}
		return nil
	})
	if err != enough || !slices.Equal(versions, []uint64{1, 2}) {
		t.Errorf("%v, %v", versions, err)
	}
	// The node stops: the caller is told, and the node does not wait for it.
	ended := make(chan error, 1)
	begun := make(chan struct{})
	go func() {
		ended <- client.Events(t.Context(), new(uint64(1)), nil, func(*uint64) {}, func(*pharosv1.Event) error { close(begun); return nil })
	}()
	<-begun
	h.members["n1"].stop()
	failed(t, <-ended, codes.Unavailable)
}

func TestListsComeInPages(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	var servers strings.Builder
	for i := range 5 {
		fmt.Fprintf(&servers, "      - {name: s%d, address: \"10.0.0.%d:80\"}\n", i, i+1)
	}
	mustApply(t, client, apply(document+servers.String()))
	for i := range 4 {
		mustApply(t, client, apply(strings.Replace(document, "weight: 1", fmt.Sprintf("weight: %d", i+2), 1)+servers.String()))
	}
	var names []string
	var sizes []int
	page := &pharosv1.ListServersRequest{PageSize: 4}
	for more := true; more; more = page.GetPageToken() != "" {
		answer, err := client.ListServers(t.Context(), page)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, listing.Names(answer.GetServers(), (*pharosv1.Server).GetName)...)
		sizes = append(sizes, len(answer.GetServers()))
		page.PageToken = answer.GetNextPageToken()
	}
	if !slices.Equal(names, []string{"b1", "s0", "s1", "s2", "s3", "s4"}) || !slices.Equal(sizes, []int{4, 2}) {
		t.Errorf("%v in pages of %v", names, sizes)
	}
	var versions []uint64
	past := &pharosv1.HistoryRequest{PageSize: 2}
	for more := true; more; more = past.GetPageToken() != "" {
		answer, err := client.History(t.Context(), past)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range answer.GetRecords() {
			versions = append(versions, r.GetVersion())
		}
		past.PageToken = answer.GetNextPageToken()
	}
	if !slices.Equal(versions, []uint64{5, 4, 3, 2, 1}) {
		t.Errorf("the history has %v", versions)
	}
	h.members["n1"].node.mu.Lock()
	h.members["n1"].node.routing = &pharosv1.NodeRoutingResponse{Node: "n1", Announcements: []*pharosv1.Announcement{{Vip: "a"}, {Vip: "b"}, {Vip: "c"}, {Vip: "d"}, {Vip: "e"}, {Vip: "f"}, {Vip: "g"}}}
	h.members["n1"].node.mu.Unlock()
	var vips []string
	routes := &pharosv1.RoutingRequest{PageSize: 2}
	for more := true; more; more = routes.GetPageToken() != "" {
		answer, err := client.Routing(t.Context(), routes)
		if err != nil {
			t.Fatal(err)
		}
		vips = append(vips, strings.Join(listing.Names(answer.GetNodes()[0].GetAnnouncements(), (*pharosv1.Announcement).GetVip), "+"))
		routes.PageToken = answer.GetNextPageToken()
	}
	if !slices.Equal(vips, []string{"a+b", "c+d", "e+f", "g"}) {
		t.Errorf("the pages of announcements are %v", vips)
	}
	if own, err := h.members["n1"].server.NodeRouting(t.Context(), routes); err != nil || len(own.GetAnnouncements()) > 4 {
		t.Errorf("for a page of two, a node sends %d announcements (%v)", len(own.GetAnnouncements()), err)
	}
	_, err := client.ListServers(t.Context(), &pharosv1.ListServersRequest{PageSize: 1, PageToken: "web/gone"})
	failed(t, err, codes.InvalidArgument, "begin with the first page")
	_, err = client.History(t.Context(), &pharosv1.HistoryRequest{PageSize: -1})
	failed(t, err, codes.InvalidArgument, "0 or more")
}
