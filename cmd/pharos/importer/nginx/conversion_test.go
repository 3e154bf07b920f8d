package nginx

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
)

// conversion says what the text of a server block must become.
type conversion struct {
	name, server string
	want         []string // The document has each of these.
	never        string   // The document does not have this.
	lost         string   // A loss has this text. If it is empty, nothing is lost.
	note         string   // The report has this text.
}

func checkConversions(t *testing.T, all []conversion) {
	t.Helper()
	for _, tt := range all {
		t.Run(tt.name, func(t *testing.T) {
			document, report := documentOf(t, "server { "+tt.server+" }")
			for _, want := range tt.want {
				if !strings.Contains(document, want) {
					t.Errorf("there is no %q in\n%s", want, document)
				}
			}
			if tt.never != "" && strings.Contains(document, tt.never) {
				t.Errorf("there is %q in\n%s", tt.never, document)
			}
			if !strings.Contains(report, tt.note) {
				t.Errorf("there is no %q in the report\n%s", tt.note, report)
			}
			if strings.Contains(document, "Not possible") != (tt.lost != "") || !strings.Contains(report, tt.lost) {
				t.Errorf("the loss must be %q, but the report is\n%s", tt.lost, report)
			}
		})
	}
}

const (
	withLogin = " auth_basic x; auth_basic_user_file a.htpasswd; "
	withPass  = " proxy_pass http://192.0.2.9; "
)

func TestFilesThatAnIfLooksForKeepTheirRules(t *testing.T) {
	const missing, lan = " if (!-f $request_filename) { return 404; } ", " allow 10.0.0.0/8; deny all; "
	const toIndex = " if (!-e $request_filename) { rewrite ^ /index.html "
	checkConversions(t, []conversion{
		{name: "a login", server: "root /srv; location / {" + withLogin + missing + "}", want: []string{"root: /srv", "basic:"}},
		{name: "addresses", server: "root /srv; location / {" + lan + missing + "}", want: []string{`sources: ["10.0.0.0/8"]`, "status: 403"}},
		{name: "an inherited login", server: "root /srv;" + withLogin + "location / { if (-f $request_filename) { break; } return 404; }", want: []string{"root: /srv", "basic:"}},
		{name: "an if of the server", server: "root /srv;" + withLogin + missing, want: []string{"root: /srv", "basic:"}},
		{name: "a limit", server: "root /srv; location / { limit_req zone=a;" + missing + "} } limit_req_zone $remote_addr zone=a:1m rate=1r/s; server { listen 81;", want: []string{"zone: a"}},
		{
			name: "the 404 comes from another location", want: []string{"basic:"},
			server: "root /srv; location /a/ {" + withLogin + "if (!-f $request_filename) { rewrite ^ /gone last; } } location = /gone { return 404; }",
		},
		{
			name: "the server for missing files is open to all", want: []string{"basic:", "status: 403"}, lost: resolve.SameRules,
			server: "root /srv; location /a/ {" + withLogin + lan + "if (!-f $request_filename) { rewrite ^ /app last; } } location = /app {" + withPass + "}",
		},
		{
			name: "the page for refused clients has the status 404", never: "files:", lost: "error_page 403",
			server: "root /srv; location / { deny all; error_page 403 = @no; if (-f $request_filename) { break; } } location @no { return 404; }",
		},
		{name: "a later if refuses nothing", server: "root /srv; location / {" + toIndex + "last; } if ($request_method = OPTIONS) { return 204; } }", want: []string{"fallback: /index.html"}, lost: "move it before"},
		{name: "files reach an if after a break", server: "root /srv; location / {" + toIndex + "break; } if ($host = a) { return 301 http://b/; } }", want: []string{"fallback: /index.html"}, lost: "move it before"},
		{name: "a later if redirects to a login", server: "root /srv; location / {" + toIndex + `last; } if ($cookie_id = "") { return 302 /login; } }`, want: []string{"status: 302"}, lost: "whether a file exists"},
		{name: "a later if refuses", server: "root /srv; location / {" + missing + "if ($http_x) { return 403; } }", want: []string{"status: 403"}, lost: "whether a file exists"},
		{
			name: "no break keeps the files from a later if", want: []string{"status: 404"}, lost: "whether a file exists",
			server: "root /srv; location / { if (-f $request_filename) { expires 1d; } if ($http_x) { return 404; } }",
		},
		{name: "a location admits more clients than the server", server: "root /srv;" + lan + missing + "location /a/ { allow all; }", lost: "move try_files into the locations"},
		{name: "an allow that changes nothing", server: "root /srv; if (!-e $request_filename) { rewrite ^ /index.html last; } location ~ /.well-known { allow all; }", want: []string{"fallback: /index.html"}},
		{name: "an allow replaces the login", server: "root /srv; satisfy any;" + withLogin + missing + "location /a/ { allow all; }", lost: "move try_files into the locations"},
		{name: "an allow replaces the login in one location", server: "root /srv;" + withLogin + missing + "location /a/ { satisfy any; allow all; }", lost: "move try_files into the locations"},
		{name: "an alias", server: "root /srv; location / { alias /public/;" + missing + "}", never: "root: /srv", lost: "whether a file exists"},
	})
}

func TestTheLastArgumentOfTryFilesCanBeginWithThePath(t *testing.T) {
	const ending, index, lost = "root /srv; location / { try_files $uri $uri.html; } ", "root /srv; location / { try_files $uri $uri/index.htm; } ", "is not converted as a fallback"
	const others = `location /api/ {` + withPass + `} location ~ /\. { deny all; } location ~* \.(css|js)$ { expires 1d; } rewrite ^/old/(.*) /$1 permanent;`
	checkConversions(t, []conversion{
		{name: "an ending", server: ending, want: []string{`endings: [".html"]`}},
		{name: "an index", server: index, want: []string{"index: index.htm}"}},
		{name: "an ending beside other locations", server: ending + others, want: []string{`endings: [".html"]`}},
		{name: "an index beside other locations", server: index + others, want: []string{"index: index.htm}"}},
		{name: "directories do not reach the last argument", server: "root /srv; location / { try_files $uri $uri/ $uri/other.html; }", never: "other.html"},
		{name: "nginx adds slashes until it gives up", server: "root /srv; location / { try_files $uri $uri/; }", want: []string{"index: none"}},
		{name: "the slash leads many paths to another location", server: "root /srv; location / { try_files $uri $uri/; } location ~ /$ { root /other; }", lost: lost},
		{name: "the slash leads one path to another location", server: "root /srv; location / { try_files $uri $uri/; } location /a/ { root /other; }", note: "/a gets 404 too"},
		{name: "nginx redirects to the slash of a server", server: "root /srv; location / { try_files $uri $uri/; } location /api/ {" + withPass + "}", want: []string{"path_exact: /api,"}},
		{name: "the ending has a login", server: ending + `location ~ ^/staff/.*\.\w+$ {` + withLogin + "}", never: "endings", lost: lost},
		{name: "one file has a login", server: ending + "location = /staff.html {" + withLogin + "}", never: "endings", lost: lost},
		{name: "the index has a server", server: index + `location ~ \.htm$ {` + withPass + "}", never: "index: index.htm", want: []string{"${path.normalized}/index.htm?"}},
		{name: "the ending is rewritten", server: ending + `rewrite ^/(.*)\.html$ /pages/$1 permanent;`, never: "endings", lost: lost},
		{name: "an if sees the ending", server: ending + `if ($uri ~ \.html$) { return 403; }`, never: "endings", lost: lost},
		{name: "the ending leaves the location", server: `root /srv; location ~ ^/\w+$ { try_files $uri $uri.html; }`, never: "endings", lost: lost},
		{name: "the ending has a variable", server: "root /srv; location / { try_files $uri $uri.$arg_type; }", lost: lost},
	})
}

func TestARedirectForMissingFilesIsALoss(t *testing.T) {
	const lost, moved = "the fallback for a missing file must be", " rewrite ^/a/(.*) https://old.example/$1 redirect; "
	checkConversions(t, []conversion{
		{name: "try_files", server: "root /srv; location / { try_files $uri @old; } location @old {" + moved + "}", lost: lost},
		{name: "a missing file", server: "root /srv; location /d/ { if (!-e $request_filename) { rewrite ^ / permanent; } }", lost: lost},
		{name: "a break for files", server: "root /srv; location / { if (-f $request_filename) { break; }" + moved + "}", lost: lost},
		{name: "the slash of a location", server: "root /srv; location / { if (!-f $request_filename) { rewrite ^ /app last; } } location /app/ {" + withPass + "}", lost: lost},
		{name: "without a break, nginx redirects files too", server: "root /srv; location / { if (-f $request_filename) { expires 1d; }" + moved + "}"},
		{name: "a break of the server does not reach into a location", server: "root /srv; if (-f $request_filename) { break; } location /a/ {" + moved + "}"},
	})
}

// nginx overwrites these fields for all clients, while Pharos passes on those of a trusted source.
func TestATrustedProxyCannotChooseTheFieldsThatNginxSets(t *testing.T) {
	const both = "location / { proxy_set_header X-Forwarded-Host $host; proxy_set_header X-Forwarded-Proto $scheme;" + withPass + "}"
	set := []string{"trusted_sources", `X-Forwarded-Host: "${host}"`, "X-Forwarded-Proto: http"}
	checkConversions(t, []conversion{
		{name: "set_real_ip_from", server: "set_real_ip_from 10.0.0.0/8;" + both, want: set},
		{name: "another server of the port", server: both + "} server { server_name b; set_real_ip_from 10.0.0.0/8;", want: set},
		{name: "a later location passes a field on", server: both + "location ~ a { proxy_set_header X-Forwarded-Port $http_x_forwarded_port;" + withPass + "}", want: set},
		{name: "nobody is trusted", server: both, never: "X-Forwarded"},
		{name: "a PROXY header", server: "listen 80 proxy_protocol; set_real_ip_from 10.0.0.0/8; real_ip_header proxy_protocol;" + both, never: "X-Forwarded"},
	})
}

func TestServersOfAnErrorPageKeepTheirRules(t *testing.T) {
	const (
		intercepts = "location / { proxy_intercept_errors on; error_page 404 = @old;"
		fails      = "location / { error_page 502 = @old;"
		old        = withPass + "} location @old { proxy_pass http://192.0.2.8;"
		lost       = "has its own login or address rules"
	)
	checkConversions(t, []conversion{
		{name: "a login for an error pool", server: intercepts + old + withLogin + "}", never: "192.0.2.8:80", lost: lost},
		{name: "a login for backups", server: fails + old + withLogin + "}", never: "192.0.2.8:80", lost: lost},
		{name: "a token for backups", server: fails + old + "auth_jwt x; }", never: "192.0.2.8:80", lost: lost},
		{name: "inherited address rules", server: "allow 10.0.0.0/8; deny all;" + intercepts + "allow all;" + old + "}", never: "192.0.2.8:80", lost: lost},
		{name: "an address replaces the login only at first", server: withLogin + fails + "satisfy any; allow 10.0.0.0/8; deny all;" + old + "}", never: "192.0.2.8:80", lost: lost},
		{
			name: "only the location with the login has the backups", want: []string{`root, pool: "192.0.2.9-2"`}, lost: lost,
			server: "error_page 502 = @old; location /a {" + withLogin + withPass + "} location / {" + old + withLogin + "}",
		},
		{name: "the same rules", server: withLogin + "allow 10.0.0.0/8; deny all;" + intercepts + old + "}", want: []string{"error_pools"}},
		{name: "a limit", server: fails + old + "limit_req zone=a; } } limit_req_zone $remote_addr zone=a:1m rate=1r/s; server { listen 81;", lost: "Pharos applies only the limits"},
	})
}

func TestASetInOneLocationLeavesTheRequestToTheOthers(t *testing.T) {
	const sets = `location /a { set $args "$args&k=1";` + withPass + "} "
	var all []conversion
	for variable, want := range map[string]string{"$arg_debug": "name: debug", "$http_debug": "name: Debug", "$cookie_debug": "name: debug"} {
		all = append(all, conversion{
			name: variable, want: []string{want, "status: 403"},
			server: "location /a { set " + variable + " 1; } location / { if (" + variable + ") { return 403; }" + withPass + "}",
		})
	}
	checkConversions(t, append(all,
		conversion{name: "a condition", server: sets + "location / { if ($args ~ debug) { return 403; }" + withPass + "}", want: []string{"query_regex", "status: 403"}},
		conversion{name: "a path", server: sets + "location / { proxy_pass http://192.0.2.9/x$is_args$args; }", want: []string{"/x?${query}"}},
	))
}

// Under another name, an auth server may answer from a site that admits everybody.
func TestTheHostOfAnAuthServer(t *testing.T) {
	const asks, lost = "location / { auth_request /auth;" + withPass + "} location = /auth { internal; ", "Pharos sends the host of auth.forward.url"
	const byAddress, byName = " proxy_pass http://192.0.2.8/check; }", " proxy_pass http://sso.example:9000/check; }"
	const mapped = "proxy_set_header Host $name;" + byAddress + "} map $http_host $name { "
	checkConversions(t, []conversion{
		{name: "another name", server: asks + "proxy_set_header Host sso.example;" + byAddress, want: []string{"forward:"}, never: "url: ", lost: lost},
		{name: "a name from a field", server: asks + "proxy_set_header Host $http_tenant;" + byAddress, never: "url: ", lost: lost},
		{name: "the name of an upstream", server: asks + "proxy_pass http://sso.example/check; } } upstream sso.example { server 192.0.2.8; } server { listen 81;", never: "url: ", lost: lost},
		{name: "the same name", server: asks + "proxy_set_header Host SSO.example;" + byName, want: []string{"http://sso.example:9000/check"}, lost: importer.AuthAnswer},
		{name: "the default", server: asks + "proxy_set_header Host $proxy_host;" + byName, want: []string{"http://sso.example:9000/check"}, lost: importer.AuthAnswer},
		{name: "a map of the client's host", server: asks + mapped + `default $http_host; "" $host; } server { listen 81;`, want: []string{"http://192.0.2.8/check"}, lost: importer.AuthAnswer},
		{name: "a map with another name", server: asks + mapped + `default $http_host; "" sso.example; } server { listen 81;`, never: "url: ", lost: lost},
		{name: "a map without a default", server: asks + mapped + `a.example $host; } server { listen 81;`, never: "url: ", lost: lost},
		{name: "the client's host", server: asks + "proxy_set_header Host $host;" + byAddress, want: []string{"http://192.0.2.8/check"}, lost: importer.AuthAnswer},
	})
}

func TestVariablesReadFieldsWithUnderscores(t *testing.T) {
	const on, refuses = "underscores_in_headers on; ", "location / { if ($http_api_key = bad) { return 403; }" + withPass + "}"
	checkConversions(t, []conversion{
		{name: "nginx drops these fields by default", server: refuses, never: "Api_Key"},
		{name: "the default server reads the fields before Host", server: on + "} server { server_name b;" + refuses, want: []string{"Api_Key"}},
		{name: "nginx knows User-Agent by its name", server: on + "if ($http_user_agent = a) { return 403; }", never: "User_Agent"},
		{name: "a long name", server: on + "if ($http_a_b_c_d_e = a) { return 403; }", want: []string{"A-B-C-D-E", "A_B_C_D_E"}, lost: "too many spellings"},
		{name: "a field for servers", server: on + "location / { proxy_set_header X-Key $http_api_key;" + withPass + "}", want: []string{"${header.api_key}", "${header.api-key}"}},
		{name: "a field keeps its hyphens", server: on + "location / { proxy_set_header Api-Key $http_api_key;" + withPass + "}", never: "${header.", note: "send this field with hyphens"},
		{
			name: "the fields of WebSockets need no routes", never: "root-2",
			server: on + `location / { proxy_set_header Sec-WebSocket-Key $http_sec_websocket_key; proxy_set_header Sec-WebSocket-Version $http_sec_websocket_version;
				proxy_set_header Sec-WebSocket-Protocol $http_sec_websocket_protocol; proxy_set_header Sec-WebSocket-Extensions $http_sec_websocket_extensions;` + withPass + "}",
		},
		{
			name: "a text prefers hyphens", want: []string{"{name: Cf-Connecting-Ip, absent: true}", "${header.cf_connecting_ip}", "${header.cf-connecting-ip}"},
			server: on + "location / { proxy_set_header X-Client $http_cf_connecting_ip;" + withPass + "}",
		},
		{name: "a field stays as it is", server: on + "location / { proxy_set_header api_key $http_api_key;" + withPass + "}", never: "${header."},
		{name: "many fields", server: on + "location / { proxy_set_header X $http_a_b$http_a_c$http_a_d$http_a_e;" + withPass + "}", lost: "$http_a_e"},
		{name: "a set", server: on + "set $k $http_api_key; return 200 $k;", want: []string{"${header.api_key}", "${header.api-key}"}},
		{name: "the value of a map", server: on + "return 200 $k; } map $host $k { default $http_api_key; } server { listen 81;", want: []string{"${header.api_key}"}},
		{
			name: "a field for an auth server", lost: importer.AuthAnswer, want: []string{"${header.api_key}"},
			server: on + "location / { auth_request /a;" + withPass + "} location = /a { internal; proxy_set_header X-Key $http_api_key;" + withPass + "}",
		},
		{
			name: "a limit", want: []string{"key: header, name: Api_Key", "key: header, name: Api-Key"},
			server: on + "location / { limit_req zone=a;" + withPass + "} } limit_req_zone $http_api_key zone=a:1m rate=1r/s; server { listen 81;",
		},
		{
			name: "the entries of a map share a route for each spelling", want: []string{"Api_Key", "Api-Key"}, never: "root-4",
			server: on + "if ($bad) { return 200 no; } } map $http_api_key $bad { a 1; b 1; c 1; } server { listen 81;",
		},
		{name: "a hash", server: on + "location / { proxy_pass http://a; } } upstream a { hash $http_api_key; server b; } server { listen 81;", lost: "hashes only one"},
	})
}

func TestRewrittenPathsReachNothingThatNginxKeepsBack(t *testing.T) {
	checkConversions(t, []conversion{
		{
			name: "a path repeats the prefix", want: []string{"status: 404"}, note: "a path that repeats the prefix gets 404",
			server: `location ~ ^/static/\w+/(.*)$ { rewrite ^/static/\w+/(.*) /$1 last; } location /admin { deny all; } location / {` + withPass + "}",
		},
		{
			name: "a script is rewritten to files", want: []string{"status: 502"}, lost: "would send the source",
			server: `root /srv; location ~ \.php$ { rewrite ^/(.*)\.php$ /$1.txt last; fastcgi_pass 192.0.2.9:9000; }`,
		},
	})
}

func TestTheReportSaysHowANewQueryDiffers(t *testing.T) {
	checkConversions(t, []conversion{
		{name: "a header", server: "location / { set $args k=$http_x;" + withPass + "}", note: "so it cannot add parameters"},
		{name: "the old query comes last", server: "location / { set $args k=1&$args;" + withPass + "}", note: "no & in front of an empty query"},
	})
}

func TestTheStatusOfAScriptForMissingFilesIsALoss(t *testing.T) {
	const php, lost = ` location ~ \.php$ { fastcgi_pass 192.0.2.9:9000; }`, "clients get the status of the server in place of "
	checkConversions(t, []conversion{
		{name: "nginx keeps the status", server: "root /srv; error_page 404 /404.php;" + php, want: []string{`path: "/404.php?"`}, lost: lost + "404"},
		{name: "nginx changes the status", server: "root /srv; error_page 404 =410 /404.php;" + php, lost: lost + "410"},
		{
			name: "only one file could be missing", note: "the client gets the server's status",
			server: "root /srv; error_page 404 /index.php; location = /robots.txt { } location / { try_files $uri /index.php; }" + php,
		},
		{name: "the script decides", server: "root /srv; error_page 404 = /404.php;" + php},
	})
}

func TestALoopbackListenerThatDoesTheSameAsAPublicOneIsLeftOut(t *testing.T) {
	for local, want := range map[string]string{
		"proxy_pass api;":                    "programs on the nodes must connect to the VIP",
		"proxy_pass api; proxy_timeout 10m;": "programs on the nodes must connect to the VIP",
		"proxy_pass api; proxy_timeout 1h;":  "choose another port",
		"proxy_pass 192.0.2.8:6443;":         "choose another port",
		"proxy_pass api; proxy_protocol on;": "choose another port",
	} {
		document, report := documentOf(t, "stream { upstream api { server 192.0.2.9:6443; } server { listen 6443; proxy_pass api; } server { listen 127.0.0.1:6443; "+local+" } }")
		if !strings.Contains(report, want) || strings.Count(document, "port: 6443") != 1 {
			t.Errorf("%s must have the note %q and one listener:\n%s\n%s", local, want, document, report)
		}
	}
}

func TestNTLMNeedsNoSetting(t *testing.T) {
	const site = "location / { proxy_pass http://a; } } upstream a { server 192.0.2.9; ntlm; } server { listen 81;"
	checkConversions(t, []conversion{{name: "ntlm", server: site, note: "keeps such a server connection for its client alone"}})
}
