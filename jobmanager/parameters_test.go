package jobmanager

import (
	"strings"
	"testing"
)

// Only a parameter that changes without having been given is worth a note.
func TestChangedParameters(t *testing.T) {
	checkpointed := map[string]string{"stage": "prod", "least": "1", "region": "north", "gone": "x"}
	now := map[string]string{"stage": "dev", "least": "1", "region": "south", "new": "y"}
	notes := changedParameters(checkpointed, now, map[string]string{"region": "south"})
	if len(notes) != 1 || !strings.HasPrefix(notes[0], "parameter stage now has its default") {
		t.Errorf("got %q", notes)
	}
}
