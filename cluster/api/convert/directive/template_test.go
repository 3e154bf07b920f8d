package directive

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/convert"
)

func TestALostLineOfATemplateNamesItsPlaceholder(t *testing.T) {
	for line, want := range map[string]string{
		"server a <WEB_IP>:80 check":       "<WEB_IP>",
		"server a {{ host }}:80":           "{{ host }}",
		"{% for a in hosts %}":             "{% for a in hosts %}",
		"server a <%= @host %>:80":         "<%= @host %>",
		"%{ endfor }":                      "%{ endfor }",
		"server a $(host):80":              "$(host)",
		"bind *:__PORT__":                  "__PORT__",
		"proxy_pass http://%HOST%/":        "%HOST%",
		"location ~ ^/(?<name>[a-z]+)":     "",
		"log-format %{+Q}o %ST%B":          "",
		"acl a path /%C3%A4 /%AB%":         "",
		"http-request return string <b>no": "",
	} {
		for _, outcome := range []convert.Outcome{convert.Lost, convert.Converted} {
			var draft convert.Draft
			new(Account).Report(&draft, []*Directive{{Words: strings.Fields(line)}}, func(*Directive) (convert.Outcome, string) { return outcome, "the reason" })
			note := draft.Entries[0].Note
			if named := outcome == convert.Lost && want != ""; named && !strings.HasPrefix(note, want+" looks like a placeholder") || !named && note != "the reason" {
				t.Errorf("%s is %s with the note %q", line, outcome, note)
			}
		}
	}
}

func TestASyntaxErrorNamesThePlaceholderInItsLine(t *testing.T) {
	files := []convert.Source{{Name: "f", Text: []byte("a {\n\tinterface {{ NAME }}\r\nserver_name {NAME};")}}
	for line, want := range []string{"broken", "broken", "{{ NAME }} looks like a placeholder", "{NAME} looks like a placeholder", "broken"} {
		at := convert.Position{File: "f", Line: line, Column: 1}
		if err := InTemplate(&convert.SyntaxError{At: at, Reason: "broken"}, files); !strings.HasPrefix(err.Error(), at.String()+": "+want) {
			t.Errorf("the error is %q, want %q", err, want)
		}
	}
}
