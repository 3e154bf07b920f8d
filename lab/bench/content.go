package bench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// content is what the proxies do beside passing requests on. Most kinds concern the text at contentPath.
type content string

// The kinds of content.
const (
	compressed content = "compressed" // by gzip, for each request anew, to a similar size: HAProxy has one level only
	cached     content = "cached"     // in memory, or nginx' way: in files that stay there
	fromDisk   content = "from disk"  // files of the proxy's own, without a server
	guarded    content = "guarded"    // The proxies refuse each client whose User-Agent has the name of one of the robots.
)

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

// haproxyContent returns a section of its own, and lines for the frontend and for each backend.
func haproxyContent(c content) (section, frontend, backend string) {
	switch c {
	case guarded:
		for names := range slices.Chunk(robots(), 50) { // A line may have 64 words.
			frontend += "  acl robot req.fhdr(user-agent) -i -m sub " + strings.Join(names, " ") + "\n"
		}
		return "", frontend + "  http-request deny if robot\n", ""
	case compressed:
		return "", "  compression algo gzip\n  compression type text/plain\n", ""
	case cached:
		return "cache c\n  total-max-size 64\n  max-age 600\n", "", "  http-request cache-use c\n  http-response cache-store c\n"
	}
	return "", "", ""
}

// nginxContent returns lines for the part http, and for the server.
func nginxContent(c content, dir string) (http, server string) {
	switch c {
	case guarded:
		for names := range slices.Chunk(robots(), 250) { // A word may have 4,096 bytes.
			server += `    if ($http_user_agent ~* "` + strings.Join(names, "|") + `") { return 403; }` + "\n"
		}
		return "", server
	case compressed:
		return "", "    gzip on; gzip_comp_level 6; gzip_types text/plain; gzip_proxied any;\n"
	case cached:
		return fmt.Sprintf("  proxy_cache_path %s/cache keys_zone=c:10m;\n", dir), "    proxy_cache c;\n"
	case fromDisk:
		return "  open_file_cache max=10;\n", fmt.Sprintf("    location /page/ { root %s/www; }\n", dir)
	}
	return "", ""
}

// pharosContent returns routes. Earlier builds do not have all of it.
func pharosContent(c content, dir string) (routes string) {
	switch c {
	case guarded:
		for names := range slices.Chunk(robots(), 100) {
			routes += fmt.Sprintf("      - {name: %s, headers: [{name: User-Agent, regex: '(?i).*(%s).*'}], respond: {status: 403}}\n", names[0], strings.Join(names, "|"))
		}
		return routes
	case compressed:
		return "      - {name: page, path: /page, pool: p0, compress: {encodings: [gzip]}}\n"
	case cached:
		return "      - {name: page, path: /page, pool: p0, cache: {}}\n"
	case fromDisk:
		return fmt.Sprintf("      - {name: page, path: /page, files: {root: %s/www/page}}\n", dir)
	}
	return ""
}
