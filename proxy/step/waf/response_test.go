package waf

import (
	"testing"

	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// A response that the rules cannot read must not wait until its beginning is complete: a stream of events would stand still.
func TestWhichResponsesWaitForTheRules(t *testing.T) {
	for kind, want := range map[string]bool{
		"text/html; charset=utf-8": true, "Application/JSON": true, "text/plain ;charset=utf-8": true,
		"text/event-stream": false, "text/css": false, "application/json-seq": false, "image/png": false,
	} {
		j := &responseJudge{&Step{MaxBody: 1000}, &request{}}
		var head http1.Response
		head.Make(200, nil, []http1.Field{step.Field("Content-Type", kind)}, 1, false)
		if look, _ := j.Head(&head); (look != nil) != want {
			t.Errorf("%s: the client waits: %v", kind, look != nil)
		}
	}
}

func TestOwnRulesAndTheRulesForResponses(t *testing.T) {
	for own, status := range map[string]int{
		"": 403, "SecRuleRemoveById 951000-951999": 0,
		`SecAction "id:1,phase:1,pass,nolog,ctl:ruleRemoveById=951000-951999"`: 0,
		`SecRule RESPONSE_STATUS "@eq 200" "id:1,phase:3,deny,status:451"`:     451,
		`SecAction "id:1,phase:1,pass,nolog,skip:1"
		SecRule &REQUEST_COOKIES:session "@eq 0" "id:2,phase:1,deny"
		SecAction "id:3,phase:1,pass,nolog,ctl:ruleRemoveById=951000-951999"`: 0,
		`SecRule REQUEST_METHOD "PUT" "id:1,phase:1,deny,msg:'Bad chain'"
		SecRule RESPONSE_STATUS "@eq 200" "id:2,phase:3,deny,status:451"`: 451,
		`SecAction "id:1,phase:1,block,nolog,setvar:tx.strict=1"
		SecRule TX:strict "@eq 1" "id:2,phase:3,deny,status:451"`: 451,
		// The rules for responses see no fields of the request, so these rules would always match there.
		`SecRule &REQUEST_COOKIES:session "@eq 0" "id:1,phase:1,deny"`:                                            403,
		"SecRule REQUEST_METHOD \"GET\" \"id:1,drop,chain\"\nSecRule &REQUEST_HEADERS:X-Key \"@eq 0\" \"t:none\"": 403,
	} {
		c := ordinary()
		c.Responses, c.Rules = new(true), own
		var head http1.Response
		head.Make(200, nil, []http1.Field{step.Field("Content-Type", "text/html")}, 1, false)
		look, _ := (&responseJudge{stepOf(t, c), sent("/", "")}).Head(&head)
		const leak = "You have an error in your SQL syntax; check the manual that corresponds to your MySQL server version"
		if got := look(t.Context(), []byte(leak)).Refusal.Status; got != status {
			t.Errorf("with %q, the status is %d, want %d", own, got, status)
		}
	}
}
