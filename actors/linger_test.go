package actors

import (
	"context"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A source that is to gather is woken once, and later, however often its reader asks. Others are woken at once.
func TestSourcesGather(t *testing.T) {
	for _, tt := range []struct {
		name    string
		inputs  int
		gathers func() bool
		waits   bool
	}{
		{"nobody says", 0, nil, false},
		{"processors are free", 0, func() bool { return false }, false},
		{"they are scarce", 0, func() bool { return true }, true},
		{"for a sink", 1, func() bool { return true }, false},
	} {
		c := clock.NewFake(time.Unix(0, 0))
		asked := &countedContext{Context: t.Context()}
		sub := &subtaskActor{a: &Attempt{rt: &Runtime{clock: c}, opts: Options{ShouldLinger: tt.gathers}, ctx: asked}, inputs: make([]peer, tt.inputs)}
		sub.wakeFromConnector()
		sub.wakeFromConnector()
		at := asked.n
		if c.Advance(lingerTime); tt.waits && (at != 0 || asked.n != 1) || !tt.waits && (at != 2 || asked.n != 2) {
			t.Errorf("%s: woken %d times at once and %d later", tt.name, at, asked.n-at)
		}
	}
}

// A countedContext counts the wakes of a subtask actor, each of which asks it first, and lets none go further.
type countedContext struct {
	context.Context
	n int
}

func (c *countedContext) Err() error {
	c.n++
	return context.Canceled
}
