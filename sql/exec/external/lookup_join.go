package external

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/sql/exec/join"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/stream"
)

// This file implements lookup joins (FOR SYSTEM_TIME AS OF a processing time, as in Flink), whose right side is read on
// demand instead of being a stream. It has no keyed state, and a change of the right side does not update earlier
// results. There are three kinds of right sides:
//   - A Delta table is copied once for each process (sharedCopy) and refreshed after its TTL, like Flink's full cache.
//   - An HTTP service gets one request for each key that is not cached.
//   - A database gets one query for each key that is not cached (lookup_database.go).

// AddLookupJoin adds the operators of a lookup join with an HTTP service, a database or a Delta table.
func (b *Builder) AddLookupJoin(n *plan.Node, op plan.Join, table plan.LookupTable, rows Rows) (Rows, error) {
	switch {
	case table.URL != "":
		return b.addServiceJoin(n, op, table, rows)
	case table.Database.Name != "":
		return b.addDatabaseJoin(n, op, table, rows)
	}
	return b.addTableJoin(n, op, table, rows)
}

// addTableJoin adds the operator of a lookup join with a Delta table.
func (b *Builder) addTableJoin(n *plan.Node, op plan.Join, table plan.LookupTable, rows Rows) (Rows, error) {
	j, encode, err := join.NewTable(n, op, table)
	if err != nil {
		return rows, err
	}
	log, logs := b.LookupLogs[n.Name]
	if logs {
		table.Keep = b.shortestTTL(log.Name)
	}
	// A subtask accepts a shared copy that is up to a quarter of the TTL old, and uses it for the other three quarters.
	shared := b.newSharedCopy(table.Table, table.Columns.Fields, table.Keep/4, tablecopy.Options{
		Encode: encode, Volatile: join.IsRightVolatile(n.Inputs[1]),
	})
	// Without a TTL, the table is loaded only once in each attempt.
	if table.Keep == 0 {
		shared.maxAge = plan.MaxDuration
	}
	load := func(ctx context.Context) (*tablecopy.Copy, error) {
		c, err := shared.update(ctx)
		if err != nil {
			return nil, fmt.Errorf("the lookup table %s: %w", table.Table, err)
		}
		return c, nil
	}
	maxAge := table.Keep - table.Keep/4
	if !logs {
		return stream.ProcessFresh(rows, n.Name, load, maxAge, j.Process), nil
	}
	// Outside a rebuild, an old version is needed only for a record that has just met it, as after a region failover.
	// That is no reason to stop the job.
	versions, gaps := b.versionLog(log.Name), log.Gaps || !b.isRebuilding()
	return stream.ProcessShared(rows, n.Name, log.Name, maxAge, func() stream.SharedProcessor[Row, Row] {
		return &loggedLookup{join: j, table: table.Table, load: load, log: versions, gaps: gaps}
	}), nil
}

// addServiceJoin adds the operators of a lookup join with an HTTP service. Such a join has one key and no other
// condition. The key column of the right row is set to the requested key, whatever the response says.
func (b *Builder) addServiceJoin(n *plan.Node, op plan.Join, service plan.LookupTable, rows Rows) (Rows, error) {
	above, table, err := join.CompileRight(n.Inputs[1])
	key := table.Schema.Index(n.Inputs[1].Origin(op.RightKeys[0]))
	ask := b.newFinder(n.Name, plan.Lookup{
		Key: service.Parameter, Add: table.Schema.Fields, URL: service.URL, Bearer: service.Bearer, Keep: service.Keep,
	})
	find := func(ctx context.Context, value string) (*Row, error) {
		keys := column.NewVector(table.Schema.Fields[key].Type)
		if x, ok := column.TextOf(value).Cast(keys.Type); !ok || !keys.AppendScalar(x) {
			return nil, nil // no key of that type equals it
		}
		found, err := ask(ctx, value)
		if found == nil {
			return nil, err
		}
		answer := &column.Batch{Schema: table.Schema, Len: 1, Columns: slices.Clone(found.Batch.Columns)}
		answer.Columns[key] = keys
		// Apply the filters and projections that the query has between the table and the join.
		made, _, err := above(answer)
		if err != nil {
			return nil, badRowError{err}
		}
		if made.Len == 0 {
			return nil, nil
		}
		return &Row{Batch: made}, nil
	}
	return b.addLookupByColumn(n, n.Schema.Index(op.LeftKeys[0]), find, true, callTimeout, rows), err
}

// A sharedCopy is the copy of a lookup table for all subtasks of an operator in a process. It is updated only when rows
// need it, so an idle job makes no requests, and it is removed when the attempt ends.
type sharedCopy struct {
	opts   tablecopy.Options
	maxAge time.Duration // how long one subtask's update also serves the others
	clock  clock.Clock

	mu        sync.Mutex // guards the rest, and is held during an update
	copy      *tablecopy.Copy
	loaded    bool
	updatedAt time.Duration
}

// newSharedCopy returns a copy of some columns of a lake table. Nothing is read before its first update.
func (b *Builder) newSharedCopy(
	name string, columns []column.Field, maxAge time.Duration, o tablecopy.Options,
) *sharedCopy {
	root, open := b.Lake, tablestore.NewOpener(b.Connectors.LakeStores())
	for _, f := range columns {
		o.Columns = append(o.Columns, f.Name)
	}
	o.Open = func(ctx context.Context) (*deltalake.Table, error) { return driver.OpenToRead(ctx, open, name, root) }
	return &sharedCopy{opts: o, maxAge: maxAge, clock: clock.Wall()}
}

// update returns the copy, and first brings it up to date unless that was done within maxAge.
func (s *sharedCopy) update(ctx context.Context) (*tablecopy.Copy, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.loaded && s.clock.Monotonic()-s.updatedAt < s.maxAge {
		return s.copy, nil
	}
	if s.copy == nil {
		memory := jobmem.FromContext(ctx)
		s.opts.Memory, s.opts.Dir = memory, memory.SpillDir()
		c := tablecopy.New(s.opts)
		if err := memory.OnClose(c.Close); err != nil {
			return nil, err
		}
		s.copy = c
	}
	if err := s.copy.Update(ctx); err != nil {
		return nil, err
	}
	s.loaded, s.updatedAt = true, s.clock.Monotonic()
	return s.copy, nil
}
