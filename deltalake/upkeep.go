package deltalake

import (
	"context"
	"errors"
	"fmt"
	"strconv"
)

// viewCheckpointEvery is the least number of commits between the Delta checkpoints of a materialized view. Its
// definition makes a checkpoint as large as several commits.
const viewCheckpointEvery = 30

// deferredUpkeep is what commits have left to Table.Upkeep. A newer version replaces one that still waits.
type deferredUpkeep struct {
	checkpoint, logCompaction *Snapshot
	started                   bool // the Table has committed
}

// checkpointInterval returns how many commits apart the Delta checkpoints are.
func (s *Snapshot) checkpointInterval() (int64, error) {
	if v := s.property("delta.checkpointInterval", ""); v != "" {
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil || n < 1 {
			return 0, fmt.Errorf("deltalake: property delta.checkpointInterval = %q is not a positive number", v)
		}
		return n, nil
	}
	n := checkpointEvery(int64(s.files.len() + s.removes.len()))
	if s.protocol.IsView() {
		n = max(n, viewCheckpointEvery)
	}
	return n, nil
}

// upkeep does or defers what a commit makes due: log compaction, and a Delta checkpoint at every interval.
func (t *Table) upkeep(ctx context.Context, s *Snapshot) error {
	if s.version <= 0 {
		return nil
	}
	interval, err := s.checkpointInterval()
	if err != nil {
		return err
	}
	if t.opts.DeferUpkeep {
		return t.deferUpkeep(s, interval)
	}
	err = t.maybeCompactLog(ctx, s)
	if s.version%interval != 0 {
		return err
	}
	if cerr := t.WriteCheckpoint(ctx, s); cerr != nil {
		return errors.Join(err, cerr)
	}
	return errors.Join(err, t.maybeCleanLog(ctx, s))
}

func (t *Table) deferUpkeep(s *Snapshot, interval int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	d := &t.mu.deferred
	missed := !d.started && s.version-max(s.base, 0) > interval // the previous writer ended before its Upkeep
	if missed || s.version%interval == 0 {
		d.checkpoint = s
	}
	d.started = true
	n, err := s.commitsToCompact()
	if n > 0 {
		d.logCompaction = s
	}
	return err
}

// UpkeepDue reports whether Upkeep has something to do.
func (t *Table) UpkeepDue() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.deferred.checkpoint != nil || t.mu.deferred.logCompaction != nil
}

// Upkeep writes the Delta checkpoint and the log compaction file that commits under TableOptions.DeferUpkeep have made
// due. After an error they are still due.
func (t *Table) Upkeep(ctx context.Context) error {
	run := func(due **Snapshot, write func(context.Context, *Snapshot) error) error {
		t.mu.Lock()
		s := *due
		t.mu.Unlock()
		if s == nil {
			return nil
		}
		err := write(ctx, s)
		t.mu.Lock()
		defer t.mu.Unlock()
		if err == nil && *due == s {
			*due = nil
		}
		return err
	}
	d := &t.mu.deferred
	return errors.Join(run(&d.checkpoint, t.WriteCheckpoint), run(&d.logCompaction, t.maybeCompactLog))
}
