package trafficcmd

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/spf13/cobra"
	"golang.org/x/term"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/printable"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// The live view asks the nodes every topPause, and waits for an answer for at most topPatience.
const (
	topPause    = 2 * time.Second
	topPatience = 5 * time.Second
)

// terminal returns the terminal that a command can draw on. It returns nil if the input or the output is none, or if
// the terminal can only print lines.
func terminal(cmd *cobra.Command) *os.File {
	in, isFile := cmd.InOrStdin().(*os.File)
	if !isFile || !term.IsTerminal(int(in.Fd())) {
		return nil
	}
	out, isFile := printable.Raw(cmd.OutOrStdout()).(*os.File)
	if !isFile || !term.IsTerminal(int(out.Fd())) || os.Getenv("TERM") == "dumb" {
		return nil
	}
	return out
}

// liveTop connects the live view with a terminal and with the nodes.
type liveTop struct {
	ctx    context.Context
	model  *top.Model
	source topSource
	asking bool
	last   top.Question // the last one that was asked
	begun  time.Time    // when that was
}

// The messages to a liveTop, apart from those of the terminal.
type (
	topTick   struct{}
	topAnswer struct {
		question top.Question
		answer   top.Answer
		err      error
	}
)

// live shows the view until the user leaves it. It returns the error of the first question: then nothing was shown.
func (s topSource) live(cmd *cobra.Command, out *os.File, model *top.Model) error {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	l := &liveTop{ctx: ctx, model: model, source: s}
	if first := l.ask()().(topAnswer); first.err != nil {
		return first.err
	} else {
		l.heard(first)
	}
	_, err := tea.NewProgram(l, tea.WithContext(ctx), tea.WithInput(cmd.InOrStdin()), tea.WithOutput(out)).Run()
	if errors.Is(err, tea.ErrInterrupted) || errors.Is(err, tea.ErrProgramKilled) && cmd.Context().Err() != nil {
		return nil
	}
	return err
}

// Init implements tea.Model.
func (l *liveTop) Init() tea.Cmd { return tick() }

func tick() tea.Cmd { return tea.Tick(time.Second, func(time.Time) tea.Msg { return topTick{} }) }

// Update implements tea.Model.
func (l *liveTop) Update(message tea.Msg) (tea.Model, tea.Cmd) {
	var next tea.Cmd
	switch message := message.(type) {
	case tea.WindowSizeMsg:
		l.model.Resize(message.Width, message.Height)
	case tea.PasteMsg:
		l.model.Paste(message.Content)
	case tea.KeyPressMsg:
		if l.model.Key(message.Keystroke(), message.Text) {
			return l, tea.Quit
		}
	case topAnswer:
		l.heard(message)
	case topTick:
		next = tick()
	}
	if !l.asking && (l.model.Question() != l.last || time.Since(l.begun) >= topPause) {
		next = tea.Batch(next, l.ask())
	}
	return l, next
}

// View implements tea.Model.
func (l *liveTop) View() tea.View {
	view := tea.NewView(l.model.Render(time.Now()))
	view.AltScreen = true
	return view
}

func (l *liveTop) ask() tea.Cmd {
	question := l.model.Question()
	l.asking, l.last, l.begun = true, question, time.Now()
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(l.ctx, topPatience)
		defer cancel()
		answer, err := l.source.answer(ctx, question)
		return topAnswer{question, answer, err}
	}
}

func (l *liveTop) heard(a topAnswer) {
	l.asking = false
	if a.err != nil {
		l.model.Failed(a.err.Error())
		return
	}
	l.model.Answered(a.question, a.answer, time.Now())
}

// topSource asks the nodes for the data that "top" shows.
type topSource struct {
	client *client.Client
	node   string // If it is empty, all nodes are asked.
	limit  uint32 // A list has at most this many entries.
}

// answer answers a question of the live view.
func (s topSource) answer(ctx context.Context, q top.Question) (a top.Answer, err error) {
	cluster, err := s.client.Activity(ctx, &pharosv1.ActivityRequest{Node: s.node})
	if err != nil {
		return a, err
	}
	a.Unasked = cluster.GetUnasked()
	if len(cluster.GetActivities()) > 0 {
		a.Cluster = cluster.GetActivities()[0]
	}
	if q.View == top.Clients {
		return s.withClients(ctx, q, a)
	}
	things, err := s.things(ctx, q)
	if err != nil {
		return a, err
	}
	a.Things, a.All = things.GetActivities(), int(things.GetAll())
	a.Unasked = allUnasked(a.Unasked, things.GetUnasked())
	if q.Thing != "" {
		view, _ := top.ViewNamed(q.View)
		past, err := s.client.Activity(ctx, &pharosv1.ActivityRequest{Node: s.node, Kind: view.Kind, Names: []string{q.Thing}, Last: durationpb.New(time.Hour), History: true})
		if err != nil {
			return a, err
		}
		a.Unasked = allUnasked(a.Unasked, past.GetUnasked())
		if len(past.GetActivities()) > 0 {
			a.History = past.GetActivities()[0].GetHistory()
		}
	}
	if q.View == top.Nodes {
		members, err := s.client.Members(ctx, &pharosv1.MembersRequest{})
		if err != nil {
			return a, err
		}
		a.Members = members.GetMembers()
	}
	return a, nil
}

// allUnasked joins the nodes that are missing from two answers. One screen needs several calls, and a node may fail
// only one of them.
func allUnasked(known, more []*pharosv1.Unasked) []*pharosv1.Unasked {
	for _, u := range more {
		if !slices.ContainsFunc(known, func(k *pharosv1.Unasked) bool { return k.GetNode() == u.GetNode() }) {
			known = append(known, u)
		}
	}
	return known
}

// things returns what the things of a view do, or one of them.
func (s topSource) things(ctx context.Context, q top.Question) (*pharosv1.ActivityResponse, error) {
	view, _ := top.ViewNamed(q.View)
	request := &pharosv1.ActivityRequest{Node: s.node, Kind: view.Kind, By: q.By, Contains: q.Contains, Limit: s.limit}
	if q.Thing != "" {
		request.Names, request.Contains = []string{q.Thing}, ""
	}
	return s.client.Activity(ctx, request)
}

// withClients adds what clients do to an answer, in the form of the other things.
func (s topSource) withClients(ctx context.Context, q top.Question, a top.Answer) (top.Answer, error) {
	answer, more, err := s.topClients(ctx, q.By, cmp.Or(q.Thing, q.Contains))
	if err != nil {
		return a, err
	}
	var things []*pharosv1.Activity
	for _, c := range answer.GetClients() {
		one := &pharosv1.Activity{Name: c.GetClient(), Figures: &pharosv1.ActivityFigures{
			Requests: c.GetRequests(), Connections: c.GetConnections(), BytesOut: c.GetBytes(), Refusals: c.GetRefusals(),
		}}
		for _, node := range c.GetNodes() {
			one.Nodes = append(one.Nodes, &pharosv1.NodeFigures{Node: node})
		}
		things = append(things, one)
	}
	a.Things = slices.DeleteFunc(things, func(one *pharosv1.Activity) bool { return q.Thing != "" && one.GetName() != q.Thing })
	a.All, a.More, a.Unasked = len(a.Things), more, allUnasked(a.Unasked, answer.GetUnasked())
	return a, nil
}

// topClients returns the clients that do most, of those with a text in their names. The nodes do not look for texts, so
// they have to list all clients then. more reports whether the limit has cut the list.
func (s topSource) topClients(ctx context.Context, by, contains string) (answer *pharosv1.TopClientsResponse, more bool, err error) {
	limit := min(cmp.Or(s.limit, usualTopLimit), math.MaxInt32-1)
	request := &pharosv1.TopClientsRequest{Node: s.node, By: by, Limit: limit + 1}
	if contains != "" {
		request.Limit = math.MaxInt32
	}
	if answer, err = s.client.TopClients(ctx, request); err != nil {
		return nil, false, err
	}
	found := slices.DeleteFunc(answer.GetClients(), func(c *pharosv1.ClientLoad) bool { return !strings.Contains(c.GetClient(), contains) })
	answer.Clients = found[:min(len(found), int(limit))]
	return answer, len(found) > int(limit), nil
}
