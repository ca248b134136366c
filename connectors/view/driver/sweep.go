package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/deltalake"
	stored "github.com/weirstream/weir/deltalake/view"
)

const (
	sweepObjects = 4000   // and commits, after which a sweep takes no further commit
	knownObjects = 50_000 // and commits, beyond which retirements are read from the log again
	orphansEvery = 24 * time.Hour
	aliveObject  = "alive" // in a staging log; written daily, so that an idle build is not taken for an abandoned one
)

// A retirement is the objects that a commit has replaced. No commit of a view brings an object back.
type retirement struct {
	at    time.Time
	paths []string
}

// retirements remembers those of a log's own commits, so that a sweep need not read them.
type retirements struct {
	swept int64                // the oldest version that is whole
	known map[int64]retirement // of some later versions
	size  int
}

func (r *retirements) remember(version int64, x retirement) {
	if r.known == nil {
		r.known = map[int64]retirement{}
	}
	if r.size < knownObjects {
		r.known[version], r.size = x, r.size+1+len(x.paths)
	}
}

// advance notes that the commits up to a version were swept.
func (r *retirements) advance(version int64) {
	r.swept = max(r.swept, version)
	for v, x := range r.known {
		if v <= version {
			delete(r.known, v)
			r.size -= 1 + len(x.paths)
		}
	}
}

// objects returns the paths of all that a file needs.
func objects(table *deltalake.Table, a *deltalake.AddFile) []string {
	paths := table.Objects(a)
	if ref := idsRef(a); isObject(ref) {
		paths = append(paths, ref)
	}
	return paths
}

// inputsFile returns the object with the input positions of a version, or "".
func inputsFile(s *deltalake.Snapshot) string {
	if r, err := stored.RecordOf(s); err == nil && r != nil {
		return r.InputsFile
	}
	return ""
}

// spare takes what some files of a version need out of a set of paths, and its input positions.
func spare(paths map[string]bool, table *deltalake.Table, s *deltalake.Snapshot, files iter.Seq[*deltalake.AddFile]) {
	delete(paths, inputsFile(s))
	for a := range files {
		for _, p := range objects(table, a) {
			delete(paths, p)
		}
	}
}

func retiredBy(table *deltalake.Table, x *deltalake.Transition) retirement {
	gone, users := map[string]bool{}, slices.Values(x.Added)
	if p := inputsFile(x.From); p != "" {
		gone[p] = true
	}
	for _, a := range x.Removed {
		for _, p := range objects(table, a) {
			gone[p] = true
		}
		if v := a.DeletionVector; v != nil && v.Offset != nil { // the vectors of other files may be in the same object
			users = x.To.AllFiles()
		}
	}
	spare(gone, table, x.To, users)
	return retirement{x.To.Timestamp(), slices.Collect(maps.Keys(gone))}
}

// eachRetirement calls f for the versions after from and up to to, while it returns true.
func (c *committer) eachRetirement(ctx context.Context, l *log, from, to int64, f func(retirement) bool) error {
	c.lock()
	known := maps.Clone(l.retired.known)
	c.unlock()
	for ; from < to; from++ {
		r, ok := known[from+1]
		if !ok {
			break
		}
		if !f(r) {
			return nil
		}
	}
	if from >= to {
		return nil
	}
	at, err := l.table.At(ctx, from)
	if seal := min(to, l.table.Latest().Sealed()); from < seal && errors.As(err, new(*deltalake.VersionError)) {
		for ; from < seal; from++ { // an erasure has deleted these commits, and the files that they replaced
			if !f(retirement{}) {
				return nil
			}
		}
		return c.eachRetirement(ctx, l, seal, to, f)
	}
	for err == nil && at.Version() < to {
		var x *deltalake.Transition
		if x, err = at.Next(ctx); x == nil {
			return cmp.Or(err, fmt.Errorf("the log has a gap after version %d", at.Version()))
		}
		if !f(retiredBy(l.table, x)) {
			break
		}
		at = x.To
	}
	return err
}

// unswept returns the active log with its newest and its oldest whole version.
func (c *committer) unswept() (l *log, newest *deltalake.Snapshot, swept int64, err error) {
	c.lock()
	defer c.unlock()
	if c.active == nil {
		return nil, nil, 0, maintenance.ErrNeedsCheckpoint
	}
	return c.active, c.active.snap, c.active.retired.swept, nil
}

func (t *target) sweepEvery() time.Duration { return min(max(t.retention/4, 5*time.Second), time.Hour) }

// findReplaced finds what commits have replaced, once the retention is over and no job has yet to read it.
// A staging log has no readers, so it keeps only its newest version.
func (c *committer) findReplaced(ctx context.Context) (*deletion, error) {
	l, newest, swept, err := c.unswept()
	if err != nil {
		return nil, err
	}
	now, retention := c.now(), newest.FileRetention()
	if l.staging {
		retention = 0
	}
	again := maintenance.Done
	last, asked := newest.Version(), l.staging // last is the newest version that the readers have passed
	askReaders := func() {
		if !asked {
			last, err = maintenance.FirstUnread(ctx, c.store, last+1, now)
			last, asked = last-1, true
		}
	}
	to, paths := swept, []string(nil)
	readErr := c.eachRetirement(ctx, l, swept, newest.Version(), func(r retirement) bool {
		if now.Sub(r.at) < retention { // a view that stays idle is swept once more
			again = max(0, newest.Timestamp().Add(retention).Sub(now)) + c.sweepEvery()
			return false
		}
		switch askReaders(); {
		case to >= last:
			again = maintenance.Blocked
		case len(paths)+int(to-swept) >= sweepObjects:
			again = 0
		default:
			to, paths = to+1, append(paths, r.paths...)
		}
		return again == maintenance.Done
	})
	if errors.As(readErr, new(*deltalake.VersionError)) { // what the lost commits replaced is left to findOrphans
		askReaders()
		to, again, readErr = max(to, last), maintenance.Blocked, nil
	}
	if err := cmp.Or(readErr, err); err != nil {
		return nil, err
	}
	return &deletion{l, newest, paths, to, again}, nil
}

// A deletion is the objects that a task has found to be unused.
type deletion struct {
	log   *log
	snap  *deltalake.Snapshot // the version that does without them
	paths []string
	swept int64         // the oldest whole version afterwards, if it moves
	again time.Duration // the result of the task
}

// deleting returns a task that carries out what plan finds, which may be nil. Planning can take longer than a proof of
// ownership lasts, so its result waits for the next proof. The task then runs again after resumed.
func (c *committer) deleting(
	plan func(context.Context) (*deletion, error), resumed time.Duration,
) func(context.Context) (time.Duration, error) {
	var waiting *deletion
	var planned time.Time
	return func(ctx context.Context) (_ time.Duration, err error) {
		d := waiting
		waiting = nil
		if d == nil || c.now().Sub(planned) > preparedLasts {
			planned = c.now()
			if d, err = plan(ctx); d == nil {
				return maintenance.Done, err
			}
		}
		if len(d.paths) > 0 {
			if err := c.tasks.CheckOwner(); err != nil {
				waiting, d.again = d, resumed
				return 0, err
			}
			if err := d.snap.Fingerprint().Check(ctx, d.log.table.Store()); err != nil {
				return 0, err
			}
			if err := deltalake.DeleteAll(ctx, c.store, d.paths); err != nil {
				return 0, err
			}
		}
		c.lock()
		defer c.unlock()
		d.log.retired.advance(d.swept)
		return d.again, nil
	}
}

// findOrphans finds the old objects that no whole version and no staged build needs. Failed attempts and abandoned
// builds leave them. A staged build only says that it is not abandoned.
func (c *committer) findOrphans(ctx context.Context) (*deletion, error) {
	l, _, swept, err := c.unswept()
	if err != nil {
		return nil, err
	}
	c.lock()
	build, before := l.record.Build, c.written.Add(-maintenance.OrphanAge)
	c.unlock()
	if l.staging {
		if err := c.store.Put(ctx, c.stagingStore(build).Dir+aliveObject, nil); err != nil {
			return nil, err
		}
		return &deletion{log: l, again: orphansEvery}, nil
	}
	old, err := c.unstagedBefore(ctx, before, build)
	if len(old) == 0 {
		return nil, err
	}
	newest, err := l.table.Refresh(ctx) // a build may have been published since the listing
	if err != nil {
		return nil, err
	}
	if r, err := stored.RecordOf(newest); r == nil || r.Build != build {
		return nil, err
	}
	spare(old, l.table, newest, newest.AllFiles())
	err = c.eachRetirement(ctx, l, swept, newest.Version(), func(r retirement) bool {
		for _, p := range r.paths {
			delete(old, p)
		}
		return len(old) > 0
	})
	if err != nil {
		return nil, err
	}
	return &deletion{log: l, snap: newest, paths: slices.Collect(maps.Keys(old)), again: maintenance.Done}, nil
}

// unstagedBefore returns the sink's objects that were written before a time, without those of builds that may go on.
func (t *target) unstagedBefore(ctx context.Context, before time.Time, published string) (map[string]bool, error) {
	old, builds := map[string]bool{}, map[string]bool{}
	for info, err := range deltalake.ListData(ctx, t.store) {
		if err != nil {
			return nil, err
		}
		if info.Modified.Before(before) && isOurs(info.Path) {
			old[info.Path] = true
		}
		if b := buildOf(info.Path); b != "" && b != published && info.Modified.Add(orphansEvery).After(before) {
			builds[b] = true
		}
	}
	maps.DeleteFunc(old, func(p string, _ bool) bool { return builds[buildOf(p)] })
	for build := range builds {
		staging, err := t.openLog(ctx, t.stagingStore(build))
		if err != nil && !errors.As(err, new(*deltalake.VersionError)) { // that is the rest of a deleted log
			return nil, err
		}
		if staging != nil {
			spare(old, staging.table, staging.snap, staging.snap.AllFiles())
		}
	}
	return old, nil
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
