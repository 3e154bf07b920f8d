package login

import (
	"testing"

	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

func TestLegsOfRequests(t *testing.T) {
	for fields, want := range map[string]Leg{
		"Authorization: NTLM TlRMTVNTUAABAAAA":                          First,
		"authorization: negotiate TlRMTVNTUAABAAAA":                     First,
		"Authorization: Negotiate YIIGhgYGKwYBBQUC":                     First,
		"AUTHORIZATION: nTlM\tTlRMTVNTUAADAAAA":                         Later,
		"Authorization: Negotiate oXcwdaADCgEBoloE":                     Later,
		"Proxy-Authorization: NTLM !":                                   Later,
		"Authorization: Kerberos YIIG":                                  First,
		"Authorization: Basic eDp5\r\nAuthorization: NTLM TlRMTVNTUAAD": Later,
		"Authorization: Basic eDp5, NTLM TlRMTVNTUAAD":                  Later,
		"Authorization: Bearer NTLM":                                    None,
		"Authorization:":                                                None,
		"Cache-Control: NTLM a":                                         None,
	} {
		head := []byte("GET / HTTP/1.1\r\nHost: x\r\n" + fields + "\r\n\r\n")
		var req http1.Request
		if _, err := req.Parse(head, new(http1.ResponseLimits())); err != nil {
			t.Fatal(err)
		}
		if parsed, raw := In(req.Fields), InHead(head); parsed != want || raw != want {
			t.Errorf("%q: leg %d in the fields and %d in the head, want %d", fields, parsed, raw, want)
		}
	}
}

func TestChallenges(t *testing.T) {
	for head, want := range map[string]struct{ demanded, continues bool }{
		"401 U\r\nWWW-Authenticate: NTLM":                                {true, false},
		"401 U\r\nWWW-Authenticate: Basic realm=\"a\", negotiate":        {true, false},
		"401 U\r\nWWW-Authenticate: Negotiate\r\nwww-authenticate: NTLM": {true, false},
		"401 U\r\nWWW-Authenticate: Negotiate, NTLM TlRMTVNTUAAC":        {true, true},
		"407 U\r\nProxy-Authenticate: Negotiate oYG2":                    {true, true},
		"401 U\r\nWWW-Authenticate: Basic realm=\"NTLM\"":                {},
		"200 OK\r\nWWW-Authenticate: Negotiate oYG2":                     {},
	} {
		var res http1.Response
		if _, err := res.Parse([]byte("HTTP/1.1 "+head+"\r\n\r\n"), new(http1.ResponseLimits()), false); err != nil {
			t.Fatal(err)
		}
		if Demanded(&res) != want.demanded || Continues(&res) != want.continues {
			t.Errorf("%q: demanded %v and continues %v, want %+v", head, Demanded(&res), Continues(&res), want)
		}
	}
}
