package importer

import "github.com/pharos-lb/pharos/cluster/config"

// The import cannot know what a script does. Where one could refuse a client, the document is invalid until somebody has decided.

// These are the report's notes for such a script.
const (
	ScriptedRoutes   = scripted + "the routes have an incomplete auth: complete or remove it"
	ScriptedListener = scripted + "the listener has an invalid auth, and rules that deny all clients: replace both"

	scripted = "a script can refuse clients here, and Pharos runs none, so "
)

// Undecided returns an auth, which may be nil, with an incomplete method added to it.
func Undecided(auth *config.Auth) *config.Auth {
	var with config.Auth
	if auth != nil {
		with = *auth
	}
	if with.Forward == nil {
		with.Forward = &config.ForwardAuth{}
	} else {
		with.JWT = &config.JWTAuth{}
	}
	return &with
}

// AwaitDecision closes a listener without routes. It also gets an auth, which only HTTP can have, so that nobody
// applies the closed listener by accident.
func (l *Listener) AwaitDecision() {
	l.Allow, l.Deny, l.Auth = nil, Everyone(), Undecided(l.Auth)
	l.Comments.Add("auth", "A script decided which clients may connect. Write allow and deny in its place, and then remove this auth.")
}
