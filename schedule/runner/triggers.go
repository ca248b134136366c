package runner

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// assets starts a run when the queued events of a DAG meet its condition, and watches the tables among its assets.
func (s *step) assets(b *book.State, name string, d *book.DAG, def *schedule.DAG) {
	if !d.Paused && def.Schedule.Assets.Met(d.Events) && room(b, name, def) {
		at := s.now.UnixMicro()
		s.do = append(s.do, book.Command{Begin: &book.Begin{DAG: name, Kind: book.Event, Start: at, End: at, Assets: true}})
	}
	for _, leaf := range def.Schedule.Assets.Leaves() {
		if leaf.Asset != nil {
			s.watchTable(b, name, *leaf.Asset)
		}
	}
}

// watchTable emits an event if an asset is a table with a new commit. Those before a DAG's first submission do not count.
func (s *step) watchTable(b *book.State, dag string, asset schedule.Asset) {
	table, ok := asset.Table()
	if !ok {
		return
	}
	r, since := s.r, b.DAGs[dag].Instance
	seen, known := b.TableVersions[asset.URI]
	s.beside("asset/"+dag+"/"+asset.URI, func(ctx context.Context) {
		version, at, err := r.opts.Look.Table(ctx, table)
		if err == nil && micros(at) > since && (!known || version != seen) {
			event := schedule.AssetEvent{Asset: asset, MapIndex: -1, Extra: fmt.Appendf(nil, `{"version":%d}`, version)}
			_, err = r.Do(book.Command{Emit: &book.Emit{Event: event, Version: &version, Previous: seen}})
		}
		if err != nil {
			r.warnOnce("the table of an asset cannot be watched", asset.URI, err)
		}
	})
}

// continuous starts a run when no other is active, and at most one per second. Its interval follows the previous one.
func (s *step) continuous(b *book.State, name string, d *book.DAG, def *schedule.DAG) {
	zone := s.r.timesOf(b, d.Definition).Zone
	if zone == nil || !room(b, name, def) {
		return
	}
	end := s.now.Truncate(time.Second)
	if last, err := dagdef.Instant(def.Schedule.End, zone); err == nil && end.After(last) {
		return
	}
	start, bounded := end.Add(-time.Second), false
	if first, err := dagdef.Instant(def.Schedule.Start, zone); err == nil {
		start, bounded = first, true
	}
	if reached, ok := d.Ran.Reached(math.MaxInt64); ok && (!bounded || reached > start.UnixMicro()) {
		start = time.UnixMicro(reached)
	}
	if !end.After(start) {
		s.until(start.Add(time.Second))
		return
	}
	id := book.RunOf(end.UnixMicro())
	if b.Runs[book.Key(name, id)] != nil {
		s.until(end.Add(time.Second))
		return
	}
	s.do = append(s.do, book.Command{Begin: &book.Begin{DAG: name, ID: id, Kind: book.Scheduled, Start: start.UnixMicro(), End: end.UnixMicro(), Continuous: true}})
}

// deadlines does what the passing of time means for a run: it may start, is late, or has timed out.
func (s *step) deadlines(run *book.Run, def *schedule.DAG) {
	at := func(micros int64, after time.Duration, c book.Command) {
		if due := time.UnixMicro(micros).Add(after); s.now.Before(due) {
			s.until(due)
		} else {
			s.do = append(s.do, c)
		}
	}
	if run.NotBefore != 0 {
		at(run.NotBefore, 0, book.Command{Release: &book.Release{Run: run.Key()}})
	}
	if def.Alerts.LateBy > 0 && !run.Late && run.Kind == book.Scheduled { // whoever starts other runs knows of them
		at(run.End, def.Alerts.LateBy, book.Command{Late: &book.Late{Run: run.Key()}})
	}
	if def.Timeout > 0 && run.Admitted != 0 {
		at(run.Admitted, def.Timeout, book.Command{TimeOut: &book.TimeOut{Run: run.Key(), Admitted: run.Admitted}})
	}
}
