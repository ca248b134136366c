package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/stream/spi"
)

const (
	positionsEvery = time.Minute // between commits that change no row
	inlineInputs   = 8 << 10     // bytes of input positions that a commit holds itself
	replacedBuilds = 16          // that a view remembers, to refuse their state by name
)

// A committer is the only writer of a view's log.
type committer struct {
	*target
	restored      dataflow.Epoch
	main, staging *log // nil: there is none, or it was not opened yet
	orphansAt     time.Time
}

// OpenCommitter implements spi.SinkDriver.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	t, err := s.open(ctx, env)
	if err != nil {
		return nil, err
	}
	t.reportExposed(ctx)
	return &committer{target: t, orphansAt: t.now().Add(time.Hour)}, nil
}

// Check implements spi.Committer. writer.Start compares the state with the table, once that has all restored commits.
func (c *committer) Check(_ context.Context, restored dataflow.Epoch) error {
	c.restored = restored
	return nil
}

// Close implements spi.Committer.
func (*committer) Close() error { return nil }

// Commit implements spi.Committer.
func (c *committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	cp, err := c.readCheckpoint(epoch, handles)
	if err != nil {
		return "", c.explain(err)
	}
	l, err := c.logOf(ctx, cp)
	if err == nil {
		err = c.apply(ctx, l, cp)
	}
	if err == nil && l.staging && c.ready(cp) {
		err = c.publish(ctx, cp)
	}
	if err != nil {
		return "", c.explain(err)
	}
	if c.staging != nil {
		c.warn("old files were not deleted", c.staging.sweeper.sweep(ctx, c.target, c.staging))
		return "staged", nil
	}
	l = c.main
	c.warn("old files were not deleted", errors.Join(l.sweeper.sweep(ctx, c.target, l), c.deleteOrphans(ctx)))
	return fmt.Sprintf("version %d", l.snap.Version()), nil
}

// warn logs the failure of work that a later commit does again.
func (c *committer) warn(what string, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		c.env.Log.Warn("materialized view: "+what+"; a later commit tries again", "error", c.explain(err))
	}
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
	if c.main, err = c.current(ctx, c.main, c.store); err != nil {
		return nil, err
	}
	c.announce(ctx, c.main)
	if published, err := c.published(c.main, cp.build); published || err != nil {
		c.staging = nil
		return c.main, err
	}
	store := c.stagingStore(cp.build)
	if c.staging, err = c.current(ctx, c.staging, store); err != nil || c.staging != nil {
		return c.staging, err
	}
	if err := continues(nil, cp.before); err != nil {
		return nil, err
	}
	c.staging, err = c.createLog(ctx, store)
	return c.staging, err
}

// ready reports whether a staged build is to be published.
func (c *committer) ready(cp *checkpoint) bool {
	first := c.main == nil || c.main.record.Build == "" && c.main.snap.NumFiles() == 0
	return !c.Staged && !cp.partial && (first || cp.caughtUp || c.staging.record.Staged)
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
	if has, err := c.hasCheckpoint(l, cp); has || err != nil {
		return err
	}
	tx := deltalake.Commit{Operation: "STREAMING UPDATE", Parameters: map[string]string{"queryId": c.job(), "epochId": strconv.FormatUint(uint64(cp.epoch), 10)}}
	if err := c.redefine(l, &tx); err != nil {
		return err
	}
	inputs, err := json.Marshal(cp.inputs)
	if err != nil {
		return err
	}
	moved := string(inputs) != l.inputs || !reflect.DeepEqual(cp.watermark, l.record.Watermark)
	due := cp.ended || c.now().Sub(l.snap.Timestamp()) >= positionsEvery
	if len(cp.changes) == 0 && tx.Metadata == nil && l.record.Build != "" && !(moved && due) {
		return nil
	}
	x, err := l.index(ctx)
	if err != nil {
		return err
	}
	l.files = nil // it is ahead of the log until the commit is made
	changed, err := c.changeFiles(ctx, l, x, cp.changes, &tx)
	if err != nil {
		return err
	}
	if err := c.commitCheckpoint(ctx, l, tx, cp, l.record.Replaced); err != nil {
		return err
	}
	l.files = x
	for _, h := range cp.changes {
		if isObject(h.Deletes) {
			c.warn("old files were not deleted", c.store.Delete(ctx, h.Deletes))
		}
	}
	c.warn("files were not compacted", c.compact(ctx, l, changed))
	return nil
}

// redefine lets a commit bring the table's metadata up to the declaration, if they differ.
func (c *committer) redefine(l *log, tx *deltalake.Commit) error {
	declared := c.creation()
	if exposed := c.exposed(l); exposed != "" {
		declared.Properties[viewscript.ExposedProperty] = exposed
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

// changeFiles applies handles to the index, and adds the actions that do the same to a commit. It returns the number of
// rows that came or went.
func (c *committer) changeFiles(ctx context.Context, l *log, x *fileIndex, changes []handle, tx *deltalake.Commit) (int64, error) {
	touched, isNew := map[*dataFile]bool{}, map[*dataFile]bool{}
	var added, deleted int64
	for _, h := range changes {
		files, err := x.load(ctx, l.table, h.Adds)
		if err != nil {
			return 0, err
		}
		for _, f := range files {
			touched[f], isNew[f], added = true, true, added+f.rows
		}
		ids, err := loadIDs(ctx, c.store, h.Deletes)
		if err == nil {
			err = x.delete(ids, touched)
		}
		if err != nil {
			return 0, err
		}
		for _, r := range ids {
			deleted += int64(r.n)
		}
	}
	var marked []*dataFile
	for _, f := range slices.SortedFunc(maps.Keys(touched), olderFirst) {
		if !isNew[f] {
			tx.Removes = append(tx.Removes, f.add.Removal(c.now(), true))
		}
		switch {
		case f.live == 0:
			x.remove(f)
		case f.live == f.rows:
			tx.Adds = append(tx.Adds, f.add)
		case c.usesVectors():
			marked = append(marked, f)
		default:
			rest, err := c.rewrite(ctx, l, []*dataFile{f})
			if err != nil {
				return 0, err
			}
			x.replace([]*dataFile{f}, rest)
			tx.Adds = append(tx.Adds, rest.add)
		}
	}
	tx.Metrics = map[string]string{"numOutputRows": strconv.FormatInt(added, 10), "numDeletedRows": strconv.FormatInt(deleted, 10)}
	return added + deleted, writeVectors(ctx, l.table, marked, tx)
}

func writeVectors(ctx context.Context, table *deltalake.Table, files []*dataFile, tx *deltalake.Commit) error {
	adds, deleted := make([]*deltalake.AddFile, len(files)), make([]deltalake.RowBitmap, len(files))
	for i, f := range files {
		adds[i], deleted[i] = f.add, f.deleted
	}
	adds, err := table.WriteVectors(ctx, adds, deleted)
	for i, a := range adds {
		files[i].add = a
	}
	tx.Adds = append(tx.Adds, adds...)
	return err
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
	main, tx := c.main, deltalake.Commit{Operation: "REFRESH MATERIALIZED VIEW", Parameters: map[string]string{"queryId": c.job()}}
	if err := c.redefine(main, &tx); err != nil {
		return err
	}
	for _, a := range main.snap.Files() {
		tx.Removes = append(tx.Removes, a.Removal(c.now(), true))
	}
	for _, a := range c.staging.snap.Files() {
		add := *a
		add.DataChange = true
		tx.Adds = append(tx.Adds, &add)
	}
	replaced := main.record.Replaced
	if main.record.Build != "" {
		replaced = append([]string{main.record.Build}, replaced[:min(len(replaced), replacedBuilds-1)]...)
	}
	if err := c.commitCheckpoint(ctx, main, tx, cp, replaced); err != nil {
		return err
	}
	staging := c.staging
	main.files, c.staging = staging.files, nil
	c.warn("the staging log was not deleted", errors.Join(staging.sweeper.sweep(ctx, c.target, staging), c.stagingStore(cp.build).DeleteLog(ctx)))
	return nil
}

// commitCheckpoint makes a commit that reflects a checkpoint.
func (c *committer) commitCheckpoint(ctx context.Context, l *log, tx deltalake.Commit, cp *checkpoint, replaced []string) error {
	inputs, err := json.Marshal(cp.inputs)
	if err != nil {
		return err
	}
	r := stored.Record{
		Build: cp.build, Replaced: replaced, Job: c.job(), Epoch: uint64(cp.epoch), Changed: cp.after, Watermark: cp.watermark,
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

// commit makes the version after l.snap, with a record. Two such commits always conflict, because both set its domain.
func (c *committer) commit(ctx context.Context, l *log, tx deltalake.Commit, r stored.Record) error {
	r.Format, r.Version, r.Swept = stored.Format, l.snap.Version()+1, l.sweeper.version(l)
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	tx.Base, tx.ReadAll, tx.Domains = l.snap, true, []deltalake.DomainMetadata{{Domain: stored.Domain, Configuration: string(text)}}
	done, err := l.table.Commit(ctx, tx)
	if err != nil {
		return err
	}
	l.snap, l.record = done.Snapshot, r
	c.announce(ctx, l)
	c.warn("the log was not cleaned up", done.Upkeep)
	return nil
}
