package endtoend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// These chapters of TestTheManualsRecipes are about HTTP.

func (c cook) sticks() {
	servers := map[string]*application{"app1": c.runs("b1", "app1", 0), "app2": c.runs("b2", "app2", 0)}
	c.prepares("SERVERID")
	c.awaitState("HEALTHY", "app/app1", "app/app2")
	c.get("", "/?[1-10]", "app1", "app2")
	own, other := "app1", "app2"
	said := c.enter("client", "curl -sS --cookie-jar")
	if strings.Contains(said, other) {
		own, other = other, own
	}
	c.counts(said, own, 5, 5)
	staysOn := func(server string) { c.t.Helper(); c.counts(c.enter("client", "curl -sS --cookie-jar"), server, 5, 5) }

	c.does("n1", "pharos server drain --wait app/"+own)
	staysOn(own)
	c.does("n1", "pharos server maintenance --wait app/"+own)
	staysOn(other)
	c.does("n1", "pharos server ready --wait app/"+own)
	staysOn(other)
	_ = servers[other].Close()
	staysOn(own)
}

func (c cook) carriesWebSockets() {
	c.runs("b1", "chat1", 0)
	c.runs("b2", "chat2", 0)
	c.prepares("tunnel: 8h")
	c.asks("http://198.51.100.1/", "chat")
	c.does("client", c.command("curl -sS -i --max-time 1")+" || test $? = 28", "101 Switching Protocols")

	open := func() *websocket.Conn {
		conn, err := c.dialFromClient(c.t.Context(), "tcp", "198.51.100.1:80")
		if err != nil {
			c.t.Fatal(err)
		}
		c.t.Cleanup(func() { _ = conn.Close() })
		config, err := websocket.NewConfig("ws://198.51.100.1/ws", "http://198.51.100.1")
		if err := errors.Join(err, conn.SetDeadline(time.Now().Add(patience))); err != nil {
			c.t.Fatal(err)
		}
		socket, err := websocket.NewClient(config, conn)
		if err != nil {
			c.t.Fatal(err)
		}
		return socket
	}
	socket := open()
	c.does("n1", "pharos set pools.chat.balance round_robin --wait")
	var echo string
	if err := errors.Join(websocket.Message.Send(socket, "hello"), websocket.Message.Receive(socket, &echo)); err != nil || echo != "hello" {
		c.t.Fatalf("after a change of the configuration, the echo is %q, %v", echo, err)
	}

	c.does("n1", "pharos set listeners.http.timeouts.tunnel 500ms --wait")
	var timeout net.Error
	if _, err := io.ReadAll(open()); errors.As(err, &timeout) && timeout.Timeout() {
		c.t.Fatal("timeouts.tunnel does not close an idle WebSocket")
	}
}

func (c cook) balancesCalls() {
	const counted = "orders" // The health checks of Pharos ask for the whole server.
	var calls [2]atomic.Int64
	var servers [2]*grpc.Server
	var healths [2]*health.Server
	for i, machine := range []string{"b1", "b2"} {
		servers[i] = grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
			switch request.(*grpc_health_v1.HealthCheckRequest).GetService() {
			case counted:
				calls[i].Add(1)
			case "slow":
				<-ctx.Done()
			}
			return handle(ctx, request)
		}))
		healths[i] = health.NewServer()
		healths[i].SetServingStatus(counted, grpc_health_v1.HealthCheckResponse_SERVING)
		grpc_health_v1.RegisterHealthServer(servers[i], healths[i])
		socket := c.listen(machine, ":50051")
		c.t.Cleanup(servers[i].Stop)
		go func() { _ = servers[i].Serve(socket) }()
	}
	c.prepares("http2: true")
	c.awaitState("HEALTHY", "orders/orders1", "orders/orders2")
	c.look("client", "printf ", "grpc-status: 0")

	conn, err := grpc.NewClient("passthrough:///198.51.100.1:50051", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return c.dialFromClient(ctx, "tcp", address)
		}))
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	client := grpc_health_v1.NewHealthClient(conn)
	call := func(service string, want codes.Code) {
		c.t.Helper()
		if _, err := client.Check(c.t.Context(), &grpc_health_v1.HealthCheckRequest{Service: service}); status.Code(err) != want {
			c.t.Fatalf("a call for %q: %v, want %v", service, err, want)
		}
	}
	for range 10 {
		call(counted, codes.OK)
	}
	if calls[0].Load() == 0 || calls[1].Load() == 0 {
		c.t.Errorf("of the calls on one connection, the servers got %d and %d", calls[0].Load(), calls[1].Load())
	}

	// A stream that has started outlives the response timeout, which ends a call that has not.
	c.does("n1", "pharos set pools.orders.timeouts.response 1s --wait")
	stream, err := client.Watch(c.t.Context(), &grpc_health_v1.HealthCheckRequest{Service: counted})
	if err != nil {
		c.t.Fatal(err)
	}
	receives := func(want grpc_health_v1.HealthCheckResponse_ServingStatus) {
		c.t.Helper()
		if message, err := stream.Recv(); err != nil || message.GetStatus() != want {
			c.t.Fatalf("the stream has %v, %v, want %v", message, err, want)
		}
	}
	receives(grpc_health_v1.HealthCheckResponse_SERVING)
	call("slow", codes.DeadlineExceeded)
	c.does("n1", "pharos set pools.orders.health_check.fall 1 --wait") // to save time
	for _, h := range healths {
		h.Shutdown()
	}
	receives(grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	c.awaitState("UNHEALTHY", "orders/orders1")
	for _, server := range servers {
		server.Stop()
	}
	call(counted, codes.Unavailable)
}

func (c cook) namesTheClient() {
	const (
		own     = "10.0.31.2"
		asCDN   = "--interface 203.0.113.7 "
		forward = "-H 'X-Forwarded-For: 192.0.2.66, 192.0.2.7' -H 'X-Real-IP: 192.0.2.66' "
	)
	c.runs("b1", "app1", 0)
	c.put("nginx.conf", `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; server { listen 8000 proxy_protocol; return 200 "from $proxy_protocol_addr"; } }`)
	c.leave("b2", "nginx -e stderr -p . -c nginx.conf")
	c.does("client", "ip address add 203.0.113.7/32 dev lo")
	c.does("tor1", "ip route add 203.0.113.7 via "+own)
	c.prepares("trusted_sources")
	c.look("client", "curl -sS -H 'X-Forwarded-For", own)
	c.get(forward, "/", `"client":"`+own+`"`, `"chain":"192.0.2.66, 192.0.2.7, `+own+`"`)
	c.get(asCDN+forward, "/", `"client":"192.0.2.7"`)

	c.asks("http://198.51.100.1:8000/", "from "+own)
	// curl's PROXY header always has curl's own address, so a first line of the request stands in for it.
	c.does("client", "curl --silent --show-error "+asCDN+`--request $'PROXY TCP4 192.0.2.7 198.51.100.1 1 8000\r\nGET' http://198.51.100.1:8000/`, "from 192.0.2.7")

	c.applies(strings.Replace(c.document("trusted_sources"), "    routes:", "    "+c.command("client_address_header")+"\n    routes:", 1))
	c.get(asCDN+forward+"-H 'CF-Connecting-IP: 192.0.2.8'", "/", `"client":"192.0.2.8"`)
	c.get("-H 'CF-Connecting-IP: 192.0.2.8'", "/", `"client":"`+own+`"`)
}

func (c cook) timesOut() {
	app := c.runs("b1", "app1", 0)
	c.prepares("response: 10m")
	c.asks("http://198.51.100.1/", "app1")
	report := c.holds(app, "", "/reports/slow")
	c.enter("client", "curl -sS -o /dev/null -w '%{http_code} after", "504 after")
	close(app.finish)
	report.ends(0, "app1")
}

func (c cook) limitsRates() {
	c.runs("b1", "app1", 0)
	c.prepares("client_limit")
	c.asks("http://198.51.100.1/", "app1")
	c.enter("client", "curl -sS -o /dev/null -w '%{http_code} '", "200 200 200 200 200 429")
	c.get("--fail", "/")
	c.does("b2", "curl --silent --show-error --fail http://198.51.100.1/login")
}

func (c cook) verifiesClients() {
	c.runs("b1", "app1", 0)
	c.put("/etc/ssl/www.pem", c.read(certificateFile))
	c.put("/etc/ssl/www.key", c.read(keyFile))
	const create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=%s -out %[2]s.pem -keyout %[2]s.key %s"
	signed := "-CA " + certificateFile + " -CAkey " + keyFile
	c.does(outside, fmt.Sprintf(create, "alice", "alice", signed)+"\n"+fmt.Sprintf(create, "bob", "bob", signed)+"\n"+fmt.Sprintf(create, "alice", "forged", ""))
	c.prepares("client_auth")
	asAlice := c.command("curl -sS --cert")
	c.sees("client", asAlice+" -H 'X-Forwarded-User: root'", `"user":"alice"`)
	c.does("client", strings.ReplaceAll(asAlice, "alice", "bob")+" -i", " 403")
	c.does("client", "! "+strings.ReplaceAll(asAlice, "alice", "forged"))
	c.does("client", "! "+strings.Replace(asAlice, "--cert alice.pem --key alice.key", "", 1))
}

func (c cook) showsAMaintenancePage() {
	one, two := c.runs("b1", "app1", 0), c.runs("b2", "app2", 0)
	c.prepares("error_pages")
	c.asks("http://198.51.100.1/", " 200 ")
	shown := []string{" 503 ", "Retry-After: 600", "text/html", "<h1>Down for maintenance</h1>"}
	c.enter("n1", "pharos server maintenance app/app1 app/app2")
	c.enter("client", "curl -sS -i http", shown...)
	c.enter("n1", "pharos server ready app/app1 app/app2")
	c.enter("client", "curl -sS -i http", " 200 ")
	_, _ = one.Close(), two.Close()
	c.enter("client", "curl -sS -i http", shown...)
}

func (c cook) switchesReleases() {
	blue := c.runs("b1", "blue1", 0)
	c.runs("b2", "green1", 0)
	c.prepares("X-Release")
	c.look("client", "curl -sS -H 'X-Release", "green1")
	c.counts(c.get("", "/?[1-100]"), "blue1", 100, 100)
	inFlight := c.holds(blue, "", "/slow")

	const set = "pharos set listeners.http.routes.site.split '[{pool: blue, weight: "
	c.enter("n1", set+"90")
	c.counts(c.get("", "/?[1-1000]"), "green1", 40, 170) // more than six standard deviations
	c.enter("n1", set+"0")
	c.counts(c.get("", "/?[1-100]"), "green1", 100, 100)
	close(blue.finish)
	inFlight.ends(0, "blue1")

	c.applies(strings.Replace(c.document("X-Release"), "pools:\n", "      - "+c.command("{name: canary")+"\npools:\n", 1))
	c.counts(c.get("", "/?[1-100]"), "blue1", 100, 100)
	var users []string
	for user := range 200 {
		users = append(users, fmt.Sprintf("--silent --cookie user=%d http://198.51.100.1/", user))
	}
	first := c.does("client", "curl "+strings.Join(users, " --next "))
	c.counts(first, "green1", 2, 50)
	if c.does("client", "curl "+strings.Join(users, " --next ")) != first {
		c.t.Error("some users get another release the second time")
	}
}

// deploys replaces both servers under load, of which a sticky client is a part. The old release is killed, and the new one
// refuses requests at first.
func (c cook) deploys() {
	old := []*application{c.runs("b1", "old1", 0), c.runs("b2", "old2", 0)}
	c.prepares("slow_start")
	c.does("n1", "pharos set pools.app.persistence.cookie SERVERID --wait")
	c.awaitState("HEALTHY", "app/app1", "app/app2")
	c.sees("client", "curl --silent --cookie-jar sticky http://198.51.100.1/", "old1")
	inFlight := c.holds(old[0], "--cookie sticky", "/slow")
	load := c.startLoad()
	for i, machine := range []string{"b1", "b2"} {
		forThis := strings.NewReplacer("app1", fmt.Sprint("app", i+1)).Replace
		takeOut := forThis(c.command("pharos server maintenance app/app1 --idle"))
		if i == 0 {
			c.does("n1", "! "+takeOut+" --timeout 1s", "still in flight")
			c.does("n1", "! pharos server maintenance app/app2", "--force")
			close(old[0].finish)
			inFlight.ends(0, "old1")
		}
		c.does("n1", takeOut)
		_ = old[i].Close()
		c.runs(machine, "new", 2)
		c.get("--fail --cookie sticky --data once", "/")
		c.does("n1", forThis(c.command("pharos server ready app/app1 --wait")))
		c.get("--fail --cookie sticky --data once", "/")
	}
	load.stop()
	if load.answered.Load() == 0 {
		c.t.Error("no request was made")
	}
	c.counts(c.get("", "/?[1-10]"), `"new"`, 10, 10)
}
