// Package rest offers the service Control over HTTP, with JSON. Each request becomes a call of the
// gRPC server in the same process, through the same interceptor. So roles, refusals and the audit
// log are the same for both. The table in package calls says which path stands for which call; the
// OpenAPI document is made from that table and from pharos.proto.
package rest

import (
	"context"
	_ "embed"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
)

//go:embed openapi.json
var openAPI []byte

// openAPIPath has the OpenAPI document, for everybody.
const openAPIPath = "/v1/openapi.json"

const (
	headTime  = 10 * time.Second // to receive the head of a request
	bodyTime  = time.Minute      // to receive its body
	writeTime = time.Minute      // to send an answer, or an event of a stream
	idleTime  = time.Minute      // between two requests
	stopTime  = 2 * time.Second  // for requests under way when Serve ends
	maxHead   = 16 << 10
)

// Config is the configuration of a Handler. All fields are required.
type Config struct {
	Control pharosv1.ControlServer
	// Intercept decides whether a call is allowed, and carries it out.
	Intercept grpc.UnaryServerInterceptor
	// Identify returns an error if the caller is unknown. It is called before the body is read.
	Identify func(context.Context) error
	// AwaitTurn waits until a call may work. It is called before the body is read, and leave after the answer is sent.
	AwaitTurn func(ctx context.Context, method string) (_ context.Context, leave func(), _ error)
	MaxBody   int64 // bytes
	Node      string
	Logger    *slog.Logger
}

// Handler answers the requests.
type Handler struct {
	Config
	sessions sessions
	failures failures
	origins  http.CrossOriginProtection
}

// New makes a Handler.
func New(c Config) *Handler { return &Handler{Config: c} }

// Serve serves the connections of security.Mux.HTTP until ctx ends. Then it lets the requests
// under way finish for 2 s.
func (h *Handler) Serve(ctx context.Context, listener net.Listener) error {
	server := &http.Server{
		Handler: h, ReadHeaderTimeout: headTime, IdleTimeout: idleTime, MaxHeaderBytes: maxHead,
		BaseContext: func(net.Listener) context.Context { return context.WithoutCancel(ctx) },
		ErrorLog:    slog.NewLogLogger(h.Logger.Handler(), slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case err := <-served:
		_ = server.Close()
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return nil
		}
		return err
	case <-ctx.Done():
	}
	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTime)
	defer cancel()
	if server.Shutdown(limit) != nil {
		_ = server.Close()
	}
	<-served
	return nil
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// A connection keeps its deadlines from one request to the next.
	connection := http.NewResponseController(w)
	_ = connection.SetReadDeadline(time.Time{})
	_ = connection.SetWriteDeadline(time.Time{})
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	if !h.checkOrigin(w, r) || h.browse(w, r) {
		return
	}
	if r.URL.Path == openAPIPath {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(openAPI)
		return
	}
	found, values, allowed := find(r.Method, r.URL.Path)
	switch {
	case found == nil && len(allowed) > 0:
		w.Header()["Allow"] = allowed
		writeProblem(w, http.StatusMethodNotAllowed, status.Newf(codes.Unimplemented, "%s does not support the method %s", r.URL.Path, r.Method))
		return
	case found == nil:
		writeProblem(w, http.StatusNotFound, status.Newf(codes.NotFound, "there is no path %s", r.URL.Path))
		return
	}
	c := &call{Handler: h, route: found, values: values, w: w, r: r}
	c.ctx = c.context()
	if err := h.Identify(c.ctx); err != nil {
		c.refuse(err)
		return
	}
	if !c.checkUser() {
		return
	}
	ctx, leave, err := h.AwaitTurn(c.ctx, c.method())
	if err != nil {
		c.fail(err)
		return
	}
	defer leave()
	c.ctx = ctx
	c.serve()
}

// call is one request with its route.
type call struct {
	*Handler
	*route
	values  map[string]string // These are the values of the route's variables.
	w       http.ResponseWriter
	r       *http.Request
	ctx     context.Context
	trailer metadata.MD
}

// refuse answers a caller who is unknown. The interceptor refuses the call as well, and notes that in the
// audit log.
func (c *call) refuse(err error) {
	_, err = c.Intercept(c.ctx, nil, &grpc.UnaryServerInfo{Server: c.Control, FullMethod: c.method()}, func(context.Context, any) (any, error) { return nil, err })
	c.fail(c.explainToPage(err))
}

// context returns the context that the gRPC server would have made for this call.
func (c *call) context() context.Context {
	if token := c.sessionToken(c.r); token != "" {
		return c.contextWith([]string{"Bearer " + token})
	}
	return c.contextWith(c.r.Header.Values("Authorization"))
}

// contextWith returns the context of a call with this header Authorization.
func (c *call) contextWith(authorization []string) context.Context {
	ctx := c.r.Context()
	from := &peer.Peer{Addr: address(c.r.RemoteAddr)}
	if c.r.TLS != nil {
		state := *c.r.TLS
		if atPublicName(c.r) {
			state.PeerCertificates, state.VerifiedChains = nil, nil
		}
		from.AuthInfo = credentials.TLSInfo{State: state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}
	}
	ctx = peer.NewContext(ctx, from)
	ctx = metadata.NewIncomingContext(ctx, metadata.MD{"authorization": authorization})
	return grpc.NewContextWithServerTransportStream(ctx, trailers{c})
}

// address is the address of a client, host:port.
type address string

// Network implements net.Addr.
func (address) Network() string { return "tcp" }

// String implements net.Addr.
func (a address) String() string { return string(a) }

// trailers receives what a gRPC server adds to its answer.
type trailers struct{ *call }

// Method implements grpc.ServerTransportStream.
func (t trailers) Method() string { return t.method() }

// SetHeader implements grpc.ServerTransportStream.
func (trailers) SetHeader(metadata.MD) error { return nil }

// SendHeader implements grpc.ServerTransportStream.
func (trailers) SendHeader(metadata.MD) error { return nil }

// SetTrailer implements grpc.ServerTransportStream.
func (t trailers) SetTrailer(md metadata.MD) error {
	t.trailer = metadata.Join(t.trailer, md)
	return nil
}

// invoke calls the gRPC server. fill puts the request together.
func (c *call) invoke(fill func(proto.Message) error) (proto.Message, error) {
	for _, m := range pharosv1.Control_ServiceDesc.Methods {
		if m.MethodName == c.route.call {
			answer, err := m.Handler(c.Control, c.ctx, func(request any) error { return fill(request.(proto.Message)) }, c.Intercept)
			if err != nil {
				return nil, err
			}
			return answer.(proto.Message), nil
		}
	}
	return nil, status.Errorf(codes.Unimplemented, "there is no call %s", c.route.call)
}

// staleHeader says why an answer may be older than what the cluster has agreed on.
const staleHeader = "Pharos-Stale"

// reply sends an answer. One with an ETag stays as it is, since the tag is for these bytes.
func (c *call) reply(contentType string, body []byte) {
	for _, reason := range c.trailer.Get(transport.StaleTrailer) {
		c.w.Header().Set(staleHeader, reason)
	}
	c.w.Header().Set("Content-Type", contentType)
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTime))
	if c.w.Header().Get("ETag") == "" {
		body = compressed(c.w, c.r, body)
	}
	_, _ = c.w.Write(body)
}

// fail sends an error.
func (c *call) fail(err error) {
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(writeTime))
	s := status.Convert(err)
	c.failAs(kindOf(s), s)
}
