package driver

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A static table is one version after another. Which one holds at a refresh follows from the times of
// commits alone, and what a refresh gives from the files of two versions, so that a reader which goes on
// from any place gives the same as the one that was there before.

// settles is how long after its time a commit may become visible and still count for a refresh.
const settles = 2 * time.Second

// staticHead is what stands before the row in each delta.StaticRow.
type staticHead = delta.StaticRow[struct{}]

// staticColumns returns the columns and the type of the row within a delta.StaticRow, and where it lies.
func staticColumns(elem reflect.Type) ([]rowtype.Column, reflect.Type, uintptr, error) {
	head := reflect.TypeFor[staticHead]()
	if elem.Kind() != reflect.Struct || elem.PkgPath() != head.PkgPath() || elem.NumField() != head.NumField() {
		return nil, elem, 0, fmt.Errorf("rows of %v are not those of a static table: read it with delta.Static", elem)
	}
	row := elem.Field(head.NumField() - 1)
	cols, err := rowtype.Columns(row.Type)
	return cols, row.Type, row.Offset, err
}

// staticStart returns how the first version of a static table is found.
func staticStart(o option.Set) func(context.Context, *deltalake.Table) (place, error) {
	return func(ctx context.Context, t *deltalake.Table) (p place, err error) {
		s := t.Latest()
		if o.Has("start_version") {
			s, err = t.At(ctx, o.Whole("start_version"))
		} else if o.Has("start_time") {
			s, err = t.AtTime(ctx, o.Moment("start_time"))
		}
		if err == nil {
			p = placeOf(s.Start())
			p.Static = true
		}
		return p, err
	}
}

// revise says in rows of a static table what they do, and from when.
func (f *run) revise(rows spi.Batch) {
	var from time.Time
	if !f.at.Initial {
		from = time.UnixMicro(f.at.From).UTC()
	}
	for i := range rows.Len() {
		head := (*staticHead)(unsafe.Add(rows.Base(), uintptr(i)*rows.Elem().Size()))
		head.From, head.Gone = from, f.gone
	}
}

// static gives the first version and then what changes at each refresh, from a place on.
func (r *reader) static(at place) (err error) {
	for {
		if at.Initial || at.To != 0 {
			if at, err = r.differences(at); err != nil {
				return err
			}
		}
		if r.cfg.refresh == 0 || at.Until != nil && at.Version >= *at.Until {
			return r.put(piece{share: -1, next: at, over: true})
		}
		if at, err = r.refresh(at); err != nil {
			return err
		}
	}
}

// differences gives the rows of the files that the version of a place has and the next one lacks, as gone,
// and then those that only the next one has.
func (r *reader) differences(at place) (place, error) {
	to, err := r.staticVersion(max(at.Version, at.To))
	if err != nil {
		return at, err
	}
	var was *deltalake.Snapshot
	gone, come := []*deltalake.AddFile(nil), to.Files()
	if !at.Initial {
		if was, err = r.staticVersion(at.Version); err != nil {
			return at, err
		}
		gone, come = without(was.Files(), come), without(come, was.Files())
	}
	files := append(gone, come...)
	r.mu.Lock()
	r.left = liveRows(files[min(at.File, len(files)):]...) - at.Row
	r.mu.Unlock()
	goneRows, goneErr := r.openFiles(was, gone[min(at.File, len(gone)):])
	comeRows, comeErr := r.openFiles(to, files[min(max(at.File, len(gone)), len(files)):])
	if err := cmp.Or(goneErr, comeErr); err != nil {
		return at, err
	}
	for ; at.File < len(files); at.File, at.Row = at.File+1, 0 {
		f, of, rows := files[at.File], comeRows, r.from(-1, at, 0)
		if rows.of, rows.gone = (&weight{1, f.Size}), at.File < len(gone); rows.gone {
			of = goneRows
		}
		if err := of.Next(r.ctx, rows.put); err != nil {
			return at, err
		}
	}
	at, r.recent[0] = at.then(to.Version()), to
	return at, r.put(piece{share: -1, next: at})
}

// staticVersion returns a version, which takes no request for that of the last refresh and that of the next.
func (r *reader) staticVersion(version int64) (*deltalake.Snapshot, error) {
	for _, s := range r.recent {
		if s != nil && s.Version() == version {
			return s, nil
		}
	}
	return r.table.At(r.ctx, version)
}

// without returns the files of a that b does not have with the same rows deleted.
func without(a, b []*deltalake.AddFile) (only []*deltalake.AddFile) {
	name := func(f *deltalake.AddFile) string {
		if d := f.DeletionVector; d != nil {
			return fmt.Sprint(f.Path, "\x00", d.PathOrInlineDv, "\x00", d.Cardinality) // the vector of a file only grows
		}
		return f.Path
	}
	has := make(map[string]bool, len(b))
	for _, f := range b {
		has[name(f)] = true
	}
	for _, f := range a {
		if !has[name(f)] {
			only = append(only, f)
		}
	}
	return only
}

// refresh lets time go on to the next refresh that has a newer version, and returns the place where the
// change to that begins.
func (r *reader) refresh(at place) (place, error) {
	every := r.cfg.refresh.Microseconds()
	for {
		// Commits up to this refresh are visible to the look that follows.
		settled := r.clock.Now().Add(-settles).UnixMicro() / every * every
		if settled > at.From || at.Until != nil {
			next, err := r.nextRefresh(at)
			if err != nil || next.To != 0 && (next.From <= settled || at.Until != nil) {
				if err == nil {
					err = r.mark(next, next.From)
				}
				return next, err
			}
			at.From = max(at.From, settled)
		}
		if err := r.mark(at, min(r.clock.Now().UnixMicro(), at.From+every)); err != nil {
			return at, err
		}
		if err := clock.Sleep(r.ctx, r.clock, r.cfg.every); err != nil {
			return at, err
		}
	}
}

// nextRefresh returns the place of the first refresh behind at that has a newer version, as far as the
// log tells now; at itself if there is none.
func (r *reader) nextRefresh(at place) (place, error) {
	newest, err := r.table.Refresh(r.ctx)
	if err != nil || newest.Version() <= at.Version {
		return at, err
	}
	first, err := r.table.At(r.ctx, at.Version+1)
	if err != nil {
		return at, err
	}
	every := r.cfg.refresh.Microseconds()
	at.From = (max(first.Timestamp().UnixMicro()-1, at.From)/every + 1) * every
	then, err := r.table.AtTime(r.ctx, time.UnixMicro(at.From))
	if err != nil {
		return at, err
	}
	r.recent[1] = then
	if at.To = max(then.Version(), first.Version()); at.Until != nil {
		at.To = min(at.To, *at.Until)
	}
	return at, nil
}

// mark tells that all changes before a time were given.
func (r *reader) mark(at place, micros int64) error {
	rows := r.gen.NewBatch(1)
	head := (*staticHead)(rows.Extend(1))
	head.From, head.Mark = time.UnixMicro(micros).UTC(), true
	err := r.put(piece{share: -1, rows: rows, at: at, next: at})
	r.announce(false, 0)
	return err
}
