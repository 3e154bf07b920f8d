package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// wafCases compares the WAF with the machine's nginx, ModSecurity and core rule set (3.3 in Debian 12). Both block at
// paranoia level 1, and inspect only requests.
func wafCases() (all []benchCase) {
	for _, one := range []struct {
		kind        string
		connections int // Few for slow requests, so that the first response comes within the warm-up.
	}{{"get", 16}, {"form", 2}, {"json", 1}} {
		kind := one.kind
		all = append(all, benchCase{
			name: "waf-" + kind, unit: "requests", cores: 2, only: withoutHAProxy, installedPeers: true,
			load:    wrk{port: httpPort, path: "/small", connections: one.connections, script: "waf-" + kind + ".lua"},
			prepare: func(_ context.Context, b *box) error { return writeWAFFiles(b, kind) }, configure: inspected,
		})
	}
	return all
}

// wafScript makes requests whose values all differ: a page, a form with 50 fields, or JSON with 300 values.
const wafScript = `
local words = {"red", "Garden", "table", "order", "delivery", "please", "the", "London", "shoes", "and", "summer", "Miller"}
local function word() return words[math.random(#words)] end
local function value()
  local kind, n = math.random(6), math.random(999999)
  if kind == 1 then return tostring(n) end
  if kind == 2 then return string.format("%08x-%04x-%06x", math.random(2^30), n % 65536, n) end
  if kind == 3 then return "user" .. n .. "@example.com" end
  if kind == 4 then return string.format("2027-01-%02dT10:%02d:%02dZ", n % 28 + 1, n % 60, n % 59) end
  if kind == 5 then return word() .. " " .. word() .. " " .. n .. " " .. word() .. "." end
  return word() .. n
end
local function escaped() return (value():gsub("[@:]", {["@"] = "%40", [":"] = "%3A"}):gsub(" ", "+")) end
local function headers(type)
  return {Host = "www.example.com", ["User-Agent"] = agent, Accept = "text/html,*/*;q=0.8", ["Accept-Language"] = "en-US,en;q=0.9",
    Cookie = "session=" .. math.random(2^30) .. "; theme=dark", ["Content-Type"] = type}
end
local threads = 0
function setup(thread) threads = threads + 1; thread:set("seed", os.time() * 16 + threads) end
function init() math.randomseed(seed) end
function get() return wrk.format("GET", wrk.path .. "?page=" .. math.random(9999) .. "&q=" .. escaped(), headers()) end
function form()
  local fields = {}
  for i = 1, 50 do fields[i] = "field" .. i .. "=" .. escaped() end
  return wrk.format("POST", nil, headers("application/x-www-form-urlencoded"), table.concat(fields, "&"))
end
function json()
  local items = {}
  for i = 1, 60 do
    items[i] = string.format('{"id":"%s","name":"%s","unitPrice":"%s","note":"%s","created_at":"%s"}', value(), value(), value(), value(), value())
  end
  return wrk.format("POST", nil, headers("application/json"), '{"items":[' .. table.concat(items, ",") .. "]}")
end
`

const (
	modSecurityModule = "/usr/lib/nginx/modules/ngx_http_modsecurity_module.so"
	modSecurityRules  = "/usr/share/modsecurity-crs/rules"
)

func writeWAFFiles(b *box, kind string) error {
	for _, path := range []string{modSecurityModule, modSecurityRules} {
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("install the Debian packages libnginx-mod-http-modsecurity and modsecurity-crs: %w", err)
		}
	}
	_, script := b.file("waf-"+kind+".lua", fmt.Sprintf("agent = %q%srequest = %s\n", browser, wafScript, kind))
	_, rules := b.file("modsecurity.conf", `SecRuleEngine On
SecRequestBodyAccess On
SecResponseBodyAccess Off
SecAuditEngine Off
SecRule REQUEST_HEADERS:Content-Type "^application/json" "id:200001,phase:1,t:none,t:lowercase,pass,nolog,ctl:requestBodyProcessor=JSON"
Include /etc/modsecurity/crs/crs-setup.conf
Include `+modSecurityRules+"/REQUEST-*.conf\n")
	return errors.Join(script, rules)
}

func inspected(b *box) (s settings) {
	s.pharos.listener = "    waf: {mode: block, max_time: 10s}\n" // The time also passes while the other proxy has its turn.
	s.nginx.main = "load_module " + modSecurityModule + ";\n"
	s.nginx.server = fmt.Sprintf("    modsecurity on; modsecurity_rules_file %s;\n", filepath.Join(b.dir, "modsecurity.conf"))
	return s
}
