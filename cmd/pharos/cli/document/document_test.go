package document

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/everykey"
)

type files map[string]string

// checkout writes files into the directory repo, and makes that the working directory. A text that begins with -> is a link.
func checkout(t *testing.T, all files) {
	t.Helper()
	repo := filepath.Join(t.TempDir(), "repo")
	for name, text := range all {
		path := filepath.Join(repo, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if target, link := strings.CutPrefix(text, "->"); link {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, []byte(text), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(repo)
}

// parse does what a command and a node do together.
func parse(o Options, paths ...string) (config.Config, error) {
	d, err := Read(paths, o)
	if err != nil {
		return config.Config{}, err
	}
	c, err := config.Parse(d.Name, d.Text)
	errs, _ := errors.AsType[diag.FieldErrors](err)
	if err == nil {
		errs = c.NewMistakes(config.Config{})
	}
	if len(errs) > 0 {
		return config.Config{}, d.Locate(errs)
	}
	return c, nil
}

const (
	vip  = "vips:\n  - {name: web, addresses: [10.0.0.100]}\n"
	pool = "pools:\n  - {name: app, servers: [{name: a, address: \"10.0.1.1:80\"}]}\n"
)

func neighbor(password string) string {
	return "neighbors:\n  - name: tor\n    address: 10.0.0.1\n    asn: 65000\n    local_asn: 65001\n    password: " + password + "\n    nodes: [n1]\n"
}

func route(keys string) string {
	return vip + pool + "listeners:\n  - name: web\n    vip: web\n    port: 80\n    protocol: http\n    routes:\n      - name: all\n        " + keys + "\n"
}

func headers(set string) string {
	return route("pool: app\n        rewrite: {request_headers: {set: {" + set + "}}}")
}

func TestOneFileWithoutReferencesIsSentAsItIs(t *testing.T) {
	for name, text := range map[string]string{
		"saved on Windows": "\ufeffpools: []\r\n", "no YAML": "{{{", "empty": "",
		"a comment": "# ${env:HOME}\n" + pool, "a script": route(`respond: {body: "${env:HOME}"}`),
	} {
		checkout(t, files{"a.yaml": text})
		if d, err := Read([]string{"a.yaml"}, Options{}); err != nil || string(d.Text) != text || d.Name != "a.yaml" {
			t.Errorf("%s: %+v, %v", name, d, err)
		}
	}
}

func TestADirectoryIsReadInTheOrderOfNames(t *testing.T) {
	named := func(name string) string { return strings.Replace(pool, "app", name, 1) }
	checkout(t, files{
		"d/20.yml": "\ufeff" + strings.ReplaceAll(named("second"), "\n", "\r\n"), "d/10.yaml": named("first"), "d/comments.yaml": "# nothing yet\npools:\n",
		"d/30.json":      `{"pools": [{"name": "third", "servers": [{"name": "a", "address": "10.0.1.1:80"}]}]}`,
		"d/.hidden.yaml": "no", "d/10.yaml~": "no", "d/#10.yaml#": "no", "d/10.yaml.orig": "no", "d/README.md": "no", "d/below.yaml/keys.json": "no",
	})
	c, err := parse(Options{Stdin: strings.NewReader(named("last"))}, "d", Stdin)
	var names []string
	for _, p := range c.Pools {
		names = append(names, p.Name)
	}
	if got := strings.Join(names, " "); err != nil || got != "first second third last" {
		t.Errorf("%s, %v", got, err)
	}
}

func TestASubdirectoryIsNotSkippedSilently(t *testing.T) {
	checkout(t, files{"d/a.yaml": pool, "d/more/b.yaml": strings.Replace(pool, "app", "other", 1)})
	if _, err := parse(Options{}, "d"); err == nil || !strings.Contains(err.Error(), "add -f d/more") {
		t.Errorf("the error is %v", err)
	}
	if c, err := parse(Options{}, "d", "./d/more/"); err != nil || len(c.Pools) != 2 {
		t.Errorf("got %d pools, %v", len(c.Pools), err)
	}
}

func TestJoiningChangesNoValue(t *testing.T) {
	whole := string(everykey.Document())
	want, err := config.Parse("", []byte(whole))
	if err != nil {
		t.Fatal(err)
	}
	checkout(t, files{"a.yaml": whole, "b.yaml": "# nothing\n"})
	if got, err := parse(Options{}, "."); err != nil || !diff.Equal(got, want) {
		t.Errorf("the configuration differs: %v", err)
	}
}

func TestErrorsNameTheirFileAndLine(t *testing.T) {
	for name, c := range map[string]struct{ second, want string }{
		"a value":             {"# é\npools:\n  - name: b\n    balance: best\n", "b.yaml:4:14: pools[0].balance: "},
		"after other letters": {`pools: [{health_check: {headers: {X-A: "é€"}}, name: b, blance: x}]`, "b.yaml:1:57: pools[0].blance: "},
		"an unknown key":      {"\npool: []\n", "b.yaml:2:1: pool: unknown key"},
		"syntax":              {"pools:\n  - name: \"b\n", "b.yaml:2:11: is not YAML"},
		"a tab":               {"pools:\n\t- name: b\n", "b.yaml:2:1: a tab cannot indent"},
		"no list":             {"pools: {name: b}\n", "b.yaml:1:8: pools: is a mapping, must be a list"},
		"no mapping":          {"- name: b\n", "b.yaml:1:1: is a list, must be a mapping"},
		"an empty file":       {"\n", "b.yaml:1:1: is empty, so its objects would be removed"},
		"an empty element":    {"pools:\n  -\n", "b.yaml:2:4: pools[0]: is empty"},
		"a name in both":      {"\n" + pool, `b.yaml:3:5: pools[0]: "app" is also defined in a.yaml:4`},
		"a setting in both":   {"history: {versions: 3}\n", "b.yaml:1:1: history: is also set in a.yaml:5"},
		"a list twice":        {"pools: []\npools: []\n", "b.yaml:2:1: pools: duplicate key; it is already set in line 1"},
		"a key twice":         {"pools:\n  - name: b\n    name: c\n", "b.yaml:3:5: pools[0].name: duplicate key; it is already set above"},
		"a name twice":        {"pools:\n  - {name: b}\n  - {name: b}\n", `b.yaml:3:5: pools[1]: "b" is also defined in b.yaml:2`},
		"an empty restriction": {
			"listeners:\n  - name: b\n    vip: web\n    port: 80\n    protocol: tcp\n    pool: app\n    allow:\n", "b.yaml:7:5: listeners[0].allow: is empty, so clients of any network",
		},
		"an error without a line": {
			"pools:\n  - name: b\n    servers: [{name: a, address: \"10.0.1.1:80\"}]\n    health_check: {http: /, headers: {X-Key: \"${KEY}\"}}\n",
			"b.yaml:4:46: pools[0].health_check.headers.X-Key: has a placeholder",
		},
	} {
		t.Run(name, func(t *testing.T) {
			checkout(t, files{"a.yaml": vip + pool + "history: {versions: 2}\n", "b.yaml": c.second})
			if _, err := parse(Options{}, "."); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v\nwant %s", err, c.want)
			}
		})
	}
}

func TestPathsThatAreRefused(t *testing.T) {
	checkout(t, files{"a.yaml": pool, "empty/README.md": "no"})
	for want, paths := range map[string][]string{"has no *.yaml": {"empty"}, "a.yaml is given twice": {".", "./a.yaml"}, "no such file": {"a.yaml", "b.yaml"}} {
		if _, err := Read(paths, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", paths, err)
		}
	}
}

func TestSeveralFilesMayAddToASharedListener(t *testing.T) {
	const adds = "listeners: [{name: https, routes: [{name: a, pool: app}]}]\n"
	checkout(t, files{"a.yaml": adds, "b.yaml": adds})
	if d, err := Read([]string{"."}, Options{}); err != nil || strings.Count(string(d.Text), "name: https") != 2 {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestTheOldestVersionOfTheFilesCounts(t *testing.T) {
	checkout(t, files{"a.yaml": "# version 9 of cluster c\n" + vip, "b.yaml": "---\n# version 7 of cluster c\n" + pool, "c.yaml": "# version 8 of cluster c\n"})
	if d, err := Read([]string{"."}, Options{}); err != nil || !strings.HasPrefix(string(d.Text), "# version 7 of cluster c\nvips:") {
		t.Errorf("%+v, %v", d, err)
	}
}

func TestReferencesGiveTheSameAsTheirValues(t *testing.T) {
	secret, pem := rand.Text()+"9", certificateStandIn()
	t.Setenv("PHAROS_VAR_A", secret)
	t.Setenv("PHAROS_VAR_DOLLAR", secret+"$1")
	hash := "$2y$05$" + strings.Repeat("a", 53)
	for name, c := range map[string]struct{ written, meant string }{
		"a variable":           {neighbor("${env:PHAROS_VAR_A}"), neighbor(secret)},
		"a file from Windows":  {neighbor("${file:secret}"), neighbor(secret)},
		"a file next to it":    {neighbor("${file:../keys/link}"), neighbor(secret)},
		"a part of a header":   {headers(`Authorization: "Bearer ${env:PHAROS_VAR_A}"`), headers(`Authorization: Bearer ` + secret)},
		"an alias":             {headers(`A: &a "${env:PHAROS_VAR_A}", B: *a`), headers("A: " + secret + ", B: " + secret)},
		"$ without variables":  {headers(`A: "${env:PHAROS_VAR_DOLLAR}"`), headers(`A: "` + secret + `$1"`)},
		"$ next to a variable": {headers(`A: "${env:PHAROS_VAR_DOLLAR}", B: "${client.address}"`), headers(`A: "` + secret + `$$1", B: "${client.address}"`)},
		"a hash": {
			route("pool: app\n        auth: {basic: {users: [\"ann:${file:hash}\"]}}"), route("pool: app\n        auth: {basic: {users: [\"ann:" + hash + "\"]}}"),
		},
		"PEM": {strings.Replace(pool, "app,", `app, tls: {ca: "${file:ca.pem}"},`, 1), strings.Replace(pool, "app,", `app, tls: {ca: "`+strings.ReplaceAll(pem, "\n", `\n`)+`"},`, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			checkout(t, files{"d/a.yaml": c.written, "d/secret": "\ufeff" + secret + "\r\n", "keys/link": "->../d/secret", "d/hash": hash, "d/ca.pem": pem})
			want, err := config.Parse("", []byte(c.meant))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := parse(Options{}, "d/a.yaml"); err != nil || !diff.Equal(got, want) {
				t.Errorf("got %s%v", got.Excerpt(), err)
			}
			checkout(t, files{"d/a.yaml": strings.ReplaceAll(c.written, "PHAROS_VAR_", "PHAROS_VAR_WITHHELD_")})
			if _, err := parse(Options{NoSecrets: true}, "d/a.yaml"); err != nil {
				t.Errorf("without the secrets: %v", err)
			}
		})
	}
}

func TestReferencesThatAreRefused(t *testing.T) {
	secret := rand.Text() + "9"
	for name, value := range map[string]string{
		"PHAROS_TOKEN": secret, "CI_JOB_TOKEN": secret, "PHAROS_VAR_A": secret, "PHAROS_VAR_EMPTY": "", "PHAROS_VAR_LINES": secret + "\n" + secret,
		"PHAROS_VAR_WORD": "green", "PHAROS_VAR_NESTED": secret + "${path}",
	} {
		t.Setenv(name, value)
	}
	for name, c := range map[string]struct{ document, want string }{
		"a placeholder":           {neighbor("${BGP_PASSWORD}"), "a.yaml:6:15: neighbors[0].password: has a placeholder"},
		"one of a shell":          {neighbor("$BGP_PASSWORD"), "has a placeholder"},
		"one of a pipeline":       {neighbor("${{ secrets.BGP }}"), "has a placeholder"},
		"a missing variable":      {neighbor("${env:PHAROS_VAR_NONE}"), "a.yaml:6:15: neighbors[0].password: ${env:PHAROS_VAR_NONE} is not set"},
		"an empty variable":       {neighbor("${env:PHAROS_VAR_EMPTY}"), "is not set, or is empty"},
		"the command's token":     {neighbor("${env:PHAROS_TOKEN}"), "only variables whose names begin with PHAROS_VAR_"},
		"the job's token":         {neighbor("${env:CI_JOB_TOKEN}"), "only variables whose names begin with PHAROS_VAR_"},
		"a missing file":          {neighbor("${file:none}"), "a.yaml:6:15: neighbors[0].password: ${file:none} does not exist"},
		"an empty file":           {neighbor("${file:empty}"), "is empty"},
		"a directory":             {neighbor("${file:ann}"), "leads into ann"},
		"a binary file":           {neighbor("${file:der}"), "is not text"},
		"a file outside":          {neighbor("${file:../outside}"), "leads out of"},
		"a missing one outside":   {neighbor("${file:../none}"), "leads out of"},
		"a link to it":            {neighbor("${file:link}"), "leads out of"},
		"a hidden file":           {neighbor("${file:.git/config}"), "leads to a hidden file"},
		"a link to a hidden file": {neighbor("${file:git/config}"), "leads to a hidden file"},
		"the command's key":       {neighbor("${file:ann/operator.pem}"), "has the credentials of this command"},
		"a token in a file":       {neighbor("${file:token}"), "has a token for the API"},
		"a variable in a value":   {headers(`A: "${env:PHAROS_VAR_NESTED}"`), "has ${ in its value"},
		"an invalid value":        {headers(`A: "${env:PHAROS_VAR_LINES}"`), "a.yaml:13:46: listeners[0].routes[0].rewrite.request_headers.set.A: is not valid with the value of ${env:PHAROS_VAR_LINES}"},
		"no secret":               {strings.Replace(pool, "app", `"${env:PHAROS_VAR_A}"`, 1), "cannot be used here"},
		"not sealed later":        {headers(`X-Color: "${env:PHAROS_VAR_WORD}"`), "in clear text"},
		"before the query":        {strings.Replace(pool, "app,", `app, health_check: {http: "/${env:PHAROS_VAR_A}?key=a"},`, 1), "in clear text"},
	} {
		t.Run(name, func(t *testing.T) {
			checkout(t, files{
				"a.yaml": c.document, "empty": "\n", "der": "\x30\x82\xff", "../outside": secret, "link": "->../outside", ".git/config": secret, "git": "->.git",
				"ann/operator.pem": secret, "token": "pharos-api-" + secret,
			})
			if _, err := parse(Options{Private: "ann"}, "a.yaml"); err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), secret[:10]) {
				t.Errorf("got %v\nwant %s", err, c.want)
			}
		})
	}
}

func TestACheckWithoutSecretsStillRefusesWhatApplyWould(t *testing.T) {
	for _, reference := range []string{"${env:PHAROS_TOKEN}", "${file:../outside}", "${BGP_PASSWORD}"} {
		checkout(t, files{"a.yaml": neighbor(reference)})
		if _, err := parse(Options{NoSecrets: true}, "a.yaml"); err == nil {
			t.Errorf("%s is accepted", reference)
		}
	}
	checkout(t, files{"a.yaml": `certificates: [{name: a, chain: "${file:a.crt}", key: "${file:a.key}"}]`})
	if _, err := parse(Options{NoSecrets: true}, "a.yaml"); err != nil {
		t.Error(err)
	}
}
