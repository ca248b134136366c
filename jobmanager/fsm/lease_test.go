package fsm

import (
	"encoding/json"
	"testing"
	"time"
)

// The entry is frozen as protocol version 19 writes it, but for its plan.
func TestLeaseEntry(t *testing.T) {
	const entry = `{"submit":{"job":{"pipeline":"q","options":{"lease":30000000000}}}}`
	var c Command
	if err := json.Unmarshal([]byte(entry), &c); err != nil {
		t.Fatal(err)
	}
	c.Submit.Job.Plan = plan(t, 8)
	l := newRecordsLog(t)
	if got := l.Job(l.do("", c).Job).Options.Lease; got != 30*time.Second {
		t.Errorf("got the lease %v", got)
	}
}
