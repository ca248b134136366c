package protocol

import (
	"context"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control/remote"
)

// This file decides whether a feature may be used during a rolling upgrade. Each feature has the protocol version that
// introduced it. A feature that adds entries to the Raft log needs the log's level, the newest version that all job
// managers support, to be at least that. A feature that task managers execute also needs every task manager that has
// joined to support it.
//
// The level only grows, so a check of it stays true. A check of the task managers covers only those that have joined at
// that moment.

// pollEvery is how often Await reads the level.
const pollEvery = 100 * time.Millisecond

// A Gate refuses a feature while the cluster has a node that is too old for it. The parameter do of its methods is a
// verb phrase for the error message, such as "store this setting".
type Gate struct {
	Level   func() int             // returns the level of the Raft log
	Members func() []remote.Member // the task managers that have joined
	// Patience is how long a new leader may take to raise the level.
	Patience time.Duration
}

// Await waits for at most Patience until the log has reached a level, because a cluster that has just started needs a
// moment to raise it. The caller must check the level afterwards.
func (g Gate) Await(ctx context.Context, level int) {
	for range g.Patience / pollEvery {
		if g.Level() >= level || clock.Sleep(ctx, clock.Wall(), pollEvery) != nil {
			return
		}
	}
}

// RequireLevel returns an error unless all job managers know a protocol version.
func (g Gate) RequireLevel(ctx context.Context, version int, do string) error {
	g.Await(ctx, version)
	if g.Level() < version {
		return fmt.Errorf("not all job managers can %s yet: upgrade the others, "+
			"or remove those that are gone for good (weir nodes remove)", do)
	}
	return nil
}

// Require returns an error unless all job managers and all task managers know a protocol version.
func (g Gate) Require(ctx context.Context, version int, do string) error {
	if err := g.RequireLevel(ctx, version, do); err != nil {
		return err
	}
	return g.RequireTaskManagers(version, do)
}

// RequireTaskManagers returns an error unless all task managers know a protocol version.
func (g Gate) RequireTaskManagers(version int, do string) error {
	for _, m := range g.Members() {
		if m.Speaks.Most < version {
			return fmt.Errorf("task manager %s runs an older weir, which cannot %s: upgrade it first", m.Name, do)
		}
	}
	return nil
}

// Allows is Require for a caller that can do without the feature.
func (g Gate) Allows(ctx context.Context, version int) bool {
	return g.Require(ctx, version, "") == nil
}

// Common returns the newest protocol version that all nodes know.
func (g Gate) Common() int {
	version := g.Level()
	for _, m := range g.Members() {
		version = min(version, m.Speaks.Most)
	}
	return version
}
