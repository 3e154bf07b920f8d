package document

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cluster/config/pemtext"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
)

// This file decides what a reference may read. Whoever writes a document can have its secrets sent to a server of
// theirs, and a pipeline reads documents that nobody has reviewed yet. So a reference must not reach the credentials
// of the job.

// variablePrefix begins the names of the environment variables that are meant for documents. A list of forbidden
// names would never be complete.
const variablePrefix = "PHAROS_VAR_"

var errSkipped = errors.New("is not read")

// missing is the error for a variable or file that is not there. It is an fs.ErrNotExist.
type missing string

func (m missing) Error() string      { return string(m) }
func (missing) Is(target error) bool { return target == fs.ErrNotExist }

// value returns the value of a reference. The error continues a sentence that begins with the reference.
func (r *resolver) value(kind, name string, u use) (string, error) {
	if u == refused {
		return "", errors.New("cannot be used here: references are for secrets, credentials and PEM texts")
	}
	if r.size > yamldoc.MaxDocument { // Each further reference could read a large file.
		return "", errors.New("makes the document too large")
	}
	read := r.fromFile
	if kind == "env" {
		read = fromEnvironment
	}
	raw, err := read(name)
	if r.NoSecrets && u != asPEM && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		return "", errSkipped
	} else if err != nil {
		return "", err
	}
	value, err := Value(raw)
	switch {
	case err != nil:
		return "", err
	case strings.Contains(value, "pharos-api-"):
		return "", errors.New("has a token for the API of Pharos, which must not be sent to a server")
	case strings.Contains(value, "${"): // It would be taken for a variable, or for another reference.
		return "", errors.New(`has ${ in its value: if that is part of the secret, use "pharos secrets seal"`)
	}
	return value, nil
}

// Value returns the secret in a file or variable, which is the same however it was saved. Line ends at its end are not
// part of it, but PEM keeps one, as in a block of YAML. The error continues a sentence that names the source.
func Value(raw []byte) (string, error) {
	value := strings.TrimRight(string(yamldoc.PlainText(raw)), "\n")
	switch {
	case strings.TrimSpace(value) == "":
		return "", errors.New("is empty")
	case !utf8.ValidString(value):
		return "", errors.New("is not text: a key or certificate must be in PEM, and other secrets in UTF-8")
	case strings.Contains(value, "-----BEGIN "):
		value = pemtext.Respell(value + "\n")
	}
	return value, nil
}

func fromEnvironment(name string) ([]byte, error) {
	if !strings.HasPrefix(name, variablePrefix) {
		return nil, fmt.Errorf("is refused: only variables whose names begin with %s are read, so that a document cannot get the other secrets of a pipeline", variablePrefix)
	}
	value := os.Getenv(name)
	if value == "" { // Pipelines set the secrets that they withhold to an empty text.
		return nil, missing(`is not set, or is empty: set the variable, or use "pharos check --no-secrets" for a check without it`)
	}
	return []byte(value), nil
}

// fromFile reads a file below the directory of the document, or below the working directory if that has the document.
func (r *resolver) fromFile(name string) ([]byte, error) {
	dir, err := realPath(filepath.Dir(r.file.Path))
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	tree, path := dir, name
	if working, err := realPath("."); err == nil && working != filepath.Dir(working) && below(working, dir) != "" {
		tree = working
	}
	if !filepath.IsAbs(name) {
		path = filepath.Join(dir, name)
	}
	target, err := realPath(path)
	if err != nil {
		target = path // The answer must not tell which files exist elsewhere.
	}
	// Hidden files have the credentials of Git, SSH and clouds. Kubernetes mounts secrets through "..data".
	hidden := func(part string) bool { return len(part) > 1 && part[0] == '.' && part[1] != '.' }
	private, _ := realPath(r.Private)
	inside := below(dir, target)
	if inside == "" {
		inside = below(tree, target)
	}
	switch {
	case inside == "" || tree == filepath.Dir(tree) && filepath.Dir(target) != tree:
		return nil, fmt.Errorf("leads out of %s: move the file there, or pass it in a variable", tree)
	case slices.ContainsFunc(strings.Split(inside, string(filepath.Separator)), hidden):
		return nil, errors.New("leads to a hidden file or directory, which is not read: rename it")
	case r.Private != "" && private != "" && below(private, target) != "":
		return nil, fmt.Errorf("leads into %s, which has the credentials of this command: keep the file elsewhere", r.Private)
	case errors.Is(err, fs.ErrNotExist):
		return nil, missing(fmt.Sprintf("does not exist: there is no file %s", path))
	case err != nil:
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	if info, err := os.Stat(target); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("is not a regular file")
	}
	raw, err := boundedfile.ReadFile(target, boundedfile.Small)
	if err != nil {
		return nil, fmt.Errorf("cannot be read: %w", err)
	}
	return raw, nil
}

// realPath returns the absolute path of a file, without symbolic links.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// below returns a path relative to a directory, or "" if it is not in that tree.
func below(dir, path string) string {
	if relative, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(relative) {
		return relative
	}
	return ""
}
