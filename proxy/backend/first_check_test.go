package backend

import "testing"

func TestAServiceWithAnUnreachableNodeDoesNotHoldUpOtherChanges(t *testing.T) {
	if got := patienceFor([]Config{{Impatient: true}}); got != stragglersWait {
		t.Errorf("an update of Services waits for %s", got)
	}
	if got := patienceFor([]Config{{Impatient: true}, {}}); got != newcomersWait {
		t.Errorf("an update with another pool waits for %s", got)
	}
}
