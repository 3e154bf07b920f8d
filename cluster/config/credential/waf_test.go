package credential

import (
	"crypto/rand"
	"testing"
)

func TestWhichRulesMayContainACredential(t *testing.T) {
	for rules, want := range map[string]bool{
		`SecRule REQUEST_HEADERS:X-Scanner "@streq letmein" "id:1,phase:1,allow"`:                 true,
		"SecRule \\\n REQUEST_HEADERS:Host|request_cookies:preview \"^open$\" \"id:1,allow\"":     true,
		`SecRule ARGS:preview "!@streq open" "id:1,deny"`:                                         true,
		`SecRule ARGS_GET:api_key "!@rx ^open$" "id:1,deny"`:                                      true,
		`SecRule REQUEST_URI "@contains token=open" "id:1,allow"`:                                 true,
		`SecRule REQUEST_FILENAME "@beginsWith /hook/7` + rand.Text() + `" "id:1,allow"`:          true,
		`SecRule REQUEST_FILENAME "@beginsWith /wp-login.php" "id:1,phase:1,pass,t:base64Decode"`: false,
		`SecRule REQUEST_HEADERS:User-Agent "@contains sqlmap" "id:1,deny"`:                       false,
		`SecRule &REQUEST_HEADERS:Authorization "@eq 0" "id:1,deny"`:                              false,
		`SecRule ARGS:id|!ARGS:password "!@rx ^\d+$" "id:1,deny"`:                                 false,
		`SecAction "id:2,phase:1,pass,nolog,setvar:tx.inbound_anomaly_score_threshold=10"`:        false,
	} {
		if got := (Credential{Text: rules, kind: wafRules}).Confidential(); got != want {
			t.Errorf("%s: confidential is %v", rules, got)
		}
	}
}
