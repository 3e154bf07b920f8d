package database

import (
	"strings"
	"testing"
)

// The text has a password, and an error about it goes to logs, to all nodes and to whoever may see the status.
func TestErrorsHaveNoPartOfThePassword(t *testing.T) {
	for _, text := range []string{
		"host=db password=my hunter2 dbname=x", "host=db password=my hun\"ter2 dbname=x", "host=db connect_timeout=hunter2", "host=db password=a`: hunter2 x=",
		"postgres://bob:hun/ter2@db/x", "postgres://bob:hun%zzter2@db/x", "postgres://bob:hun ter2@db:x/x", "postgres://bob:hunter2@[::1/x",
	} {
		reason := Fault(text)
		if reason == "" {
			t.Errorf("%s is taken", text)
		}
		if strings.Contains(reason, "hun") || strings.Contains(reason, "ter2") {
			t.Errorf("%s: the error has a part of the password: %s", text, reason)
		}
	}
	if got, want := Fault("host=db password=my hunter2 dbname=x"), `is not a valid PostgreSQL connection string: failed to parse as keyword/value (missing "=" after "..." in connection info string)`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
