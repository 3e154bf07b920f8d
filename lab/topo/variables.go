package topo

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"os"
	"strings"
)

// PasswordVariable is the name of a variable with a password for the sessions of one lab. It
// is the only variable that gets a random value if it is not in the environment.
const PasswordVariable = "PHAROS_LAB_PASSWORD"

// Variables has the values of the variables that topologies contain as ${NAME}.
type Variables map[string]string

// lookup returns a variable's value. It may create one.
type lookup func(name string) (string, bool)

// fromEnvironment returns a variable from the environment, and records its value in v.
func (v Variables) fromEnvironment(name string) (string, bool) {
	if value, ok := v[name]; ok {
		return value, true
	}
	value, ok := os.LookupEnv(name)
	if name == PasswordVariable && value == "" {
		secret := make([]byte, 16)
		_, _ = rand.Read(secret) // never fails
		value, ok = hex.EncodeToString(secret), true
	}
	if ok {
		v[name] = value
	}
	return value, ok
}

func (v Variables) known(name string) (string, bool) {
	value, ok := v[name]
	return value, ok
}

// Expand replaces ${NAME} by the values, and leaves the rest of the text unchanged.
func (v Variables) Expand(text string) string {
	pairs := make([]string, 0, 2*len(v))
	for name, value := range v {
		pairs = append(pairs, "${"+name+"}", value)
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// expand replaces ${NAME}, and ${NAME:=DEFAULT} if NAME has no value, like containerlab does
// in a topology file. It returns an error for containerlab's other forms, since it does not
// support them.
func expand(file, text string, value lookup) (string, error) {
	var b strings.Builder
	rest := text
	fail := func(format string, args ...any) (string, error) {
		line := 1 + strings.Count(text[:len(text)-len(rest)], "\n")
		return "", &Error{File: file, Line: line, Column: 1, Message: fmt.Sprintf(format, args...)}
	}
	for {
		before, after, found := strings.Cut(rest, "$")
		b.WriteString(before)
		if !found {
			return b.String(), nil
		}
		rest = rest[len(before):]
		word, after, closed := strings.Cut(strings.TrimPrefix(after, "{"), "}")
		if rest == "$" || !strings.HasPrefix(rest, "${") || !closed {
			return fail("a $ must be part of ${NAME} or ${NAME:=DEFAULT}")
		}
		name, fallback, hasFallback := strings.Cut(word, ":=")
		if !isVariable(name) {
			return fail("${%s} is not of the form ${NAME} or ${NAME:=DEFAULT}", word)
		}
		got, known := value(name)
		switch {
		case hasFallback && got == "":
			got = fallback
		case !known:
			return fail("environment variable %s is not set", name)
		}
		b.WriteString(got)
		rest = after
	}
}

func isVariable(name string) bool {
	for i, c := range name {
		letter := c == '_' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !letter && (i == 0 || c < '0' || '9' < c) {
			return false
		}
	}
	return name != ""
}
