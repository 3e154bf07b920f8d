package waf

import "testing"

func TestAJSONBodyAlwaysGetsTheSameVerdict(t *testing.T) {
	c := ordinary()
	c.Rules = `SecRule ARGS "@rx ^v(.)" "id:1,phase:2,capture,deny,chain"
		SecRule TX:1 "@streq x"`
	s := stepOf(t, c)
	for body, refused := range map[string]bool{`{"a":"va","b":"vb","c":"vx"}`: true, `{"a":"vx","b":"vb","c":"vc"}`: false} {
		for range 50 {
			if v := s.firewall.judge(t.Context(), s, sent("/", body, field{"Content-Type", "application/json"})); v.refuses() != refused {
				t.Fatalf("%s is refused: %v", body, !refused)
			}
		}
	}
}
