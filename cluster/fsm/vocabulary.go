package fsm

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/vocab"
)

// The roots of the paths in a vocabulary, for log entries and for states in snapshots.
const (
	commandRoot = "command"
	stateRoot   = "state"
)

// Understood returns what this build can read in logs, snapshots and configurations. It is
// derived from the types and their tags. The tags words, range and max, as in cluster/config,
// describe the values of a command's field, since an older build would refuse other values.
// Apply must not accept any others. Otherwise, nodes with different builds would get different
// states.
var Understood = sync.OnceValue(func() vocab.Vocabulary {
	v := vocab.Understood()
	learn(v, commandRoot, reflect.TypeFor[Command]())
	learn(v, stateRoot, reflect.TypeFor[State]())
	v[commandRoot] = formatTerm(commandFormat)
	v[stateRoot] = formatTerm(snapshotFormat)
	return v
})

//go:embed 01cd5b9a.txt
var previous string

// Previous returns what the previous release can read.
var Previous = sync.OnceValue(func() vocab.Vocabulary {
	v, err := vocab.Parse(strings.Split(strings.TrimSpace(previous), "\n"))
	if err != nil {
		panic(err) // a test makes sure that the file is valid
	}
	return v
})

// formatTerm returns the term for the newest format that a build can read. The build can read
// all earlier formats too.
func formatTerm(format int) vocab.Term {
	return vocab.Term("keys format:" + strconv.Quote(strconv.Itoa(format)))
}

// learn adds the terms for the fields of a struct, with the names that encoding/json uses.
func learn(v vocab.Vocabulary, path string, t reflect.Type) {
	for f := range t.Fields() {
		key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.Anonymous && key == "" {
			learn(v, path, f.Type)
			continue
		}
		at := path + "." + key
		typ, inner := typeName(f.Type)
		v[at] = vocab.NewTerm(typ, f.Tag)
		if inner != nil {
			learn(v, at, inner)
		}
	}
}

// typeName returns the schema's name for the JSON form of a type. inner is the struct whose
// fields are below it, if there is one.
func typeName(t reflect.Type) (name string, inner reflect.Type) {
	switch {
	case t.Kind() == reflect.Pointer:
		return typeName(t.Elem())
	case t == reflect.TypeFor[config.Config](), t == reflect.TypeFor[config.Subset]():
		return string(vocab.ConfigTerm()), nil
	case t == reflect.TypeFor[time.Time]():
		return "time", nil
	case t == reflect.TypeFor[[]byte]():
		return "base64", nil
	}
	switch t.Kind() {
	case reflect.Struct:
		return "keys", t
	case reflect.Slice:
		name, inner = typeName(t.Elem())
		return "list of " + name, inner
	case reflect.Map:
		name, inner = typeName(t.Elem())
		return "names of " + name, inner
	case reflect.String:
		return "text", nil
	case reflect.Bool:
		return "truth", nil
	case reflect.Float64:
		return "number", nil
	default:
		return "whole", nil
	}
}

// takes reports whether the tag of a command's field lists a word. The other nodes know this
// list.
func takes(path, word string) bool {
	return slices.Contains(strings.Fields(Understood()[path].Tag("words")), word)
}

// Lacks lists what a build cannot read in a command, or in the state that the command makes
// from s. If the list is empty, that build gets the same state as this one.
func Lacks(theirs vocab.Vocabulary, s State, c Command) ([]string, error) {
	entry, err := EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	lacks, err := LacksEntry(theirs, entry)
	if err != nil || len(lacks) > 0 {
		return lacks, err
	}
	next, _ := s.Apply(c)
	next.Snapshot.Config = config.Config{} // it was checked with the command, or was in the state before
	return LacksState(theirs, next)
}

// LacksEntry lists what a build cannot read in an encoded command.
func LacksEntry(theirs vocab.Vocabulary, entry []byte) ([]string, error) {
	if format := int(entry[0]); format > formatOfTerm(theirs[commandRoot]) {
		return []string{fmt.Sprintf("entries of format %d", format)}, nil
	}
	return theirs.Lacks(Understood(), commandRoot, entry[1:])
}

// LacksState lists what a build cannot read in the snapshot of a state.
func LacksState(theirs vocab.Vocabulary, s State) ([]string, error) {
	if format := int(formatOf(s)); format > formatOfTerm(theirs[stateRoot]) {
		return []string{fmt.Sprintf("snapshots of format %d", format)}, nil
	}
	data, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("compare a state with what another build understands: %w", err)
	}
	return theirs.Lacks(Understood(), stateRoot, data)
}

func formatOfTerm(t vocab.Term) int {
	n, _ := strconv.Atoi(t.Tag("format"))
	return n
}
