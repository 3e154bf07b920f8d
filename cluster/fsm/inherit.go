package fsm

// Up to release 0.3.0, a plain route inside a guarded one was an exception to its guards. Now it inherits them. A stored
// configuration keeps the old meaning, and is migrated when it is read, until a change needs the new one. So the previous release
// can run it for as long as possible. The migration compares regular expressions, so the state machine does not run it itself.

// Inheritance says since when the stored configurations have their exceptions written out.
type Inheritance struct {
	Since uint64 `json:"since"` // the first such version
	// Migrated says that this version was made by writing them out, and means the same as the one before.
	Migrated bool `json:"migrated,omitempty"`
}

// NeedsMigration reports whether the exceptions in the configuration of a version are not written out.
func (d Desired) NeedsMigration(version uint64) bool {
	return d.Inheritance == nil || version < d.Inheritance.Since
}

// IsMigration reports whether a version has only written out the exceptions.
func (d Desired) IsMigration(version uint64) bool {
	return d.Inheritance != nil && d.Inheritance.Migrated && version == d.Inheritance.Since
}

// withInheritance sets the Inheritance of next, the state after a command, if that asks for it.
func withInheritance(before, next State, c Command) State {
	if c.Inherit && next.Inheritance == nil {
		next.Inheritance = &Inheritance{Since: next.Snapshot.Version, Migrated: next.Snapshot.Version != before.Snapshot.Version}
		next.Revision = before.Revision + 1
	}
	return next
}
