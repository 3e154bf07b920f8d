package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// contentCases returns the cases in which the proxies do more than forward requests.
func contentCases() []benchCase {
	return []benchCase{
		{name: "http-fastcgi", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/page/index.php", connections: 64}, prepare: startPHP, configure: scripted, only: withoutHAProxy},
		{name: "http-robots", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 64, agent: browser}, configure: refusingRobots},
	}
}

const contentPath = "/page/text"

// writeContent writes the text, which compresses as a page does.
func writeContent(www string) error {
	if err := os.MkdirAll(filepath.Join(www, "page"), 0o755); err != nil {
		return err
	}
	var s strings.Builder
	for i := 0; s.Len() < 16<<10; i++ {
		fmt.Fprintf(&s, "<li class=\"item\"><a href=\"/items/%d\">Item %d</a> costs %d.%02d, and %d are left</li>\n", i*7919%10007, i, i*31%97, i*17%100, i*13%50)
	}
	return os.WriteFile(filepath.Join(www, contentPath), []byte(s.String()), 0o644)
}

const phpAddress = "127.0.0.1:9041"

// startPHP starts the server for scripted.
func startPHP(ctx context.Context, b *box) error {
	programs, _ := filepath.Glob("/usr/sbin/php-fpm*")
	if len(programs) == 0 {
		return errors.New("PHP-FPM is not installed: install the Debian package php-fpm")
	}
	if _, err := b.file("www/page/index.php", "<?php echo str_repeat('x', 128);"); err != nil {
		return err
	}
	config, err := b.file("fpm.conf", fmt.Sprintf("[global]\nerror_log = %s/fpm.err\n[www]\npm = static\npm.max_children = 4\nlisten = %s\n", b.dir, phpAddress))
	if err != nil {
		return err
	}
	return b.server(ctx, "php", phpAddress, programs[0], "--nodaemonize", "--no-php-ini", "--allow-to-run-as-root", "--fpm-config", config)
}

// browser is the User-Agent of a client that is no robot, so a proxy has to rule out each name.
const browser = "Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36"

// robots returns 500 made-up names, which are the same each time.
func robots() []string {
	random, names := rand.New(rand.NewPCG(1, 1)), make([]string, 500)
	for i := range names {
		for range 8 {
			names[i] += string('a' + random.Int32N(26))
		}
	}
	return names
}

// refusingRobots refuses each client whose User-Agent has the name of one of the robots.
func refusingRobots(*box) (s settings) {
	for names := range slices.Chunk(robots(), 100) {
		s.pharos.routes += fmt.Sprintf("      - {name: %s, headers: [{name: User-Agent, regex: '(?i).*(%s).*'}], respond: {status: 403}}\n", names[0], strings.Join(names, "|"))
	}
	for names := range slices.Chunk(robots(), 50) { // A line may have 64 words.
		s.haproxy.frontend += "  acl robot req.fhdr(user-agent) -i -m sub " + strings.Join(names, " ") + "\n"
	}
	s.haproxy.frontend += "  http-request deny if robot\n"
	for names := range slices.Chunk(robots(), 250) { // A word may have 4,096 bytes.
		s.nginx.server += `    if ($http_user_agent ~* "` + strings.Join(names, "|") + `") { return 403; }` + "\n"
	}
	return s
}

// scripted has PHP-FPM answer with 128 bytes. Each request has its own connection to it.
func scripted(b *box) (s settings) {
	s.pharos.routes = fmt.Sprintf("      - {name: page, path: /page, pool: php, fastcgi: {root: %s/www}}\n", b.dir)
	s.pharos.pools = fmt.Sprintf("  - {name: php, servers: [{name: s0, address: %q}]}\n", phpAddress)
	// These are the variables that Pharos sends.
	s.nginx.server = fmt.Sprintf("    location /page/ { root %s/www; fastcgi_pass %s; fastcgi_param SCRIPT_FILENAME $document_root$fastcgi_script_name;\n", b.dir, phpAddress)
	for name := range strings.FieldsSeq("query_string request_method content_type content_length request_uri document_uri document_root server_protocol remote_addr remote_port server_addr server_port server_name") {
		s.nginx.server += fmt.Sprintf("      fastcgi_param %s $%s;\n", strings.ToUpper(name), name)
	}
	s.nginx.server += "      fastcgi_param SCRIPT_NAME $fastcgi_script_name; fastcgi_param REQUEST_SCHEME $scheme; fastcgi_param GATEWAY_INTERFACE CGI/1.1;\n" +
		"      fastcgi_param SERVER_SOFTWARE nginx; fastcgi_param REDIRECT_STATUS 200; }\n"
	return s
}
