package archive

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/duration"
)

const (
	retentionPrefix = "weir.archive.retention." // and the name of a job make a table property
	forever         = "forever"

	compactEvery = 10 // commits
	fileBytes    = 32 << 20
	expireEvery  = time.Hour
	day          = 24 * time.Hour
)

// Maintain merges small files, applies the retention and deletes old files, as far as each is due. One writer of an
// archive should call it after each Commit. The Writer stays usable after an error.
func (w *Writer) Maintain(ctx context.Context) error {
	var errs []error
	if w.commits >= compactEvery {
		w.commits = 0
		_, err := w.table.Compact(ctx, deltalake.CompactOptions{TargetBytes: fileBytes, File: fileOptions})
		if !errors.As(err, new(*deltalake.ConflictError)) {
			errs = append(errs, err)
		}
	}
	now := w.archive.clock.Now()
	if now.Sub(w.expired) >= expireEvery {
		w.expired = now
		_, err := w.table.Sweep(ctx, deltalake.SweepOptions{})
		errs = append(errs, err, w.commit(ctx, func(v *Version, tx *deltalake.Commit) error { return v.expire(now, tx) }))
	}
	if now.Sub(w.vacuumed) >= day {
		w.vacuumed = now
		_, err := w.table.Expire(ctx)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// retention returns the longest that a job has asked for, or 0 for forever. So does a value that is no duration.
func (v *Version) retention() (longest time.Duration) {
	for name, value := range v.snapshot.Metadata().Configuration {
		if strings.HasPrefix(name, retentionPrefix) {
			d, err := duration.Parse(value)
			if err != nil || d <= 0 {
				return 0
			}
			longest = max(longest, d)
		}
	}
	return longest
}

// expire removes the files of the days that have ended before the retention, and shortens the spans by their offsets.
func (v *Version) expire(now time.Time, tx *deltalake.Commit) error {
	retention := v.retention()
	if retention == 0 {
		return nil
	}
	tx.Operation = "DELETE"
	kept := now.Add(-retention).UTC().Truncate(day)
	for p, files := range v.byPartition() {
		span, err := v.recorded(p)
		if err != nil {
			return err
		}
		before := len(tx.Removes)
		for _, f := range files {
			if f.partitionValue(dayColumn) >= kept.Format(time.DateOnly) {
				continue
			}
			tx.Removes = append(tx.Removes, f.Removal(now, true))
			span.Rows -= f.rows
			if f.last >= span.First {
				span.First, span.Since = f.last+1, kept
			}
		}
		if len(tx.Removes) > before {
			setSpan(tx, p, span)
		}
	}
	return nil
}
