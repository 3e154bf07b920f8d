package nodefile

import (
	"net/url"
	"path/filepath"
	"time"
)

// VIPHooks is whom the node tells about the state that each VIP has here: active (this node answers
// for it, or a router has the node's route), standby, fault or stopped. No takeover waits for that. If
// a hook is slow, it gets only the latest state next.
type VIPHooks struct {
	// Command is the absolute path of a program that only root may be able to change. Its arguments
	// are those of keepalived's notify scripts: INSTANCE, the name of the VIP, then MASTER, BACKUP,
	// FAULT or STOP, and the priority. Its environment has PHAROS_VIP, PHAROS_VIP_ADDRESSES,
	// PHAROS_VIP_MODE, PHAROS_VIP_STATE, PHAROS_VIP_BEFORE, PHAROS_VIP_REASON and PHAROS_NODE. Programs that it starts in the
	// background keep running, and their output is discarded. systemd ends them when it stops Pharos, unless
	// they were started with systemd-run.
	Command string `json:"command"`
	// User is the user that the program runs as. With the package, /etc/pharos/hooks must allow any other than nobody.
	User string `json:"user" default:"root" filled:"true"`
	// Webhook is a URL that gets the same information as JSON, by POST. A failed call is repeated up to three times.
	Webhook string `json:"webhook"`
	// Timeout is how long the program or an answer of the webhook may take. When the node stops, both
	// get 5s at most after its drain.
	Timeout time.Duration `json:"timeout" default:"10s" filled:"true" range:"100ms..10m"`
}

// check reports the errors of the hooks under this key of the node file.
func (h VIPHooks) check(key string, add addError) {
	if h.Command == "" && h.Webhook == "" {
		add(key, "has no effect: set a command or a webhook, or remove it")
	}
	if h.Command != "" && !filepath.IsAbs(h.Command) {
		add(key+".command", "must be an absolute path, such as /etc/pharos/vip-hook")
	}
	if u, err := url.Parse(h.Webhook); h.Webhook != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "") {
		add(key+".webhook", "must be a URL, such as https://alerts.example.com/vips")
	}
}

// ServerHooks is a program or a webhook that the node calls when its health checks find a server up
// or down. Hooks get the first result after a start, and then each change. Each node reports its
// own checks. If a hook is slow, it gets only the latest state of a server next.
type ServerHooks struct {
	// Command is the absolute path of a program that only root may be able to change. Its arguments
	// are SERVER, the names of the pool and of the server, and UP or DOWN. Its environment has
	// PHAROS_POOL, PHAROS_SERVER, PHAROS_SERVER_ADDRESS, PHAROS_SERVER_PORT, PHAROS_SERVER_STATE,
	// PHAROS_SERVER_BEFORE (empty at first), PHAROS_SERVER_REASON and PHAROS_NODE.
	Command string `json:"command"`
	// User is the user that the program runs as. With the package, /etc/pharos/hooks must allow any other than nobody.
	User string `json:"user" default:"root" filled:"true"`
	// Webhook is a URL that gets the same information as JSON, by POST. A failed call is repeated up to three times.
	Webhook string `json:"webhook"`
	// Timeout is how long the program or an answer of the webhook may take.
	Timeout time.Duration `json:"timeout" default:"10s" filled:"true" range:"100ms..10m"`
}

// ACMEDNS is the program that changes the DNS when a CA checks a domain by dns-01.
type ACMEDNS struct {
	// Command is the absolute path of the program, which only root may be able to change. Its arguments are
	// present or cleanup, the name of a TXT record such as _acme-challenge.example.com, and its text. After
	// present, it returns when the CA can see the record. Several records may have the same name.
	Command string `json:"command" required:"true"`
	// User is the user that the program runs as. With the package, /etc/pharos/hooks must allow any other than nobody.
	User string `json:"user" default:"root" filled:"true"`
	// Timeout is how long the program may take. When the node stops or is upgraded, a cleanup gets 2s, and the
	// next leader repeats it if the order is still open.
	Timeout time.Duration `json:"timeout" default:"5m" filled:"true" range:"1s..1h"`
}

func (d ACMEDNS) check(add addError) {
	if d.Command != "" && !filepath.IsAbs(d.Command) {
		add("acme_dns.command", "must be an absolute path, such as /etc/pharos/acme-dns")
	}
}
