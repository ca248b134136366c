package kernel

import (
	"cmp"
	"fmt"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// lookedRows is how many entries, timers or stored rows one call of Advance looks
// at, emitted or not.
const lookedRows = 4096

// Advance implements spi.Runner.
func (x *windows) Advance(wm int64, budget int) (done bool, err error) {
	defer x.flush()
	// Also when the next pane is not done: a freeze must not meet one that is over.
	defer x.drop(wm)
	if x.telling && x.firing.end <= wm { // time has gone on since
		x.told()
	}
	for _, p := range x.panes {
		if p.end > wm {
			break
		}
		if p.fired {
			continue
		}
		x.firing = p
		done, err := x.fire(p, &budget)
		if err != nil || !done {
			return false, err
		}
		x.firing = nil
		p.fired, p.cursor, p.page, p.from = true, 0, 0, nil
	}
	if x.spec.Early > 0 {
		return x.tell(wm, &budget)
	}
	return true, nil
}

// fire emits what p holds, from where it stopped.
func (x *windows) fire(p *pane, budget *int) (done bool, err error) {
	p.reap()
	limit, telling := x.room(), x.telling
	keeps := telling || x.spec.Late > 0
	for looked := 0; p.cursor < p.n; looked++ {
		if looked == lookedRows {
			return false, nil
		}
		if x.out.len() >= limit {
			if limit = x.room(); x.out.len() >= limit {
				return false, nil
			}
		}
		if *budget <= 0 {
			return false, nil
		}
		p.cursor++
		e := p.at(p.cursor)
		h := (*head)(e)
		if h.flags&flagUsed == 0 || h.flags&flagAbsent != 0 || h.name == fired || telling && h.name == told || !p.groups.owns(h.hash) {
			continue
		}
		*budget--
		x.emit(p, p.keyAt(p.cursor), telling, p.stateOf(e))
		if keeps {
			p.touch(e, p.cursor)
			h.name = x.emitted()
		}
	}
	if x.telling && !p.away {
		return true, nil
	}
	return x.fireStored(p, budget)
}

// due reports whether an entry with this mark has a result to emit.
func (x *windows) due(mark uint16) bool {
	return mark != fired && !(x.telling && mark == told)
}

// emitted is the mark of an entry whose result was emitted.
func (x *windows) emitted() uint16 {
	if x.telling {
		return told
	}
	return fired
}

// fireStored emits the stored rows of p that are not cached, group by group. They
// are few: what was spilled and evicted, or not read since a restore.
func (x *windows) fireStored(p *pane, budget *int) (done bool, err error) {
	for p.page < len(p.stored) {
		if p.groups.complete[p.page] || !p.stored[p.page] {
			p.page++
			continue
		}
		if x.room() <= x.out.len() || *budget <= 0 {
			return false, nil
		}
		if err := x.fireGroup(p, budget); err != nil {
			return false, err
		}
	}
	return true, nil
}

// fireGroup emits stored rows of group p.page from p.from on, as far as there is
// room. Those of a pane that is kept for late rows come into the cache.
func (x *windows) fireGroup(p *pane, budget *int) error {
	const before = 16 // group, state, pane, hash
	from, to := p.from, after(x.prefix(p, p.page))
	if from == nil {
		from = x.prefix(p, p.page)
	}
	room := min(x.room()-x.out.len(), *budget, pageRows)
	n, looked := 0, 0
	k := x.lay.key.new()
	for row, value := range x.host.Scan(from, to) {
		if n == room || looked == lookedRows {
			p.from = append([]byte(nil), row...)
			return nil
		}
		looked++
		rk, _ := dataflow.ParseRowKey(row, true)
		if !decodeKey(row[before:], k, x.lay.key.steps) {
			return fmt.Errorf("stream: pane row %x has a key that is not a %v", row, x.lay.key.typ)
		}
		if p.find(rk.Hash, k) != 0 {
			continue // emitted already, or dead
		}
		sent, err := x.fireRow(p, rk.Hash, k, value)
		if err != nil {
			return err
		}
		if sent {
			n++
			*budget--
		}
	}
	p.page, p.from = p.page+1, nil
	return x.host.ScanErr()
}

// fireRow emits a stored row unless that was done before.
func (x *windows) fireRow(p *pane, h uint32, k unsafe.Pointer, row []byte) (sent bool, err error) {
	mark, body, err := cutMark(row)
	if err != nil || !x.due(mark) && (x.telling || x.spec.Late == 0) {
		return false, err
	}
	if x.spec.Late > 0 || x.telling {
		id := p.add(h, k)
		e := p.at(id)
		if err := p.load(e, row); err != nil || !x.due(mark) {
			return false, err
		}
		x.emit(p, k, x.telling, p.stateOf(e))
		p.touch(e, id)
		(*head)(e).name = x.emitted()
		return true, nil
	}
	x.lay.zero(x.acc)
	if err := p.lay.codec.Decode(body, x.acc, &p.strs); err != nil {
		return false, err
	}
	x.emit(p, k, false, x.acc)
	return true, nil
}

// drop drops the panes that have fired and take no more rows.
func (x *windows) drop(wm int64) {
	n := 0
	for n < len(x.panes) && x.panes[n].fired && x.spec.plusLate(x.panes[n].end) <= wm {
		n++
	}
	x.forget(n)
}

// forget drops the first n panes.
func (x *windows) forget(n int) {
	for _, p := range x.panes[:n] {
		if x.recent == p {
			x.recent = nil
		}
		if slices.Contains(p.stored, true) || slices.Contains(x.frozen, p) {
			x.dying = append(x.dying, p)
		}
	}
	x.panes = slices.Delete(x.panes, 0, n)
}

// Freeze implements spi.Runner.
func (x *windows) Freeze() (spi.Frozen, error) {
	f := &frozenRows{done: x.thaw}
	for _, p := range x.panes {
		p.over = p.gone
		if p == x.firing && x.spec.Late == 0 && !x.telling {
			// What was emitted must not be emitted again after a restore from here.
			p.over = p.cursor
			f.drops = append(f.drops, x.spansEmitted(p)...)
		}
		if r := p.table.freezeOver(true, p.gone, p.over); r != nil {
			f.runs = append(f.runs, r)
			x.frozen = append(x.frozen, p)
		}
	}
	f.drops = append(f.drops, x.spansDying()...)
	x.buried, x.dying = x.dying, nil
	if len(f.runs) == 0 && len(f.drops) == 0 {
		x.buried = nil
		return nil, nil
	}
	return f, nil
}

// spansDying returns the ranges of what the store has of the dying panes. Each range costs the store, so those
// of a group that lie before all living panes are one.
func (x *windows) spansDying() (spans []spi.Span) {
	var old []*pane
	for _, p := range x.dying {
		if len(x.panes) == 0 || p.table.pane < x.panes[0].table.pane {
			old = append(old, p)
		} else {
			spans = append(spans, x.spansUpTo(p, len(p.stored))...)
		}
	}
	slices.SortFunc(old, func(p, q *pane) int { return cmp.Compare(p.table.pane, q.table.pane) })
	for i := range x.owned.Len() {
		var first, last *pane
		for _, p := range old {
			if p.stored[i] {
				first, last = cmp.Or(first, p), p
			}
		}
		if first != nil {
			spans = append(spans, spi.Span{From: x.prefix(first, i), To: after(x.prefix(last, i))})
		}
	}
	return spans
}

// spansEmitted returns the ranges that were emitted out of the store.
func (x *windows) spansEmitted(p *pane) []spi.Span {
	spans := x.spansUpTo(p, p.page)
	if p.from != nil {
		spans = append(spans, spi.Span{From: x.prefix(p, p.page), To: p.from})
	}
	return spans
}

// spansUpTo returns the ranges of what the store has of the first n groups of p.
func (x *windows) spansUpTo(p *pane, n int) (spans []spi.Span) {
	for i, s := range p.stored[:n] {
		if s {
			from := x.prefix(p, i)
			spans = append(spans, spi.Span{From: from, To: after(from)})
		}
	}
	return spans
}

// prefix returns what the rows of the i-th owned group of a pane begin with.
func (x *windows) prefix(p *pane, i int) []byte {
	return dataflow.AppendPane(dataflow.AppendRowPrefix(nil, x.owned.From+i, x.id), p.table.pane)
}

func (x *windows) thaw(err error) {
	if err != nil {
		x.dying = append(x.buried, x.dying...)
	}
	x.buried = nil
	for _, p := range x.frozen {
		if err == nil {
			p.gone = p.over
			for _, g := range p.table.frozen.groups {
				p.stored[int(g)-x.owned.From] = true
			}
		}
		p.table.thaw(err)
	}
	x.frozen = nil
}
