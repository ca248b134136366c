package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/stream/spi"
)

const (
	positionsEvery = time.Minute // between commits that change no row
	inlineInputs   = 8 << 10     // bytes of input positions that a commit holds itself
	replacedBuilds = 16          // that a view remembers, to refuse their state by name
)

// A committer is the only writer of a view's log, apart from an editor.
type committer struct {
	*target
	upkeep
	restored dataflow.Epoch
	// positionsDue is when, in microseconds, input positions that have moved without rows are to be committed, or 0.
	positionsDue atomic.Int64
	// stagedResult is the result of the last commit to the staging log, which says what the build still lacks.
	stagedResult atomic.Value

	busy          chan struct{} // the lock of the rest, and of the logs
	main, staging *log          // nil: there is none, or it was not opened yet
	// active is the one of them that the last checkpoint went to. After an error it is nil, and they are read again.
	active  *log
	written time.Time // of the newest committed file; files of later checkpoints are younger
	garbage []string  // objects that no version names

	oldWatermark *int64 // of the view, when the staged build had caught up
	inspected    *log   // the view's log as reportExposed has read it, until the first commit

	converted *sync.Map // the files that carry has written, by the path of the file that they replace
}

func (c *committer) lock()   { c.busy <- struct{}{} }
func (c *committer) unlock() { <-c.busy }

// OpenCommitter implements spi.SinkDriver.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return nil, err
	}
	c := &committer{target: t, busy: make(chan struct{}, 1)}
	c.addTasks(maintenance.NewScheduler(ctx, t.location, s.Clock, env.Log))
	c.reportExposed(ctx)
	return c, nil
}

// Check implements spi.Committer. writer.Start compares the state with the table, once that has all restored commits.
func (c *committer) Check(_ context.Context, restored dataflow.Epoch) error {
	c.restored = restored
	return nil
}

// Close implements spi.Committer.
func (c *committer) Close() error {
	c.tasks.Close()
	return nil
}

// NeedsCheckpoint implements spi.Idler.
func (c *committer) NeedsCheckpoint() bool {
	due := c.positionsDue.Load()
	awaitsWatermark := c.stagedResult.Load() == progress.AwaitsWatermark
	return due != 0 && c.env.Now() >= due || awaitsWatermark || c.tasks.NeedsCheckpoint()
}

// Completed implements spi.Maintainer.
func (c *committer) Completed(dataflow.Epoch) { c.tasks.Proved() }

// Commit implements spi.Committer.
func (c *committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	cp, err := c.readCheckpoint(epoch, handles)
	if err != nil {
		return "", c.explain(err)
	}
	result, changed, err := c.commitLocked(ctx, cp)
	if err != nil {
		return "", c.explain(err)
	}
	if changed {
		c.maintain(ctx, cp.ended)
	}
	return result, nil
}

// commitLocked also reports whether the log is at another version than it was known to be. Nobody else should write
// the view, so its log is read only after a commit has failed.
func (c *committer) commitLocked(ctx context.Context, cp *checkpoint) (result string, changed bool, err error) {
	c.lock()
	defer c.unlock()
	l := c.active
	c.active = nil
	var before *deltalake.Snapshot
	if l != nil {
		before = l.snap
	}
	if l == nil || l.staging || l.record.Build != cp.build || c.apply(ctx, l, cp) != nil {
		l, err = c.logOf(ctx, cp)
		if err == nil {
			err = c.apply(ctx, l, cp)
		}
	}
	ready := false
	if err == nil && l.staging && !c.isOutdated(cp) {
		ready, err = c.ready(ctx, cp)
	}
	if ready {
		err = c.publish(ctx, cp)
	}
	if err != nil {
		return "", false, err
	}
	if c.staging != nil {
		c.active, result = c.staging, progress.Staged
		if last, ok := c.stagedResult.Load().(string); ok {
			result = last
		}
		c.orphans.Schedule(time.Minute) // well before the view that it replaces looks for orphans
	} else {
		c.active, result = c.main, fmt.Sprintf("version %d", c.main.snap.Version())
		c.announceProgress(ctx, c.main, cp)
	}
	return result, c.active.snap != before, nil
}

// current returns l at its newest version. If l is nil, it opens the log of a store.
func (c *committer) current(ctx context.Context, l *log, store deltalake.Store) (*log, error) {
	if l == nil {
		return c.openLog(ctx, store)
	}
	return l, l.refresh(ctx)
}

// logOf returns the log that a checkpoint goes to.
func (c *committer) logOf(ctx context.Context, cp *checkpoint) (l *log, err error) {
	inspected := c.inspected
	c.inspected = nil
	if inspected != nil && inspected.refresh(ctx) == nil { // it fails if the table has been dropped since
		c.main = inspected
	} else if c.main, err = c.current(ctx, c.main, c.store); err != nil {
		return nil, err
	}
	c.announce(ctx, c.main)
	if err := c.rollBack(ctx, cp); err != nil {
		return nil, err
	}
	if published, err := c.published(c.main, cp.build); published || err != nil {
		c.staging = nil
		return c.main, err
	}
	store := c.stagingStore(cp.build)
	errIfMissing := continues(nil, cp.before)
	if c.staging == nil && errIfMissing == nil {
		c.staging, err = c.createStaging(ctx, store, cp)
	} else if c.staging, err = c.current(ctx, c.staging, store); err == nil && c.staging == nil {
		err = errIfMissing
	}
	return c.staging, err
}

// hasCheckpoint reports whether the log has a checkpoint already. It refuses one that does not follow the log.
func (c *committer) hasCheckpoint(l *log, cp *checkpoint) (bool, error) {
	r := &l.record
	switch {
	case failpoint.Off(failpoint.TxnCheck):
		return false, nil
	case r.Job == c.job() && r.Epoch >= uint64(cp.epoch) && (r.Changed == cp.after || cp.epoch <= c.restored):
		return true, nil
	case cp.ended && len(cp.changes) == 0: // as in writer.Start
		cp.after = r.Changed
		return false, nil
	}
	return false, continues(l, cp.before)
}

// apply commits a checkpoint to a log, unless that has it or it says nothing new.
func (c *committer) apply(ctx context.Context, l *log, cp *checkpoint) error {
	c.positionsDue.Store(0)
	if has, err := c.hasCheckpoint(l, cp); has || err != nil {
		return err
	}
	tx := c.begin("STREAMING UPDATE")
	tx.Parameters = map[string]string{"queryId": c.job(), "epochId": strconv.FormatUint(uint64(cp.epoch), 10)}
	if !c.isOutdated(cp) {
		if err := c.carry(ctx, l); err != nil {
			return err
		}
		if err := c.redefine(l, tx); err != nil {
			return err
		}
	}
	inputs, err := json.Marshal(cp.inputs)
	if err != nil {
		return err
	}
	moved := string(inputs) != l.inputs || !reflect.DeepEqual(cp.progress.Watermark, l.record.Watermark) ||
		cp.progress.Ended != l.record.Ended
	due := cp.ended || cp.progress.Ended && !l.record.Ended || c.now().Sub(l.snap.Timestamp()) >= positionsEvery
	purges := l.files == nil && c.hasOutdatedVectors(l) // compaction starts only after a commit
	if len(cp.changes) == 0 && !purges && tx.Metadata == nil && l.record.Build != "" && !(moved && due) {
		if moved {
			c.positionsDue.Store(l.snap.Timestamp().Add(positionsEvery).UnixMicro())
		}
		return nil
	}
	x, err := l.index(ctx)
	if err != nil {
		return err
	}
	l.files = nil // it is ahead of the log until the commit is made
	if err := c.changeFiles(ctx, l, x, cp.changes, tx); err != nil {
		return err
	}
	if err := c.commitCheckpoint(ctx, l, tx, cp, l.record.Replaced); err != nil {
		return err
	}
	l.files = x
	for _, h := range cp.changes {
		for _, a := range h.Adds {
			c.written = time.UnixMilli(a.ModificationTime)
		}
	}
	return nil
}

// redefine lets a commit bring the table's metadata up to the declaration, if they differ.
func (c *committer) redefine(l *log, tx *transaction) error {
	declared := c.creation()
	if exposed := c.exposed(l); exposed != "" {
		declared.Properties[viewscript.ExposedProperty] = exposed
	}
	if c.coverage != "" {
		before := l.snap.Metadata().Configuration[coverage.Property]
		declared.Properties[coverage.Property] = coverage.Stamp(c.coverage, before, c.now())
	}
	m, protocol, err := l.snap.Redefinition(declared)
	if err != nil {
		return stop("%w", err)
	}
	was := l.snap.Metadata()
	if protocol != nil || m.SchemaString != was.SchemaString || m.Description != was.Description ||
		!slices.Equal(m.PartitionColumns, was.PartitionColumns) || !maps.Equal(m.Configuration, was.Configuration) {
		tx.Metadata, tx.Protocol = m, protocol
	}
	return nil
}

// publish replaces the rows and the definition of the view by those of the staging log.
func (c *committer) publish(ctx context.Context, cp *checkpoint) (err error) {
	if c.staging.record.Changed != cp.after { // an older checkpoint is committed again
		return nil
	}
	if c.main == nil {
		if c.main, err = c.createLog(ctx, c.store); err != nil {
			return err
		}
		if err := c.mayReplace(c.main); err != nil {
			return err
		}
	}
	main, tx := c.main, c.begin("REFRESH MATERIALIZED VIEW")
	tx.Parameters = map[string]string{"queryId": c.job()}
	if err := c.redefine(main, tx); err != nil {
		return err
	}
	if c.dropsVectors(c.staging) { // its files may still have some
		tx.Protocol = c.staging.snap.Protocol()
	}
	for _, a := range main.snap.Files() {
		tx.remove(a, true)
	}
	for _, a := range c.staging.snap.Files() {
		add := *a
		add.DataChange = true
		tx.Adds = append(tx.Adds, &add)
	}
	if err := c.commitCheckpoint(ctx, main, tx, cp, main.replacedBy(cp.build)); err != nil {
		return err
	}
	staging := c.staging
	main.files, c.staging = staging.files, nil
	for _, r := range staging.retired.known {
		c.discard(r.paths)
	}
	c.stagingStore(cp.build).DiscardLog(c.tasks, c.name())
	return nil
}

// commitCheckpoint makes a commit that reflects a checkpoint.
func (c *committer) commitCheckpoint(ctx context.Context, l *log, tx *transaction, cp *checkpoint, replaced []string) error {
	inputs, err := json.Marshal(cp.inputs)
	if err != nil {
		return err
	}
	r := stored.Record{
		Build: cp.build, Replaced: replaced, Changed: cp.after, Progress: cp.progress.Record,
		Staged: l.staging && (c.Staged || l.record.Staged), Inputs: inputs,
	}
	if len(inputs) > inlineInputs {
		r.Inputs, r.InputsFile = nil, inputsDir+uuid.NewString()+".json"
		if err := c.store.Put(ctx, r.InputsFile, inputs); err != nil {
			return err
		}
	}
	failpoint.Hit(failpoint.DeltaBeforePut, failpoint.Int("epoch", int64(cp.epoch)))
	if err := c.commit(ctx, l, tx, r); err != nil {
		return err
	}
	failpoint.Hit(failpoint.DeltaAfterPut, failpoint.Int("epoch", int64(cp.epoch)))
	l.inputs = string(inputs)
	return nil
}

// commit is log.commit that also tells the readers and the tasks.
func (c *committer) commit(ctx context.Context, l *log, tx *transaction, r stored.Record) error {
	before := l.snap
	if err := l.commit(ctx, tx, r); err != nil {
		return err
	}
	c.announce(ctx, l)
	c.committed(l, before, tx)
	return nil
}

// commit makes the version after l.snap, with a record.
func (l *log) commit(ctx context.Context, tx *transaction, r stored.Record) error {
	r.Format, r.Version, r.Swept = stored.Format, l.snap.Version()+1, l.retired.swept
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	tx.Base, tx.Exclusive = l.snap, true
	tx.Domains = []deltalake.DomainMetadata{{Domain: stored.Domain, Configuration: string(text)}}
	done, err := l.table.Commit(ctx, tx.Commit)
	if err != nil {
		return err
	}
	l.snap, l.record = done.Snapshot, r
	return nil
}
