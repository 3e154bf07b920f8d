// Package reason lists why the proxy itself answers a request, or aborts a response. Steps have their own reasons. A nil
// reason means that neither happened.
package reason

import "github.com/pharos-lb/pharos/proxy/step"

// The reasons.
var (
	MalformedRequest = &step.Reason{Word: "malformed-request", Kind: "http_request_error"}
	RequestTooLarge  = &step.Reason{Word: "request-too-large", Kind: "http_request_error"}
	LengthRequired   = &step.Reason{Word: "length-required", Kind: "http_request_error"}
	RequestTimeout   = &step.Reason{Word: "request-timeout", Kind: "http_request_error"}
	NoRoute          = &step.Reason{Word: "no-route", Kind: "destination_not_found"}
	Misdirected      = &step.Reason{Word: "misdirected", Kind: "http_request_error"}
	ClosedByRoute    = &step.Reason{Word: "closed-by-route", Kind: "http_request_denied"}
	StepTimeout      = &step.Reason{Word: "step-timeout", Kind: "proxy_internal_error"}
	PoolFull         = &step.Reason{Word: "pool-full", Kind: "connection_limit_reached"}
	QueueFull        = &step.Reason{Word: "queue-full", Kind: "connection_limit_reached"}
	QueueTimeout     = &step.Reason{Word: "queue-timeout", Kind: "connection_limit_reached"}
	ServersFull      = &step.Reason{Word: "servers-full", Kind: "connection_limit_reached"}
	NoDescriptors    = &step.Reason{Word: "no-descriptors", Kind: "connection_limit_reached"}
	NoMemory         = &step.Reason{Word: "no-memory", Kind: "connection_limit_reached"}
	NoServer         = &step.Reason{Word: "no-server", Kind: "destination_unavailable"}
	ConnectFailed    = &step.Reason{Word: "connect-failed", Kind: "connection_refused"}
	ConnectTimeout   = &step.Reason{Word: "connect-timeout", Kind: "connection_timeout"}
	ServerBroke      = &step.Reason{Word: "server-broke", Kind: "connection_terminated"}
	ServerMalformed  = &step.Reason{Word: "server-malformed", Kind: "http_protocol_error"}
	ServerTimeout    = &step.Reason{Word: "server-timeout", Kind: "http_response_timeout"}
	ServerRefused    = &step.Reason{Word: "server-refused", Kind: "destination_unavailable"}
	ServerCancelled  = &step.Reason{Word: "server-cancelled", Kind: "http_response_incomplete"}
	TLSFailed        = &step.Reason{Word: "tls-failed", Kind: "tls_protocol_error"}
	TLSCertificate   = &step.Reason{Word: "tls-certificate", Kind: "tls_certificate_error"}
	TLSAlert         = &step.Reason{Word: "tls-alert", Kind: "tls_alert_received"}
	UpgradeRefused   = &step.Reason{Word: "upgrade-refused", Kind: "http_upgrade_failed"}
	ContentBroke     = &step.Reason{Word: "content-broke", Kind: "http_response_incomplete"}
	ClientGone       = &step.Reason{Word: "client-gone"} // appears only in the log
	CutOff           = &step.Reason{Word: "cut-off"}     // the deadline of a drain or an upgrade has passed; appears only in the log
	Idle             = &step.Reason{Word: "idle"}        // ends a tunnel or a call of gRPC, and appears only in the log
)

// Blameless reports whether this reason is to be blamed on neither the proxy nor the server.
func Blameless(why *step.Reason) bool { return why == ClientGone || why == CutOff || why == Idle }

// OfStatus returns the reason for a status with which the parser refuses a request.
func OfStatus(status int) *step.Reason {
	switch status {
	case 408:
		return RequestTimeout
	case 413, 414, 431:
		return RequestTooLarge
	}
	return MalformedRequest
}
