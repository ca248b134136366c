package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
)

// A Stage collects commits to one table, and publishes them as one version. Every operation of its Table works as
// usual and sees the earlier ones, but nobody else sees them before Commit. Data files go to the table's store at
// once; only the log is kept in memory. The design is in docs/rfc/20261231-staged-commits.md.
//
// A Stage is not safe for concurrent use. It ends with Commit or Discard.
type Stage struct {
	base    *Snapshot // nil if the table does not exist yet
	store   *stagedStore
	table   *Table // on store; nil until a new table is created
	steps   []stagedCommit
	merged  mergedFiles
	readAll bool
}

// A stagedCommit is one commit to a Stage's table.
type stagedCommit struct {
	*Commit
	actions []action
	after   *FileSpec
}

// Stage begins to collect commits on top of the snapshot.
func (s *Snapshot) Stage() *Stage {
	st := &Stage{base: s}
	st.store = newStagedStore(st, s.table.store, s.version, s.table.opts.Now)
	st.reopen(s)
	return st
}

// StageNew returns a Stage for a table that does not exist yet. Create it in the Stage's Store.
func StageNew(store Store) *Stage {
	st := &Stage{}
	st.store = newStagedStore(st, store, -1, nil)
	return st
}

// reopen gives the Stage a new Table whose newest version is s.
func (st *Stage) reopen(s *Snapshot) {
	t, moved := &Table{store: st.store, opts: s.table.opts}, *s
	moved.table = t
	t.mu.latest, t.mu.refreshed = &moved, t.opts.Now()
	st.table = t
}

// Store returns the table's store with the staged commits in its log, and without later ones of other writers.
func (st *Stage) Store() Store { return st.store }

// Table returns the table with the staged commits, or nil if a new one has not been created.
func (st *Stage) Table() *Table { return st.table }

// Len returns the number of staged commits.
func (st *Stage) Len() int { return len(st.steps) }

// IsNew reports whether the table did not exist when the Stage began.
func (st *Stage) IsNew() bool { return st.base == nil }

// ReadAll makes every change that another writer makes to the table's rows a conflict.
func (st *Stage) ReadAll() { st.readAll = true }

// stageOf returns the Stage that the table belongs to, or nil.
func stageOf(t *Table) *Stage {
	if s, ok := t.store.(*stagedStore); ok {
		return s.stage
	}
	return nil
}

// nextVersion returns the version under which readers will see the commit that follows s.
func (s *Snapshot) nextVersion() int64 {
	if st := stageOf(s.table); st != nil {
		return st.store.base + 1
	}
	return s.version + 1
}

// record notes a commit that was written to the staged log.
func (st *Stage) record(c *Commit, actions []action, next *Snapshot) *CommitResult {
	st.table, st.merged = next.table, mergedFiles{}
	st.table.keep(next, st.table.opts.Now())
	st.steps = append(st.steps, stagedCommit{c, actions, next.spec})
	return &CommitResult{Version: next.version, Snapshot: next, Attempts: 1}
}

// Truncate undoes all staged commits but the first n. Table then returns another value than before.
func (st *Stage) Truncate(ctx context.Context, n int) error {
	if n >= len(st.steps) {
		return nil
	}
	kept := st.base
	if n > 0 {
		var err error
		if kept, err = st.table.At(ctx, st.store.base+int64(n)); err != nil {
			return err
		}
	}
	for i := n; i < len(st.steps); i++ {
		if err := st.store.log.Delete(context.WithoutCancel(ctx), commitPath(st.store.base+1+int64(i))); err != nil {
			return err
		}
	}
	st.steps, st.table, st.merged = st.steps[:n], nil, mergedFiles{}
	if kept != nil {
		st.reopen(kept)
	}
	return nil
}

// Discard deletes the files that were written for the staged commits.
func (st *Stage) Discard(ctx context.Context) error { return st.store.deleteExcept(ctx, nil) }

// Check returns a *ConflictError or a *ReplacedError if other writers have done something that Commit would fail on.
// It also fails if a staged file is gone.
func (st *Stage) Check(ctx context.Context) error {
	if err := st.checkWriters(ctx); err != nil || len(st.steps) == 0 {
		return err
	}
	c := st.squash()
	for _, step := range st.steps {
		c.Changes = append(c.Changes, step.Changes...)
	}
	return st.store.checkWritten(ctx, st.objects(c))
}

// objects returns the paths of the data files, deletion vectors and change files of a commit.
func (st *Stage) objects(c *Commit) map[string]bool {
	used := map[string]bool{}
	for _, a := range c.Adds {
		for _, path := range st.table.Objects(a) {
			used[path] = true
		}
	}
	for _, f := range c.Changes {
		used[decodePath(f.Path)] = true
	}
	return used
}

func (st *Stage) checkWriters(ctx context.Context) error {
	if len(st.steps) == 0 && (!st.readAll || st.base == nil) {
		return nil
	}
	if st.base == nil {
		head, err := ReadHead(ctx, st.store.Store, st.table.opts)
		switch {
		case errors.Is(err, errNoTable):
			return nil
		case err != nil:
			return err
		}
		return &ConflictError{ProtocolChanged, head.Version, "belongs to a table that another writer created first"}
	}
	t := st.base.table
	latest, err := t.Refresh(ctx)
	if err != nil {
		return err
	}
	c := st.squash()
	if err := t.checkConflicts(ctx, c, st.base.version, latest); err != nil || len(st.steps) == 0 {
		return err
	}
	return t.allowed(ctx, c, latest)
}

// Commit publishes the staged commits as one version, and returns nil if there are none. It fails with a
// *ConflictError if any of them conflicts with what other writers have committed since the Stage began. Errors mean
// what those of Table.Commit do.
func (st *Stage) Commit(ctx context.Context) (*CommitResult, error) {
	if len(st.steps) == 0 {
		return nil, st.Discard(ctx)
	}
	ctx = context.WithValue(ctx, onceKey{}, nil) // the steps have their own keys
	c := st.squash()
	t, err := st.destination()
	if err == nil {
		c.Changes, err = st.changeFiles(ctx)
	}
	used := st.objects(c)
	if err == nil {
		err = st.store.checkWritten(ctx, used)
	}
	if err != nil {
		return nil, errors.Join(err, st.Discard(ctx))
	}
	r, err := t.Commit(ctx, *c)
	if certain(err) {
		return nil, errors.Join(err, st.Discard(ctx))
	}
	if err != nil {
		st.store.disown() // the commit may stand
		return nil, err
	}
	r.Upkeep = errors.Join(r.Upkeep, st.store.deleteExcept(ctx, used))
	return r, nil
}

// destination returns the table on the real store.
func (st *Stage) destination() (*Table, error) {
	if st.base != nil {
		return st.base.table, nil
	}
	t, last := &Table{store: st.store.Store, opts: st.table.opts}, st.table.Latest()
	empty := t.emptySnapshot(-1)
	empty.protocol, empty.metadata = last.protocol, last.metadata
	t.mu.latest, t.mu.refreshed = empty, t.opts.Now()
	return t, empty.finish()
}

// squash returns the commit that has the net effect of the steps, without change files.
func (st *Stage) squash() *Commit {
	// Each step was checked against delta.appendOnly as it was at that step, so the final value does not apply.
	c := &Commit{Spec: st.table.Latest().spec, create: st.base == nil, redefines: true, preserves: true}
	if st.readAll && st.base != nil {
		c.Base, c.ReadAll = st.base, true
	}
	for _, step := range st.steps {
		if step.Base != nil || step.Metadata != nil || step.AppID != "" {
			c.Base, c.parts = st.base, append(c.parts, step.Commit)
		}
		c.preserves = c.preserves && (step.preserves || len(step.Removes) == 0)
		for _, a := range step.actions {
			c.Protocol, c.Metadata = cmp.Or(a.Protocol, c.Protocol), cmp.Or(a.Metadata, c.Metadata)
			switch {
			case a.CommitInfo != nil:
				c.UserMetadata = cmp.Or(a.CommitInfo.UserMetadata, c.UserMetadata)
			case a.Txn != nil:
				c.txns = append(slices.DeleteFunc(c.txns, func(x Txn) bool { return x.AppID == a.Txn.AppID }), *a.Txn)
			case a.Domain != nil && a.Domain.Domain != rowTrackingDomain:
				c.system = append(slices.DeleteFunc(c.system, func(d DomainMetadata) bool { return d.Domain == a.Domain.Domain }), *a.Domain)
			}
		}
	}
	rewritten := st.netFiles(c)
	st.keepRowIDs(c, rewritten)
	st.merged.applyTo(c)
	st.describe(c)
	return c
}

// netFiles sets the files that the steps add and remove together, and reports whether one removed what another added.
func (st *Stage) netFiles(c *Commit) (rewritten bool) {
	inBase := func(k fileKey) bool { return st.base != nil && st.base.files.has(k) }
	added := map[fileKey]int{} // positions in c.Adds
	cancel := func(k fileKey) {
		if i, ok := added[k]; ok {
			c.Adds[i], rewritten = nil, true
		}
	}
	for _, step := range st.steps {
		for _, a := range step.actions {
			switch {
			case a.Remove != nil:
				cancel(a.Remove.key())
				if inBase(a.Remove.key()) {
					c.Removes = append(c.Removes, a.Remove)
				}
			case a.Add != nil:
				add, k := *a.Add, a.Add.key()
				cancel(k)
				add.DataChange = !inBase(k)
				if inBase(k) {
					c.Removes = slices.DeleteFunc(c.Removes, func(r *RemoveFile) bool { return r.key() == k })
				}
				added[k], c.Adds = len(c.Adds), append(c.Adds, &add)
			}
		}
	}
	c.Adds = slices.DeleteFunc(c.Adds, func(a *AddFile) bool { return a == nil })
	return rewritten
}

// keepRowIDs decides on the row ids of new files. Normally they are assigned again at the commit. But a rewrite of a
// staged file copies its ids and version into a data file, which is right only if no other commit comes first.
func (st *Stage) keepRowIDs(c *Commit, rewritten bool) {
	last := st.table.Latest()
	if !last.protocol.hasWriter("rowTracking") {
		return
	}
	if rewritten || c.Metadata != nil || c.Protocol != nil {
		mark, _ := last.rowMark() // a damaged mark has failed the first step
		c.Exclusive, c.rowsTaken, c.Base = true, mark+1, st.base
		return
	}
	for _, a := range c.Adds {
		if v := a.DefaultRowCommitVersion; v != nil && *v > st.store.base {
			a.BaseRowID, a.DefaultRowCommitVersion = nil, nil
		}
	}
}

// describe sets what the table's history says of the commit.
func (st *Stage) describe(c *Commit) {
	if len(st.steps) == 1 {
		only := st.steps[0]
		c.Operation, c.Parameters, c.Metrics = only.Operation, only.Parameters, only.Metrics
		return
	}
	c.Operation, c.Parameters = "TRANSACTION", map[string]string{"numOperations": fmt.Sprint(len(st.steps))}
	c.Metrics = map[string]string{"numAddedFiles": fmt.Sprint(len(c.Adds)), "numRemovedFiles": fmt.Sprint(len(c.Removes))}
}
