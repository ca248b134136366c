package audit

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// Any number of processes may merge at once, and die at any point:
//
//   - A batch is deleted only after a merged file has its lines.
//   - A merged file is named after its content, and is never deleted.
//
// At worst a line is in two files, which readers allow for.

const (
	mergeAfter   = time.Hour // from the end of a day, for the last batches of other processes
	mergeBytes   = 16 << 20  // of the lines in a merged file
	mergeTimeout = 10 * time.Minute
)

// mergeDaily merges the days that have ended, unless this process has tried since the last of them did.
func (l *Log) mergeDaily() {
	until := l.clock.Now().Add(-mergeAfter).Truncate(24 * time.Hour)
	if l.mergedUntil.Swap(until.Unix()) == until.Unix() {
		return
	}
	ctx, cancel := context.WithTimeout(l.running, mergeTimeout)
	defer cancel()
	store, err := l.open(ctx)
	if err == nil {
		err = mergeDays(ctx, store, until)
	}
	// A batch is gone if another process is ahead of this one.
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) && l.running.Err() == nil {
		l.log.Warn("old files of the audit log were not merged: nothing is lost, but searches take longer", "err", err)
	}
}

// mergeDays merges the batches of each day before a midnight.
func mergeDays(ctx context.Context, store deltalake.Store, until time.Time) error {
	files, err := list(ctx, store, time.Time{}, until)
	if err != nil {
		return err
	}
	days := map[string][]file{}
	for _, f := range files {
		if strings.HasSuffix(f.Path, batchSuffix) {
			days[dayOf(f.Path)] = append(days[dayOf(f.Path)], f)
		}
	}
	for _, day := range slices.Sorted(maps.Keys(days)) {
		for rest := days[day]; len(rest) > 0; {
			batches := firstOf(rest, len(rest), mergeBytes)
			if err := merge(ctx, store, day, batches); err != nil {
				return err
			}
			rest = rest[len(batches):]
		}
	}
	return nil
}

func merge(ctx context.Context, store deltalake.Store, day string, batches []file) error {
	texts, err := readFiles(ctx, store, batches)
	if err != nil {
		return err
	}
	var merged bytes.Buffer
	w := gzip.NewWriter(&merged) // to memory, so it cannot fail
	for _, text := range texts {
		fmt.Fprintf(w, "%s\n", bytes.TrimSpace(text)) // a damaged last line must not spoil the next
	}
	_ = w.Close()
	name := fmt.Sprintf("%s%s/merged-%.16x%s", dir, day, sha256.Sum256(merged.Bytes()), mergedSuffix)
	if err := store.Put(ctx, name, merged.Bytes()); err != nil {
		return err
	}
	return forEach(batches, func(_ int, path string) error { return store.Delete(ctx, path) })
}
