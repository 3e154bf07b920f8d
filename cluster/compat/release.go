// Package compat lets members of different builds form one cluster. It tracks what each member's build can read, so
// that the leader adds nothing to the log that a member cannot read, and it refuses nodes that are older than the
// previous release.
package compat

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// PreviousRelease is the oldest release that may share a cluster with this build. fsm.Previous is what it can read.
const PreviousRelease = "0.3.0"

// WithoutLeases is the fingerprint of release 0.2.0, which stored active servers, but had no leases for them. A node that starts
// alone on its data may serve them (see [Builds.OthersAwait]), so the other nodes change nothing until they have heard from it.
const WithoutLeases = 5843136055895570961

var (
	ownBuild      = sync.OnceValue(func() uint64 { return fsm.Understood().Fingerprint() })
	previousBuild = sync.OnceValue(func() uint64 { return fsm.Previous().Fingerprint() })
)

// OwnBuild returns the fingerprint of what this build can read. The heartbeats carry it.
func OwnBuild() uint64 { return ownBuild() }

// ReleaseOf returns the version of a build whose heartbeats have none, or "" if that is unknown.
func ReleaseOf(build uint64) string {
	if build == previousBuild() {
		return PreviousRelease
	}
	return ""
}

// predates reports whether a build is older than the previous release. The oldest builds list nothing. The others are
// told by their snapshot format, since that only grows, whereas a later release may drop a term.
func predates(reads vocab.Vocabulary) bool {
	format := func(v vocab.Vocabulary) int {
		n, _ := strconv.Atoi(v["state"].Tag("format"))
		return n
	}
	return format(reads) < format(fsm.Previous())
}

// tooOld is the one explanation for nodes that are older than the previous release.
func tooOld(names ...string) string {
	return fmt.Sprintf("the build of pharos on %s is too old to share a cluster with this one: upgrade to %s first",
		strings.Join(names, ", "), PreviousRelease)
}
