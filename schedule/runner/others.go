package runner

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
)

// otherSucceeded tells whether what a task waits for in another DAG is done: in its run of the same
// moment, if it has several a day, else in one of the same day. end is that of the task's own run.
func (s *step) otherSucceeded(b *book.State, w *schedule.Wait, end time.Time) bool {
	d := b.DAGs[w.DAG]
	if d == nil {
		return false
	}
	times := s.r.timesOf(b, d.Definition)
	// A day with a clock change has 23 or 25 hours, so days are calendar days unless a run is exactly that much earlier.
	const day = 24 * time.Hour
	if at := end.Add(-w.Earlier); w.Earlier%day != 0 || times.Last(at).Equal(at) {
		end = at
	} else {
		end = end.AddDate(0, 0, -int(w.Earlier/day))
	}
	same := func(at time.Time) bool {
		return !at.IsZero() && at.In(end.Location()).Format(time.DateOnly) == end.Format(time.DateOnly)
	}
	exact := times.Last(end).Equal(end) && (same(times.Next(end)) || same(times.Last(end.Add(-time.Second))))
	counts := func(at int64) bool { return at == end.UnixMicro() || !exact && same(time.UnixMicro(at)) }
	for _, run := range b.Of(w.DAG) {
		if counts(run.End) && done(run, w.Tasks) {
			return true
		}
	}
	const longestDay = 26 * time.Hour
	refs, _ := s.archivedBefore(b, w.DAG, end.Add(longestDay).UnixMicro())
	for _, ref := range refs {
		if ref.End < end.Add(-longestDay).UnixMicro() {
			break
		}
		if !counts(ref.End) || b.Runs[book.Key(w.DAG, ref.ID)] != nil {
			continue
		}
		run := &book.Run{Phase: ref.Phase}
		if len(w.Tasks) > 0 {
			run = s.archivedRun(ref)
		}
		if run != nil && done(run, w.Tasks) {
			return true
		}
	}
	return false
}

// done reports whether tasks of a run have succeeded; without any the whole run.
func done(run *book.Run, tasks []string) bool {
	for _, name := range tasks {
		if t := run.Tasks[name]; t == nil || t.Phase != book.Succeeded {
			return false
		}
	}
	return len(tasks) > 0 || run.Phase == book.Succeeded
}

// Waits returns why a task that is ready does not start, apart from slots; "" if nothing holds it back.
func (r *Runner) Waits(b *book.State, run *book.Run, def *schedule.Task) string {
	return (&step{r: r, readOnly: true}).waits(b, run, def)
}

func (s *step) waits(b *book.State, run *book.Run, def *schedule.Task) string {
	if run.NotBefore != 0 {
		return "the run is queued until " + time.UnixMicro(run.NotBefore).UTC().Format(time.RFC3339)
	}
	if run.Queued {
		return "the run is queued, because the DAG has reached its max_active_runs"
	}
	if b.IsStopping(run, def.Name) {
		return "it waits until its previous try has been stopped"
	}
	if size, pooled := b.Pools[def.Pool]; pooled && def.PoolSlots > size {
		return fmt.Sprintf("it needs %d slots of the pool %s, which has %d: enlarge it with weir dag pool", def.PoolSlots, def.Pool, size)
	}
	if !def.Past && !def.WaitForDownstream || b.Identity(run).LogicalDate.IsZero() {
		return ""
	}
	before, known := s.previous(b, run)
	if !known {
		return "it waits until the previous run has been read from the run history"
	}
	if before == nil {
		return ""
	}
	names := []string{def.Name}
	if def.WaitForDownstream {
		for _, d := range b.Definitions[run.Definition].Tasks {
			if slices.Contains(d.After, def.Name) {
				names = append(names, d.Name)
			}
		}
	}
	for _, name := range names {
		if t := before.Tasks[name]; t != nil && t.Phase != book.Succeeded && t.Phase != book.Skipped {
			return fmt.Sprintf("it waits until %s has succeeded in run %s, where it is %s", name, before.ID, t.Phase)
		}
	}
	return ""
}

// previous returns the run before another, nil if there is none. Runs without a logical date do not count.
func (s *step) previous(b *book.State, run *book.Run) (before *book.Run, known bool) {
	for _, other := range b.Of(run.DAG) { // the newest first
		if other.End < run.End && !b.Identity(other).LogicalDate.IsZero() {
			before = other
			break
		}
	}
	refs, known := s.archivedBefore(b, run.DAG, run.End)
	for _, ref := range refs {
		if before != nil && ref.End <= before.End {
			break
		}
		if b.Runs[book.Key(run.DAG, ref.ID)] == nil && !time.UnixMicro(ref.LatestLogical()).IsZero() {
			before = s.archivedRun(ref)
			return before, before != nil
		}
	}
	return before, known
}

// archivedBefore returns the archived runs of a DAG whose intervals ended before a time, the newest first.
// A step must not wait for the store, so it reports false while the index is being read.
func (s *step) archivedBefore(b *book.State, dag string, end int64) (_ []archive.Ref, known bool) {
	r, d := s.r, b.DAGs[dag]
	if d == nil || !d.Archived {
		return nil, true
	}
	refs, known := r.opts.Archive.Runs(archive.Folder(dag, d))
	if !known {
		s.readHistory("index", r.opts.Archive.Load)
	}
	return refs[sort.Search(len(refs), func(i int) bool { return refs[i].End < end }):], known
}

// maxRead bounds how many archived runs the runner remembers for tasks that depend on them.
const maxRead = 10_000

// archivedRun returns an archived run with only the phases of its tasks, or nil while it is being read.
func (s *step) archivedRun(ref archive.Ref) *book.Run {
	r := s.r
	r.mu.Lock()
	run := r.read[ref]
	r.mu.Unlock()
	if run != nil {
		return run
	}
	s.readHistory(ref.DAG+"/"+ref.ID, func(ctx context.Context) error {
		record, err := r.opts.Archive.Read(ctx, ref)
		if err != nil {
			return err
		}
		run := &book.Run{ID: ref.ID, Phase: ref.Phase, Tasks: map[string]*book.Task{}}
		for name, t := range record.Run.Tasks {
			run.Tasks[name] = &book.Task{Phase: t.Phase}
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.read) >= maxRead {
			clear(r.read)
		}
		r.read[ref] = run
		return nil
	})
	return nil
}

func (s *step) readHistory(what string, read func(context.Context) error) {
	if s.readOnly {
		return
	}
	r := s.r
	s.beside("history/"+what, func(ctx context.Context) {
		if err := read(ctx); err != nil {
			r.warnOnce("the run history cannot be read", what, err)
			return
		}
		r.Wake()
	})
}
