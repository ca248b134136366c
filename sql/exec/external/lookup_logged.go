package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/join"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the lookup join that joins each record with the version of the table that it met at first
// (docs/rfc/20270104-lookup-versions.md). A record that is not in the log meets the current version, and enters it.
//
// While a view is rebuilt, its old and its new lookup use one log, so whichever reads a record first decides for both.
// That needs no messages: a partition is read by the same subtask index of both sources, and those share a slot.

// versionLog returns the log with a name, which all subtasks in this process share.
func (b *Builder) versionLog(name string) *tablecopy.Log {
	if b.logs == nil {
		b.logs = map[string]*tablecopy.Log{}
	}
	b.logs[name] = cmp.Or(b.logs[name], tablecopy.NewLog(b.isRebuilding()))
	return b.logs[name]
}

func (b *Builder) isRebuilding() bool {
	return slices.ContainsFunc(b.Plan.Nodes, func(n *plan.Node) bool {
		view, _ := n.Op.(plan.Materialize)
		return view.Staged
	})
}

// shortestTTL returns that of the lookups with a log, or 0 if none has one. Each of them may decide for all.
func (b *Builder) shortestTTL(log string) (ttl time.Duration) {
	for _, n := range b.Plan.Nodes {
		if b.LookupLogs[n.Name].Name != log {
			continue
		}
		table, _ := plan.AskedTable(n.Inputs[1])
		if ttl == 0 || table.Keep > 0 && table.Keep < ttl {
			ttl = table.Keep
		}
	}
	return ttl
}

// A loggedLookup is one subtask of a lookup join with a log. It implements stream.SharedProcessor.
type loggedLookup struct {
	join  *join.Table
	table string
	load  func(context.Context) (*tablecopy.Copy, error)
	log   *tablecopy.Log
	gaps  bool // the current version may stand in for one that is gone

	copy atomic.Pointer[tablecopy.Copy]
	// stored is the part of the log that it puts into checkpoints. That leaves out what other subtasks have added behind
	// their barriers, so a restored job needs no old version for records that it has never committed.
	stored tablecopy.Extent
	gone   map[tablecopy.Version]bool // that the current version stands in for
}

func (l *loggedLookup) Load(ctx context.Context) error {
	c, err := l.load(ctx)
	if err == nil {
		l.copy.Store(c)
	}
	return err
}

func (l *loggedLookup) Restore(own, others [][]byte) (err error) {
	l.gone = map[tablecopy.Version]bool{}
	l.stored, err = l.log.Restore(own, others)
	return err
}

func (l *loggedLookup) Store() []byte { return l.log.Encode(l.stored) }

func (l *loggedLookup) Process(
	out stream.Emitter[Row], rows []Row,
) (n int, fetch func(context.Context) error, _ error) {
	size := &operator.Expansion{Reserver: out}
	err := l.copy.Load().Read(func(v *tablecopy.View) error {
		for n < len(rows) {
			split, version, end := l.nextRun(rows, n, v.Current())
			if !v.Select(split, version) {
				fetch = func(ctx context.Context) error { return l.hold(ctx, split, version) }
				return nil
			}
			if err := l.join.Join(out, v, rows[:end], n, size); err != nil {
				return err
			}
			if split.Name != "" {
				l.stored[split] = max(l.stored[split], rows[end-1].From.Offset+1)
			}
			n = end
		}
		return nil
	})
	return n, fetch, err
}

// nextRun returns the split and the version of the row at first, and the end of the rows that have the same.
func (l *loggedLookup) nextRun(
	rows []Row, first int, current tablecopy.Version,
) (split tablecopy.Split, version tablecopy.Version, end int) {
	from := rows[first].From
	if from == nil || from.Replayed {
		l.log.NoteGap("dead letters were looked up when they were replayed")
		return split, current, first + 1
	}
	follows := func(o, before *record.Origin) bool {
		return o != nil && !o.Replayed && o.Offset >= before.Offset && o.Split == from.Split &&
			o.Incarnation == from.Incarnation
	}
	for end = first + 1; end < len(rows) && follows(rows[end].From, rows[end-1].From); {
		end++
	}
	split = tablecopy.Split{Name: from.Split, Incarnation: from.Incarnation}
	version, until := l.log.Meet(split, from.Offset, rows[end-1].From.Offset, current)
	for rows[end-1].From.Offset >= until {
		end--
	}
	if l.gone[version] {
		version = current
	}
	return split, version, end
}

// hold adds a version to the copy. Rows wait meanwhile, so nothing else uses l.gone.
func (l *loggedLookup) hold(ctx context.Context, split tablecopy.Split, version tablecopy.Version) error {
	err := l.copy.Load().Hold(ctx, split, version)
	switch {
	case errors.Is(err, tablecopy.ErrGone) && l.gaps:
		l.gone[version] = true
		l.log.NoteGap("some have met another version, because their first one was gone")
	case errors.Is(err, tablecopy.ErrGone):
		return fmt.Errorf("the lookup table %s has lost a version that records of %s have met: %w; "+
			"rebuild the view again, which then has an exception: %w", l.table, split.Name, err, spi.ErrStop)
	case err != nil:
		return fmt.Errorf("the lookup table %s: %w", l.table, err)
	}
	return nil
}
