package search

import (
	"context"
	"hash/maphash"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/model"
)

// This file searches all files of a store that is in use. Jobs keep running, so a compaction or a checkpoint may move
// rows from a file that was not read yet to one that was not listed. Such a move always deletes the first file. So the
// store is listed again until a pass has read every new file before it vanished.
//
// Invariant: what is not in the result was read whole, was deleted, or was derived from what was read.

const (
	maxPasses  = 8
	firstPause = 100 * time.Millisecond // doubles with each pass, up to about 13 s in all
	batchFiles = 256
	batchBytes = 256 << 20
)

// A Sweep is the search of one store. All fields are required.
type Sweep struct {
	List func(context.Context) iter.Seq2[model.StoredFile, error]
	// Search reads some files. Up to Parallel calls overlap.
	Search   func(context.Context, []model.StoredFile) (model.SearchResult, error)
	Parallel int

	Began time.Time // of the whole search
	// Fleeting reports whether a file is likely to be deleted within seconds, so that a match is worth waiting for.
	Fleeting func(path string) bool
	Sleep    func(context.Context, time.Duration) error
}

// sweeping is the state of a Sweep.
type sweeping struct {
	Sweep
	seed   maphash.Seed
	read   map[uint64]struct{} // hashes of paths, because a lake can have millions
	tables map[string]bool     // the folders that have a Delta log

	mu     sync.Mutex // guards the fields below
	total  model.SearchResult
	latest map[string]model.SearchedFile // by path
}

// Run returns the files that have a match, or could not be searched.
func (s Sweep) Run(ctx context.Context) (model.SearchResult, error) {
	w := &sweeping{Sweep: s, seed: maphash.MakeSeed(), read: map[uint64]struct{}{}, tables: map[string]bool{}}
	w.latest = map[string]model.SearchedFile{}
	for pass, pause := 1, firstPause; ; pass, pause = pass+1, 2*pause {
		if err := w.pass(ctx); err != nil {
			return w.total, err
		}
		files := slices.Collect(maps.Values(w.latest))
		waits := slices.ContainsFunc(files, w.maySettle)
		vanished := slices.ContainsFunc(files, func(f model.SearchedFile) bool { return f.Vanished })
		if pass == maxPasses || !waits && !vanished {
			return w.result(), nil
		}
		if !waits {
			continue
		}
		if err := s.Sleep(ctx, pause); err != nil {
			return w.total, err
		}
	}
}

// maySettle reports whether a file may soon be finished or deleted.
func (w *sweeping) maySettle(f model.SearchedFile) bool {
	return f.Unreadable != "" && f.Modified.After(w.Began.Add(-time.Minute)) || f.Matches != nil && w.Fleeting(f.Path)
}

// pass lists the store, searches the files that were not read yet, and forgets those that are gone.
func (w *sweeping) pass(ctx context.Context) error {
	before := w.latest
	w.latest = map[string]model.SearchedFile{}
	searches, ctx := errgroup.WithContext(ctx)
	searches.SetLimit(w.Parallel)
	var batch []model.StoredFile
	var size int64
	flush := func() {
		files := batch
		batch, size = nil, 0
		searches.Go(func() error { return w.search(ctx, files) })
	}
	for file, err := range w.List(ctx) {
		if err != nil {
			searches.Go(func() error { return err })
			break
		}
		table, _, isLog := strings.Cut("/"+file.Path, "/_delta_log/")
		if isLog {
			w.tables[table] = true
		}
		id := maphash.String(w.seed, file.Path)
		_, wasRead := w.read[id]
		earlier, noted := before[file.Path]
		if noted && !earlier.Vanished && earlier.Unreadable == "" && earlier.Modified.Equal(file.Modified) {
			w.add(model.SearchResult{Files: []model.SearchedFile{earlier}})
			continue
		}
		if wasRead && !noted {
			continue
		}
		w.read[id] = struct{}{}
		batch, size = append(batch, file), size+file.Size
		if len(batch) == batchFiles || size >= batchBytes {
			flush()
		}
	}
	if batch != nil {
		flush()
	}
	return searches.Wait()
}

func (w *sweeping) search(ctx context.Context, files []model.StoredFile) error {
	result, err := w.Search(ctx, files)
	// A file that is still being written gets its rows from state or from files that are searched.
	result.Files = slices.DeleteFunc(result.Files, func(f model.SearchedFile) bool {
		return f.Unreadable != "" && f.Matches == nil && f.Modified.After(w.Began) && isUnfinished(f.Path)
	})
	w.add(result)
	return err
}

// isUnfinished reports whether a file may be visible before it is whole. An object never is.
func isUnfinished(file string) bool {
	return strings.Contains(file, ".weir-tmp") || path.Ext(file) == ".sst"
}

func (w *sweeping) add(r model.SearchResult) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.total.Objects += r.Objects
	w.total.Bytes += r.Bytes
	for _, f := range r.Files {
		w.latest[f.Path] = f
	}
}

func (w *sweeping) result() model.SearchResult {
	result := w.total
	for _, name := range slices.Sorted(maps.Keys(w.latest)) {
		f := w.latest[name]
		if f.Vanished {
			f.Unreadable = "its files were replaced faster than they could be read"
		}
		for dir := path.Dir("/" + f.Path); dir != "/" && f.Table == ""; dir = path.Dir(dir) {
			if w.tables[dir] {
				f.Table = dir[1:]
			}
		}
		result.Files = append(result.Files, f)
	}
	return result
}
