package otlp

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/proxy/hostwatch"
)

// sender returns what speaks with the collector. It connects to nobody yet.
func (c *Config) sender() (sender, error) {
	u, err := url.Parse(c.Collector)
	if err != nil {
		return nil, fmt.Errorf("read the collector's address: %w", err)
	}
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: u.Hostname()}
	if c.CA != "" {
		tlsConfig.RootCAs = x509.NewCertPool()
		if !tlsConfig.RootCAs.AppendCertsFromPEM([]byte(c.CA)) {
			return nil, errors.New("the CA setting for the collector contains no PEM certificate")
		}
	}
	if strings.HasPrefix(u.Scheme, "grpc") {
		return newGRPC(u, c.Headers, tlsConfig)
	}
	const path = "/v1/traces"
	if u.Port() == "" && u.Scheme == "http" {
		u.Host = net.JoinHostPort(u.Hostname(), "4318")
	}
	if u.Path = strings.TrimSuffix(u.Path, "/"); !strings.HasSuffix(u.Path, path) {
		u.Path += path
	}
	packer, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // The level is valid.
	return &overHTTP{url: u.String(), headers: c.Headers, packer: packer, transport: hostwatch.NewTransport(&http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: tlsConfig, ForceAttemptHTTP2: true, IdleConnTimeout: 90 * time.Second, MaxIdleConnsPerHost: 1,
	})}, nil
}

// overHTTP sends binary messages over HTTP (OTLP specification, "OTLP/HTTP").
type overHTTP struct {
	url       string
	headers   map[string]string
	transport *hostwatch.Transport
	packer    *gzip.Writer // It is reused, since it takes about a megabyte. So send must not be called concurrently.
}

// maxResponse bounds what is read of a collector's response.
const maxResponse = 1 << 20

func (h *overHTTP) send(ctx context.Context, m *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	body, err := proto.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("write the spans: %w", err)
	}
	var packed bytes.Buffer
	h.packer.Reset(&packed)
	_, _ = h.packer.Write(body) // memory takes it all
	_ = h.packer.Close()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, h.url, &packed)
	if err != nil {
		return nil, fmt.Errorf("make the request: %w", err)
	}
	for name, value := range h.headers {
		req.Header.Set(name, value)
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("Content-Encoding", "gzip")
	res, err := h.transport.RoundTrip(req)
	if err != nil {
		return nil, busy{error: err}
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	switch {
	case res.StatusCode == 429, res.StatusCode == 502, res.StatusCode == 503, res.StatusCode == 504:
		return nil, busy{error: errors.New("it answers with " + res.Status), after: retryAfter(res.Header.Get("Retry-After"), time.Now())}
	case res.StatusCode/100 != 2:
		return nil, errors.New("it answers with " + res.Status + advice(res.StatusCode))
	case err != nil:
		return nil, busy{error: err}
	}
	answer := &collectorpb.ExportTraceServiceResponse{}
	if strings.HasPrefix(res.Header.Get("Content-Type"), "application/x-protobuf") {
		if err := proto.Unmarshal(text, answer); err != nil {
			return &collectorpb.ExportTraceServiceResponse{}, nil //nolint:nilerr // it has taken the spans, whatever else it says
		}
	}
	return answer, nil
}

func (h *overHTTP) close() { h.transport.CloseIdleConnections() }

// advice says what is probably wrong if a collector refuses all.
func advice(status int) string {
	switch status {
	case 401, 403:
		return ": check tracing.headers"
	case 404, 405:
		return ": check the path in tracing.otlp, and whether this is the port for OTLP over HTTP"
	}
	return ""
}

// retryAfter reads the time to wait, in seconds or as a date (RFC 9110 section 10.2.3). It returns 0 if there is none.
func retryAfter(value string, now time.Time) time.Duration {
	if n, err := strconv.ParseUint(value, 10, 20); err == nil {
		return time.Duration(n) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(at.Sub(now), 0)
	}
	return 0
}
