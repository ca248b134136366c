package deltalake

import (
	"bytes"
	"cmp"
	"container/list"
	"context"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake/internal/parquet"
)

const (
	aheadBytes  = 4 << 20        // that are fetched together, of data files or of the log
	cachedBytes = 4 * aheadBytes // leaves room for both sides of a commit, and for files that are read again
	rangeBytes  = 256            // that a cached range takes besides its data
)

// requests is how many small objects are read at once.
func (t *Table) requests() int { return 8 * cmp.Or(t.opts.Parallelism, 8) }

// concurrently calls read with each number below n, until one call fails.
func (t *Table) concurrently(n int, read func(i int) error) error {
	if n == 1 {
		return read(0)
	}
	g, failed := errgroup.WithContext(context.Background())
	g.SetLimit(t.requests())
	for i := 0; i < n && failed.Err() == nil; i++ {
		g.Go(func() error { return read(i) })
	}
	return g.Wait()
}

// An objectRange is the arguments of one Store.GetRange.
type objectRange struct {
	path   string
	off, n int64
}

// firstReads returns the ranges that any reader of a data file asks for: the end of the file, which is all of a small
// one, and the deletion vector. A range is zero if it needs no request, or if it is not in the table's store.
func (t *Table) firstReads(a *AddFile) (data, vector objectRange) {
	if path, ok := t.local(a.Path); ok && a.Size > 0 {
		n := parquet.FirstRead(a.Size)
		data = objectRange{path, a.Size - n, n}
	}
	d := a.DeletionVector
	if path, ok := t.localVector(d); ok && d.SizeInBytes >= 0 && d.SizeInBytes < aheadBytes {
		vector = d.rangeIn(path)
	}
	return data, vector
}

// A readAhead is a table's store for code that reads files one after the other. It is told the files in advance, and
// divides their first reads into groups. The first request for a range of a group fetches the whole group concurrently.
//
// It changes no result: a range that was not planned, could not be fetched or was evicted is read from the store. No
// goroutine outlives a call. Callers must not change the bytes that they get.
type readAhead struct {
	Store
	table *Table

	mu        sync.Mutex // guards the rest
	planned   map[objectRange]*rangeGroup
	cached    map[objectRange]*list.Element
	recent    list.List // of cachedRange, the least recently used first
	bytes     int64     // of recent
	deletions map[string]*deletions
}

type cachedRange struct {
	objectRange
	data []byte
}

type rangeGroup struct {
	ranges  []objectRange
	bytes   int64
	fetched chan struct{} // nil until somebody fetches the group
}

// newReadAhead returns a readAhead for files that are read in the given order.
func (t *Table) newReadAhead(files []*AddFile) *readAhead {
	r := &readAhead{Store: t.store, table: t, cached: map[objectRange]*list.Element{}}
	r.plan(files)
	return r
}

// through returns the snapshot with its data files read through r. It is only for reading rows.
func (s *Snapshot) through(r *readAhead) *Snapshot {
	c := *s
	c.table = &Table{store: r, opts: s.table.opts}
	return &c
}

func (r *readAhead) Unwrap() Store { return r.Store }

// plan replaces the files that are going to be read. What is cached stays.
func (r *readAhead) plan(files []*AddFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.planned, r.deletions = map[objectRange]*rangeGroup{}, planDeletions(files)
	g := &rangeGroup{}
	for _, a := range files {
		data, vector := r.table.firstReads(a)
		for _, x := range []objectRange{vector, data} {
			if x.n == 0 || r.planned[x] != nil {
				continue
			}
			if g.bytes+x.n > aheadBytes || len(g.ranges) == 4*r.table.requests() {
				g = &rangeGroup{}
			}
			g.ranges, g.bytes, r.planned[x] = append(g.ranges, x), g.bytes+x.n, g
		}
	}
}

func (r *readAhead) GetRange(ctx context.Context, path string, off, n int64) ([]byte, error) {
	x := objectRange{path, off, n}
	data, g := r.find(x)
	if data == nil && g != nil {
		r.fetch(ctx, g)
		data, _ = r.find(x)
	}
	if data != nil {
		return data, nil
	}
	data, err := r.Store.GetRange(ctx, path, off, n)
	if err == nil && g != nil {
		r.add(x, data)
	}
	return data, err
}

// find returns a range if it is cached, and otherwise its group if it has one.
func (r *readAhead) find(x objectRange) ([]byte, *rangeGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.cached[x]
	if e == nil {
		return nil, r.planned[x]
	}
	r.recent.MoveToBack(e)
	return e.Value.(cachedRange).data, nil
}

// fetch reads the ranges of a group into the cache, or waits for the caller that was first.
func (r *readAhead) fetch(ctx context.Context, g *rangeGroup) {
	r.mu.Lock()
	if fetched := g.fetched; fetched != nil {
		r.mu.Unlock()
		<-fetched
		return
	}
	g.fetched = make(chan struct{})
	defer close(g.fetched)
	missing := slices.DeleteFunc(g.ranges, func(x objectRange) bool { return r.cached[x] != nil })
	r.mu.Unlock()

	runs := adjacentRuns(missing)
	_ = r.table.concurrently(len(runs), func(i int) error { // the read that needs a range reports its error
		first, last := runs[i][0], runs[i][len(runs[i])-1]
		n := last.off + last.n - first.off
		data, err := r.Store.GetRange(ctx, first.path, first.off, n)
		if err != nil || int64(len(data)) != n {
			return err
		}
		for _, x := range runs[i] {
			part := data[x.off-first.off:][:x.n]
			if x.n < n { // so that evicting it frees its memory
				part = bytes.Clone(part)
			}
			r.add(x, part)
		}
		return nil
	})
}

// adjacentRuns sorts ranges, and splits them into runs without a gap, such as the deletion vectors of one commit.
func adjacentRuns(ranges []objectRange) (runs [][]objectRange) {
	slices.SortFunc(ranges, func(a, b objectRange) int {
		return cmp.Or(strings.Compare(a.path, b.path), cmp.Compare(a.off, b.off))
	})
	start := 0
	for i, x := range ranges {
		if i+1 == len(ranges) || ranges[i+1].path != x.path || ranges[i+1].off != x.off+x.n {
			runs, start = append(runs, ranges[start:i+1]), i+1
		}
	}
	return runs
}

func (r *readAhead) add(x objectRange, data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evict(x)
	r.cached[x] = r.recent.PushBack(cachedRange{x, data})
	r.bytes += x.n + rangeBytes
	r.shrink(cachedBytes)
}

// evict drops a range from the cache. r.mu is held.
func (r *readAhead) evict(x objectRange) {
	if e := r.cached[x]; e != nil {
		r.recent.Remove(e)
		r.bytes -= x.n + rangeBytes
		delete(r.cached, x)
	}
}

// shrink evicts the least recently used ranges beyond a limit. r.mu is held.
func (r *readAhead) shrink(limit int64) {
	for r.bytes > limit {
		r.evict(r.recent.Front().Value.(cachedRange).objectRange)
	}
}

// drop evicts a file that is not read again.
func (r *readAhead) drop(a *AddFile) {
	data, vector := r.table.firstReads(a)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evict(data)
	r.evict(vector)
}

// finish ends the plan of some commits. It keeps some of the files that are still live, because the next commit may
// delete rows of them. A table that has never removed a row is not expected to, and keeps nothing.
func (r *readAhead) finish(commits []*Transition, removesRows bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.planned, r.deletions = nil, nil
	for _, x := range commits {
		stays := filesByPath(x.Added)
		for _, a := range x.Removed {
			data, vector := r.table.firstReads(a)
			r.evict(vector)
			if stays[a.key().path] == nil {
				r.evict(data)
			}
		}
	}
	if removesRows {
		r.shrink(aheadBytes)
	} else {
		r.shrink(0)
	}
}

// A FileReader reads data files in order. It fetches small files, footers and deletion vectors concurrently and ahead,
// and holds about 4 MiB of them. It is not safe for concurrent use, and need not be closed.
type FileReader struct {
	scan    *scan
	ahead   *readAhead
	files   []*AddFile // that are left
	planned int        // how many of them ahead knows
}

// NewFileReader returns a reader of the live rows of the given files.
func (s *Snapshot) NewFileReader(files []*AddFile, o ScanOptions) (*FileReader, error) {
	ahead := s.table.newReadAhead(nil)
	sc, err := s.through(ahead).prepare(o)
	if err != nil {
		return nil, err
	}
	return &FileReader{scan: sc, ahead: ahead, files: files}, nil
}

// A filePart is every so many row groups of a file, from the one with an index on. The zero value is all of them.
type filePart struct{ index, of int }

// Next calls fn with the rows of the next file. It may be called once for each file.
func (f *FileReader) Next(ctx context.Context, fn func(*Batch) error) error {
	return f.NextPart(ctx, 0, 1, func(b *Batch, _ int64) error { return fn(b) })
}

// NextPart is Next for one of several readers that share the file. The reader with the index part gets every parts-th
// row group. Unless the scan has a filter or the file a deletion vector, first is the index in the file of the batch's
// first row.
func (f *FileReader) NextPart(ctx context.Context, part, parts int, fn func(b *Batch, first int64) error) error {
	f.scan.s.part = filePart{part, parts} // the snapshot is the reader's own copy
	const plannedFiles = 1024
	if f.planned == 0 {
		f.planned = min(len(f.files), plannedFiles)
		f.ahead.plan(f.files[:f.planned])
	}
	a := f.files[0]
	f.files, f.planned = f.files[1:], f.planned-1
	defer f.ahead.drop(a)
	return f.scan.file(ctx, a, fn)
}
