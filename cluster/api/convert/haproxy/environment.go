package haproxy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// environment has the variables of HAProxy's process: those of the system, and what the global section makes of them.
type environment struct {
	convert.System
	own map[string]string
}

// LookupEnv implements [convert.System].
func (e environment) LookupEnv(name string) (string, bool) {
	if value, known := e.own[name]; known {
		return value, true
	}
	return e.System.LookupEnv(name)
}

// take applies a line of the global section, if it sets a variable.
func (e environment) take(line *directive.Directive) {
	_, known := e.LookupEnv(line.Arg(1))
	if len(line.Words) == 3 && (line.Words[0] == "setenv" || line.Words[0] == "presetenv" && !known) {
		e.own[line.Arg(1)] = line.Arg(2)
	}
}

// notSet is the reason for a line whose variables have no values.
func notSet(names ...string) unable {
	return unable(fmt.Sprintf("the environment variable %s is not set here: set it, and convert again", strings.Join(names, ", ")))
}

// ofEnvironment returns the value of an expression that begins with env. ofNode says that it is the name of the machine.
func (c *converter) ofEnvironment(all []call) (value string, ofNode bool, err error) {
	if len(all[0].args) != 1 {
		return "", false, unable("env needs the name of a variable")
	}
	name := all[0].args[0]
	if _, set := c.env.own[name]; name == "HOSTNAME" && !set && len(all) == 1 {
		return "", true, nil
	} else if name == "HOSTNAME" && !set {
		return "", false, unable("the name of the node cannot be changed, as " + all[1].name + " asks for")
	}
	value, known := c.env.LookupEnv(name)
	if !known {
		return "", false, notSet(name)
	}
	for _, one := range all[1:] {
		switch one.name {
		case "lower":
			value = strings.ToLower(value)
		case "upper":
			value = strings.ToUpper(value)
		default:
			return "", false, unable(fmt.Sprintf("%s has no counterpart: give the variable the value that it makes", one.name))
		}
	}
	return value, false, nil
}

// testEnvironment decides a condition on a variable, which is the same for all requests.
func (c *converter) testEnvironment(all []call, values []string) (*formula, error) {
	value, ofNode, err := c.ofEnvironment(all)
	if err != nil {
		return nil, err
	}
	way, fold := "str", false
	for len(values) > 0 && len(values[0]) == 2 && values[0][0] == '-' {
		flag := values[0]
		if values = values[1:]; flag == "--" {
			break
		}
		switch {
		case flag == "-i":
			fold = true
		case flag == "-m" && len(values) > 0:
			way, values = values[0], values[1:]
		default:
			return nil, unable("a condition on the environment has no " + flag)
		}
	}
	holds := false
	how, isText := suffixes[way]
	number, notNumber := strconv.Atoi(value)
	switch {
	case way == "found":
		holds = true
	case ofNode:
		return nil, unable("all nodes have the same routes, whatever their names are")
	case isText:
		for _, v := range values {
			t := text{how, v, fold}
			if reason := notRegex(t); reason != "" {
				return nil, unable(reason)
			}
			holds = holds || t.holds(value)
		}
	case way == "bool" && notNumber == nil:
		holds = number != 0
	case way == "int" && notNumber == nil:
		if holds, err = meetsNumbers(number, values); err != nil {
			return nil, err
		}
	default:
		return nil, unable(fmt.Sprintf("the value of %s cannot be compared by -m %s", all[0].args[0], way))
	}
	if holds {
		return &formula{op: always}, nil
	}
	return &formula{op: never}, nil
}

// meetsNumbers reports whether a number meets patterns such as 1 2, or gt 5.
func meetsNumbers(number int, values []string) (bool, error) {
	how, holds := "eq", false
	for _, v := range values {
		if slices.Contains([]string{"eq", "ge", "gt", "le", "lt"}, v) {
			how = v
			continue
		}
		n, err := strconv.Atoi(v)
		if err != nil {
			return false, unable(fmt.Sprintf("%q is no number", v))
		}
		holds = holds || map[string]bool{"eq": number == n, "ge": number >= n, "gt": number > n, "le": number <= n, "lt": number < n}[how]
	}
	return holds, nil
}
