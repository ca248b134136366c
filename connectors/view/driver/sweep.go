package driver

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
)

const (
	sweepEvery   = time.Minute
	sweepCommits = 256 // at most in one sweep, which holds up the next commit
	orphansEvery = 24 * time.Hour
	orphanAge    = 7 * 24 * time.Hour // a younger object may be waiting for its commit
)

// A sweeper deletes the objects that commits have replaced, once the table's retention is over and no job has yet to
// read them. It follows the log, so its cost follows the commits. No commit of a view brings an object back.
type sweeper struct {
	horizon *deltalake.Snapshot // the oldest version that is whole; nil before the first sweep
	next    time.Time
}

// version returns that of the horizon.
func (s *sweeper) version(l *log) int64 {
	if s.horizon == nil {
		return l.record.Swept
	}
	return s.horizon.Version()
}

// objects adds the paths of all that some files need.
func objects(table *deltalake.Table, files []*deltalake.AddFile, to map[string]bool) {
	for _, a := range files {
		for _, path := range table.Objects(a) {
			to[path] = true
		}
		if ref := idsRef(a); isObject(ref) {
			to[ref] = true
		}
	}
}

// inputsFile adds the object with the input positions of a version, if it has one.
func inputsFile(s *deltalake.Snapshot, to map[string]bool) {
	if r, err := stored.RecordOf(s); err == nil && r != nil && r.InputsFile != "" {
		to[r.InputsFile] = true
	}
}

// needed returns the paths of all that a version needs.
func needed(table *deltalake.Table, s *deltalake.Snapshot) map[string]bool {
	paths := map[string]bool{}
	objects(table, s.Files(), paths)
	inputsFile(s, paths)
	return paths
}

// sweep moves the horizon if that is due. A staging log has no readers, so it keeps only its newest version.
func (s *sweeper) sweep(ctx context.Context, t *target, l *log) (err error) {
	now, unread := t.now(), l.snap.Version()+1
	if !l.staging {
		if now.Before(s.next) {
			return nil
		}
		s.next = now.Add(sweepEvery)
		if unread, err = delta.FirstUnread(ctx, t.store, unread, now); err != nil {
			return err
		}
	}
	if s.horizon == nil {
		if s.horizon, err = l.table.At(ctx, l.record.Swept); err != nil {
			return s.skipLost(l, err)
		}
	}
	at, gone := s.horizon, map[string]bool{}
	for n := 0; at.Version()+1 < unread; n++ {
		if n == sweepCommits {
			s.next = now
			break
		}
		x, err := at.Next(ctx)
		if err != nil {
			return s.skipLost(l, err)
		}
		if x == nil || !l.staging && now.Sub(x.To.Timestamp()) < l.snap.FileRetention() {
			break
		}
		objects(l.table, x.Removed, gone)
		inputsFile(at, gone)
		at = x.To
	}
	if len(gone) > 0 {
		keep := needed(l.table, at)
		for path := range gone {
			if keep[path] {
				continue
			}
			if err := t.store.Delete(ctx, path); err != nil {
				return err
			}
		}
	}
	s.horizon = at
	return nil
}

// skipLost returns err, unless it says that the log was cleaned up past the horizon. What the lost commits and those
// up to now replaced is then left to deleteOrphans.
func (s *sweeper) skipLost(l *log, err error) error {
	if errors.As(err, new(*deltalake.VersionError)) {
		s.horizon = l.snap
		return nil
	}
	return err
}

// deleteOrphans deletes, once a day, the old objects that no version since the horizon and no staged build needs.
// Failed attempts and abandoned builds leave them.
func (c *committer) deleteOrphans(ctx context.Context) error {
	now, at := c.now(), c.main.sweeper.horizon
	if now.Before(c.orphansAt) || at == nil {
		return nil
	}
	c.orphansAt = now.Add(orphansEvery)
	var old []string
	builds := map[string]bool{} // that have committed lately
	for info, err := range c.store.List(ctx, "", "") {
		if err != nil {
			return err
		}
		if now.Sub(info.Modified) >= orphanAge {
			old = append(old, info.Path)
		} else if build := buildOf(info.Path); build != "" {
			builds[build] = true
		}
	}
	keep := needed(c.main.table, at)
	for at.Version() < c.main.snap.Version() {
		x, err := at.Next(ctx)
		if x == nil {
			return err
		}
		at = x.To
		objects(c.main.table, x.Added, keep)
		inputsFile(at, keep)
	}
	for build := range builds {
		staging, err := c.openLog(ctx, c.stagingStore(build))
		if err != nil {
			return err
		}
		if staging != nil {
			maps.Copy(keep, needed(staging.table, staging.snap))
		}
	}
	if err := c.main.refresh(ctx); err != nil || c.main.snap.Version() != at.Version() { // a build may have been published
		return err
	}
	for _, path := range old {
		if keep[path] || builds[buildOf(path)] || !isOurs(path) {
			continue
		}
		if err := c.store.Delete(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

// buildOf returns the build in whose staging log an object is, or "".
func buildOf(path string) string {
	rest, ok := strings.CutPrefix(path, stagingDir)
	if !ok {
		return ""
	}
	build, _, _ := strings.Cut(rest, "/")
	return build
}

// isOurs reports whether the sink writes objects with such a path, outside the Delta log.
func isOurs(p string) bool {
	if strings.Contains(p, deltaLog) {
		return false
	}
	name := path.Base(p)
	inPartition := !slices.ContainsFunc(strings.Split(p, "/")[:strings.Count(p, "/")], func(dir string) bool { return !strings.Contains(dir, "=") })
	return strings.HasPrefix(p, ownDir) || inPartition && (strings.HasSuffix(name, ".parquet") || strings.HasPrefix(name, "deletion_vector_"))
}
