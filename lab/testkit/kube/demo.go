package kube

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/subprocess"
)

// Deployment returns the manifest of pods with the label app: NAME, which serve HTTP on port 80, HTTP behind a PROXY header
// on port 81, and UDP on port 53. Without a node, they spread over the workers.
func Deployment(name string, replicas int, node string) string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  replicas: %[2]d
  minReadySeconds: 1
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      nodeName: %[3]q
      containers:
        - name: server
          image: none
          ports: [{containerPort: 80}, {containerPort: 81, name: proxy}, {containerPort: 53, protocol: UDP}]
          lifecycle: {preStop: {sleep: {seconds: 5}}}
`, name, replicas, node)
}

// Service returns the manifest of a Service of Pharos' class. metadata and spec are further fields, in YAML's flow style.
func Service(name, metadata, spec string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Service\nmetadata: {name: %s, %s}\nspec: {type: LoadBalancer, loadBalancerClass: pharos-lb.github.io/pharos, %s}\n", name, metadata, spec)
}

// Connect gives Pharos the rights of the manual's page, and adds the cluster "lab" with these ranges to the lab's configuration.
func (c Cluster) Connect(ctx context.Context, page, ranges string) error {
	kubeconfig, err := c.Admit(ctx, page)
	if err != nil {
		return err
	}
	document, err := os.ReadFile(c.Lab.ClusterFile())
	if err != nil {
		return err
	}
	document = fmt.Appendf(document, "\nkubernetes:\n  - {name: lab, kubeconfig: %s, addresses: [%s]}\n", kubeconfig, ranges)
	if err := os.WriteFile(c.Lab.ClusterFile(), document, 0o644); err != nil {
		return err
	}
	_, err = subprocess.Output(c.Lab.Command(ctx, "n1", "pharos", "apply", "-f", c.Lab.ClusterFile(), "--wait"))
	return err
}

// Demo serves the Service hello, and shows that it answers the lab's client.
func (c Cluster) Demo(ctx context.Context, w io.Writer) error {
	err := c.Apply(ctx, Deployment("hello", 4, "")+Service("hello", "", `selector: {app: hello}, externalTrafficPolicy: Local, ipFamilyPolicy: PreferDualStack,
  ports: [{name: http, port: 80}, {name: udp, port: 53, protocol: UDP}]`))
	if err != nil {
		return err
	}
	var answers string
	err = await(ctx, func(ctx context.Context) error {
		addresses, err := c.Kubectl(ctx, "", "get", "service", "hello", "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}")
		if answers = ""; err == nil && addresses == "" {
			return errors.New("it has no address")
		}
		for address := range strings.FieldsSeq(addresses) {
			url := "http://" + net.JoinHostPort(address, "80") + "/"
			answer, err := c.fetch(ctx, url)
			if err != nil {
				return err
			}
			answers += fmt.Sprintf("%s answers through the router: %s", url, answer)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wait for the Service hello: %w", err)
	}
	table, err := c.Kubectl(ctx, "", "get", "service", "hello")
	if err == nil {
		_, err = fmt.Fprintf(w, "\n%s\n\n%s", table, answers)
	}
	return err
}

func (c Cluster) fetch(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: c.dialFrom("client")}}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}
