package kube

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
)

var tokenOfKubeconfig = regexp.MustCompile(`token: "(.*)"`)

// client calls the API server in JSON, from inside the lab.
type client struct {
	http.Client
	token string
}

func (c Cluster) client(kubeconfig string) (*client, error) {
	text, err := os.ReadFile(c.file(kubeconfig))
	m := tokenOfKubeconfig.FindSubmatch(text)
	if m == nil {
		return nil, fmt.Errorf("find the token in %s: %w", kubeconfig, err)
	}
	certificates, err := os.ReadFile(c.file("apiserver.crt"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificates)
	return &client{http.Client{Transport: &http.Transport{DialContext: c.dialFrom(ControlPlane), TLSClientConfig: &tls.Config{RootCAs: roots}}}, string(m[1])}, nil
}

func (c Cluster) dialFrom(machine string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = c.Lab.Within(machine, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}

// Call calls the API server as an administrator, which is much quicker than kubectl. body and answer may be nil. The body of
// a PATCH is a merge patch.
func (c Cluster) Call(ctx context.Context, method, path string, body, answer any) error {
	api, err := c.client("admin.kubeconfig")
	if err != nil {
		return err
	}
	defer api.CloseIdleConnections()
	return api.call(ctx, method, path, body, answer)
}

func (c *client) call(ctx context.Context, method, path string, body, answer any) error {
	r, err := c.open(ctx, method, path, body)
	if err != nil {
		return err
	}
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil || answer == nil {
		return err
	}
	if text, raw := answer.(*string); raw {
		*text = string(data)
		return nil
	}
	return json.Unmarshal(data, answer)
}

func (c *client) open(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	var data bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&data).Encode(body); err != nil {
			return nil, err
		}
	}
	request, err := http.NewRequestWithContext(ctx, method, apiURL+path, &data)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.token)
	if request.Header.Set("Content-Type", "application/json"); method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := c.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= 300 {
		defer response.Body.Close()
		why, _ := io.ReadAll(response.Body) // The status says enough without it.
		return nil, fmt.Errorf("%s %s: %s: %.500s", method, path, response.Status, why)
	}
	return response.Body, nil
}
