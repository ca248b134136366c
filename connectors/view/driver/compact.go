package driver

import (
	"cmp"
	"context"
	"errors"
	"math/bits"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// Compaction keeps the copies of a row logarithmic in the size of a file. Small files are merged with those of about
// their size, and any file is rewritten when a third of it is deleted, which the deletes have paid for.
const (
	mergeFiles = 8       // of one tier make a merge; the tiers grow by this factor
	tierRows   = 64      // of the smallest tier
	staleRows  = 1024    // fewer deleted rows are not worth a rewrite
	fileRows   = 1 << 20 // at most in a file with a deletion vector, because each change rewrites the whole vector

	compactBytes = 256 << 20 // after which a compaction takes no further merge
	// rewriteBytes bounds the stored bytes of the merges that run at once, but a larger one runs alone.
	rewriteBytes = 16 << 20
	// preparedLasts is how long prepared work may wait for proof of ownership. Merged files must not become orphans.
	preparedLasts = 24 * time.Hour
)

// A merge is files of one partition that become one.
type merge struct {
	files       []*dataFile
	rows, bytes int64     // that are live
	result      *dataFile // once it is written
}

func mergeOf(files ...*dataFile) (m merge) {
	for _, f := range files {
		m.add(f)
	}
	return m
}

func (m *merge) add(f *dataFile) {
	m.files, m.rows, m.bytes = append(m.files, f), m.rows+f.live, m.bytes+f.liveBytes()
}

func (f *dataFile) liveBytes() int64 {
	return int64(float64(f.add.Size) * float64(f.live) / float64(max(1, f.rows)))
}

func (f *dataFile) stale() bool { return f.rows-f.live >= max(staleRows, f.rows/3) }

// merges returns what is worth merging, the cheapest first.
func (t *target) merges(x *fileIndex, fileBytes int64) (all []merge) {
	large := func(rows, bytes, share int64) bool {
		return bytes >= fileBytes/share || t.Retracts && rows >= fileRows/share
	}
	type tier struct {
		partition string
		level     int
	}
	tiers := map[tier][]*dataFile{}
	for _, f := range x.files {
		if f.stale() || f.live < f.rows && !t.usesVectors() {
			all = append(all, mergeOf(f))
		} else if !large(f.live, f.liveBytes(), 4) {
			at := tier{f.add.PartitionKey(), (bits.Len64(uint64(f.live/tierRows)) + 2) / 3}
			tiers[at] = append(tiers[at], f)
		}
	}
	for _, files := range tiers {
		slices.SortFunc(files, olderFirst) // rows keep their order, which helps data skipping
		for len(files) >= mergeFiles {
			var m merge
			for ; len(files) > 0 && !large(m.rows+files[0].live, m.bytes+files[0].liveBytes(), 1); files = files[1:] {
				m.add(files[0])
			}
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b merge) int { return cmp.Or(cmp.Compare(a.rows, b.rows), olderFirst(a.files[0], b.files[0])) })
	return all
}

func olderFirst(a, b *dataFile) int {
	return cmp.Or(cmp.Compare(a.add.ModificationTime, b.add.ModificationTime), cmp.Compare(a.add.Path, b.add.Path))
}

// A compaction is merges that are written while the view goes on committing.
type compaction struct {
	log     *log
	index   *fileIndex
	snap    *deltalake.Snapshot
	planned time.Time
	merges  []merge                 // of copies of the files, as they were then
	current map[*dataFile]*dataFile // the index's file for each copy
}

// compact is the task that merges files, in a commit that changes no row.
func (c *committer) compact(ctx context.Context) (time.Duration, error) {
	if c.prepared == nil {
		p, err := c.planCompaction()
		if p == nil {
			return maintenance.Done, err
		}
		if err := c.rewriteAll(ctx, p.snap, p.merges, inlineTag); err != nil {
			return 0, c.abandon(p, err)
		}
		c.prepared = p
	}
	// The check comes before the lock, or a view whose commits outlast a proof would never be compacted. If the commit
	// that holds the lock fails, the compaction is dropped.
	if err := c.tasks.CheckOwner(); err != nil {
		return 0, err
	}
	c.lock()
	defer c.unlock()
	p := c.prepared
	c.prepared = nil
	err := c.commitCompaction(ctx, p)
	if errors.As(err, new(*deltalake.ConflictError)) { // the next checkpoint finds out who has committed
		err = nil
	}
	return 0, err
}

// planCompaction returns nil if there is nothing to do, or if no commit of this attempt has loaded the index.
func (c *committer) planCompaction() (*compaction, error) {
	c.lock()
	defer c.unlock()
	l := c.active
	if l == nil {
		return nil, maintenance.ErrNeedsCheckpoint
	}
	if l.files == nil {
		return nil, nil
	}
	p := &compaction{log: l, index: l.files, snap: l.snap, planned: c.now(), current: map[*dataFile]*dataFile{}}
	bytes := int64(0)
	for _, m := range c.merges(l.files, l.snap.TargetFileSize()) {
		if bytes >= compactBytes {
			break
		}
		for i, f := range m.files {
			was := *f
			was.deleted = slices.Clone(f.deleted)
			m.files[i], p.current[&was] = &was, f
		}
		p.merges, bytes = append(p.merges, m), bytes+m.bytes
	}
	if len(p.merges) == 0 && !c.hasOutdatedVectors(l) {
		return nil, nil
	}
	return p, nil
}

// abandon drops what a failed compaction has written. It returns nil if a file that was replaced meanwhile is to blame.
func (c *committer) abandon(p *compaction, err error) error {
	c.lock()
	defer c.unlock()
	for _, m := range p.merges {
		if m.result != nil {
			c.discard(objects(p.log.table, m.result.add))
		}
	}
	for _, f := range p.current {
		if errors.Is(err, deltalake.ErrNotFound) && p.index.files[f.add.Path] != f {
			return nil
		}
	}
	return err
}

// commitCompaction commits the merges that still apply. The lock is held.
func (c *committer) commitCompaction(ctx context.Context, p *compaction) error {
	l, x, tx := p.log, p.index, c.begin("OPTIMIZE")
	valid := c.active == l && l.files == x && c.now().Sub(p.planned) < preparedLasts
	var results []*dataFile
	copied := int64(0)
	for _, m := range p.merges {
		if !valid || !p.catchUp(m) || m.result.live == 0 || m.result.live < m.result.rows && !c.usesVectors() {
			c.discard(objects(l.table, m.result.add))
			continue
		}
		for _, was := range m.files {
			if f := p.current[was]; f.live > 0 {
				tx.remove(f.add, false)
				x.remove(f)
			}
		}
		x.add(m.result)
		results, copied = append(results, m.result), copied+m.rows
	}
	if valid {
		for _, f := range x.inlineVectors() {
			tx.remove(f.add, false)
			results = append(results, f)
		}
	}
	if valid && c.dropsVectors(l) && !x.hasVectors() {
		tx.Protocol = withoutVectors(l.snap.Protocol())
	} else if len(results) == 0 {
		return nil
	}
	tx.Metrics = map[string]string{
		"numAddedFiles": strconv.Itoa(len(results)), "numRemovedFiles": strconv.Itoa(len(tx.Removes)),
		"numCopiedRows": strconv.FormatInt(copied, 10),
	}
	c.active, l.files = nil, nil // the index is ahead of the log until the commit is made
	if err := tx.add(ctx, l.table, results, false); err != nil {
		return err
	}
	if err := c.commit(ctx, l, tx, l.record); err != nil {
		return err
	}
	c.active, l.files = l, x
	c.sweeping.Schedule(0)
	c.env.Count("sink_compactions_total", 1)
	c.env.Count("sink_compacted_files_total", int64(len(tx.Removes)))
	return nil
}

// catchUp deletes the rows in the result of a merge that commits have deleted since it was planned. It returns false
// if a commit has moved some of its rows to another file.
func (p *compaction) catchUp(m merge) bool {
	first := int64(0) // of a file's rows in the result
	for _, was := range m.files {
		f := p.current[was]
		if f.live > 0 && p.index.files[f.add.Path] != f {
			return false
		}
		for row, at := int64(0), first; row < f.rows && f.live < was.live; row++ {
			if was.deleted.Has(row) {
				continue
			}
			if f.deleted.Has(row) {
				m.result.deleted.Add(at)
				m.result.live--
			}
			at++
		}
		first += was.live
	}
	return true
}

// rewriteAll writes the results of merges. Ids of up to inline bytes go into their tags.
func (t *target) rewriteAll(ctx context.Context, snap *deltalake.Snapshot, merges []merge, inline int) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(filesAtOnce)
	memory := semaphore.NewWeighted(rewriteBytes)
	for i, m := range merges {
		g.Go(func() (err error) {
			size := min(m.bytes, rewriteBytes)
			if err := memory.Acquire(ctx, size); err != nil {
				return err
			}
			defer memory.Release(size)
			merges[i].result, err = t.rewrite(ctx, snap, m.files, inline)
			return err
		})
	}
	return g.Wait()
}

// rewrite copies the live rows of files, which are in one partition and have some, into a new file.
func (t *target) rewrite(ctx context.Context, s *deltalake.Snapshot, files []*dataFile, inline int) (*dataFile, error) {
	out, err := deltalake.NewFileWriter(ctx, t.store, s.FileSpec(), files[0].add.PartitionValues, t.fileOptions())
	if err != nil {
		return nil, err
	}
	var ids idList
	hasIDs := slices.ContainsFunc(files, func(f *dataFile) bool { return f.ids != nil })
	for _, f := range files {
		own := f.ids
		if hasIDs && own == nil { // it is from when the view only appended
			own = unusedIDs(f.rows)
		}
		for id := range f.liveIDs(own) {
			ids.add(id.block, id.slot)
		}
	}
	add, err := t.closeFile(ctx, out, t.copyLive(ctx, s, files, out), ids, inline)
	if err != nil {
		return nil, err
	}
	return newDataFile(add, ids), nil
}

func (t *target) copyLive(ctx context.Context, snap *deltalake.Snapshot, files []*dataFile, out *deltalake.FileWriter) error {
	read := deltalake.ScanOptions{}
	if t.Retracts {
		read.BatchRows = pageRows
	}
	for _, f := range snap.FileSpec().DataSchema().Fields {
		read.Columns = append(read.Columns, f.Name)
	}
	var whole []*deltalake.AddFile // without their vectors, which may lack the newest deletes
	for _, f := range files {
		a := *f.add
		a.DeletionVector = nil
		whole = append(whole, &a)
	}
	row, live, kept := int64(0), []int32(nil), column.NewBatch(snap.FileSpec().DataSchema())
	return snap.ReadFiles(ctx, whole, read, func(b *column.Batch) error {
		if row == files[0].rows {
			row, files = 0, files[1:]
		}
		b, _ = deltalake.Masked(t.masks, b)
		f, first := files[0], row
		if row += int64(b.Len); f.live == f.rows {
			return out.Write(b)
		}
		live = live[:0]
		for i := range b.Len {
			if !f.deleted.Has(first + int64(i)) {
				live = append(live, int32(i))
			}
		}
		kept.Reset()
		kept.Gather(b, live)
		return out.Write(kept)
	})
}
