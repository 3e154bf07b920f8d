package privileges

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy/localfile"
	"github.com/pharos-lb/pharos/proxy/programs"
)

// upgradedAsRoot is the drop-in by which the package keeps the privileges of a node that ran as root.
const upgradedAsRoot = "/etc/systemd/system/pharos.service.d/10-upgraded-as-root.conf"

const drillsNeedRoot = `drills: true in the node file needs a service that runs as root: see "pharos docs install"`

// Warnings returns what the settings need and this process may not do, each with its remedy. It leaves out the files that a
// node reports when it fails to read them.
func Warnings(self nodefile.Config, c config.Config) (warnings []string) {
	if _, err := os.Stat(upgradedAsRoot); err == nil && os.Geteuid() == 0 {
		warnings = append(warnings, "this node still runs as root: /usr/lib/pharos/leave-root restarts it as the user pharos, "+
			"or lists what needs root")
	}
	if self.Drills && os.Geteuid() != 0 && os.Getenv(programs.SocketVariable) != "" {
		warnings = append(warnings, drillsNeedRoot)
	}
	return slices.Concat(warnings, hookTroubles(self, programs.Program.Trouble), closedSockets(c))
}

// Obstacles returns what would stop working if the packaged service ran a node with these settings, each with its remedy.
// The process must have the user and the groups of that service.
func Obstacles(self nodefile.Config, c config.Config) []string {
	allowed := func(p programs.Program) error { return p.Allowed(programs.AllowFile) }
	all := slices.Concat(hookTroubles(self, allowed), closedSockets(c))
	if self.Drills {
		all = append(all, drillsNeedRoot)
	}
	if c.Registry != nil {
		all = append(all, "the login of registry.postgres cannot be checked: it must depend neither on the user root nor on root's files")
	}
	var roots []string
	files := []string{self.CheckCommands}
	if s := self.AccessLogSyslog; s != nil {
		files = append(files, s.CA, s.Certificate, s.Key)
		all = append(all, closedSocket("access_log_syslog", s.To)...)
	}
	visit(reflect.ValueOf(c), "", func(v reflect.Value, tag reflect.StructTag) {
		switch value := v.Interface().(type) {
		case config.Files:
			roots = append(roots, value.Root)
		case config.CertificateFiles:
			files = append(files, filesBelow(value.Directory)...)
		case config.Kubernetes:
			files = append(files, filesOfKubeconfig(value.Kubeconfig)...)
		case string:
			if tag.Get("format") == "file" || tag.Get("json") == "local_root" {
				files = append(files, value)
			}
		}
	})
	slices.Sort(roots)
	for _, root := range slices.Compact(roots) {
		if err := checkStatic(root); err != nil {
			all = append(all, err.Error())
		}
	}
	for _, file := range files {
		if denied(file, unix.R_OK) {
			all = append(all, fmt.Sprintf("the user %s may not read %s: open the file and its directories to its group", User, file))
		}
	}
	if log := self.AccessLog; filepath.IsAbs(log) && !strings.HasPrefix(log, "/dev/") && !strings.HasPrefix(log, "/var/lib/pharos/") {
		if denied(log, unix.W_OK) || denied(filepath.Dir(log), unix.W_OK) {
			all = append(all, fmt.Sprintf("the user %s may not write the access log %s: give it the file and its directory", User, log))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// hookTroubles returns the errors of check for the programs of the node file.
func hookTroubles(self nodefile.Config, check func(programs.Program) error) (all []string) {
	add := func(key, path, user string) {
		if path == "" {
			return
		}
		if err := check(programs.Program{Path: path, User: user}); err != nil {
			all = append(all, fmt.Sprintf("the command of %s cannot be run: %v", key, err))
		}
	}
	if h := self.VIPHooks; h != nil {
		add("vip_hooks", h.Command, h.User)
	}
	if h := self.ServerHooks; h != nil {
		add("server_hooks", h.Command, h.User)
	}
	if d := self.ACMEDNS; d != nil {
		add("acme_dns", d.Command, d.User)
	}
	return all
}

// closedSockets describes the unix sockets of servers that this process may not connect to.
func closedSockets(c config.Config) (all []string) {
	for _, p := range c.Pools {
		for _, s := range p.Servers {
			if path := s.Address.Socket(); path != "" {
				all = append(all, closedSocket("server "+p.Name+"/"+s.Name, path)...)
			}
		}
	}
	return all
}

// closedSocket returns a sentence with the remedy if this process may not connect to a socket, and otherwise nothing.
func closedSocket(subject, path string) []string {
	if !denied(path, unix.W_OK) {
		return nil
	}
	// The obstacle is the socket, or else the deepest directory that can be seen.
	at, needed := path, fs.FileMode(0o020)
	info, err := os.Stat(at)
	for ; err != nil && at != "/"; info, err = os.Stat(at) {
		at, needed = filepath.Dir(at), 0o010
	}
	remedy := fmt.Sprintf("open %s to a group, and name that in SupplementaryGroups= of the service", at)
	if err == nil && info.Mode()&needed != 0 && info.Sys().(*syscall.Stat_t).Gid != 0 {
		group := strconv.Itoa(int(info.Sys().(*syscall.Stat_t).Gid))
		if g, err := user.LookupGroupId(group); err == nil {
			group = g.Name
		}
		remedy = fmt.Sprintf(`add SupplementaryGroups=%s to [Service] with "systemctl edit pharos", and restart the service`, group)
	}
	return []string{fmt.Sprintf("%s: the node may not connect to %s: %s", subject, path, remedy)}
}

// denied reports whether permissions keep this process from a file. A missing file is not denied.
func denied(path string, mode uint32) bool {
	return filepath.IsAbs(path) && errors.Is(unix.Access(path, mode), unix.EACCES)
}

// maxStatic bounds how many static files below one root are checked, since a stop of the service waits for that.
const maxStatic = 200_000

// checkStatic returns an error for the first file below a root that the user nobody may read, and this process may not.
func checkStatic(root string) error {
	if root == "" {
		return nil
	}
	seen := 0
	return filepath.WalkDir(root+"/", func(path string, _ fs.DirEntry, _ error) error {
		if seen++; seen > maxStatic {
			return fmt.Errorf("%s has too many static files to check that the user %s may read them", root, User)
		}
		info, err := os.Stat(path)
		needed := uint32(unix.R_OK)
		if err == nil && info.IsDir() {
			needed = unix.X_OK
		}
		if (err != nil || localfile.OpenToNobody(path, info)) && denied(path, needed) {
			return fmt.Errorf(`the user %s may not read the static file %s: run "setfacl -R -m u:%[1]s:rX %[3]s"`, User, path, root)
		}
		return nil
	})
}

// filesBelow returns the entries of a directory of certificates, and those of its subdirectories.
func filesBelow(dir string) (all []string) {
	for _, pattern := range []string{"*", "*/*"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // The patterns are valid.
		for _, name := range names {
			all = append(all, filepath.Join(dir, name))
		}
	}
	return all
}

var kubeconfigFile = regexp.MustCompile(`\b(?:client-key|client-certificate|certificate-authority|tokenFile)"?: *["']?([^\s"',}]+)`)

// filesOfKubeconfig returns the files that a kubeconfig refers to.
func filesOfKubeconfig(path string) (all []string) {
	text, _ := boundedfile.ReadFile(path, boundedfile.Small) // The file itself is checked like any other.
	for _, found := range kubeconfigFile.FindAllStringSubmatch(string(text), -1) {
		if !filepath.IsAbs(found[1]) {
			found[1] = filepath.Join(filepath.Dir(path), found[1])
		}
		all = append(all, found[1])
	}
	return all
}

// visit calls do for a value of the configuration and all values in it, each with the tag of its field.
func visit(v reflect.Value, tag reflect.StructTag, do func(reflect.Value, reflect.StructTag)) {
	do(v, tag)
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			visit(v.Elem(), tag, do)
		}
	case reflect.Slice:
		for i := range v.Len() {
			visit(v.Index(i), tag, do)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				visit(value, field.Tag, do)
			}
		}
	}
}
