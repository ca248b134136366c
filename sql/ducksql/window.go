package ducksql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// assignWindows repeats each row that meets some conditions for each window that it is in. It returns the columns of r as
// they are afterwards, and the bounds of the window in microseconds.
func (p *printer) assignWindows(at syntax.Node, r relation, where []string, time value, w plan.Window, partition []value) (out relation, start, end string) {
	if !isTimestamp(time.typ) {
		p.invalid(at, "windows need a timestamp, and this is a %s: cast it", time.typ)
	}
	p.must(at, w.CheckLengths())
	if r.from == "" {
		r.from = "(SELECT 1) " + p.alias()
	}
	kept := len(r.columns)
	// step adds columns of type BIGINT, and returns their texts.
	step := func(tail string, added ...string) (texts []string) {
		s := r.all()
		for _, text := range added {
			s.columns = append(s.columns, named{value: value{text: text, typ: long}})
		}
		s.tail, s.ranked = s.tail+tail, false
		r = p.subselect(at, s)
		for _, c := range r.columns[kept:] {
			texts = append(texts, c.text)
		}
		r.columns = r.columns[:kept]
		return texts
	}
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
	if closed := p.Replay.ClosedAt; closed != nil {
		x := step(fmt.Sprint(" WHERE ", end, " <= ", *closed), start, end)
		start, end = x[0], x[1]
	}
	return r, start, end
}

func timeAt(micros string, like value) value {
	return value{text: fromMicros(micros, like.typ), typ: like.typ, traits: like.traits & readsClock}
}

// windowTable prints TUMBLE, HOP, CUMULATE and SESSION in FROM.
func (p *printer) windowTable(t *syntax.TableFunc, outer *scope) relation {
	c, err := resolve.WindowTable(p.Dialect, t)
	p.must(t, err)
	s := p.scope(p.table(c.Table.Table, outer), outer)
	var partition []value
	for _, x := range c.Table.PartitionBy {
		partition = append(partition, s.comparable(x, s.value(x)))
	}
	time := s.value(c.Time)
	r, start, end := p.assignWindows(c.Time, s.relation, nil, time, c.Window, partition)
	r.columns = append(slices.Clip(r.columns), named{name: "window_start", value: timeAt(start, time)},
		named{name: "window_end", value: timeAt(end, time)}, named{name: "window_time", value: timeAt(end+" - 1000", time)})
	return r
}

func isGroupWindow(n syntax.Node) bool {
	x, ok := n.(*syntax.Call)
	if ok {
		function, _ := resolve.GroupWindow(x)
		ok = function != ""
	}
	return ok
}

// A groupWindow is the window that a SELECT writes as an expression.
type groupWindow struct {
	identity string
	bounds   value // a struct of start and end
}

// identify returns what is the same for all calls that mean one window.
func (s *scope) identify(x *syntax.Call) (resolve.WindowArguments, string) {
	c, err := resolve.GroupWindowCall(s.Dialect, x)
	s.must(x, err)
	function, _ := resolve.GroupWindow(x)
	return c, fmt.Sprint(function, c.Window, strings.ToLower(syntax.Print(c.Time, syntax.Spark)))
}

// addGroupWindow adds the window of GROUP BY, or Spark's window() of the SELECT list, to the rows that meet WHERE. It
// returns the conditions that remain.
func (s *scope) addGroupWindow(where []string) []string {
	var call *syntax.Call
	var others []syntax.Expr
	for _, x := range s.block.GroupBy {
		if it := s.keyItem(x); it != nil {
			x = it.x
		}
		if call == nil && isGroupWindow(x) {
			call = x.(*syntax.Call)
		} else {
			others = append(others, x)
		}
	}
	for _, it := range s.block.items {
		contains(it.x, func(n syntax.Node) bool {
			if x, ok := n.(*syntax.Call); ok && call == nil && nameOf(x) == "window" {
				call = x
			}
			return call != nil
		})
	}
	if call == nil {
		return where
	}
	c, identity := s.identify(call)
	var partition []value
	for _, x := range others {
		if c.Window.Gap != 0 {
			partition = append(partition, s.comparable(x, s.value(x)))
		}
	}
	time := s.value(c.Time)
	if s.isSparkBatch() && (time.typ.Kind == column.KindString || time.typ.Kind == column.KindDate) {
		time = s.cast(c.Time, time, column.Of(column.KindTimestamp))
	}
	if time.typ.Kind == column.KindStruct { // a window of windows
		time = s.lastInstant(c.Time, time, 1)
	}
	r, start, end := s.assignWindows(c.Time, s.relation, where, time, c.Window, partition)
	copy(s.columns, r.columns) // to which stars point
	bounds := value{typ: column.StructOf(column.Col("start", time.typ), column.Col("end", time.typ)), traits: time.traits & readsClock}
	bounds.text = fmt.Sprintf(`struct_pack("start" := %s, "end" := %s)`, timeAt(start, time).text, timeAt(end, time).text)
	s.from, s.ranked, s.block.window = r.from, false, &groupWindow{identity, bounds}
	if name := nameOf(call); strings.HasSuffix(name, "window") { // Spark calls the window so, whatever else has that name
		s.columns = slices.Clone(s.columns)
		for i, c := range s.columns {
			s.columns[i].qualified = c.qualified || strings.EqualFold(c.name, name)
		}
		s.columns = append(s.columns, named{name: name, value: bounds})
	}
	return nil
}

// windowProperty prints a call that stands for the window of its SELECT, or for a property of it.
func (s *scope) windowProperty(x *syntax.Call) value {
	if _, identity := s.identify(x); s.block == nil || s.block.window == nil || s.block.window.identity != identity {
		s.invalid(x, "%s must repeat the arguments of the one window in GROUP BY", x.Name)
	}
	bounds, ok := s.groups.grouped(s.block.window.bounds)
	if !ok {
		s.invalid(x, "%s is not in GROUP BY: add it there", x.Name)
	}
	switch _, property := resolve.GroupWindow(x); property {
	case "START":
		return field(bounds, 0)
	case "END":
		return field(bounds, 1)
	case "ROWTIME", "PROCTIME":
		return s.lastInstant(x, bounds, 1000)
	default:
		return bounds
	}
}

// lastInstant returns the time that lies some microseconds before the end of a window.
func (p *printer) lastInstant(at syntax.Node, window value, before int) value {
	i := column.FieldIndex(window.typ.Fields, "end")
	if i < 0 || !isTimestamp(window.typ.Fields[i].Type) {
		p.invalid(at, "a window is needed here, and this is a %s", window.typ)
	}
	end := field(window, i)
	return timeAt(fmt.Sprint(micros(end.text), " - ", before), end)
}
