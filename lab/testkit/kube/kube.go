// Package kube adds a real Kubernetes to the lab anycast: etcd, the API server and the controller manager on the machine b3,
// and kube-proxy on the workers b1 and b2. Only the kubelet is a stand-in. All processes and files go away with the lab.
package kube

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/confine"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	// ControlPlane is the machine of etcd, the API server and the controller manager.
	ControlPlane = "b3"
	apiHost      = "10.0.23.2"
	apiURL       = "https://" + apiHost + ":6443"
	podNetworks  = "10.244.0.0/16,2001:db8:244::/48"
	startLimit   = 3 * time.Minute
)

// worker is a machine that runs pods. Its addresses and pod networks are IPv4 first.
type worker struct {
	name      string
	addresses [2]string
	pods      [2]netip.Prefix
}

func workers() (all []worker) {
	for i := 1; i <= 2; i++ {
		all = append(all, worker{
			fmt.Sprint("b", i),
			[2]string{fmt.Sprintf("10.0.2%d.2", i), fmt.Sprintf("2001:db8:2%d::2", i)},
			[2]netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", i)), netip.MustParsePrefix(fmt.Sprintf("2001:db8:244:%d::/64", i))},
		})
	}
	return all
}

// Cluster is the Kubernetes of a lab.
type Cluster struct {
	Lab      *netns.Lab
	Programs string // the absolute path of the directory that `make bin/kubernetes` fills
}

func (c Cluster) file(name string) string { return filepath.Join(c.Lab.Dir(), "kubernetes", name) }

// Up starts everything but the Kubelet. Afterwards, each machine of the lab has kubectl, with an administrator's rights.
func (c Cluster) Up(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(c.Programs, "kube-apiserver")); err != nil {
		return fmt.Errorf("%w: run `make bin/kubernetes`", err)
	}
	if err := os.Mkdir(c.file(""), 0o711); err != nil { // The nodes read their kubeconfig there.
		return fmt.Errorf("%w: start with a new lab", err)
	}
	if err := errors.Join(c.writeFiles(), c.routePods(ctx)); err != nil {
		return err
	}
	if err := c.Start(ctx); err != nil {
		return err
	}
	// Like kubeadm's kube-proxy, the workers use a service account. So they keep what they have when etcd has lost everything.
	if err := c.Grant(ctx, workerRights, c.file("worker.kubeconfig")); err != nil {
		return err
	}
	for _, w := range workers() {
		if err := c.Call(ctx, "POST", "/api/v1/nodes", w.node(), nil); err != nil {
			return err
		}
		// The limits of conntrack belong to the whole machine, and are not the lab's to change.
		if err := c.spawn(ctx, w.name, "kube-proxy", "--kubeconfig="+c.file("worker.kubeconfig"), "--hostname-override="+w.name, "--proxy-mode=nftables",
			"--cluster-cidr="+podNetworks, "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0", "--oom-score-adj=0"); err != nil {
			return err
		}
	}
	return nil
}

const workerRights = `{apiVersion: v1, kind: ServiceAccount, metadata: {name: worker, namespace: kube-system}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: worker}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: worker, namespace: kube-system}]
`

func (c Cluster) writeFiles() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return err
	}
	token := rand.Text()
	kubectl := fmt.Sprintf("#!/bin/sh\nexport KUBECONFIG=%q KUBECACHEDIR=%q\nexec %q \"$@\"\n", c.file("admin.kubeconfig"), c.file("cache"), filepath.Join(c.Programs, "kubectl"))
	return errors.Join(
		os.WriteFile(c.file("accounts.key"), pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), 0o600),
		os.WriteFile(c.file("tokens.csv"), []byte(token+",admin,admin,system:masters\n"), 0o600),
		c.writeKubeconfig(c.file("admin.kubeconfig"), token),
		os.WriteFile(filepath.Join(c.Lab.Dir(), "bin", "kubectl"), []byte(kubectl), 0o755))
}

func (c Cluster) writeKubeconfig(file, token string) error {
	return os.WriteFile(file, fmt.Appendf(nil, `apiVersion: v1
kind: Config
current-context: lab
contexts: [{name: lab, context: {cluster: lab, user: lab}}]
clusters: [{name: lab, cluster: {server: %q, certificate-authority: %q}}]
users: [{name: lab, user: {token: %q}}]
`, apiURL, c.file("apiserver.crt"), token), 0o600)
}

// routePods gives each worker all addresses of its pod networks, and the router a route to them.
func (c Cluster) routePods(ctx context.Context) error {
	for _, w := range workers() {
		own := "set -e; for setting in ipv4/ip_forward ipv6/conf/all/forwarding ipv6/ip_nonlocal_bind; do echo 1 >/proc/sys/net/$setting; done"
		router := "set -e"
		for i, network := range w.pods {
			own += fmt.Sprintf("; ip route add local %s dev lo", network)
			router += fmt.Sprintf("; ip route add %s via %s", network, w.addresses[i])
		}
		for machine, script := range map[string]string{w.name: own, "tor1": router} {
			if _, err := subprocess.Output(c.Lab.InNetwork(ctx, machine, "sh", "-c", script)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c Cluster) spawn(ctx context.Context, machine, program string, args ...string) error {
	// With less garbage collection, the API server starts in about half the CPU time.
	return c.Lab.Spawn(ctx, machine, program, append([]string{"env", "GOGC=400", "GOMEMLIMIT=600MiB", filepath.Join(c.Programs, program)}, args...)...)
}

func (c Cluster) startEtcd(ctx context.Context) error {
	return c.spawn(ctx, ControlPlane, "etcd", "--data-dir="+c.file("etcd"), "--unsafe-no-fsync", "--log-level=warn", "--heartbeat-interval=20", "--election-timeout=100")
}

// Start starts the control plane, and waits until its API server is ready.
func (c Cluster) Start(ctx context.Context) error {
	err := errors.Join(c.startEtcd(ctx), c.spawn(ctx, ControlPlane, "kube-apiserver",
		"--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+apiHost, "--cert-dir="+c.file(""), "--token-auth-file="+c.file("tokens.csv"),
		"--authorization-mode=RBAC", "--service-account-issuer="+apiURL, "--service-account-key-file="+c.file("accounts.key"),
		"--service-account-signing-key-file="+c.file("accounts.key"), "--service-cluster-ip-range=10.96.0.0/16,2001:db8:96::/112",
		"--disable-admission-plugins=ServiceAccount,TaintNodesByCondition", "--endpoint-reconciler-type=none"))
	if err != nil {
		return err
	}
	if err := await(ctx, func(ctx context.Context) error { return c.Call(ctx, "GET", "/readyz", nil, nil) }); err != nil {
		return fmt.Errorf("wait for the API server: %w; its last output: %s", err, c.Lab.LastWords(ControlPlane, "kube-apiserver"))
	}
	return c.spawn(ctx, ControlPlane, "kube-controller-manager", "--kubeconfig="+c.file("admin.kubeconfig"), "--leader-elect=false", "--secure-port=0",
		"--service-account-private-key-file="+c.file("accounts.key"), "--root-ca-file="+c.file("apiserver.crt"), "--kube-api-qps=200", "--kube-api-burst=200",
		"--controllers=deployment,replicaset,daemonset,statefulset,endpointslice,garbagecollector,namespace,serviceaccount-token")
}

func await(ctx context.Context, try func(context.Context) error) error {
	return wait.Within(ctx, startLimit, func(ctx context.Context) error { return wait.Retry(ctx, 100*time.Millisecond, try) })
}

// Stop kills the control plane.
func (c Cluster) Stop(ctx context.Context) (err error) {
	for _, program := range []string{"kube-controller-manager", "kube-apiserver", "etcd"} {
		err = errors.Join(err, c.Lab.Kill(ctx, ControlPlane, program))
	}
	return err
}

func (c Cluster) etcdctl(ctx context.Context, args ...string) ([]byte, error) {
	return subprocess.Output(c.Lab.InNetwork(ctx, ControlPlane, append([]string{filepath.Join(c.Programs, "etcdctl")}, args...)...))
}

// Save writes a snapshot of etcd.
func (c Cluster) Save(ctx context.Context, file string) error {
	_, err := c.etcdctl(ctx, "snapshot", "save", file)
	return err
}

// Restore replaces the data of the stopped etcd with a snapshot. Without a file, etcd starts empty.
func (c Cluster) Restore(ctx context.Context, file string) error {
	if err := os.RemoveAll(c.file("etcd")); err != nil || file == "" {
		return err
	}
	_, err := c.etcdctl(ctx, "snapshot", "restore", file, "--data-dir", c.file("etcd"))
	return err
}

var etcdRevision = regexp.MustCompile(`"revision":(\d+)`)

// ExpireWatches compacts etcd and restarts it. The API server then cannot resume its own watches, so it builds its caches
// again, and answers "410 Gone" to the clients that resume theirs.
func (c Cluster) ExpireWatches(ctx context.Context) error {
	var out []byte
	for range 2 { // A watch resumes after the last revision that it has seen.
		var err error
		if out, err = c.etcdctl(ctx, "put", "/lab/expire", "", "--write-out=json"); err != nil {
			return err
		}
	}
	m := etcdRevision.FindSubmatch(out)
	if m == nil {
		return fmt.Errorf("etcdctl names no revision: %s", out)
	}
	if _, err := c.etcdctl(ctx, "compact", "--physical", string(m[1])); err != nil {
		return err
	}
	return errors.Join(c.Lab.Kill(ctx, ControlPlane, "etcd"), c.startEtcd(ctx))
}

// Kubectl runs kubectl with an input, and returns its output.
func (c Cluster) Kubectl(ctx context.Context, input string, args ...string) (string, error) {
	cmd := c.Lab.InNetwork(ctx, ControlPlane, append([]string{"kubectl"}, args...)...)
	cmd.Stdin = strings.NewReader(input)
	out, err := subprocess.Output(cmd)
	return string(bytes.TrimSpace(out)), err
}

// Apply creates or changes the objects of a manifest.
func (c Cluster) Apply(ctx context.Context, manifest string) error {
	_, err := c.Kubectl(ctx, manifest, "apply", "--server-side", "--validate=false", "-f", "-")
	return err
}

// Grant applies a manifest with one service account, and writes a kubeconfig file for that account.
func (c Cluster) Grant(ctx context.Context, manifest, kubeconfig string) error {
	out, err := c.Kubectl(ctx, manifest, "apply", "--server-side", "--validate=false", "-f", "-", "-o",
		`jsonpath={range .items[?(@.kind=="ServiceAccount")]}{.metadata.namespace}/serviceaccounts/{.metadata.name}{end}`)
	if err != nil {
		return err
	}
	var answer struct{ Status struct{ Token string } }
	request := map[string]any{"spec": map[string]any{"expirationSeconds": 365 * 24 * 3600}}
	if err := c.Call(ctx, "POST", "/api/v1/namespaces/"+out+"/token", request, &answer); err != nil {
		return err
	}
	return c.writeKubeconfig(kubeconfig, answer.Status.Token)
}

// Admit gives Pharos the rights of the manifest in a page of the manual, and returns the path of its kubeconfig file.
func (c Cluster) Admit(ctx context.Context, page string) (string, error) {
	for block := range strings.SplitSeq(page, "```") {
		if _, manifest, _ := strings.Cut(block, "\n"); strings.Contains(manifest, "kind: ClusterRoleBinding") {
			file := c.file("pharos.kubeconfig")
			if err := c.Grant(ctx, manifest, file); err != nil {
				return "", err
			}
			// The group is for a node that runs as root, which lacks CAP_DAC_OVERRIDE.
			return file, errors.Join(os.Chown(file, confine.UID, 0), os.Chmod(file, 0o640))
		}
	}
	return "", errors.New("the manual has no manifest with a ClusterRoleBinding")
}
