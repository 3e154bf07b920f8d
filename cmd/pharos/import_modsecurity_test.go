package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/nginx"
)

// The import may not use the package of the waf, so it has its own list of the ids that a waf needs for itself.
func TestTheImportLeavesOutRulesWithTheIDsOfAWAF(t *testing.T) {
	t.Parallel()
	ids := []int{901001, 949110, 990_000_000}
	for id := 200000; id < 200030; id++ {
		ids = append(ids, id)
	}
	var rules strings.Builder
	for _, id := range ids {
		fmt.Fprintf(&rules, "SecAction \"id:%d,phase:1,pass\"\n", id)
	}
	text := "server { listen 80; modsecurity on; modsecurity_rules '\nSecRuleEngine On\n" + rules.String() + "'; location / { proxy_pass http://192.0.2.20; } }"
	config, _ := convertedBy(t, nginx.Read, convert.Source{Name: "nginx.conf", Text: []byte(text)}) // It fails if a node would refuse the document.
	if document := config.Annotated(nil); !strings.Contains(string(document), "id:200029") {
		t.Errorf("the document lacks the rule with a free id:\n%s", document)
	}
}
