package audit

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// parallelReads is how many files are read at a time.
const parallelReads = 32

// Newest writes the entries of this process, and returns the last n that any process has written, the oldest first.
// With an error, it returns those that it could read.
func (l *Log) Newest(ctx context.Context, n int) ([]Entry, error) {
	failure := l.write(ctx) // the timer stays, so a failed write is repeated
	store, err := l.open(ctx)
	if err != nil {
		return nil, err
	}
	var all []Entry
	now, until := l.clock.Now(), dir+"~"
	// Stores list forwards only, so this looks back in growing steps.
	for _, after := range []string{
		pathAt(now.Add(-12 * time.Hour)), pathAt(now.AddDate(0, 0, -7)), pathAt(now.AddDate(0, -3, 0)), "",
	} {
		if len(all) >= n {
			break
		}
		paths, err := list(ctx, store, after, until)
		failure, until = cmp.Or(failure, err), after
		for len(paths) > 0 && len(all) < n {
			from := max(0, len(paths)-parallelReads)
			entries, err := readFiles(ctx, store, paths[from:])
			all, paths, failure = append(entries, all...), paths[:from], cmp.Or(failure, err)
		}
	}
	slices.SortStableFunc(all, func(a, b Entry) int { return a.At.Compare(b.At) })
	return all[max(0, len(all)-n):], failure
}

func list(ctx context.Context, store deltalake.Store, after, until string) (paths []string, _ error) {
	for info, err := range store.List(ctx, dir, after) {
		if err != nil || info.Path > until {
			return paths, err
		}
		if strings.HasSuffix(info.Path, ".jsonl") {
			paths = append(paths, info.Path)
		}
	}
	return paths, nil
}

func readFiles(ctx context.Context, store deltalake.Store, paths []string) ([]Entry, error) {
	entries, errs := make([][]Entry, len(paths)), make([]error, len(paths))
	var wg sync.WaitGroup
	for i, path := range paths {
		wg.Go(func() { entries[i], errs[i] = readFile(ctx, store, path) })
	}
	wg.Wait()
	return slices.Concat(entries...), cmp.Or(errs...)
}

func readFile(ctx context.Context, store deltalake.Store, path string) (entries []Entry, _ error) {
	text, err := store.Get(ctx, path)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		var e Entry
		if err := json.Unmarshal(line, &e); err != nil {
			return entries, fmt.Errorf("line %d of %s is damaged: %w", len(entries)+1, path, err)
		}
		entries = append(entries, e)
	}
	return entries, nil
}
