package plan

import (
	"errors"
	"fmt"
	"slices"
)

// Life says whether a node takes part in the cluster.
type Life int

// These are the values of Life.
const (
	Running Life = iota
	Killed       // its processes are dead, and its kernel still works
	Silent       // no packet reaches or leaves it
	Left         // it is not a member
)

// Node is the expected state of a node.
type Node struct {
	Life    Life
	Drained bool
}

// Serving reports whether the node should get new connections.
func (n Node) Serving() bool { return n.Life == Running && !n.Drained }

// Server is the expected state of a server.
type Server struct {
	Down, Drained, Removed bool
	Heavy                  bool // it has a higher weight than at the start
}

// Usable reports whether the server should get new connections.
func (s Server) Usable() bool { return !s.Down && !s.Drained && !s.Removed }

// State is what the steps so far have made of the lab. The zero value is a healthy cluster.
type State struct {
	nodes         [3]Node
	servers       [3]Server
	ExtraListener bool
}

// Node returns the state of a node. One that is not among Nodes belongs to another site, and always serves.
func (s State) Node(name string) Node { return stateOf(s.nodes, Nodes(), name) }

// Server returns the state of a server. One that is not among Servers belongs to another site, and is always usable.
func (s State) Server(name string) Server { return stateOf(s.servers, Servers(), name) }

func stateOf[T any](states [3]T, names []string, name string) (state T) {
	if i := slices.Index(names, name); i >= 0 {
		return states[i]
	}
	return state
}

// Running returns the nodes that run and can be reached, drained or not.
func (s State) Running() []string {
	return slices.DeleteFunc(Nodes(), func(n string) bool { return s.Node(n).Life != Running })
}

// Serving returns the nodes that should get new connections.
func (s State) Serving() []string {
	return slices.DeleteFunc(Nodes(), func(n string) bool { return !s.Node(n).Serving() })
}

// After returns the state after a step. It returns an error if the step makes no sense now, or
// would leave no quorum, no serving node or no usable server: Pharos promises nothing then.
func (s State) After(step Step) (State, error) {
	possible := step.Kind == ApplyListener
	if possible {
		s.ExtraListener = !s.ExtraListener
	} else if i := slices.Index(Nodes(), step.Target); i >= 0 {
		s.nodes[i], possible = s.nodes[i].after(step.Kind)
	} else if i := slices.Index(Servers(), step.Target); i >= 0 {
		s.servers[i], possible = s.servers[i].after(step.Kind)
	}
	switch {
	case !possible:
		return State{}, fmt.Errorf("the state of %s does not allow it after the steps before", step.Target)
	case len(s.Running()) < len(s.nodes)-1:
		return State{}, errors.New("only one node at a time may be killed, silent or removed")
	case len(s.Serving()) == 0:
		return State{}, errors.New("no node would serve")
	case !slices.ContainsFunc(s.servers[:], Server.Usable):
		return State{}, errors.New("no server would be usable")
	}
	return s, nil
}

func (n Node) after(k Kind) (next Node, possible bool) {
	switch k {
	case Upgrade:
		return n, n.Life == Running
	case Drain, DrainCut:
		return Node{Running, true}, n.Serving()
	case Undrain:
		return Node{}, n == Node{Running, true}
	case Kill:
		return Node{Killed, n.Drained}, n.Life == Running
	case Start:
		return Node{Running, n.Drained}, n.Life == Killed
	case Silence:
		return Node{Silent, n.Drained}, n.Life == Running
	case Resume:
		return Node{Running, n.Drained}, n.Life == Silent
	case Leave:
		return Node{Life: Left}, n.Life == Running
	case Join:
		return Node{}, n.Life == Left
	}
	return n, false
}

func (s Server) after(k Kind) (next Server, possible bool) {
	next = s
	switch k {
	case ServerDown:
		next.Down, possible = true, !s.Down
	case ServerUp:
		next.Down, possible = false, s.Down
	case ServerDrain, ServerIdle:
		next.Drained, possible = true, !s.Drained && !s.Removed
	case ServerReady:
		next.Drained, possible = false, s.Drained
	case ApplyWeight:
		next.Heavy, possible = !s.Heavy, !s.Removed
	case ApplyRemove: // The cluster forgets the drain of a server that is removed.
		next.Removed, next.Drained, possible = true, false, !s.Removed
	case ApplyAdd:
		next.Removed, possible = false, s.Removed
	}
	return next, possible
}
