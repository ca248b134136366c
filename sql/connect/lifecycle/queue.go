package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
)

// queueLength counts the batch that the script is working on. With so many, the job is held back.
const queueLength = 2

// readerNote keeps the job's own maintenance from the versions that wait, as the note of any reader of a table does.
const readerNote = "_weir_readers/script/0"

// A Batch is one version of the staging table. Its id is the number of earlier versions that changed rows, so every
// run finds the same batches.
type Batch struct {
	ID int64

	version *deltalake.Snapshot
	reader  *deltalake.Snapshot // has the columns in which files are read
	files   []*deltalake.AddFile
}

// Schema returns the columns of Rows.
func (b *Batch) Schema() *deltalake.Schema { return b.reader.Schema() }

// Rows can be read until the batch has returned.
func (b *Batch) Rows(ctx context.Context) iter.Seq2[*deltalake.Batch, error] {
	return func(yield func(*deltalake.Batch, error) bool) {
		wanted := true
		err := b.reader.ReadFiles(ctx, b.files, deltalake.ScanOptions{}, func(rows *deltalake.Batch) error {
			if wanted = yield(rows, nil); !wanted {
				return context.Canceled
			}
			return nil
		})
		if err != nil && wanted {
			yield(nil, err)
		}
	}
}

// A queue has the first batches that have not returned.
type queue struct {
	location *Location
	whole    bool // a batch has all rows of its version, and not only the added ones

	table    *deltalake.Table // nil until the job has created it
	next     cursor
	scanned  *deltalake.Snapshot // the last version that was searched for a batch
	waiting  []*Batch
	returned *deltalake.Snapshot // of the last returned batch, until tidy has deleted its files
}

// openQueue must be called after the claim, and before the job starts.
func openQueue(ctx context.Context, l *Location, whole bool) (q *queue, err error) {
	q = &queue{location: l, whole: whole}
	if q.next, err = l.cursor(ctx); err != nil {
		return nil, err
	}
	return q, q.refresh(ctx)
}

// refresh finds the newest version.
func (q *queue) refresh(ctx context.Context) error {
	if q.table != nil {
		_, err := q.table.Refresh(ctx)
		return err
	}
	o := deltalake.TableOptions{Engine: "weir", NoAutoCompact: true, DeferUpkeep: true}
	table, err := deltalake.Open(ctx, deltalake.Sub(q.location.own, stagingFolder), o)
	if errors.Is(err, deltalake.ErrNotFound) && q.next.batch == 0 {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the table of waiting batches cannot be opened: %w", err)
	}
	q.table = table
	return q.tidy(ctx)
}

// end returns the version after the newest one that refresh has found.
func (q *queue) end() int64 {
	if q.table == nil {
		return 0
	}
	return q.table.Latest().Version() + 1
}

// fill adds batches until the queue is full or has all that there are.
func (q *queue) fill(ctx context.Context) (err error) {
	if q.table == nil {
		return nil
	}
	if q.scanned == nil {
		if q.scanned, err = q.table.At(ctx, max(0, q.next.version-1)); err != nil {
			return err
		}
		if q.next.version == 0 && q.scanned.NumFiles() > 0 {
			q.push(q.scanned.Files())
		}
	}
	for !q.full() && q.scanned.Version()+1 < q.end() {
		x, err := q.scanned.Next(ctx)
		if err != nil || x == nil {
			return err
		}
		if x.ChangesData() && len(x.Removed) > 0 && !q.whole {
			return fmt.Errorf("version %d of the table of waiting batches removes rows: %s", x.To.Version(), startOver)
		}
		q.scanned = x.To
		if x.ChangesData() {
			q.push(x.Added)
		}
	}
	return nil
}

func (q *queue) push(added []*deltalake.AddFile) {
	b := &Batch{ID: q.next.batch + int64(len(q.waiting)), version: q.scanned, reader: q.table.Latest(), files: added}
	if q.whole {
		b.reader, b.files = q.scanned, q.scanned.Files()
	}
	q.waiting = append(q.waiting, b)
}

func (q *queue) full() bool { return len(q.waiting) >= queueLength }

// passed reports whether all batches before a version have returned. The queue must have been filled.
func (q *queue) passed(version int64) bool {
	return len(q.waiting) == 0 || q.waiting[0].version.Version() >= version
}

// pop records that the first batch has returned.
func (q *queue) pop(ctx context.Context) error {
	b := q.waiting[0]
	to := cursor{b.ID + 1, b.version.Version() + 1}
	if err := q.location.advance(ctx, q.next, to); err != nil {
		return err
	}
	q.next, q.waiting, q.returned = to, q.waiting[1:], b.version
	return q.fill(ctx)
}

// tidy renews the reader's note, and deletes the rows of returned batches. It deletes files before it takes them out
// of the log, so that the next call finds those that a crash has left.
func (q *queue) tidy(ctx context.Context) error {
	if q.table == nil {
		return nil
	}
	returned, store := q.returned, q.table.Store()
	q.returned = nil
	err := store.Put(ctx, readerNote, fmt.Appendf(nil, `{"version":%d}`, q.next.version))
	if err != nil || returned == nil || q.whole {
		return err
	}
	done := map[string]bool{}
	for file := range returned.AllFiles() {
		done[file.Path] = true
	}
	var paths []string
	removal := deltalake.Commit{Operation: "DELETE", Base: q.table.Latest()}
	for file := range removal.Base.AllFiles() {
		if done[file.Path] {
			paths = append(paths, q.table.Objects(file)...)
			removal.Removes = append(removal.Removes, file.Removal(clock.Wall().Now(), false)) // it is no batch
		}
	}
	if err := deltalake.DeleteAll(ctx, store, paths); err != nil || paths == nil {
		return err
	}
	if _, err := q.table.Commit(ctx, removal); !errors.As(err, new(*deltalake.ConflictError)) {
		return err
	}
	return nil // the previous owner was still at it
}
