package drill

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// certificateExpired lets the certificate of a node expire, so that the others no longer
// trust it.
func certificateExpired() Scenario {
	return Scenario{
		Name:    "certificate-expired",
		Summary: "one node's certificate for the cluster ends, and cannot be renewed",
		Story: `Gives the node a certificate that is valid for a second, keeps it from being renewed, and closes its connections to
the other nodes once it has expired. No new one succeeds, in either direction. Its own traffic goes on. Then the drill
allows renewals again, and the node renews its certificate by itself.` + controlJudged + `;
"pharos status" says on the node that its certificate has ended; the others accept a change of the configuration
meanwhile, and the node itself one after it.`,
		Kind: Certificate, Inject: "certificate ends", Revert: "renewal possible", Stays: true,
		Meanwhile: untrusted, Afterwards: acceptedAgain, Limits: nothingFails(),
		Segment: OnSegment{Story: losesIt, Limits: limitsOfACut()},
	}
}

// untrusted checks that the victim reports its expired certificate, and that the other nodes
// accept a change without it.
func untrusted(ctx context.Context, op *operator, p Plan) []oracle.Check {
	told := check("\"pharos status\" says on "+p.Node+" that its certificate has ended", func() error {
		out, err := op.control.Control(ctx, p.Node, "status").CombinedOutput()
		return saysEnded(string(out), err)
	})
	return append([]oracle.Check{told}, acceptedByOthers(ctx, op, p)...)
}

// saysEnded checks the output of "pharos status" on a node with an expired certificate, which
// the command cannot connect to.
func saysEnded(out string, err error) error {
	switch {
	case err == nil:
		return errors.New("it says that all is well")
	case !strings.Contains(out, "the certificate ended at"):
		return fmt.Errorf("it says: %s", strings.TrimSpace(out))
	}
	return nil
}
