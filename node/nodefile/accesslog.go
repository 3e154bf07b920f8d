package nodefile

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
)

const megabyte = 1_000_000

// AccessLogSyslog is a syslog server that gets each line of the access log as a message. While it
// cannot be reached, or is too slow, lines wait for it, and are then dropped and counted.
type AccessLogSyslog struct {
	// To is the server: udp://10.0.0.5:514, tcp://10.0.0.5:514, tls://logs.example.com:6514, or the path of
	// a socket on this machine, such as /dev/log. Without a port, it is 514, or 6514 with tls. A host name is
	// resolved again every 10 s.
	To string `json:"to" required:"true"`
	// Format is the format of the messages. The value local is the format that programs use for a socket on their own machine
	// (syslog(3)). By default, rsyslog and journald accept only this format at /dev/log. Default: local with a socket, else rfc5424.
	Format string `json:"format" words:"rfc5424 local"`
	// Facility is the syslog facility of the messages.
	Facility string `json:"facility" default:"local0" words:"kern user mail daemon auth syslog lpr news uucp cron authpriv ftp ntp audit alert clock local0 local1 local2 local3 local4 local5 local6 local7"`
	// CA is a PEM file with the certificate authorities that verify a server with tls. Default: those of the system.
	CA string `json:"ca"`
	// Certificate is a file in PEM with the certificate to show to a server with tls. Default: none.
	Certificate string `json:"certificate"`
	// Key is the file with the key of `certificate`.
	Key string `json:"key"`
}

func (s AccessLogSyslog) check(add addError) {
	const key = "access_log_syslog"
	network, _, err := s.server()
	if s.To != "" && err != nil {
		add(key+".to", "is %v", err)
	}
	for _, f := range []struct{ key, path string }{{".ca", s.CA}, {".certificate", s.Certificate}, {".key", s.Key}} {
		switch {
		case f.path == "":
		case err == nil && network != "tls":
			add(key+f.key, "can only be used with a server that begins with tls://")
		case !filepath.IsAbs(f.path):
			add(key+f.key, "is %q, must be an absolute path, such as /etc/pharos/logs.pem", f.path)
		}
	}
	if (s.Certificate == "") != (s.Key == "") {
		add(key+".certificate", "and key must be set together: set both or neither")
	}
}

// server returns where the server is.
func (s AccessLogSyslog) server() (network, address string, err error) {
	wrong := fmt.Errorf("%q, must be udp://HOST:PORT, tcp://HOST:PORT, tls://HOST:PORT, or the absolute path of a socket such as /dev/log", s.To)
	network, address, isURL := strings.Cut(s.To, "://")
	switch network = strings.ToLower(network); {
	case !isURL && filepath.IsAbs(s.To):
		return "unixgram", s.To, nil
	case isURL && network == "unix" && filepath.IsAbs(address):
		return "unixgram", address, nil
	case !isURL || !slices.Contains([]string{"udp", "tcp", "tls"}, network):
		return "", "", wrong
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = unbracket(address), "514"
		if network == "tls" {
			port = "6514"
		}
	}
	if number, err := net.LookupPort("tcp", port); err != nil || number == 0 || host == "" || strings.ContainsAny(host, "/@ ") {
		return "", "", wrong
	}
	return network, net.JoinHostPort(host, port), nil
}

// logLimits returns the limits of the access log's size from the node file.
func (c Config) logLimits() accesslog.Limits {
	onlyFile := c.AccessLogFileMB > 0 && c.AccessLogTotalMB == 0
	c = Config{AccessLogFileMB: c.AccessLogFileMB, AccessLogFileAge: c.AccessLogFileAge, AccessLogTotalMB: c.AccessLogTotalMB}
	schema.FillInAll(&c) // this would also fill in the records that the caller's Config refers to
	l := accesslog.Limits{
		File: int64(c.AccessLogFileMB) * megabyte, Age: c.AccessLogFileAge, Total: int64(c.AccessLogTotalMB) * megabyte,
	}
	if l.File == 0 {
		l.File = min(100*megabyte, l.Total/4)
	}
	if onlyFile {
		l.Total = max(l.Total, 2*l.File)
	}
	return l
}

// logPath returns the path of the access log's file. It is empty if there is none.
func (c Config) logPath(dir string) string {
	path := c.AccessLog
	switch {
	case path == Off:
		return ""
	case path == "stdout":
		return "/dev/stdout"
	case filepath.IsAbs(path):
		return path
	}
	return filepath.Join(dir, path)
}

// facilities lists the names of syslog's facilities, in the order of their numbers (RFC 5424 section 6.2.1).
var facilities = []string{
	"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "ntp", "audit", "alert", "clock",
	"local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
}

// OpenAccessLog opens the access log as the node file says. If it is switched off, the log has
// no sinks. If the file cannot be opened, it returns the error and a log that has everything else.
func OpenAccessLog(dir string, c Config) (l *accesslog.Log, err error) {
	path := c.logPath(dir)
	if path != "" {
		if l, err = accesslog.Open(path, c.logLimits()); err != nil {
			err = fmt.Errorf("%w: fix that, or set access_log in the node file to another file, or to %q for no log", err, Off)
		}
	}
	if l == nil {
		l, _ = accesslog.Open("", accesslog.Limits{}) // fails with files only
	}
	l.Node = c.Name
	if c.AccessLogSyslog != nil {
		s := *c.AccessLogSyslog
		schema.FillInAll(&s)
		network, address, _ := s.server() // the node file was validated
		host, _ := os.Hostname()          // the header has a hyphen without one
		l.AddSyslog(accesslog.Syslog{
			Network: network, Address: address, Local: cmp.Or(s.Format, map[string]string{"unixgram": "local"}[network]) == "local", CA: s.CA, Certificate: s.Certificate, Key: s.Key, Facility: slices.Index(facilities, s.Facility), Hostname: host,
		})
	}
	if c.AccessLogJournald {
		l.AddJournald()
	}
	return l, err
}
