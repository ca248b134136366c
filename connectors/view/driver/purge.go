package driver

import (
	"context"
	"errors"

	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
)

// purgeTries is how often a purge may lose its version to the view's job.
const purgeTries = 20

// An editor commits to a view from outside its job. Like a compaction, it keeps the ids of rows and repeats the record.
// A running committer then loses its next commit, reads the log again, and finds that its state still matches.
type editor struct {
	*target
	log *log
}

func openEditor(ctx context.Context, store deltalake.Store) (editor, error) {
	t := &target{store: store}
	t.env.Now = func() int64 { return clock.Wall().Now().UnixMicro() }
	table, err := deltalake.Open(ctx, store, t.tableOptions())
	if err != nil {
		return editor{}, err
	}
	info, isView := stored.Describe(table.Latest().Protocol(), table.Latest().Metadata())
	if !isView {
		return editor{}, errors.New("the table is not a materialized view")
	}
	t.Retracts = !info.AppendOnly
	l, err := newLog(table)
	return editor{t, l}, err
}

func (e editor) commit(ctx context.Context, tx *transaction) error {
	l := e.log
	l.files = nil
	if l.record.Build != "" && l.record.Version == l.snap.Version() {
		return l.commit(ctx, tx, l.record)
	}
	tx.Base, tx.Exclusive = l.snap, true // the commit of another writer stays evident
	done, err := l.table.Commit(ctx, tx.Commit)
	if err != nil {
		return err
	}
	return l.moveTo(done.Snapshot)
}

// Purge is deltalake.Table.Purge for a view, whose job may be running.
func Purge(ctx context.Context, store deltalake.Store, where *deltalake.Expr) (*deltalake.Metrics, error) {
	e, err := openEditor(ctx, store)
	if err != nil {
		return nil, err
	}
	files := e.log.snap.Files()
	if where != nil {
		if files, err = e.log.snap.FilesFor(where); err != nil {
			return nil, err
		}
	}
	return e.purge(ctx, files)
}

// purge rewrites those of some files that have deleted rows.
func (e editor) purge(ctx context.Context, files []*deltalake.AddFile) (*deltalake.Metrics, error) {
	x, err := e.log.index(ctx)
	if err != nil {
		return nil, err
	}
	var merges []merge
	for _, a := range files {
		if a.DeletionVector != nil {
			merges = append(merges, mergeOf(x.files[a.Path]))
		}
	}
	if err := e.rewriteAll(ctx, e.log.snap, merges, inlineTag); err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		m, err := e.commitPurge(ctx, merges)
		if !errors.As(err, new(*deltalake.ConflictError)) || try == purgeTries {
			return m, err
		}
	}
}

// commitPurge replaces the files that the view still has, and keeps the deletes that its job has made meanwhile.
func (e editor) commitPurge(ctx context.Context, merges []merge) (*deltalake.Metrics, error) {
	l, tx := e.log, e.begin("REORG")
	if err := l.refresh(ctx); err != nil {
		return nil, err
	}
	x, err := l.index(ctx)
	if err != nil {
		return nil, err
	}
	var results []*dataFile
	for _, m := range merges {
		was := m.files[0]
		f := x.files[was.add.Path]
		m.result = newDataFile(m.result.add, m.result.ids) // without the deletes of an earlier try
		p := compaction{index: x, current: map[*dataFile]*dataFile{was: f}}
		if f == nil || !p.catchUp(m) {
			tx.garbage = append(tx.garbage, objects(l.table, m.result.add)...)
			continue
		}
		tx.remove(f.add, false)
		results = append(results, m.result)
	}
	if results != nil {
		if err := tx.add(ctx, l.table, results, false); err != nil {
			return nil, err
		}
		if err := e.commit(ctx, tx); err != nil {
			return nil, err
		}
	}
	n := len(results)
	done := &deltalake.Metrics{Version: l.snap.Version(), Committed: n > 0, FilesAdded: n, FilesRemoved: n}
	return done, deltalake.DeleteAll(ctx, e.store, tx.garbage)
}
