package confine

import (
	"strings"
	"testing"
)

// A directive that is added to the package's unit fails here until it is applied, or ignored on purpose.
func TestThePackagedUnitIsUnderstood(t *testing.T) {
	u, err := Packaged()
	if err != nil {
		t.Fatal(err)
	}
	if program, err := u.filter.program(); err != nil || len(program) == 0 {
		t.Errorf("the filter has %d instructions: %v", len(program), err)
	}
}

func TestWhatCannotBeAppliedIsRefused(t *testing.T) {
	for _, line := range []string{
		"RestrictRealtime=yes", "ProtectKernelTunables=yes", "LimitNPROC=10", "LimitNOFILE=many", "RestrictNamespaces=~net",
		"CapabilityBoundingSet=~CAP_KILL", "SystemCallFilter=~@nothing", "SystemCallFilter=~bpf:ENOSYS", "SystemCallErrorNumber=EWHAT",
		"RestrictAddressFamilies=~AF_PACKET", "Environment=GOMAXPROCS=1",
	} {
		if _, err := Parse("[Service]\n" + line + "\n"); err == nil || !strings.Contains(err.Error(), line) {
			t.Errorf("%s: the error is %v", line, err)
		}
	}
}
