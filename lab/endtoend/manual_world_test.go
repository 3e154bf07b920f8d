package endtoend

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/miekg/dns"
)

// These functions make the files and servers that the manual speaks of, in a sandbox.

// The certificate of all servers, and its key.
const (
	certificateFile = "/etc/ssl/certs/ca-certificates.crt"
	keyFile         = "/etc/ssl/manual.key"
)

// makeCertificate makes one certificate for all names of the manual, and has the sandbox trust it.
func (r *reader) makeCertificate() {
	r.t.Helper()
	if !inSandbox() {
		r.t.Fatal("the certificates that this machine trusts must stay as they are")
	}
	r.does(outside, "mkdir -p /etc/ssl/certs; rm -f "+certificateFile+`
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=manual \
	-addext 'subjectAltName=DNS:*.example.com,DNS:db.internal' -out `+certificateFile+" -keyout "+keyFile+`
chmod 644 `+keyFile) // Nodes, which are not root, read copies of it.
}

func (r *reader) read(file string) string {
	r.t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		r.t.Fatal(err)
	}
	return string(text)
}

// listen opens a TCP port on a machine until the test ends.
func (r *reader) listen(machine, address string) (socket net.Listener) {
	r.t.Helper()
	// A killed process leaves its namespace with its first thread, but closes its sockets only with its last.
	r.await(address+" on "+machine+" to be free", func() (err error) {
		if lost := r.inNetworkOf(machine, func() { socket, err = net.Listen("tcp", address) }); lost != nil {
			r.t.Fatal(lost)
		}
		return err
	})
	r.t.Cleanup(func() { _ = socket.Close() })
	return socket
}

// serve has a machine answer by HTTP until the test ends; at port 443, by HTTPS.
func (r *reader) serve(machine, address string, handler http.HandlerFunc) {
	r.t.Helper()
	socket, server := r.listen(machine, address), &http.Server{Handler: handler}
	r.t.Cleanup(func() { _ = server.Close() })
	if strings.HasSuffix(address, ":443") {
		go func() { _ = server.ServeTLS(socket, certificateFile, keyFile) }()
		return
	}
	go func() { _ = server.Serve(socket) }()
}

// inbox has the bodies of the requests that a server has got.
type inbox struct {
	mu   sync.Mutex
	text strings.Builder
}

// receive has a machine take all requests to an address, as a webhook or a collector does.
func (r *reader) receive(machine, address string) *inbox {
	r.t.Helper()
	in := &inbox{}
	r.serve(machine, address, func(_ http.ResponseWriter, request *http.Request) {
		in.mu.Lock()
		defer in.mu.Unlock()
		_ = request.Write(&in.text) // what is cut short is missed by has
	})
	return in
}

// has is an error until a request with this text has come.
func (in *inbox) has(want string) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !strings.Contains(in.text.String(), want) {
		return fmt.Errorf("no request has %q:\n%.2000q", want, in.text.String())
	}
	return nil
}

// serveNames has the router answer for the host names of the manual, and makes it the name server of all machines.
func (r *reader) serveNames() {
	r.t.Helper()
	var zone []dns.RR
	for _, line := range []string{
		"app2.internal A 10.0.22.2", "_http._tcp.app.internal SRV 0 1 8080 app2.internal", "db.internal A 10.0.21.5",
		"hooks.example.com A 10.0.31.2", "alerts.example.com A 10.0.31.1", "logs.example.com A 10.0.31.2",
	} {
		record, err := dns.NewRR(line)
		if err != nil {
			r.t.Fatal(err)
		}
		zone = append(zone, record)
	}
	var socket net.PacketConn
	var err error
	if lost := r.inNetworkOf("tor1", func() { socket, err = net.ListenPacket("udp", "10.0.31.1:53") }); lost != nil || err != nil {
		r.t.Fatal(errors.Join(lost, err))
	}
	server := &dns.Server{PacketConn: socket, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) {
		answer := new(dns.Msg).SetReply(question)
		answer.RecursionAvailable = true
		for _, record := range zone {
			if q := question.Question[0]; strings.EqualFold(record.Header().Name, q.Name) && record.Header().Rrtype == q.Qtype {
				answer.Answer = append(answer.Answer, record)
			}
		}
		_ = w.WriteMsg(answer) // one that is lost is asked again
	})}
	go func() { _ = server.ActivateAndServe() }()
	r.t.Cleanup(func() { _ = server.Shutdown() })
	r.put("/etc/resolv.conf", "nameserver 10.0.31.1\n")
}
