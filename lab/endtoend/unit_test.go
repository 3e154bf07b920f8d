package endtoend

import (
	"errors"
	"os"
)

// useRootDropIn lets nodes start as root from now on, with the package's drop-in.
func (s *testbed) useRootDropIn() {
	s.t.Helper()
	unit, unitErr := os.ReadFile("../../cmd/pharos/packaging/pharos.service")
	dropIn, dropInErr := os.ReadFile("../../cmd/pharos/packaging/root.conf")
	if err := errors.Join(unitErr, dropInErr, os.WriteFile(s.lab.UnitFile(), append(unit, dropIn...), 0o644)); err != nil {
		s.t.Fatal(err)
	}
}

// useNoUnit lets nodes start as plain root from now on.
func (s *testbed) useNoUnit() {
	s.t.Helper()
	if err := os.WriteFile(s.lab.UnitFile(), nil, 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// usePackagedUnit lets nodes start under the package's unit again.
func (s *testbed) usePackagedUnit() {
	s.t.Helper()
	if err := os.RemoveAll(s.lab.UnitFile()); err != nil {
		s.t.Fatal(err)
	}
}

// usePreviousUnit lets nodes start under the systemd unit of the previous release.
func (s *testbed) usePreviousUnit() {
	s.t.Helper()
	unit := s.run("git", "show", previousRelease+":cmd/pharos/packaging/pharos.service")
	if unit.code != 0 {
		s.t.Fatalf("take the previous release's unit from the git history: %s", unit.stderr)
	}
	if err := os.WriteFile(s.lab.UnitFile(), []byte(unit.stdout), 0o644); err != nil {
		s.t.Fatal(err)
	}
}
