package endtoend

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy/backend"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/testkit/kube"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	servicesPath = "/api/v1/namespaces/default/services"
	// The IPv6 range has room for one Service.
	serviceRange4, serviceRange6 = "198.51.100.64/26", "2001:db8:100::1:1/128"
)

// TestKubernetes runs Services on a real control plane and kube-proxy. The steps build on one another. With PHAROS_LONG=1,
// the API server is away for ten minutes, and the leader is killed 100 times.
func TestKubernetes(t *testing.T) {
	programs := kubernetesPrograms(t)
	heavy(t)
	s := bringUp(t, "kubernetes", "--topology", withPatientBFD(t))
	k := upKubernetes(s, programs)
	k.followManual(openManual(t))
	k.do(k.Connect(t.Context(), k.page, fmt.Sprintf("%s, %q", serviceRange4, serviceRange6)))
	defer func() { s.t = t }()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"Services answer through the router", k.servicesAnswer},
		{"each pod gets the same share", k.evenShares},
		{"a Service's problem is an Event and blocks no other", k.problemsAreEvents},
		{"the platform's apply leaves the Services alone", k.platformApplies},
		{"a rolling update fails no connection", k.rollingUpdate},
		{"a single pod moves to another node and fails no connection", k.singlePodMoves},
		{"drills pass on a Service's VIP", k.drills},
		{"killed leaders neither repeat nor change nor leak an address", k.leadersDie},
		{"an expired watch fails no connection", k.watchesExpire},
		{"an outage and a restore of etcd fail no connection", k.outageAndRestore},
		{"an empty etcd fails no connection", k.emptyEtcd},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.t = t; step.run() }) {
			t.Log(s.on("client", "kubectl", "get", "services,deployments", "--request-timeout=5s").stdout)
			break
		}
	}
}

func (k *kubeLab) do(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

func (k *kubeLab) call(method, path string, body, answer any) {
	k.t.Helper()
	k.do(k.Call(k.t.Context(), method, path, body, answer))
}

// services returns the addresses in the status of each Service of type LoadBalancer.
func (k *kubeLab) services(ctx context.Context) (map[string][]string, error) {
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Spec     struct{ Type string }
			Status   struct {
				LoadBalancer struct{ Ingress []struct{ IP string } }
			}
		}
	}
	err := k.Call(ctx, "GET", servicesPath+"?fieldSelector=spec.type=LoadBalancer", nil, &list)
	all := map[string][]string{}
	for _, item := range list.Items {
		all[item.Metadata.Name] = nil
		for _, ingress := range item.Status.LoadBalancer.Ingress {
			all[item.Metadata.Name] = append(all[item.Metadata.Name], ingress.IP)
		}
	}
	return all, err
}

func (k *kubeLab) addresses(service string) (found []string) {
	k.t.Helper()
	k.await("the address of "+service, func() error {
		all, err := k.services(k.t.Context())
		if found = all[service]; err == nil && found == nil {
			return errors.New("it has none")
		}
		return err
	})
	return found
}

// url waits until a Service's first address answers on all nodes.
func (k *kubeLab) url(service string) string {
	k.t.Helper()
	url := "http://" + k.addresses(service)[0] + "/"
	k.awaitAnswers(url)
	return url
}

func (k *kubeLab) awaitAnswers(url string) {
	k.t.Helper()
	k.await("answers of "+url, func() error {
		for range 30 {
			if _, err := k.fetch(url); err != nil {
				return err
			}
		}
		return nil
	})
}

// routed returns the addresses of the IPv4 range for which the router has all three nodes as next hops, and those with fewer.
func (k *kubeLab) routed() (whole, partly []string) {
	var routes []struct {
		Dst      string
		Nexthops []struct{}
	}
	k.do(json.Unmarshal([]byte(k.run("ip", "-n", k.lab.Namespace("tor1"), "-j", "route", "show", "root", serviceRange4).stdout), &routes))
	for _, r := range routes {
		if len(r.Nexthops) == 3 {
			whole = append(whole, r.Dst)
		} else {
			partly = append(partly, r.Dst)
		}
	}
	slices.Sort(whole)
	return whole, partly
}

// awaitRoutes waits until all nodes announce exactly the IPv4 addresses that Services show.
func (k *kubeLab) awaitRoutes() {
	k.t.Helper()
	k.await("a route for each Service, and no other", func() error {
		all, err := k.services(k.t.Context())
		shown := slices.DeleteFunc(slices.Concat(slices.Collect(maps.Values(all))...), func(a string) bool { return strings.Contains(a, ":") })
		slices.Sort(shown)
		if whole, partly := k.routed(); err == nil && (partly != nil || !slices.Equal(whole, slices.Compact(shown))) {
			return fmt.Errorf("the router has %v, and with fewer nodes %v, for %v", whole, partly, all)
		}
		return err
	})
}

func (k *kubeLab) awaitStatus(node, words string) {
	k.t.Helper()
	k.await(fmt.Sprintf("the status to say %q", words), func() error {
		if out := k.on(node, "pharos", "status", "-o", "json").stdout; !strings.Contains(out, words) {
			_, clusters, _ := strings.Cut(out, `"kubernetes"`)
			return fmt.Errorf("it says %.2000s", clusters)
		}
		return nil
	})
}

// underLoad opens connections at a rate, to the URLs in rotation, while do runs. None may fail.
func (k *kubeLab) underLoad(perSecond int, urls []string, do func()) {
	k.t.Helper()
	var (
		mu     sync.Mutex
		failed []string
		sent   int
	)
	start := time.Now()
	stop := wait.Go(k.t.Context(), func(ctx context.Context) {
		var requests sync.WaitGroup
		defer requests.Wait()
		for open := make(chan struct{}, 500); wait.Pause(ctx, time.Until(start.Add(time.Duration(sent)*time.Second/time.Duration(perSecond)))) == nil; sent++ {
			url := urls[sent%len(urls)]
			open <- struct{}{}
			requests.Go(func() {
				defer func() { <-open }()
				if _, err := k.fetch(url); err != nil {
					mu.Lock()
					defer mu.Unlock()
					failed = append(failed, time.Now().Format(time.TimeOnly+".000 ")+err.Error())
				}
			})
		}
	})
	defer func() {
		stop()
		k.t.Logf("%d of %d connections in %v failed", len(failed), sent, time.Since(start).Round(time.Millisecond))
		if len(failed) > 0 || sent == 0 {
			k.t.Errorf("the first ones:\n%s", strings.Join(failed[:min(len(failed), 20)], "\n"))
		}
	}()
	do()
}

func (k *kubeLab) awaitRollout(deployment string) {
	k.t.Helper()
	k.await("the rollout of "+deployment, func() error {
		var d struct {
			Metadata struct{ Generation int }
			Spec     struct{ Replicas int }
			Status   struct{ ObservedGeneration, Replicas, UpdatedReplicas, ReadyReplicas int }
		}
		k.call("GET", "/apis/apps/v1/namespaces/default/deployments/"+deployment, nil, &d)
		if s, n := d.Status, d.Spec.Replicas; s.ObservedGeneration != d.Metadata.Generation || s.Replicas != n || s.UpdatedReplicas != n || s.ReadyReplicas != n {
			return fmt.Errorf("it has %+v", s)
		}
		var left struct{ Items []struct{} }
		if k.call("GET", "/api/v1/namespaces/default/pods?labelSelector=app="+deployment, nil, &left); len(left.Items) != d.Spec.Replicas {
			return fmt.Errorf("it has %d pods", len(left.Items))
		}
		return nil
	})
}

const (
	ofWeb  = "selector: {app: web}, ports: [{port: 80}], "
	direct = "allocateLoadBalancerNodePorts: false"
)

func (k *kubeLab) servicesAnswer() {
	t := k.t
	k.do(k.Apply(t.Context(), kube.Deployment("web", 20, "")+
		strings.ReplaceAll(kube.Deployment("three", 3, "b1")+kube.Deployment("one", 1, "b2"), "labels: {", "labels: {uneven: x, ")+
		kube.Service("web", "", "selector: {app: web}, ipFamilyPolicy: RequireDualStack, ports: [{name: http, port: 80}, {name: udp, port: 53, protocol: UDP}]")+
		kube.Service("local", "", ofWeb+"externalTrafficPolicy: Local")+
		kube.Service("direct", "", ofWeb+direct)+
		kube.Service("uneven", "", "selector: {uneven: x}, ports: [{port: 80}], externalTrafficPolicy: Local")+
		kube.Service("closed", "", ofWeb+"loadBalancerSourceRanges: [10.0.31.3/32]")+
		kube.Service("proxied", "annotations: {pharos-lb.github.io/proxy-protocol: v2}", "selector: {app: web}, ports: [{port: 80, targetPort: 81}], loadBalancerIP: 198.51.100.77")+
		strings.Replace(kube.Service("foreign", "", ofWeb), "pharos-lb.github.io/pharos", "example.com/other", 1)+
		strings.Replace(kube.Service("classless", "", ofWeb), "loadBalancerClass: pharos-lb.github.io/pharos,", "", 1)))
	k.awaitRollout("web")
	both := k.addresses("web")
	if len(both) != 2 {
		t.Fatalf("the dual-stack Service has %v", both)
	}
	for _, address := range both {
		k.awaitAnswers("http://" + net.JoinHostPort(address, "80") + "/")
		k.await("an answer by UDP from "+address, func() error {
			conn, err := k.dialFromClient(t.Context(), "udp", net.JoinHostPort(address, "53"))
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = conn.Write([]byte("?"))
			var answer backend.Answer
			if err = errors.Join(err, conn.SetDeadline(time.Now().Add(time.Second)), json.NewDecoder(bufio.NewReader(conn)).Decode(&answer)); err == nil && !strings.HasPrefix(answer.Backend, "web-") {
				t.Errorf("%+v is no pod's answer", answer)
			}
			return err
		})
	}
	url := k.url("proxied")
	if peer, err := k.fetch(url); err != nil || url != "http://198.51.100.77/" || !strings.HasPrefix(peer, "10.0.31.2:") {
		t.Errorf("%s: the pod sees the client %q: %v", url, peer, err)
	}
	url = "http://" + k.addresses("closed")[0] + "/"
	k.await("an answer to the admitted client", func() error {
		if r := k.on("client", "curl", "-sSf", "--noproxy", "*", "-m", "5", "--interface", "10.0.31.3", url); r.code != 0 {
			return errors.New(r.stderr)
		}
		return nil
	})
	if _, err := k.fetch(url); err == nil {
		t.Error("a client outside the source ranges is served")
	}
	start := time.Now()
	k.do(k.create(t.Context(), "quick"))
	k.addresses("quick")
	t.Logf("a new Service shows its address after %v", time.Since(start).Round(time.Millisecond))
	k.url("quick")
	t.Logf("and has given 30 answers after %v", time.Since(start).Round(time.Millisecond))
	k.awaitRoutes()
	for _, name := range []string{"foreign", "classless"} {
		var text string
		if k.call("GET", servicesPath+"/"+name, nil, &text); strings.Contains(text, "pharos") || strings.Contains(text, "ingress") {
			t.Errorf("the Service %s was touched: %s", name, text)
		}
	}
}

func (k *kubeLab) evenShares() {
	const requests = 2000 // 5 points are five standard deviations of kube-proxy's random choice.
	url, count := k.url("uneven"), map[string]int{}
	k.await("each node to reach all four pods", func() error {
		for range 20 {
			pod, peer, err := k.fetchFrom(url)
			if err != nil {
				return err
			}
			count[pod+" "+netip.MustParseAddrPort(peer).Addr().String()]++
		}
		if len(count) != 3*4 {
			return fmt.Errorf("these have answered: %v", count)
		}
		return nil
	})
	clear(count)
	for range requests {
		pod, _, err := k.fetchFrom(url)
		k.do(err)
		count[pod]++
	}
	k.t.Log(count)
	for pod, n := range count {
		if n < requests*20/100 || n > requests*30/100 {
			k.t.Errorf("%s got %d of %d connections", pod, n, requests)
		}
	}
}

func (k *kubeLab) problemsAreEvents() {
	shared := "loadBalancerIP: " + k.addresses("local")[0]
	k.do(k.Apply(k.t.Context(), kube.Service("taken", "", ofWeb+shared)+kube.Service("full", "", ofWeb+"ipFamilies: [IPv6]")+
		kube.Service("sctp", "", "ports: [{port: 80, protocol: SCTP}]")+kube.Service("sharing", "", "selector: {app: web}, ports: [{port: 90, targetPort: 80}], "+shared)))
	for service, reason := range map[string]string{"taken": "PortTaken", "full": "RangeFull", "sctp": "UnsupportedProtocol"} {
		k.await("the Event of "+service, func() error {
			var events struct{ Items []struct{ Message string } }
			if k.call("GET", "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name="+service+",reason="+reason, nil, &events); len(events.Items) == 0 {
				return errors.New("there is none")
			}
			return nil
		})
	}
	k.awaitAnswers("http://" + k.addresses("sharing")[0] + ":90/")
	k.url("local")
	_, err := k.Kubectl(k.t.Context(), "", "delete", "service", "taken", "full", "sctp", "sharing", "--timeout=1m")
	k.do(err)
}

func (k *kubeLab) platformApplies() {
	before, _ := k.routed()
	k.underLoad(100, k.steady(), func() {
		k.must("n2", "pharos", "apply", "-f", k.clusterYAML("interval: 500ms", "interval: 600ms"), "--wait")
		k.must("n2", "pharos", "apply", "-f", k.lab.ClusterFile(), "--wait")
		k.steady()
	})
	if after, _ := k.routed(); !slices.Equal(before, after) {
		k.t.Errorf("the router had %v, and has %v", before, after)
	}
}

// steady returns a URL for each way to the pods of web.
func (k *kubeLab) steady() []string { return []string{k.url("web"), k.url("local"), k.url("direct")} }

func (k *kubeLab) rollingUpdate() {
	urls, version := k.steady(), k.version("n1")
	k.underLoad(500, urls, func() {
		_, err := k.Kubectl(k.t.Context(), "", "rollout", "restart", "deployment", "web")
		k.do(err)
		k.awaitRollout("web")
	})
	if now := k.version("n1"); now != version {
		k.t.Errorf("changes of endpoints have made the versions from %d to %d", version, now)
	}
}

// singlePodMoves replaces a Service's only server, since the old pod is deleted as soon as the new one is ready.
func (k *kubeLab) singlePodMoves() {
	on := func(node string) {
		k.do(k.Apply(k.t.Context(), strings.NewReplacer("minReadySeconds: 1", "minReadySeconds: 0", "seconds: 5", "seconds: 3").Replace(kube.Deployment("single", 1, node))))
		k.awaitRollout("single")
	}
	on("b1")
	k.do(k.Apply(k.t.Context(), kube.Service("single", "", "selector: {app: single}, ports: [{port: 80}], externalTrafficPolicy: Local")))
	k.underLoad(500, []string{k.url("single")}, func() { on("b2") })
}

func (k *kubeLab) drills() {
	for _, name := range []string{"drain", "node-kill"} {
		r := k.conclusiveAfter(k.t, k.awaitRoutes, k.binary, "drill", "run", name, "--node", "n2", "--lab", k.name, "--vip", k.addresses("local")[0],
			"--max-late", "900ms", "--max-slow", "2s", "--max-gap", "2s", "--interval", "5ms", "--before", "500ms", "--settle", "500ms", "--after", "500ms", "--hold", "1s")
		if k.t.Log(r.stdout); r.code != 0 {
			k.t.Errorf("%s: exit code %d\n%s", name, r.code, r.stderr)
		}
	}
}

// create creates a Service without kubectl, which takes longer than Pharos needs for an address.
func (k *kubeLab) create(ctx context.Context, name string) error {
	return k.Call(ctx, "POST", servicesPath, json.RawMessage(fmt.Sprintf(`{"metadata": {"name": %q}, "spec": {"type": "LoadBalancer",
		"loadBalancerClass": "pharos-lb.github.io/pharos", "selector": {"app": "web"}, "ports": [{"port": 80}], "allocateLoadBalancerNodePorts": false}}`, name)), nil)
}

// restart starts a node again until it answers, as systemd does. The last threads of a killed process may still hold its ports.
func (k *kubeLab) restart(node string, signal os.Signal) {
	k.t.Helper()
	k.end(node, signal)
	k.await(node+" to be back", func() error {
		if err := k.lab.Start(k.t.Context(), node); err != nil && !errors.Is(err, netns.ErrRunning) {
			return err
		}
		if r := k.on(node, "pharos", "get", "vips", "web"); r.code != 0 {
			return errors.New(r.stderr)
		}
		return nil
	})
}

var sessionUp = regexp.MustCompile(`established +up`)

func (k *kubeLab) leadersDie() {
	t, kills := k.t, 3
	if k.long {
		kills = 100
	}
	first, created := map[string]string{}, 0 // the first address of each Service
	look := func(ctx context.Context) (all map[string][]string, err error) {
		all, err = k.services(ctx)
		users := map[string]string{}
		for name, addresses := range all {
			now := strings.Join(addresses, " ")
			if first[name] == "" {
				first[name] = now
			}
			if first[name] != now || now != "" && users[now] != "" {
				return nil, fmt.Errorf("%s had the address %q and has %q, which %q has too", name, first[name], now, users[now])
			}
			users[now] = name
		}
		return all, err
	}
	const kept = 8
	churn := func(ctx context.Context) error {
		// The Services that wait for their deletion keep their addresses, and the range must not run full.
		if all, err := look(ctx); err != nil || len(all) > 50 {
			return err
		}
		created++
		if err := k.create(ctx, fmt.Sprint("churn-", created)); err != nil || created <= kept {
			return err
		}
		return k.Call(ctx, "DELETE", fmt.Sprint(servicesPath, "/churn-", created-kept), nil, nil)
	}
	stop := wait.Go(t.Context(), func(ctx context.Context) {
		for wait.Pause(ctx, 150*time.Millisecond) == nil {
			if err := churn(t.Context()); err != nil {
				t.Error(err)
				return
			}
		}
	})
	defer stop()
	for range kills {
		leader, version := k.leader("n1"), k.version("n1")
		k.await("the leader to work on Services", func() error {
			if k.version("n1") < version+2 {
				return errors.New("it makes no versions")
			}
			return nil
		})
		k.restart(leader, syscall.SIGKILL)
	}
	stop()
	for i := max(1, created-kept+1); i <= created; i++ {
		k.addresses(fmt.Sprint("churn-", i))
	}
	_, err := look(t.Context())
	k.do(err)
	k.awaitRoutes()
	for i := max(1, created-kept+1); i <= created; i++ {
		k.call("DELETE", fmt.Sprint(servicesPath, "/churn-", i), nil, nil)
	}
	k.await("the end of the deleted Services", func() error {
		all, err := look(t.Context())
		if k.do(err); strings.Contains(fmt.Sprint(all), "churn-") {
			return fmt.Errorf("there are %v", all)
		}
		return nil
	})
	// The router drops a node once more when the BFD session of its killed process expires.
	for _, node := range []string{"n1", "n2", "n3"} {
		k.await(node+"'s BFD session", func() error {
			if out := k.on(node, "pharos", "status").stdout; !sessionUp.MatchString(out) {
				return errors.New(out)
			}
			return nil
		})
	}
	k.awaitRoutes()
	t.Logf("%d kills while %d Services were created and deleted", kills, created)
}

var cacheStarts = regexp.MustCompile(`apiserver_watch_cache_initializations_total\{[^}]*resource="services"\} \d+`)

func (k *kubeLab) watchesExpire() {
	starts := func() (string, error) {
		var metrics string
		err := k.Call(k.t.Context(), "GET", "/metrics", nil, &metrics)
		return cacheStarts.FindString(metrics), err
	}
	before, err := starts()
	k.do(err)
	k.underLoad(100, k.steady(), func() {
		k.do(k.ExpireWatches(k.t.Context()))
		k.await("the API server to drop its watches", func() error {
			now, err := starts()
			if err == nil && now == before {
				return fmt.Errorf("it still has %q", now)
			}
			return err
		})
		k.do(k.create(k.t.Context(), "after-expiry"))
		k.url("after-expiry")
	})
}

func (k *kubeLab) outageAndRestore() {
	ctx, snapshot := k.t.Context(), filepath.Join(k.t.TempDir(), "etcd.db")
	k.do(k.Save(ctx, snapshot))
	k.do(k.create(ctx, "late"))
	urls := append(k.steady(), k.url("late"))
	k.awaitRoutes()
	before, _ := k.routed()
	k.underLoad(100, urls, func() {
		k.do(k.Stop(ctx))
		k.awaitStatus("n1", "10.0.23.2:6443")
		k.restart(k.leader("n1"), syscall.SIGTERM)
		k.await("the former leader to announce the Services without an API server", func() error {
			if now, _ := k.routed(); !slices.Equal(now, before) {
				return fmt.Errorf("all nodes announce %v of %v", now, before)
			}
			return nil
		})
		if k.long {
			k.do(wait.Pause(ctx, 10*time.Minute))
		}
		k.do(k.Restore(ctx, snapshot))
		k.do(k.Start(ctx))
		k.awaitStatus("n1", "default/late: the cluster has lost this Service")
		k.do(k.create(ctx, "after-restore"))
		k.url("after-restore")
	})
	k.await("all nodes to announce the new Service", func() error { // It answers as soon as the first does.
		if now, _ := k.routed(); len(now) != len(before)+1 {
			return fmt.Errorf("the router had %v, and with one more Service it has %v", before, now)
		}
		return nil
	})
}

func (k *kubeLab) emptyEtcd() {
	ctx, urls := k.t.Context(), k.steady()
	before, _ := k.routed()
	k.underLoad(100, urls, func() {
		k.do(k.Stop(ctx))
		k.do(k.Restore(ctx, ""))
		k.do(k.Start(ctx))
		_, err := k.Admit(ctx, k.page)
		k.do(err)
		k.awaitStatus("n1", "default/direct: the cluster has lost this Service")
		for _, url := range urls {
			k.awaitAnswers(url)
		}
	})
	if now, _ := k.routed(); !slices.Equal(now, before) {
		k.t.Errorf("the router had %v, and has %v", before, now)
	}
}
