package deltalake

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"time"
)

// The properties that tell from when on commits carry their time, where the table
// has older ones.
const (
	timeSinceVersion = "delta.inCommitTimestampEnablementVersion"
	timeSinceMillis  = "delta.inCommitTimestampEnablementTimestamp"
)

// keepsTime tells whether commits of a table carry their time.
func (m *Metadata) keepsTime() bool {
	return m.Configuration["delta.enableInCommitTimestamps"] == "true"
}

// timeSince returns the version and the time, in milliseconds, from which on
// commits carry their time; both are 0 when all do.
func (m *Metadata) timeSince() (version, millis int64) {
	version, err := strconv.ParseInt(m.Configuration[timeSinceVersion], 10, 64)
	millis, err2 := strconv.ParseInt(m.Configuration[timeSinceMillis], 10, 64)
	if err != nil || err2 != nil {
		return 0, 0
	}
	return version, millis
}

// stamp returns the in-commit timestamp of the commit after latest, nil where the
// table keeps none, and the metadata that the commit sets, which notes when
// timestamps began.
func (t *Table) stamp(ctx context.Context, c *Commit, latest *Snapshot, now int64) (*int64, *Metadata, error) {
	meta := latest.metadata
	if c.Metadata != nil {
		meta = c.Metadata
	}
	if !meta.keepsTime() {
		return nil, c.Metadata, nil
	}
	ict := max(now, latest.ict+1)
	since := map[string]string{}
	switch {
	case latest.version < 0: // from the first commit on
	case latest.metadata.keepsTime():
		for _, k := range []string{timeSinceVersion, timeSinceMillis} {
			if v, ok := latest.metadata.Configuration[k]; ok {
				since[k] = v
			}
		}
	default:
		info, err := t.store.Stat(ctx, commitPath(latest.version))
		if err != nil && !errors.Is(err, ErrNotFound) {
			return nil, nil, err
		}
		ict = max(now, latest.millis+1, info.Modified.UnixMilli()+1)
		since[timeSinceVersion], since[timeSinceMillis] = fmt.Sprint(latest.version+1), fmt.Sprint(ict)
	}
	if c.Metadata == nil {
		return &ict, nil, nil
	}
	noted := c.Metadata.clone()
	for _, k := range []string{timeSinceVersion, timeSinceMillis} {
		delete(noted.Configuration, k)
		if v, ok := since[k]; ok {
			noted.Configuration[k] = v
		}
	}
	if maps.Equal(noted.Configuration, c.Metadata.Configuration) {
		return &ict, c.Metadata, nil
	}
	return &ict, noted, nil
}

// versionAt returns the newest version committed at or before a time.
func (t *Table) versionAt(ctx context.Context, at time.Time) (int64, error) {
	s, err := t.Refresh(ctx)
	if err != nil {
		return 0, err
	}
	return t.versionUpTo(ctx, s.version, s.metadata, at)
}

// versionUpTo is versionAt among the versions up to newest, whose metadata is m: by the
// times in the commits where the table keeps them, else by those of the log's files.
func (t *Table) versionUpTo(ctx context.Context, newest int64, m *Metadata, at time.Time) (int64, error) {
	from, to, err := t.versionsAround(ctx, newest, m, at.UnixMilli())
	if err != nil {
		return 0, err
	}
	files, err := listLogTo(ctx, t.store, from, to)
	if err != nil {
		return 0, err
	}
	var old, timed []logFile
	since, sinceMillis := m.timeSince()
	for _, f := range files {
		switch {
		case f.kind != logCommit || f.version > newest:
		case m.keepsTime() && f.version >= since:
			timed = append(timed, f)
		default:
			old = append(old, f)
		}
	}
	want := at.UnixMilli()
	if len(timed) > 0 && (want >= sinceMillis || len(old) == 0) {
		return t.timedVersion(ctx, timed, want)
	}
	if len(old) == 0 {
		return 0, errNoTable
	}
	best := int64(-1)
	for i, millis := range fileTimes(old) {
		if millis <= want {
			best = old[i].version
		}
	}
	if best < 0 {
		return 0, tooOld(want, old[0].info.Modified.UnixMilli(), old[0].version)
	}
	return best, nil
}

// fileTimes returns the times of commits, oldest first, in milliseconds. As in Delta, each is later than the one
// before it, also where the store's clock stood still or went back.
func fileTimes(commits []logFile) []int64 {
	times, last := make([]int64, len(commits)), int64(-1<<62)
	for i := range commits {
		last = max(commits[i].info.Modified.UnixMilli(), last+1)
		times[i] = last
	}
	return times
}

// versionsAround narrows a long log down to the versions around a time, so that it need not be listed whole. Each
// round trip looks at commits that are spread evenly over what is left.
func (t *Table) versionsAround(ctx context.Context, newest int64, m *Metadata, want int64) (from, to int64, err error) {
	const (
		listed = 512
		probes = 31
		margin = 128 // earlier commits, which may have later times where a clock went back
	)
	since, _ := m.timeSince()
	for to = newest; to-from > listed; {
		stride, later := (to-from)/(probes+1), [probes]bool{}
		err := t.concurrently(probes, func(i int) (err error) {
			f := logFile{version: from + int64(i+1)*stride}
			f.info, err = t.store.Stat(ctx, commitPath(f.version))
			millis := f.info.Modified.UnixMilli()
			if err == nil && m.keepsTime() && f.version >= since {
				f.info.Path = commitPath(f.version)
				millis, err = t.commitMillis(ctx, &f)
			}
			if errors.Is(err, ErrNotFound) { // cleaned up, and so older than all that are left
				return nil
			}
			later[i] = millis > want
			return err
		})
		if err != nil {
			return 0, 0, err
		}
		if i := int64(slices.Index(later[:], true)); i >= 0 {
			from, to = from+i*stride, from+(i+1)*stride
		} else {
			from += probes * stride
		}
	}
	return max(0, from-margin), to, nil
}

// tooOldError reports a time before the oldest version.
type tooOldError struct {
	text   string
	oldest int64 // version
}

// Error implements error.
func (e *tooOldError) Error() string { return e.text }

func tooOld(want, oldest, version int64) error {
	text := func(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339Nano) }
	return &tooOldError{fmt.Sprintf("deltalake: no version is as old as %s, the oldest is of %s", text(want), text(oldest)), version}
}

// timedVersion finds the newest of commits, whose times grow, that is not after
// want. It reads few of them.
func (t *Table) timedVersion(ctx context.Context, commits []logFile, want int64) (int64, error) {
	var failed error
	millis := func(i int) int64 {
		m, err := t.commitMillis(ctx, &commits[i])
		failed = errors.Join(failed, err)
		return m
	}
	after := sort.Search(len(commits), func(i int) bool { return failed != nil || millis(i) > want })
	if failed == nil && after == 0 {
		oldest := millis(0)
		if failed == nil {
			return 0, tooOld(want, oldest, commits[0].version)
		}
	}
	if failed != nil {
		return 0, failed
	}
	return commits[after-1].version, nil
}

// commitMillis returns the in-commit timestamp of a commit, or its file's time.
func (t *Table) commitMillis(ctx context.Context, f *logFile) (int64, error) {
	actions, err := t.readCommit(ctx, f, true)
	if err != nil {
		return 0, err
	}
	for i := range actions {
		if c := actions[i].CommitInfo; c != nil && c.InCommitTimestamp != nil {
			return *c.InCommitTimestamp, nil
		}
	}
	return f.info.Modified.UnixMilli(), nil
}
