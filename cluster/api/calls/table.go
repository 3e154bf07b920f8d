package calls

import (
	"regexp"

	"google.golang.org/grpc/codes"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/security"
)

// The paths that take or return a configuration as a document.
const (
	ConfigPath = "/v1/config"
	TrialPath  = "/v1/trial"
)

const runAgain = "run the command again, which is safe"

// All has one row for each call in pharos.proto. It must not be modified.
var All = []Call{
	// The configuration.
	{
		Name: "Get", Role: security.View, Load: Document, State: StateOptional, CatchUp: true,
		Routes: []Route{{Verb: "GET", Path: ConfigPath, Omits: []string{"document", "kind", "name"}}},
	},
	{
		Name: "Apply", Role: security.Admin, Load: Document, ViewDryRun: true, CatchUp: true, Once: true, Record: record(recordApply),
		Advice: `"pharos get" shows whether it was made`,
		// If the first call succeeded, it changed the version, and a condition on the old version fails.
		Repeat: func(request any) bool { return request.(*pharosv1.ApplyRequest).Base == nil },
		Routes: []Route{
			{Verb: "PUT", Path: ConfigPath, Omits: []string{"document", "file", "base", "of_version"}},
			{
				Verb: "POST", Path: "/v1/config:rollback", ID: "rollback", Omits: []string{"document", "file", "allow_empty", "force"}, Requires: "of_version",
				Summary: "Restore the configuration of an earlier version as a new version. of_version is required.",
			},
		},
	},
	{
		Name: "Set", Role: security.Admin, Load: Document, ViewDryRun: true, CatchUp: true, Record: record(recordSet), Operate: setsSplit,
		Advice: `"pharos get" shows whether it was made`, Routes: []Route{{Verb: "POST", Path: "/v1/config:set", ID: "setValue"}},
	},
	{Name: "History", Role: security.View, Load: Search, CatchUp: true, Routes: get("/v1/history")},
	{Name: "Backup", Role: security.Admin, Load: Search, CatchUp: true, Routes: get("/v1/backup")},

	// Trials.
	{
		Name: "BeginTrial", Role: security.Admin, Load: Document, ViewDryRun: true, Record: record(recordBeginTrial),
		Advice: `"pharos trial" shows whether it has begun`, Routes: []Route{{Verb: "PUT", Path: TrialPath, Omits: []string{"document", "file"}}},
	},
	{Name: "GetTrial", Role: security.View, CatchUp: true, Routes: get(TrialPath)},
	{Name: "EndTrial", Role: security.Admin, Record: record(recordEndTrial), Advice: `"pharos trial" shows whether it has ended`, Routes: post("/v1/trial:end")},

	// Observation.
	{Name: "Status", Role: security.View, State: StateUnused, CatchUp: true, Routes: get("/v1/status")},
	{Name: "Members", Role: security.View, State: StateOptional, CatchUp: true, Routes: get("/v1/members")},
	{Name: "Explain", Role: security.View, State: StateOptional, CatchUp: true, Routes: get("/v1/vips/{vip}")},
	{Name: "Routing", Role: security.View, State: StateOptional, CatchUp: true, Routes: get("/v1/routing")},
	{Name: "ExplainPath", Role: security.View, Load: Document, State: StateOptional, Routes: post("/v1/requests:explain")},
	{Name: "CompareRequests", Role: security.View, Load: Document, Routes: post("/v1/requests:compare")},
	{Name: "TopClients", Role: security.View, State: StateOptional, Routes: get("/v1/clients:top")},
	{Name: "Connections", Role: security.View, State: StateOptional, Routes: get("/v1/connections")},
	{Name: "Activity", Role: security.View, State: StateOptional, Routes: get("/v1/activity")},
	{Name: "WAFReport", Role: security.View, State: StateOptional, Routes: get("/v1/waf-report")},
	{Name: "ListCertificates", Role: security.View, Routes: get("/v1/certificates")},
	{Name: "AuditLog", Role: security.View, Load: Search, State: StateOptional, Routes: get("/v1/audit")},
	{Name: "Logs", Role: security.View, Load: Search, State: StateOptional, Routes: get("/v1/logs")},
	{Name: "Watch", Role: security.View, Load: Stream, Routes: get("/v1/watch")},

	// Traffic operations.
	{Name: "ListServers", Role: security.View, State: StateOptional, CatchUp: true, Routes: get("/v1/servers")},
	{
		Name: "OperateServers", Role: security.Operate, CatchUp: true, Once: true, Record: object(operatedServers),
		Advice: `"pharos server list" shows whether it was made`, Repeat: always,
		Routes: []Route{
			{Verb: "POST", Path: "/v1/servers:operate"},
			operate("drain", "drainServer", "DRAINING", "Drain a server: it gets no new work, and work in flight is allowed to finish."),
			operate("maintenance", "maintainServer", "MAINTENANCE", "Take a server out of service at once, and do not check it."),
			operate("ready", "readyServer", "READY", "Put a server back into service."),
			{
				Verb: "POST", Path: "/v1/servers/{pool}/{server}:weight", ID: "weighServer", Omits: []string{"state", "until_idle"},
				Summary: "Override the configured weight of a server, or go back to it with reset_weight.", Sets: map[string]string{"servers": "{pool}/{server}"},
			},
		},
	},
	{ // It is not repeated: a drain continues without its caller, and a second one is refused in the meantime.
		Name: "Drain", Role: security.Operate, State: StateOptional, Record: record(recordDrain), InHistory: true,
		Advice: `"pharos member list" shows whether it was made`, Routes: post("/v1/node:drain"),
	},
	{
		Name: "Undrain", Role: security.Operate, State: StateOptional, InHistory: true,
		Advice: `"pharos member list" shows whether it was made`, Repeat: always, Routes: post("/v1/node:undrain"),
	},
	{
		Name: "DrainSite", Role: security.Admin, CatchUp: true, InHistory: true,
		Advice: `"pharos status" shows whether it was made`, Repeat: always, Routes: post("/v1/site:drain"),
	},
	{
		Name: "UndrainSite", Role: security.Admin, CatchUp: true, InHistory: true,
		Advice: `"pharos status" shows whether it was made`, Repeat: always, Routes: post("/v1/site:undrain"),
	},
	{Name: "ExplainRemoval", Role: security.View, State: StateOptional, CatchUp: true, Routes: get("/v1/removal:explain")},
	{Name: "ListDenied", Role: security.View, CatchUp: true, Routes: get("/v1/denied")},
	{
		Name: "Deny", Role: security.Operate, Record: object(func(q *pharosv1.DenyRequest) string { return listing.Some(q.GetClients()) }),
		Advice: `"pharos deny" shows whether it was made`, Repeat: always, Routes: post("/v1/denied"),
	},
	{
		Name: "Allow", Role: security.Operate, CatchUp: true, Record: object(func(q *pharosv1.AllowRequest) string { return listing.Some(q.GetClients()) }),
		Advice: `"pharos deny" shows whether it was made`, Routes: post("/v1/denied:allow"),
	},
	{Name: "ListCaches", Role: security.View, State: StateOptional, Routes: get("/v1/caches")},
	{Name: "PurgeCache", Role: security.Operate, State: StateOptional, Record: object(purgedObjects), Advice: runAgain, Routes: post("/v1/caches:purge")},
	{
		Name: "RenewCertificate", Role: security.Operate,
		Advice: `"pharos certificate list" shows whether it is ordered`, Repeat: always, Routes: post("/v1/certificates/{name}:renew"),
	},
	{Name: "GetRegistry", Role: security.View, CatchUp: true, Routes: get("/v1/registry")},
	{
		Name: "AcceptRemoval", Role: security.Operate,
		Record: object(func(q *pharosv1.AcceptRemovalRequest) string { return "pool " + q.GetPool() + ", change " + q.GetId() }),
		Advice: `"pharos registry show" shows whether the change is still pending`, Routes: post("/v1/registry/{pool}:accept"),
	},

	// Members.
	{
		Name: "CreateToken", Role: security.Admin, Record: object(func(*pharosv1.CreateTokenRequest) string { return "for a new node" }),
		Advice: "create another token: the lost one expires by itself", Repeat: always, Routes: []Route{{Verb: "POST", Path: "/v1/join-tokens", ID: "createJoinToken"}},
	},
	{
		Name: "RemoveMember", Role: security.Admin, Record: object(func(q *pharosv1.RemoveMemberRequest) string { return "node " + q.GetName() }),
		Advice: `"pharos member list" shows whether it was made`, Repeat: always, Done: codes.NotFound, Routes: []Route{{Verb: "DELETE", Path: "/v1/members/{name}"}},
	},

	// Security.
	{Name: "ListOperators", Role: security.View, Routes: get("/v1/operators")},
	{
		Name: "RevokeOperator", Role: security.Admin, Record: object(func(q *pharosv1.RevokeOperatorRequest) string { return "operator " + q.GetName() }),
		Advice: runAgain, Repeat: always, Routes: post("/v1/operators/{name}:revoke"),
	},
	{Name: "Rotate", Role: security.Admin, CatchUp: true, Routes: post("/v1/rotations")},
	{
		Name: "Seal", Role: security.Admin, CatchUp: true, Record: object(func(q *pharosv1.SealRequest) string { return "a secret of " + config.OwnerName(q.GetOwner()) }),
		Advice: runAgain, Repeat: always, Routes: post("/v1/secrets:seal"),
	},
	{Name: "ListAPITokens", Role: security.View, CatchUp: true, Routes: get("/v1/tokens")},
	{
		Name: "CreateAPIToken", Role: security.Admin, Scope: WholeCluster,
		Advice: `"pharos token list" shows whether it was made; revoke it, and create another one`, Routes: post("/v1/tokens"),
	},
	{Name: "RevokeAPIToken", Role: security.Admin, Advice: runAgain, Repeat: always, Routes: []Route{{Verb: "DELETE", Path: "/v1/tokens/{name}"}}},

	// Drills.
	{Name: "BeginDrill", Role: security.Admin, Record: record(recordBeginDrill), Advice: "a drill ends by itself once its command no longer runs", Routes: post("/v1/drills")},
	{Name: "RenewDrill", Role: security.Admin, Audit: AuditNever, Routes: post("/v1/drills/{id}:renew")},
	{Name: "EndDrill", Role: security.Admin, Record: record(recordEndDrill), Advice: `"pharos drill abort" ends it in any case`, Repeat: always, Routes: post("/v1/drills:end")},
	{Name: "ListFaults", Role: security.View, Routes: get("/v1/faults")},
	{Name: "InjectFault", Role: security.Admin, Record: record(recordInjectFault), Advice: `"pharos drill abort" reverts the fault`, Routes: post("/v1/faults")},
	{Name: "RenewFault", Role: security.Admin, Audit: AuditNever, Routes: post("/v1/faults/{node}:renew")},
	{Name: "RevertFault", Role: security.Admin, Record: record(recordRevertFault), Advice: `"pharos drill abort" reverts the fault`, Routes: post("/v1/faults/{node}:revert")},

	// The service Peer.
	{Name: "Register", Audit: AuditAlways, Record: object(func(q *pharosv1.RegisterRequest) string {
		return "node " + q.GetName() + " at " + q.GetControlAddress()
	})},
	{Name: "Standing", AnyNode: true},
	{Name: "Expel"},
	{Name: "Submit"},
	{Name: "WaitApplied"},
	{Name: "Build"},
	{Name: "ExchangeCertificates"},
	{Name: "ShareCertificates"},
	{Name: "Vouch"},
	{Name: "NodeStatus"},
	{Name: "NodeRouting"},
	{Name: "NodeFault"},
	{Name: "NodeTrial"},
	{Name: "NodeOperators"},
	{Name: "NodeClients"},
	{Name: "NodeConnections"},
	{Name: "NodeActivity"},
	{Name: "NodePath"},
	{Name: "NodeRequests"},
	{Name: "NodeCaches"},
	{Name: "NodePurge"},
	{Name: "NodeWAFReport"},
	{Name: "NodeAudit"},
	{Name: "NodeLogs"},
}

var splitPath = regexp.MustCompile(`^listeners\..+\.routes\..+\.split(\..+\.weight)?$`)

func setsSplit(request any) bool {
	set, _ := request.(*pharosv1.SetRequest)
	return splitPath.MatchString(set.GetPath())
}

func always(any) bool { return true }

func get(path string) []Route  { return []Route{{Verb: "GET", Path: path}} }
func post(path string) []Route { return []Route{{Verb: "POST", Path: path}} }

func operate(action, id, state, summary string) Route {
	return Route{
		Verb: "POST", Path: "/v1/servers/{pool}/{server}:" + action, ID: id, Summary: summary,
		Sets: map[string]string{"servers": "{pool}/{server}", "state": state}, Omits: []string{"weight", "reset_weight"},
	}
}
