package endtoend

import (
	"os"
	"strconv"
	"testing"
)

// Each test with a lab says which of two kinds it is, or runs alone on any machine. "go test" first runs the tests that
// are not parallel, one by one, and then the others. So on a small machine, a patient lab has only patient ones beside it.

// tight is for a lab that is judged by fractions of a second, or that keeps the processors busy. Two of them overload
// two processors, so it runs beside others only if PHAROS_LABS says that the machine has room for several.
func tight(t *testing.T) {
	if labs, _ := strconv.Atoi(os.Getenv("PHAROS_LABS")); labs > 1 {
		t.Parallel()
	}
}

// patient is for a lab that mostly waits, and runs beside another one even on two processors. It must take well below one
// processor, and must pass if its processes stand still for a second. If its router has to keep the nodes, it therefore
// needs withPatientBFD.
func patient(t *testing.T) { t.Parallel() }
