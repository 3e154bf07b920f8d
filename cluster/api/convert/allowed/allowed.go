// Package allowed gives the converters the limits and defaults of a document's keys. They come from the schema in
// package registry. They are read when the program starts, so a wrong name fails every test, and no rare import.
package allowed

import (
	"time"

	"github.com/pharos-lb/pharos/cluster/registry"
)

// These are for listeners.
var (
	HeaderTimeout     = registry.RangeOf[registry.ListenerTimeouts, time.Duration]("Header")
	IdleTimeout       = registry.RangeOf[registry.ListenerTimeouts, time.Duration]("Idle")
	ExchangeTimeout   = registry.RangeOf[registry.ListenerTimeouts, time.Duration]("Exchange")
	TunnelTimeout     = registry.RangeOf[registry.ListenerTimeouts, time.Duration]("Tunnel")
	HeaderFields      = registry.RangeOf[registry.Limits, int]("HeaderFields")
	HeaderLine        = registry.RangeOf[registry.Limits, int]("HeaderLine")
	HeaderSize        = registry.RangeOf[registry.Limits, int]("HeaderSize")
	RequestBody       = registry.RangeOf[registry.Limits, int64]("Body")
	Proxies           = registry.MaxOf[registry.Listener]("AcceptProxy")
	Networks          = registry.MaxOf[registry.Listener]("Allow", "Deny")
	Routes            = registry.MaxOf[registry.Listener]("Routes")
	Certificates      = registry.MaxOf[registry.ListenerTLS]("Certificates")
	ServerNames       = registry.MaxOf[registry.ServerName]("Names")
	OtherProtocols    = registry.MaxOf[registry.OtherProtocol]("Protocols")
	OtherALPN         = registry.MaxOf[registry.Others]("ALPN")
	FlowRequests      = registry.RangeOf[registry.Datagrams, int]("Requests")
	FlowResponses     = registry.RangeOf[registry.Datagrams, int]("Responses")
	HSTSAge           = registry.RangeOf[registry.HSTS, time.Duration]("MaxAge")
	FirstBytesWait    = registry.RangeOf[registry.FirstBytes, time.Duration]("Wait")
	FirstBytesRules   = registry.MaxOf[registry.FirstBytes]("Rules")
	FirstBytesOffset  = registry.RangeOf[registry.FirstBytesRule, int]("Offset")
	FirstBytesHeaders = registry.MaxOf[registry.FirstBytesRule]("Headers", "HeaderRegexes")
)

// These are for the limits for clients.
var (
	Rate          = registry.RangeOf[registry.RouteLimit, float64]("Rate")
	Burst         = registry.RangeOf[registry.RouteLimit, int]("Burst")
	Requests      = registry.RangeOf[registry.RouteLimit, int]("Requests")
	Ban           = registry.RangeOf[registry.RouteLimit, time.Duration]("Ban")
	RefusalStatus = registry.RangeOf[registry.RouteLimit, int]("RefusalStatus")
	Connections   = registry.RangeOf[registry.ClientLimit, int]("Connections")
	Exempt        = registry.MaxOf[registry.ClientLimit]("Exempt")
)

// These are for routes.
var (
	Hosts             = registry.MaxOf[registry.Route]("Hosts")
	Sources           = registry.MaxOf[registry.Route]("Sources")
	Conditions        = registry.MaxOf[registry.Route]("Headers", "Cookies", "Query")
	ConditionName     = registry.MaxOf[registry.Condition]("Name")
	RouteLimits       = registry.MaxOf[registry.Route]("Limits")
	ErrorPools        = registry.MaxOf[registry.Route]("ErrorPools")
	RetryStatus       = registry.RangeOf[registry.Route, int]("RetryOn")
	Needs             = registry.MaxOf[registry.Route]("Needs")
	NeededServers     = registry.RangeOf[registry.Need, int]("Servers")
	SplitWeight       = registry.RangeOf[registry.Share, int]("Weight")
	Status            = registry.RangeOf[registry.Respond, int]("Status")
	Body              = registry.MaxOf[registry.Respond]("Body")
	RespondHeaders    = registry.MaxOf[registry.Respond]("Headers")
	ErrorStatus       = registry.RangeOf[registry.ErrorPage, int]("Status")
	PageBody          = registry.MaxOf[registry.ErrorPage]("Body")
	InlineBody        = registry.MaxOf[registry.InlineFile]("Body")
	Endings           = registry.MaxOf[registry.Files]("Endings")
	EditedHeaders     = registry.MaxOf[registry.HeaderEdit]("Set", "Add", "Remove")
	ResponseRules     = registry.MaxOf[registry.Rewrite]("ResponseRules")
	FieldReplacements = registry.MaxOf[registry.ResponseRule]("Replace")
	BodyReplacements  = registry.MaxOf[registry.BodyEdit]("Replace")
	ReplacedText      = registry.MaxOf[registry.Replacement]("From")
	ReplacingText     = registry.MaxOf[registry.Replacement]("To")
	Realm             = registry.MaxOf[registry.BasicAuth]("Realm")
	Users             = registry.MaxOf[registry.BasicAuth]("Users")
	Issuer            = registry.MaxOf[registry.JWTAuth]("Issuer")
	Audience          = registry.MaxOf[registry.JWTAuth]("Audience")
	ClientNames       = registry.MaxOf[registry.CertificateAuth]("CommonNames", "Organizations", "Fingerprints")
	AuthHeaders       = registry.MaxOf[registry.ForwardAuth]("RequestHeaders")
	StatusTTLs        = registry.MaxOf[registry.Cache]("StatusTTLs")
	CacheSize         = registry.RangeOf[registry.Cache, int64]("MaxSize")
	CacheObject       = registry.RangeOf[registry.Cache, int64]("MaxObject")
	CacheTTL          = registry.RangeOf[registry.Cache, time.Duration]("DefaultTTL")
	CompressedTypes   = registry.MaxOf[registry.Compress]("Types")
	CompressedSize    = registry.RangeOf[registry.Compress, int64]("MinSize")
)

// These are for pools and their servers.
var (
	ConnectTimeout    = registry.RangeOf[registry.PoolTimeouts, time.Duration]("Connect")
	ResponseTimeout   = registry.RangeOf[registry.PoolTimeouts, time.Duration]("Response")
	ServerIdleTimeout = registry.RangeOf[registry.PoolTimeouts, time.Duration]("Idle")
	Queue             = registry.RangeOf[registry.Pool, int]("Queue")
	QueueTimeout      = registry.RangeOf[registry.Pool, time.Duration]("QueueTimeout")
	MaxFails          = registry.RangeOf[registry.Pool, int]("MaxFails")
	FailTimeout       = registry.RangeOf[registry.Pool, time.Duration]("FailTimeout")
	SlowStart         = registry.RangeOf[registry.Pool, time.Duration]("SlowStart")
	TLSSessions       = registry.RangeOf[registry.Pool, int]("TLSSessions")
	ServerALPN        = registry.MaxOf[registry.PoolTLS]("ALPN")
	ConsecutiveErrors = registry.RangeOf[registry.Outlier, int]("ConsecutiveErrors")
	HashBound         = registry.RangeOf[registry.Hash, float64]("Bound")
	HashLength        = registry.RangeOf[registry.Hash, int]("Length")
	HashSegments      = registry.RangeOf[registry.Hash, int]("Segments")
	CookieName        = registry.MaxOf[registry.Persistence]("Cookie")
	CookieLife        = registry.RangeOf[registry.Persistence, time.Duration]("MaxLife")
	Weight            = registry.RangeOf[registry.Server, int]("Weight")
	ServerRequests    = registry.RangeOf[registry.Server, int]("MaxRequests")
)

// These are for DNS.
var (
	DNSNames        = registry.MaxOf[registry.Pool]("ServersByDNS")
	DNSServers      = registry.RangeOf[registry.DNSServers, int]("Max")
	Resolvers       = registry.MaxOf[registry.Resolvers]("Addresses", "Names")
	ResolverTimeout = registry.RangeOf[registry.Resolvers, time.Duration]("Timeout")
	MinTTL          = registry.RangeOf[registry.Resolvers, time.Duration]("MinTTL")
	MaxTTL          = registry.RangeOf[registry.Resolvers, time.Duration]("MaxTTL")
	HoldFailed      = registry.RangeOf[registry.Resolvers, time.Duration]("HoldFailed")
	HoldMissing     = registry.RangeOf[registry.Resolvers, time.Duration]("HoldMissing")
)

// These are for health checks.
var (
	CheckInterval   = registry.RangeOf[registry.HealthCheck, time.Duration]("Interval")
	FastInterval    = registry.RangeOf[registry.HealthCheck, time.Duration]("FastInterval")
	DownInterval    = registry.RangeOf[registry.HealthCheck, time.Duration]("DownInterval")
	CheckTimeout    = registry.RangeOf[registry.HealthCheck, time.Duration]("Timeout")
	Fall            = registry.RangeOf[registry.HealthCheck, int]("Fall")
	Rise            = registry.RangeOf[registry.HealthCheck, int]("Rise")
	CheckPort       = registry.RangeOf[registry.HealthCheck, int]("Port")
	CheckBody       = registry.MaxOf[registry.HealthCheck]("Send")
	CheckHeaders    = registry.MaxOf[registry.HealthCheck]("Headers")
	ExpectedHeaders = registry.MaxOf[registry.HealthCheck]("ExpectHeaders")
	Command         = registry.MaxOf[registry.HealthCheck]("Command")
	Dialogue        = registry.MaxOf[registry.HealthCheck]("Dialogue")
	DialogueText    = registry.MaxOf[registry.CheckLine]("Send")
	MySQLUser       = registry.MaxOf[registry.MySQLCheck]("User")
	PostgresUser    = registry.MaxOf[registry.PostgresCheck]("User")
	AgentInterval   = registry.RangeOf[registry.Agent, time.Duration]("Interval")
	AgentPort       = registry.RangeOf[registry.Agent, int]("Port")
	AgentText       = registry.MaxOf[registry.Agent]("Send")
)

// These are for VIPs in mode arp.
var (
	Priority     = registry.RangeOf[registry.ARP, int]("Priority")
	Lease        = registry.RangeOf[registry.ARP, time.Duration]("Lease")
	PreemptDelay = registry.RangeOf[registry.ARP, time.Duration]("PreemptDelay")
)
