package node

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/security"
)

// scopedCall is a request that a token with an owner may make.
type scopedCall struct {
	call string
	role security.Role
	// request is in JSON. With NAME, NET. or PORT, it is also tried with the objects of the other teams. DOCUMENT is the team's,
	// and FIRST the oldest revision in the history.
	request string
	shows   string // what the answer about the shop's own objects has
	// conflicts says that a refusal may differ from that for an object that does not exist, and name the other owner.
	conflicts bool
}

// scopedCalls has at least one row for each call that is not in clusterCalls. The audit log comes first, since it
// repeats the foreign names in the shop's own refused requests.
var scopedCalls = []scopedCall{
	{call: "AuditLog", role: security.View, request: `{"latest": true, "limit": 1000}`, shows: "shop-change"},
	{call: "Status", role: security.View, request: `{}`, shows: "shop-pool"},
	{call: "Members", role: security.View, request: `{"problems": true}`, shows: "n1"},
	{call: "Watch", role: security.View, request: `{"after_revision": FIRST}`, shows: "shop-change"},
	{call: "Get", role: security.View, request: `{"all_owners": true}`, shows: "shop-route"},
	{call: "Get", role: security.View, request: `{"kind": "pool", "name": "NAME-pool"}`, shows: "10.65.0.1"},
	{call: "Get", role: security.View, request: `{"document": true, "version": 3}`},
	{call: "History", role: security.View, request: `{}`, shows: "shop-weight"},
	{call: "History", role: security.View, request: `{"version": 3}`},
	{call: "Activity", role: security.View, request: `{"last": "300s", "history": true}`, shows: "requests"},
	{call: "Activity", role: security.View, request: `{"last": "300s", "kind": "listener"}`, shows: `"web"`},
	{call: "Activity", role: security.View, request: `{"last": "300s", "kind": "route", "names": ["web"], "limit": 1}`, shows: "web/shop-route"},
	{call: "Activity", role: security.View, request: `{"last": "300s", "kind": "route", "names": ["web/NAME-route"]}`, shows: "web/shop-route"},
	{call: "Activity", role: security.View, request: `{"last": "300s", "kind": "listener", "names": ["NAME-own"]}`, shows: "shop-own"},
	{call: "Activity", role: security.View, request: `{"last": "300s", "kind": "pool"}`, shows: "shop-pool"},
	{call: "Activity", role: security.View, request: `{"last": "300s", "kind": "server", "names": ["NAME-pool"]}`, shows: "shop-pool/a"},
	{call: "TopClients", role: security.View, request: `{"limit": 1}`, shows: "10.65.9.9"},
	{call: "Connections", role: security.View, request: `{}`, shows: "10.65.9.9"},
	{call: "Connections", role: security.View, request: `{"client": "NET.9.9", "limit": 1}`, shows: "10.65.9.9"},
	{call: "Connections", role: security.View, request: `{"server": "NAME-pool/a"}`},
	{call: "Logs", role: security.View, request: `{}`, shows: "/shop-page"},
	{call: "Logs", role: security.View, request: `{"client": "NET.9.9", "limit": 1}`, shows: "10.65.9.9"},
	{call: "Logs", role: security.View, request: `{"route": "web/NAME-route"}`, shows: "/shop-page"},
	{call: "Logs", role: security.View, request: `{"pool": "NAME-pool"}`, shows: "/shop-page"},
	{call: "WAFReport", role: security.View, request: `{}`, shows: "/shop-form"},
	{call: "ListCertificates", role: security.View, request: `{}`, shows: "shop-cert"},
	{call: "ListCaches", role: security.View, request: `{}`, shows: "shop-route"},
	{call: "ListServers", role: security.View, request: `{"page_size": 1}`, shows: "10.65.0.1"},
	{call: "ListServers", role: security.View, request: `{"pool": "NAME-pool"}`, shows: "10.65.0.2"},
	{call: "ListServers", role: security.View, request: `{"page_token": "NAME-pool/a"}`, shows: "10.65.0.2"},
	{call: "ExplainRemoval", role: security.View, request: `{"servers": ["NAME-pool/a"]}`, shows: "shop-pool/b"},
	{call: "ExplainRemoval", role: security.View, request: `{"servers": ["NET.0.1"]}`, shows: "shop-pool/b"},
	{call: "ExplainPath", role: security.View, request: `{"url": "http://NAME.example.com/"}`, shows: "10.65.0.1"},
	{call: "ExplainPath", role: security.View, request: `{"url": "http://198.51.100.1:PORT/"}`, shows: "10.65.0.1"},
	{call: "CompareRequests", role: security.View, request: `{"document": "cG9vbHM6IFtd"}`, shows: "shop.example.com"}, // pools: []
	{call: "CompareRequests", role: security.View, request: `{"document": DOCUMENT}`, shows: "requests", conflicts: true},
	{call: "CompareRequests", role: security.View, request: `{"of_version": 3}`, shows: "shop.example.com"},
	{call: "Apply", role: security.View, request: `{"document": DOCUMENT, "dry_run": true}`, conflicts: true},

	{call: "OperateServers", role: security.Operate, request: `{"servers": ["shop-pool/b", "NAME-pool/a"], "weight": 5, "wait": true}`, shows: "10.65.0.1"},
	{call: "OperateServers", role: security.Operate, request: `{"servers": ["NET.0.1"], "state": "MAINTENANCE", "force": true}`, shows: "MAINTENANCE"},
	{call: "OperateServers", role: security.Operate, request: `{"servers": ["NAME-pool/a"], "state": "READY"}`, shows: "READY"},
	{call: "RenewCertificate", role: security.Operate, request: `{"name": "NAME-cert"}`},
	{call: "PurgeCache", role: security.Operate, request: `{"listener": "web", "route": "NAME-route"}`},
	{call: "PurgeCache", role: security.Operate, request: `{"listener": "NAME-own"}`},
	{call: "PurgeCache", role: security.Operate, request: `{"host": "NAME.example.com"}`},
	{call: "PurgeCache", role: security.Operate, request: `{"listener": "web"}`},
	{call: "PurgeCache", role: security.Operate, request: `{"everything": true}`},

	{call: "Set", role: security.Admin, request: `{"path": "pools.NAME-pool.servers.b.weight", "value": "7"}`, shows: "shop-pool/b"},
	{call: "BeginTrial", role: security.Admin, request: `{"document": DOCUMENT, "for": "3600s"}`, shows: "shop-pool/b", conflicts: true},
	{call: "GetTrial", role: security.View, request: `{}`, shows: "shop-TRIAL"},
	{call: "Status", role: security.View, request: `{}`, shows: "shop-TRIAL"},
	{call: "EndTrial", role: security.Admin, request: `{"id": "NAME-TRIAL"}`, shows: "taken_back"},
	{call: "Apply", role: security.Admin, request: `{"document": DOCUMENT, "wait": true}`, shows: "version", conflicts: true},
	{call: "Seal", role: security.Admin, request: `{"value": "text"}`, shows: "sealed"},
}

// clusterCalls are the calls of the service Control that concern the whole cluster, with a request that would work.
var clusterCalls = map[string]string{
	"Backup": `{}`, "Explain": `{"vip": "web"}`, "Routing": `{}`, "Drain": `{"force": true}`, "Undrain": `{}`,
	"DrainSite": `{}`, "UndrainSite": `{}`,
	"ListDenied": `{}`, "Deny": `{"clients": ["192.0.2.7"]}`, "Allow": `{"clients": ["192.0.2.7"]}`, "GetRegistry": `{}`, "AcceptRemoval": `{"pool": "shop-pool"}`,
	"CreateToken": `{}`, "RemoveMember": `{"name": "n2"}`, "ListOperators": `{}`, "RevokeOperator": `{"name": "ann", "force": true}`, "Rotate": `{"secret": "gossip-key"}`,
	"ListAPITokens": `{}`, "CreateAPIToken": `{"role": "view", "owner": "shop"}`, "RevokeAPIToken": `{"name": "ci"}`,
	"BeginDrill": `{"drill": "test", "force": true}`, "RenewDrill": `{}`, "EndDrill": `{}`, "ListFaults": `{}`, "InjectFault": `{}`, "RenewFault": `{}`, "RevertFault": `{}`,
}

func TestEachCallSaysWhatAnOwnersTokenMayDo(t *testing.T) {
	for _, c := range calls.All {
		_, whole := clusterCalls[c.Name]
		if scoped := slices.ContainsFunc(scopedCalls, func(s scopedCall) bool { return s.call == c.Name }); !c.IsPeer() && scoped == whole {
			t.Errorf("%s must be either in scopedCalls or in clusterCalls", c.Name)
		}
	}
}

// ask makes a call, and returns the whole answer or error as text. Of a stream, it returns the first message.
func (c caller) ask(t *testing.T, name, request, owner string) (string, codes.Code) {
	t.Helper()
	call := &calls.All[slices.IndexFunc(calls.All, func(c calls.Call) bool { return c.Name == name })]
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(call.Method()[1:], "/", ".")))
	if err != nil {
		t.Fatal(err)
	}
	method := found.(protoreflect.MethodDescriptor)
	message := func(d protoreflect.MessageDescriptor) proto.Message {
		of, _ := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
		return of.New().Interface()
	}
	question, answer := message(method.Input()), message(method.Output())
	toIDs, toNames := c.company.trials()
	if err := protojson.Unmarshal([]byte(toIDs(request)), question); err != nil {
		t.Fatalf("%s: %v", request, err)
	}
	if owner != "" {
		calls.SetOwner(question, owner)
	}
	ctx, cancel := c.context(t)
	defer cancel()
	if watch, ok := question.(*pharosv1.WatchRequest); ok {
		stream, _ := pharosv1.NewControlClient(c).Watch(ctx, watch)
		answer, err = stream.Recv()
	} else {
		err = c.Invoke(ctx, call.Method(), question, answer)
	}
	if err != nil {
		return toNames(fmt.Sprint(err, status.Convert(err).Details())), status.Code(err)
	}
	wire, _ := proto.Marshal(answer) // JSON has documents only in base64.
	return toNames(protojson.Format(answer) + string(wire)), codes.OK
}

func (c caller) context(t *testing.T) (context.Context, context.CancelFunc) {
	return context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), transport.AuthorizationHeader, transport.Bearer+c.token), patience)
}

func (o team) request(template string) string {
	return strings.ReplaceAll(o.fill(template), "DOCUMENT", fmt.Sprintf("%q", base64.StdEncoding.EncodeToString([]byte(o.fill(teamDocument)))))
}

func keepsSecrets(t *testing.T, what, told string) {
	t.Helper()
	for _, mark := range foreignMarks {
		if strings.Contains(told, mark) {
			t.Errorf("%s shows %s:\n%s", what, mark, told)
		}
	}
}

var roles = []security.Role{security.View, security.Operate, security.Admin}

func TestAnOwnersTokenNeitherSeesNorChangesForeignObjects(t *testing.T) {
	c := newCompany(t)
	tokens := map[security.Role]caller{}
	for _, role := range roles {
		tokens[role] = c.caller(t, shop.owner, role)
	}
	unscoped := c.caller(t, "", security.Admin)
	for _, row := range scopedCalls {
		t.Run(row.call, func(t *testing.T) {
			row.request = strings.ReplaceAll(row.request, "FIRST", fmt.Sprint(c.node.store.State().History[0].Revision))
			before := c.belongings(true)
			for _, role := range roles {
				row.tryForeign(t, tokens[role])
			}
			if after := c.belongings(true); after != before {
				t.Errorf("%s about foreign objects has changed\n%s\nto\n%s", row.request, before, after)
			}
			before = c.belongings(false)
			for _, role := range roles {
				told, code := tokens[role].ask(t, row.call, shop.request(row.request), "")
				if role < row.role && code != codes.PermissionDenied || role >= row.role && (code != codes.OK || !strings.Contains(told, row.shows)) {
					t.Errorf("%s for %s, which needs %s and shows %q: %s", row.request, tokens[role].name, row.role, row.shows, told)
				}
				keepsSecrets(t, row.request, told)
			}
			if row.role == security.View {
				told, _ := unscoped.ask(t, row.call, shop.request(row.request), shop.owner)
				keepsSecrets(t, row.request+" with the owner as a filter", told)
			}
			if after := c.belongings(false); after != before {
				t.Errorf("%s has changed\n%s\nto\n%s", row.request, before, after)
			}
		})
	}
	t.Run("the whole cluster", func(t *testing.T) {
		before := c.belongings(true)
		for _, call := range calls.All {
			request, listed := clusterCalls[call.Name]
			if call.IsPeer() {
				request = `{}`
			} else if !listed {
				continue
			}
			for _, token := range tokens {
				told, code := token.ask(t, call.Name, request, "")
				if code != codes.PermissionDenied || listed && !strings.Contains(told, "concerns the whole cluster") {
					t.Errorf("%s for %s: %s", call.Name, token.name, told)
				}
				keepsSecrets(t, call.Name, told)
			}
		}
		if told, code := tokens[security.Admin].ask(t, "ExplainRemoval", `{"node": "n1"}`, ""); code != codes.PermissionDenied {
			t.Errorf("the removal of a node: %s", told)
		}
		if after := c.belongings(true); after != before {
			t.Errorf("refused calls have changed\n%s\nto\n%s", before, after)
		}
	})
	t.Run("figures", c.countsOnlyItsOwn)
	t.Run("events", func(t *testing.T) { c.watchesOnlyItsOwn(t, tokens[security.View]) })
}

// tryForeign makes the request with the names of foreign objects, and in the name of other owners.
func (row scopedCall) tryForeign(t *testing.T, token caller) {
	t.Helper()
	for _, other := range []team{blog, ghost} {
		told, code := token.ask(t, row.call, shop.request(row.request), other.owner)
		if keepsSecrets(t, row.request, told); code != codes.PermissionDenied {
			t.Errorf("%s for %s in the name of %s: %s", row.request, token.name, other.owner, told)
		}
	}
	if ghost.request(row.request) == row.request {
		return
	}
	absent, absentCode := "", codes.OK
	if !row.conflicts {
		absent, absentCode = token.ask(t, row.call, ghost.request(row.request), "")
		keepsSecrets(t, row.request, absent)
	}
	for _, other := range []team{blog, platform} {
		told, code := token.ask(t, row.call, other.request(row.request), "")
		// An error may repeat the names in the request. What else it has would differ from the ghost's error.
		asGhost := strings.NewReplacer(other.name, ghost.name, other.network, ghost.network, other.port, ghost.port).Replace(told)
		switch {
		case row.conflicts && code == codes.OK, !row.conflicts && (code != absentCode || code != codes.OK && asGhost != absent):
			t.Errorf("%s for %s about %s:\n%s\nand about what does not exist:\n%s", row.request, token.name, other.name, told, absent)
		case code != codes.OK:
			told = asGhost
		default:
			told = strings.ReplaceAll(told, "198.51.100.1:"+other.port, "") // "no listener has" this address
		}
		keepsSecrets(t, row.request, told)
	}
}

// countsOnlyItsOwn checks the sums, which have no names. Each team has sent two requests to the shared listener, and one to its own.
func (c *company) countsOnlyItsOwn(t *testing.T) {
	ask := func(owner, kind string, names ...string) uint64 {
		answer := c.node.history.Activity(&pharosv1.ActivityRequest{Owner: owner, Kind: kind, Names: names, Last: durationpb.New(time.Hour)})
		if len(answer.GetActivities()) != 1 {
			t.Fatalf("%s %v of %q: %v", kind, names, owner, answer)
		}
		return answer.GetActivities()[0].GetTotal().GetRequests()
	}
	if total, shared, all := ask(shop.owner, "cluster"), ask(shop.owner, "listener", "web"), ask("", "listener", "web"); total != 3 || shared != 2 || all < 6 {
		t.Errorf("the shop has %d requests, %d of them among the %d of the shared listener; want 3, 2 and at least 6", total, shared, all)
	}
	compared, err := c.admin.CompareRequests(t.Context(), &pharosv1.CompareRequestsRequest{Owner: shop.owner, Document: []byte(shop.fill(teamDocument))})
	if err != nil || compared.GetRequests() > 3 {
		t.Errorf("the shop's three requests are compared as %v, %v", compared, err)
	}
	report, err := c.admin.WAFReport(t.Context(), &pharosv1.WAFReportRequest{Owner: blog.owner})
	if err != nil {
		t.Fatal(err)
	}
	id := report.GetNodes()[0].GetFindings()[0].GetId()
	for owner, want := range map[string]bool{blog.owner: true, shop.owner: false} {
		report, err := c.admin.WAFReport(t.Context(), &pharosv1.WAFReportRequest{Owner: owner, Id: id})
		if err != nil || len(report.GetNodes()[0].GetFindings()) > 0 != want {
			t.Errorf("the blog's request, by its ID, for %s: %v, %v", owner, report, err)
		}
	}
}

// watchesOnlyItsOwn changes each team's servers and, at last, removes the shop's grant, which ends the stream.
func (c *company) watchesOnlyItsOwn(t *testing.T, token caller) {
	ctx, cancel := token.context(t)
	defer cancel()
	stream, err := pharosv1.NewControlClient(token).Watch(ctx, &pharosv1.WatchRequest{AfterRevision: &c.node.store.State().History[0].Revision})
	if err == nil {
		_, err = stream.Header()
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []team{platform, blog, shop} {
		c.operates(t, &pharosv1.OperateServersRequest{Servers: []string{o.fill("NAME-pool/b")}, State: "DRAINING", Comment: o.name})
	}
	for drained := false; !drained; {
		event, err := stream.Recv()
		if err != nil {
			t.Fatal(err)
		}
		keepsSecrets(t, "an event", event.String())
		drained = event.GetName() == "shop-pool/b" && event.GetState() == "DRAINING"
	}
	if _, err := c.admin.Apply(t.Context(), &pharosv1.ApplyRequest{Owner: shop.owner, Document: []byte("pools: []"), AllowEmpty: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.admin.EndTrial(t.Context(), &pharosv1.EndTrialRequest{}); err != nil {
		t.Fatal(err)
	}
	withoutShop := platform.fill(teamDocument) + platformRest + blog.fill(grant)
	c.applies(t, platform, withoutShop)
	for err == nil {
		_, err = stream.Recv()
	}
	if status.Code(err) != codes.Unauthenticated {
		t.Errorf("without the grant, the stream ends with %v", err)
	}
	for _, step := range []struct{ document, want string }{{withoutShop, "no longer has a grant"}, {withoutShop + shop.fill(grant), "was revoked"}} {
		c.applies(t, platform, step.document)
		if told, code := token.ask(t, "Status", `{}`, ""); code != codes.Unauthenticated || !strings.Contains(told, step.want) {
			t.Errorf("the token of the former shop: %s, want %q", told, step.want)
		}
	}
	successor := c.caller(t, shop.owner, security.Admin)
	for _, call := range []string{"AuditLog", "Logs", "WAFReport", "History"} {
		if told, code := successor.ask(t, call, `{}`, ""); code != codes.OK || strings.Contains(told, "shop-") {
			t.Errorf("%s for a later team of the same name: %s", call, told)
		}
	}
}
