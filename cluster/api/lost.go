package api

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// firstLine returns the comment that a document begins with. It says which version the document was
// made from, so that applying it does not undo what others have changed meanwhile. If the cluster has gone on
// without this node, that is at most the last version that the cluster has, too.
func (s *Server) firstLine(version uint64) string {
	if parted := Parted(nil); errors.As(s.cluster.Fault(), &parted) {
		version = min(version, parted.SharedVersion())
	}
	return fmt.Sprintf("# version %d of cluster %s; keep this line, and apply notices if somebody else has changed something since\n", version, s.identity.ClusterID())
}

var versionLine = regexp.MustCompile(`^#\s*version ([0-9]{1,19}) of cluster ([0-9A-Za-z-]+)`)

// madeFrom returns the version that a document was made from, if it says so in the comments at its
// beginning, and if the version is one of this cluster.
func (s *Server) madeFrom(document []byte) (version uint64, said bool) {
	document = bytes.TrimPrefix(document, []byte("\ufeff"))
	for len(document) > 0 {
		var line []byte
		line, document, _ = bytes.Cut(document, []byte("\n"))
		line = bytes.TrimSpace(line)
		if len(line) > 0 && line[0] != '#' && !bytes.Equal(line, []byte("---")) {
			return 0, false
		}
		if m := versionLine.FindSubmatch(line); m != nil {
			version, err := strconv.ParseUint(string(m[1]), 10, 64)
			return version, err == nil && string(m[2]) == s.identity.ClusterID()
		}
	}
	return 0, false
}

// undoes returns an error if a configuration that was made from an earlier version would change
// what others than the caller have changed since.
func undoes(state fsm.State, from uint64, command fsm.Command) error {
	if from >= state.Snapshot.Version {
		return nil
	}
	if from < state.Oldest() {
		return status.Errorf(codes.FailedPrecondition, "the document is based on version %d, and the history no longer shows what has changed since: "+
			"get the current version, %d, and make your change there; or add --force to replace it", from, state.Snapshot.Version)
	}
	touched := map[string]bool{}
	for _, c := range registry.Diff(state.Snapshot.Config, state.Renewed(command.ApplyConfig.Config)) {
		touched[c.Kind+" "+c.Name] = true
	}
	var lost []string
	for r, changed := range records(state) {
		if r.Version <= from || len(touched) == 0 {
			break
		}
		if r.By == command.By || r.Undo == nil {
			continue
		}
		var undone []string
		for _, c := range changed() {
			if touched[c.Kind+" "+c.Name] {
				undone = append(undone, strings.Join([]string{c.Action, c.Kind, c.Name}, " "))
			}
		}
		if len(undone) > 0 {
			lost = append(lost, fmt.Sprintf("version %d, by %s at %s%s: %s", r.Version, r.By, r.At.Format(time.DateTime), commented(r.Comment), some(undone)))
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "the document is based on version %d, and would undo what was changed since:\n  %s\nnothing was changed: "+
		"get the current version, %d, and make your change there; or add --force to replace it", from, strings.Join(lost, "\n  "), state.Snapshot.Version)
}

func commented(comment string) string {
	if comment == "" {
		return ""
	}
	return fmt.Sprintf(" (%q)", comment)
}
