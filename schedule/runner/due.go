package runner

import (
	"context"
	"fmt"
	"maps"
	"math"
	"strings"
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// timesOf reads the schedule of a definition once.
func (r *Runner) timesOf(b *book.State, definition string) schedule.Times {
	t, ok := r.times[definition]
	if !ok {
		var err error
		if t, err = b.Definitions[definition].Schedule.Times(); err != nil {
			r.opts.Log.Error("a schedule cannot be read here", "dag", b.Definitions[definition].Name, "err", err)
		}
		if len(r.times) > 2*len(b.Definitions)+100 {
			clear(r.times)
		}
		r.times[definition] = t
	}
	return t
}

func micros(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMicro()
}

// NextDue returns when a DAG that is submitted now is due first; 0 means never. A submission that does
// not change the schedule does not move it.
func NextDue(b *book.State, d *schedule.DAG, times schedule.Times, now time.Time) int64 {
	if old := b.DAGs[d.Name]; old != nil {
		was := b.Definitions[old.Definition].Schedule
		if d.Schedule.Continues(was, now) {
			return old.Next
		}
		if d.Schedule.Once && len(old.Ran) > 0 {
			return 0
		}
		// An Airflow file that an older version has read gains a timetable, whose times may differ a little.
		if was.Timetable == "" && old.Next != 0 {
			was.Timetable = d.Schedule.Timetable
			if d.Schedule.Continues(was, now) {
				return micros(times.Next(times.Nearest(time.UnixMicro(old.Next)).Add(-time.Microsecond)))
			}
		}
	}
	first := times.First(now, d.Schedule.Catchup)
	if d.Schedule.Once && first.UnixMicro() == 0 {
		return 1 // a start on 1970-01-01 must not mean never
	}
	return micros(first)
}

// room tells whether another run of a DAG may begin.
func room(b *book.State, name string, def *schedule.DAG) bool {
	return len(b.DueOf(name)) < max(1, def.MaxActive)
}

// maxPassed bounds how many intervals one step passes over, so that it does not hold the state for long.
const maxPassed = 10_000

// firstWanted returns the first due time from end on that needs a run. The search stops at limit.
func firstWanted(times schedule.Times, end, limit int64, wanted func(end int64) bool) int64 {
	for range maxPassed {
		if end == 0 || end >= limit || wanted(end) {
			break
		}
		end = micros(times.Next(time.UnixMicro(end)))
	}
	return end
}

// due begins the run of an interval that has ended.
func (s *step) due(b *book.State, name string, d *book.DAG) {
	def, times := b.Definitions[d.Definition], s.r.timesOf(b, d.Definition)
	wanted := func(end int64) bool {
		_, ok := scheduledStart(b, name, times, end)
		return ok
	}
	if next := firstWanted(times, d.Next, math.MaxInt64, wanted); next != d.Next {
		s.do = append(s.do, book.Command{Pass: &book.Pass{DAG: name, Due: d.Next, Next: next}})
		return
	}
	end := time.UnixMicro(d.Next)
	next := times.Next(end)
	free := room(b, name, def)
	if !free && def.Schedule.Overlap != schedule.Skip {
		return // its end wakes the runner
	}
	// Of what was missed while nothing ran, only the last is made up for. Airflow does so after a long run too.
	missed := !next.IsZero() && !next.After(s.now) && (d.Next > d.Busy || def.SDK != nil) && !def.Schedule.Catchup
	if missed || !free {
		if missed {
			next = times.LastDue(s.now)
		}
		s.r.opts.Log.Info("runs that were due are left out", "dag", name, "from", book.RunOf(d.Next), "to", next, "missed", missed)
		s.do = append(s.do, book.Command{Pass: &book.Pass{DAG: name, Due: d.Next, Next: micros(next)}})
		return
	}
	start, _ := scheduledStart(b, name, times, d.Next)
	s.do = append(s.do, book.Command{Begin: &book.Begin{DAG: name, ID: book.RunOf(d.Next), Kind: book.Scheduled, Start: start, End: d.Next, Next: micros(next)}})
}

// backfill begins the next run of a backfill.
func (s *step) backfill(b *book.State, name string, d *book.DAG) {
	fill, live := *d.Backfill, 0
	for _, run := range b.LiveOf(name) {
		if run.Kind == book.Backfills {
			live++
		}
		if fill.Rerun && run.ID == book.RunOf(fill.Next) {
			return // it is replaced when it has ended
		}
	}
	if old := b.Runs[book.Key(name, book.RunOf(fill.Next))]; fill.Rerun && old != nil && old.PendingCallback() != nil {
		return
	}
	if live >= max(1, fill.AtOnce) {
		return
	}
	end, scheduled := time.UnixMicro(fill.Next), s.r.timesOf(b, d.Definition)
	times := scheduled.ForBackfill(end)
	if !fill.Rerun {
		fill.Next = firstWanted(times, fill.Next, fill.To, func(end int64) bool {
			start, _ := times.Interval(time.UnixMicro(end))
			return !b.HasRun(name, start.UnixMicro(), end)
		})
	}
	switch {
	case fill.Next == d.Backfill.Next:
		start, _ := times.Interval(end)
		s.do = append(s.do, book.Command{Begin: &book.Begin{DAG: name, ID: book.RunOf(fill.Next), Kind: book.Backfills, Start: start.UnixMicro(), End: fill.Next, Next: micros(times.Next(end))}})
	case fill.Next == 0 || fill.Next >= fill.To:
		s.do = append(s.do, book.Command{Backfill: &book.Fill{DAG: name}})
	default:
		s.do = append(s.do, book.Command{Backfill: &book.Fill{DAG: name, Fill: &fill}})
	}
}

// lookEvery is how often tables, files and the like are looked at.
const lookEvery = 2 * time.Second

// beside calls f beside the loop, unless the same is under way or was just done.
func (s *step) beside(key string, f func(context.Context)) {
	r := s.r
	s.next = min(s.next, lookEvery)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy[key] {
		return
	}
	r.busy[key] = true
	s.after = append(s.after, func() {
		r.wg.Go(func() {
			f(r.ctx)
			r.opts.Clock.AfterFunc(lookEvery-lookEvery/10, func() {
				r.mu.Lock()
				delete(r.busy, key)
				r.mu.Unlock()
			})
		})
	})
}

// news begins a run when a table, a file or another DAG has something new.
func (s *step) news(b *book.State, name string, d *book.DAG, def *schedule.DAG) {
	if !room(b, name, def) {
		return
	}
	r, w, since := s.r, *def.Schedule.After, d.Submitted
	seen := maps.Clone(d.Seen)
	if seen == nil {
		seen = map[string]int64{}
	}
	other := int64(0)
	if upstream := b.DAGs[w.DAG]; upstream != nil {
		other = upstream.Succeeded // its run may be archived
	}
	for _, run := range b.Of(w.DAG) {
		if run.Phase == book.Succeeded {
			other = max(other, run.Ended)
		}
	}
	s.beside("news/"+name, func(ctx context.Context) {
		now, parameters := map[string]int64{}, map[string]string(nil)
		isNew := w.DAG == "" || other > max(seen["dag:"+w.DAG], since)
		if w.DAG != "" {
			now["dag:"+w.DAG] = other
		}
		var err error
		if w.Table != "" {
			var version int64
			var at time.Time
			version, at, err = r.opts.Look.Table(ctx, w.Table)
			key, before := "version:"+w.Table, int64(-1)
			if v, ok := seen[key]; ok {
				before = v
			}
			isNew = isNew && version > before && micros(at) > since
			now[key] = version
			parameters = map[string]string{"version": fmt.Sprint(version), "version_before": fmt.Sprint(before)}
		}
		if w.File != "" && err == nil {
			var at FileTimes
			at, err = r.opts.Look.File(ctx, w.File)
			key, newest := "arrived:"+w.File, at.Arrived
			// Earlier releases stored only the modification time. By its arrival, their last file could be new again.
			if seen[key] == 0 && seen["file:"+w.File] != 0 {
				key, newest = "file:"+w.File, at.Modified
			}
			isNew = isNew && micros(newest) > max(seen[key], since)
			now["file:"+w.File], now["arrived:"+w.File] = micros(at.Modified), micros(at.Arrived)
		}
		if w.Topic != "" && err == nil {
			var records int64
			records, err = r.opts.Look.Topic(ctx, name, w.Topic)
			before, looked := seen["topic:"+w.Topic]
			isNew = isNew && records > before && (looked || records > 0)
			now["topic:"+w.Topic] = records
		}
		if err != nil {
			r.warnOnce("what a DAG waits for cannot be read", name, err)
			return
		}
		if !isNew {
			return
		}
		at := r.opts.Clock.Now().Truncate(time.Second).UnixMicro()
		if _, err := r.Do(book.Command{Begin: &book.Begin{DAG: name, ID: book.RunOf(at), Kind: book.Event, Start: at, End: at, Seen: now, Parameters: parameters}}); err != nil {
			r.opts.Log.Warn("a run did not begin", "dag", name, "err", err)
		}
	})
}

// wait ends a task whose condition is met.
func (s *step) wait(b *book.State, run *book.Run, def *schedule.Task, of book.Of, t *book.Task) {
	r, w := s.r, *def.Wait
	v := Values(b, run)
	began := time.UnixMicro(t.First)
	if def.Timeout > 0 {
		if end := began.Add(def.Timeout); !s.now.Before(end) {
			s.after = append(s.after, func() {
				r.end(book.End{Of: of, Phase: book.Failed, Due: r.retryAt(of), Reason: "it waited for " + def.Timeout.String()})
			})
			return
		}
		s.until(began.Add(def.Timeout))
	}
	if !w.Over(s.now, began, v.End) {
		s.until(w.Ends(began, v.End))
		return
	}
	if w.DAG != "" && !s.otherSucceeded(b, &w, v.End) {
		s.next = min(s.next, lookEvery)
		return
	}
	if w.Table == "" && w.File == "" {
		s.after = append(s.after, func() { r.end(book.End{Of: of, Phase: book.Succeeded}) })
		return
	}
	table, file := v.Expand(w.Table), v.Expand(w.File)
	s.beside("wait/"+Key(of, 0), func(ctx context.Context) {
		var err error
		if table != "" {
			var at time.Time
			if _, at, err = r.opts.Look.Table(ctx, table); err == nil && at.Before(v.Start) {
				return
			}
		}
		if file != "" && err == nil {
			var at FileTimes
			if at, err = r.opts.Look.File(ctx, file); err == nil && at.Modified.IsZero() {
				return
			}
		}
		if err != nil {
			r.warnOnce("what a task waits for cannot be read", of.Run+"/"+of.Task, err)
			return
		}
		r.end(book.End{Of: of, Phase: book.Succeeded})
	})
}

// job submits a job and ends its task when that is over.
func (s *step) job(b *book.State, run *book.Run, def *schedule.Task, of book.Of, t *book.Task) {
	r, v, mark := s.r, Values(b, run), Key(of, t.Again)
	j := *def.Job
	j.Parameters = map[string]string{}
	for k, text := range def.Job.Parameters {
		j.Parameters[k] = v.ExpandForNode(text)
	}
	if j.Name == "" {
		j.Name = strings.ReplaceAll(run.DAG+"-"+def.Name, ".", "-")
	}
	late := def.Timeout > 0 && !s.now.Before(time.UnixMicro(t.First).Add(def.Timeout))
	by := ""
	if d := b.DAGs[run.DAG]; d != nil {
		by = d.By
	}
	s.beside("job/"+mark, func(ctx context.Context) {
		fail := func(reason string) {
			r.end(book.End{Of: of, Phase: book.Failed, Due: r.retryAt(of), Reason: reason})
		}
		if late {
			r.opts.Jobs.Cancel(ctx, mark)
			fail("it ran for " + def.Timeout.String())
			return
		}
		if err := r.opts.Jobs.Submit(ctx, by, mark, j.Name, j); err != nil {
			if ctx.Err() == nil {
				fail(err.Error())
			}
			return
		}
		if over, err := r.opts.Jobs.State(ctx, mark, j.Endless); err != nil {
			fail(err.Error())
		} else if over {
			r.end(book.End{Of: of, Phase: book.Succeeded})
		}
	})
}

// tell lets people hear what is new.
func (s *step) tell(b *book.State, n book.News) {
	r := s.r
	var alerts schedule.Alerts
	if d := b.DAGs[n.DAG]; d != nil {
		alerts = b.Definitions[d.Definition].Alerts
	}
	s.beside(fmt.Sprint("tell/", n.ID), func(ctx context.Context) {
		if err := r.opts.Tell(ctx, n, alerts); err != nil {
			r.opts.Log.Warn("an alert was not taken, it is sent again", "dag", n.DAG, "run", n.Run, "err", err)
			return
		}
		if _, err := r.Do(book.Command{Told: &book.Told{ID: n.ID}}); err != nil {
			r.opts.Log.Warn("an alert may come twice", "dag", n.DAG, "err", err)
		}
	})
}

// warnOnce tells the log of what lasts once for each reason.
func (r *Runner) warnOnce(text, of string, err error) {
	r.mu.Lock()
	again := r.said[of] == err.Error()
	if len(r.said) > 1000 {
		clear(r.said)
	}
	r.said[of] = err.Error()
	r.mu.Unlock()
	if !again && r.ctx.Err() == nil {
		r.opts.Log.Warn(text, "of", of, "err", err)
	}
}
