package node

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// nestedRoutes has a login that nobody passes, since its server refuses connections: the guarded routes answer 503.
const nestedRoutes = `
      - {name: %[1]shelp, %[2]spath: /staff/help, respond: {status: 200, body: help}}
      - {name: %[1]sexport, %[2]spath: /staff/export, respond: {status: 200, body: export}, max_body: 1MiB}
      - {name: %[1]sstaff, %[2]spath: /staff, respond: {status: 200}, auth: {forward: {url: "http://127.0.0.1:1/"}}, limits: [{rate: 1000}]}`

// storeAsBefore commits an owner's document as the previous release does.
func (s *sharedNode) storeAsBefore(owner, document string) {
	s.t.Helper()
	present := s.node.store.State().Snapshot.Config
	part, err := config.Parse("a.yaml", []byte(document))
	if owner != config.Platform {
		part, err = config.ParsePart(nil, "a.yaml", []byte(document), present)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	command := fsm.Command{Note: &fsm.Note{Owner: owner, Keep: 100}, ApplyConfig: &fsm.ApplyConfig{Config: present.With(owner, part)}}
	if result, err := s.node.store.Submit(s.t.Context(), command); err != nil || result.Err() != nil {
		s.t.Fatal(result, err)
	}
}

func TestStoredExceptionsStayUntilADocumentSaysOtherwise(t *testing.T) {
	s := newSharedNode(t)
	platform := fmt.Sprintf(platformOfOwners, fmt.Sprintf(nestedRoutes, "", "host: own.example, "))
	s.storeAsBefore("", platform)
	s.storeAsBefore("shop", "listeners:\n  - name: web\n    routes:"+fmt.Sprintf(nestedRoutes, "shop-", "host: shop.example, "))
	stored := s.node.store.State().Snapshot.Version
	exported := func(owner string) string {
		t.Helper()
		got, err := s.api.Get(t.Context(), &pharosv1.GetRequest{Owner: owner, Document: true})
		if err != nil {
			t.Fatal(err)
		}
		return string(got.GetDocument())
	}
	asStored := map[string]string{"own.example/staff/help": "help", "own.example/staff/export": "503", "shop.example/staff/help": "help"}

	// Neither an export nor an unrelated change keeps the previous release from running the state.
	before := exported("")
	if !strings.Contains(before, "enabled: false") || !strings.Contains(before, "limits: []") {
		t.Errorf("the export lacks the exception:\n%s", before)
	}
	s.apply("", before)
	if version := s.node.store.State().Snapshot.Version; version != stored {
		t.Errorf("the export has made version %d of %d", version, stored)
	}
	s.wants(asStored)
	edit := &pharosv1.SetRequest{
		Path: "listeners.web.routes.help.respond.content_type", Value: new("text/html"), Wait: true,
		WaitTimeout: durationpb.New(patience),
	}
	if _, err := s.api.Set(t.Context(), edit); err != nil {
		t.Fatal(err)
	}
	s.wants(asStored)
	for _, refused := range []*pharosv1.ApplyRequest{
		{Document: []byte(platform), DryRun: true},
		{Document: []byte(platform), Base: new(uint64(1))},
	} {
		if _, err := s.api.Apply(t.Context(), refused); (err == nil) != refused.GetDryRun() {
			t.Errorf("dry run %t: %v", refused.GetDryRun(), err)
		}
	}
	if lacks, err := fsm.LacksState(fsm.Previous(), s.node.store.State()); err != nil || len(lacks) > 0 {
		t.Errorf("the previous release cannot read %v: %v", lacks, err)
	}

	// The same document now means inheritance, but only for its owner.
	base := s.node.store.State().Snapshot.Version
	if _, err := s.api.Apply(t.Context(), &pharosv1.ApplyRequest{
		Document: []byte(platform), Base: &base, Wait: true,
		WaitTimeout: durationpb.New(patience),
	}); err != nil {
		t.Fatal(err)
	}
	inherited := map[string]string{"own.example/staff/help": "503", "shop.example/staff/help": "help"}
	s.wants(inherited)
	if lacks, _ := fsm.LacksState(fsm.Previous(), s.node.store.State()); len(lacks) == 0 {
		t.Error("the previous release would run a state whose plain route it leaves open")
	}
	s.stop()
	s.start()
	s.apply("shop", exported("shop"))
	s.wants(inherited)

	// A version from before means what it did.
	if _, err := s.api.Apply(t.Context(),
		&pharosv1.ApplyRequest{OfVersion: &stored, Wait: true, WaitTimeout: durationpb.New(patience)}); err != nil {
		t.Fatal(err)
	}
	s.wants(asStored)
}

func TestASharedListenerNeedsNoPoolAndAGrantIsNotEmpty(t *testing.T) {
	s := newSharedNode(t)
	s.apply("", "owners: [{name: shop, networks: [127.0.0.1/32]}]")
	s.apply("", `
vips: [{name: web, addresses: [198.51.100.1]}]
owners: [{name: shop, listeners: [web], hosts: [shop.example], networks: [127.0.0.1/32]}]
listeners: [{name: web, vip: web, port: 80, protocol: http}]`)
	s.wants(map[string]string{"shop.example/": "404"})
	s.apply("shop", s.document("shop", "shop", 0))
	s.wants(map[string]string{"shop.example/": "shop", "other.example/": "404"})
}
