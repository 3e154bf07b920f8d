package waf

import (
	"strings"
	"testing"
	"unicode"
)

// Operators read the report in a terminal, which must not do what an attacker says.
func TestAReportHasNoControlCharactersOfClients(t *testing.T) {
	s, q := stepOf(t, ordinary()), sent("/shop?a%1b[2J%0ab="+injection, "")
	s.firewall.judge(t.Context(), s, q)
	event, _ := s.firewall.Event(q.id)
	if len(event.Hits) == 0 {
		t.Fatal("the attack was not found")
	}
	for _, h := range event.Hits {
		if strings.ContainsFunc(h.Where+h.Message+h.Exclusion, unicode.IsControl) {
			t.Errorf("%q %q %q", h.Where, h.Message, h.Exclusion)
		}
	}
}
