package ducksql

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// assignWindows repeats each row that meets some conditions for each window that it is in, and adds the bounds.
func (s *scope) assignWindows(r relation, where []string, window *resolve.TimeWindow) relation {
	w, time, partition := window.Lengths, s.expr(window.Time), s.exprs(window.Partition)
	step := func(tail string, added ...string) []string { return s.step(window.Call, &r, tail, added...) }
	var start, end string // in microseconds
	t, present := micros(time.text), clause(" WHERE ", append(slices.Clip(where), time.text+" IS NOT NULL"), " AND ")
	size, slide := w.Size.Microseconds(), cmp.Or(w.Slide, w.Size).Microseconds()
	last := fmt.Sprintf("(%[1]s - ((%[1]s - (%[2]d)) %% %[3]d + %[3]d) %% %[3]d)", t, w.Offset.Microseconds(), slide)
	switch {
	case w.Gap != 0:
		by, gap := windowText(partition, nil), w.Gap.Microseconds()
		number := fmt.Sprintf("dense_rank() OVER (%s)", clause("ORDER BY ", texts(partition), ", "))
		x := step(present, t, number, fmt.Sprintf("CASE WHEN %s - lag(%[1]s) OVER (%s ORDER BY %[1]s) > %[3]d THEN 1 ELSE 0 END", t, by, gap))
		x = step("", x[0], x[1], fmt.Sprintf("sum(%s) OVER (PARTITION BY %s ORDER BY %s)", x[2], x[1], x[0]))
		session := fmt.Sprintf("(%s) OVER (PARTITION BY %s, %s)", x[0], x[1], x[2])
		x = step("", "min"+session, fmt.Sprint("max", session, " + ", gap))
		start, end = x[0], x[1]
	case w.Zone != "":
		bounds := s.localBounds(w, value{text: t, typ: long})
		x := step(present, bounds[0], bounds[1])
		start, end = x[0], x[1]
	case w.Step != 0:
		by := w.Step.Microseconds()
		x := step(present, last, fmt.Sprintf("unnest(range(%[1]s + (%[2]s - %[1]s) // %[3]d * %[3]d + %[3]d, %[1]s + %[4]d + 1, %[3]d))", last, t, by, size))
		start, end = x[0], x[1]
	case w.Tumbles():
		start = step(present, last)[0]
		end = fmt.Sprint("(", start, " + ", size, ")")
	default:
		start = step(present, fmt.Sprintf("unnest(range(%s, %s - %d, -%d))", last, t, size, slide))[0]
		end = fmt.Sprint("(", start, " + ", size, ")")
	}
	if closed := s.Replay.ClosedAt; closed != nil {
		x := step(fmt.Sprint(" WHERE ", end, " <= ", *closed), start, end)
		start, end = x[0], x[1]
	}
	s.add(&r, window.Start.ID, timeAt(start, time))
	s.add(&r, window.End.ID, timeAt(end, time))
	return r
}

// localBounds returns the starts and the ends of the windows of a time, for windows that have a zone.
func (p *printer) localBounds(w plan.Window, at value) (bounds [2]string) {
	cutter, result := w.Cutter(), column.ListOf(long)
	if w.Tumbles() {
		result = long
	}
	for side := range bounds {
		meaning := fmt.Sprint("bound ", side, " ", w.Signature())
		bounds[side] = p.call(meaning, result, []value{at}, func(b *column.Batch) (*column.Vector, error) {
			lists := column.NewVector(column.ListOf(long))
			for _, t := range b.Columns[0].Longs[:b.Len] {
				for start, end := range cutter.Covering(t) {
					lists.Children[0].AppendLong([...]int64{start, end}[side])
				}
				lists.AppendElements()
			}
			if w.Tumbles() {
				return lists.Children[0], nil
			}
			return lists, nil
		}).text
		if !w.Tumbles() {
			bounds[side] = "unnest(" + bounds[side] + ")"
		}
	}
	return bounds
}

func timeAt(micros string, like value) value {
	return value{text: fromMicros(micros, like.typ), typ: like.typ, traits: like.traits & readsClock}
}
