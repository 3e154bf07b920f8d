package endtoend

import (
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/lab/confine"
	"github.com/pharos-lb/pharos/lab/testkit/kube"
)

// followManual does what kubernetes.md shows, and leaves the lab without its clusters. Both are the lab's one Kubernetes,
// whose certificate does not name the VIP.
func (k *kubeLab) followManual(m *manual) {
	r := newReader(k.testbed, m)
	r.page = "kubernetes"
	r.put("pharos-rbac.yaml", r.document("kind: ClusterRoleBinding"))
	for _, line := range m.block(k.t, r.page, "kubectl apply") {
		r.does("n1", line)
	}
	r.does("n1", fmt.Sprintf("chgrp %d prod.token", confine.UID))
	kubeconfig := strings.Replace(r.document("kind: Config"), "198.51.100.1", "10.0.23.2", 1)
	r.put("prod.kubeconfig", kubeconfig)
	r.put("next.kubeconfig", kubeconfig)
	apply := func(example string) {
		clusters, rest, _ := strings.Cut(strings.NewReplacer("/etc/pharos", r.home, "10.0.21.2:6443", "10.0.23.2:6443", "port: 80, protocol", "port: 8000, protocol").Replace(example), "listeners:\n")
		listeners, pools, _ := strings.Cut(rest, "pools:\n")
		r.does("n1", "pharos apply --wait -f "+k.clusterYAML("\npools:\n", listeners+clusters+"pools:\n"+pools))
	}
	apply(r.document("kube-api"))
	r.sees("client", "curl --silent --insecure https://198.51.100.1:6443/readyz", "ok")

	k.do(k.Apply(k.t.Context(), strings.Replace(r.document("kind: Service\n"), "8080", "80", 1)+kube.Deployment("shop", 2, "")))
	k.url("shop")
	r.sees("n2", "pharos get pools --owner kubernetes-prod", "prod.default.shop.80-tcp")
	apply(r.document("cluster: next"))
	r.sees("client", "curl --silent --fail http://198.51.100.1:8000/", `"shop-`)

	// What MetalLB has left in a Service's status stays.
	k.do(k.Apply(k.t.Context(), "{apiVersion: v1, kind: Service, metadata: {name: old}, spec: {type: LoadBalancer, selector: {app: shop}, ports: [{port: 80}]}}"))
	r.does("n1", `kubectl patch service old --subresource status -p '{"status": {"loadBalancer": {"ingress": [{"ip": "198.51.100.70"}]}}}'`)
	r.does("n1", "pharos set kubernetes.prod.default_class true")
	k.awaitAnswers("http://198.51.100.70/")
	r.does("n1", "kubectl get service old -o yaml", "pharos-lb.github.io/address", "ip: 198.51.100.70", "ipMode: VIP")

	r.does("n1", "kubectl delete service/old service/shop deployment/shop")
	r.enter("n1", "pharos apply -f /dev/null")
	r.does("n1", "pharos apply --wait -f "+k.lab.ClusterFile())
}
