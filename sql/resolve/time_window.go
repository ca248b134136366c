package resolve

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The last instant of a window lies so many seconds before its end.
const flinkInstant, sparkInstant = "0.001", "0.000001"

// minusSeconds returns the syntax of an earlier time.
func minusSeconds(x syntax.Expr, seconds string) syntax.Expr {
	return infix(x, "-", &syntax.Interval{Span: x.Pos(), Value: stringOf(x, seconds), Unit: "SECOND"})
}

func (r *resolver) newTimeWindow(x *syntax.Call, time *Expr, lengths plan.Window) *TimeWindow {
	if !isTimestamp(time.Type) && r.Partial == nil {
		invalid(time.Syntax, "windows need a timestamp, and this is a %s: cast it", time.Type)
	}
	check(time.Syntax, lengths.CheckLengths())
	if nameOf(x) == "window" && slices.ContainsFunc(x.Args, func(a syntax.Expr) bool { return is[*syntax.Interval](a) }) {
		r.Scope.WarnOfSpark("the lengths of window() must be strings, such as '5 minutes'")
	}
	if time.Type.Kind == column.KindTimestamp && lengths.Gap == 0 && !r.Scope.InUTC() {
		switch daily := lengths.Size.Microseconds()%column.MicrosPerDay == 0; {
		case nameOf(x) != "window":
			lengths = lengths.In(r.Scope.Location())
		case daily && r.Note != nil:
			r.Note(x, "as in Spark, window() counts days in UTC and not in "+r.Scope.Zone+
				": for local days use TUMBLE or HOP, or group by to_date(..)")
		}
	}
	bound := func(name string) *Column {
		return r.newColumn(Column{Name: name, Type: time.Type, Nullable: true, From: time.Reads})
	}
	return &TimeWindow{Call: x, Time: time, Lengths: lengths, Start: bound("window_start"), End: bound("window_end")}
}

// withParameters returns a window function with values in place of the parameters among its lengths.
func (r *resolver) withParameters(x *syntax.Call) *syntax.Call {
	return syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.TableArg:
			return n
		case *syntax.Param:
			return r.parameter(n)
		}
		return nil
	})
}

// windowTable resolves TUMBLE, HOP, CUMULATE and SESSION in FROM.
func (r *resolver) windowTable(t *syntax.TableFunc, outer *scope) source {
	function := *t
	function.Call = r.withParameters(t.Call)
	args, err := readWindowTable(r.Scope.Dialect, &function)
	check(t, err)
	rows := r.table(args.Table.Table, outer)
	s := r.scope(rows.names, outer)
	w := r.newTimeWindow(t.Call, s.value(args.Time), args.Window)
	for _, x := range args.Table.PartitionBy {
		w.Partition = append(w.Partition, s.key(x))
	}
	last := r.compute("window_time", s.value(minusSeconds(w.End.pin(t.Call), flinkInstant)))
	return source{&Windowed{rows.Relation, w, last}, slices.Concat(rows.names, namesOf([]*Column{w.Start, w.End, last}))}
}

// A groupWindow is the window that a SELECT writes as an expression: Flink's older GROUP BY TUMBLE(..), HOP(..) and
// SESSION(..), or Spark's window(..) and session_window(..).
type groupWindow struct {
	*TimeWindow
	identity string // the same for all calls that mean this window
	before   scope  // in which its time is resolved
}

func isGroupWindow(n syntax.Node) bool {
	x, ok := n.(*syntax.Call)
	if ok {
		function, _ := groupWindowOf(x)
		ok = function != ""
	}
	return ok
}

// makesWindow reports whether an expression is a window, and not one of its properties.
func makesWindow(x syntax.Expr) bool {
	if !isGroupWindow(x) {
		return false
	}
	_, property := groupWindowOf(x.(*syntax.Call))
	return property == "" || property == "STRUCT"
}

// findGroupWindow resolves the window in GROUP BY, or else Spark's window() in a later clause. It returns the other
// elements of GROUP BY.
func (s *scope) findGroupWindow(elements []groupElement, later []syntax.Node) (others []groupElement) {
	var call *syntax.Call
	for _, e := range elements {
		switch {
		case !makesWindow(e.x):
			others, later = append(others, e), append(slices.Clip(later), e.x)
		case call != nil:
			unsupported(e.x, "GROUP BY can have only one window: group by the other in an outer query")
		default:
			call = e.x.(*syntax.Call)
		}
	}
	if uses := search(isGroupWindow, later...); call == nil && uses != nil {
		call = uses[0].(*syntax.Call)
		function, _ := groupWindowOf(call)
		byBound := slices.ContainsFunc(others, func(e groupElement) bool { return isGroupWindow(e.x) })
		if function != "WINDOW" && (!byBound || strings.HasPrefix(function, "SESSION")) {
			invalid(call, "%s needs its window as an item of GROUP BY", call.Name)
		}
	}
	if call != nil {
		time, lengths, identity := s.windowCall(call)
		s.block.TimeWindow = s.newTimeWindow(call, time, lengths)
		s.timeWindow = &groupWindow{s.block.TimeWindow, identity, *s}
	}
	return others
}

// windowCall resolves the arguments of a call for which isGroupWindow holds.
func (s *scope) windowCall(x *syntax.Call) (time *Expr, lengths plan.Window, identity string) {
	args, err := readGroupWindow(s.Scope.Dialect, s.withParameters(x))
	check(x, err)
	time = s.value(args.Time)
	switch time.Type.Kind {
	case column.KindString, column.KindDate:
		time = s.cast(time, column.Of(column.KindTimestamp))
	case column.KindStruct: // a window of windows
		time = s.bind(args.Time, s.windowTime(args.Time))
	}
	function, _ := groupWindowOf(x)
	return time, args.Window, fmt.Sprint(function, args.Window, s.identity(args.Time))
}

// addWindow adds the bounds of a window to every grouping set. Sessions form within the other keys.
func (g *groups) addWindow(w *TimeWindow) {
	if w.Lengths.Gap != 0 {
		if len(g.Sets) > 1 {
			unsupported(w.Call,
				"sessions in GROUP BY cannot have grouping sets: use the table function SESSION with PARTITION BY")
		}
		for _, key := range g.Keys {
			value := key.Def.(*Key).Value
			if slices.Contains(value.Reads, w.Start) || slices.Contains(value.Reads, w.End) {
				invalid(value.Syntax, "sessions form within the other keys, which cannot read the session: remove this key")
			}
			w.Partition = append(w.Partition, value)
		}
	}
	g.ByWindow = true
	for _, c := range []*Column{w.Start, w.End} {
		key := g.appendKey(g.below.read(w.Call, c), groupKey{text: pathOf(c, nil)})
		for i, set := range g.Sets {
			g.Sets[i] = append(slices.Clip(set), key)
		}
	}
}

// windowProperty returns the pinned syntax for a call that stands for the window of its SELECT, or for a part of it.
func (s *scope) windowProperty(x *syntax.Call) syntax.Expr {
	w := s.timeWindow
	if w == nil {
		invalid(x, "%s is not allowed here: make it an item of GROUP BY, or use the table function in FROM", x.Name)
	}
	if _, _, identity := w.before.windowCall(x); identity != w.identity {
		invalid(x, "%s must repeat the arguments of the one window of this SELECT, %s", x.Name, textOf(w.Call))
	}
	switch _, property := groupWindowOf(x); property {
	case "START", "END":
		return s.windowBound(x, strings.ToLower(property))
	case "ROWTIME":
		return minusSeconds(s.windowBound(x, "end"), flinkInstant)
	case "PROCTIME":
		return callOf(x, "proctime")
	}
	return s.windowBound(x, "")
}

// namesWindow reports whether a name starts with that of the scope's window. Spark calls the window by the name of its
// function, whatever else has that name.
func (s *scope) namesWindow(x *syntax.Column) bool {
	name := strings.ToLower(x.Name[0].Name)
	return s.timeWindow != nil && name == nameOf(s.timeWindow.Call) && strings.HasSuffix(name, "window") &&
		s.pinned(x) == nil
}

func (s *scope) windowField(x *syntax.Column) syntax.Expr {
	return s.windowBound(x, strings.ToLower(x.Name[1:].String()))
}

// windowBound returns the pinned syntax for the "start" or the "end" of the window, or without a field for both.
func (s *scope) windowBound(at syntax.Node, field string) syntax.Expr {
	if field == "" {
		start, end := s.windowBound(at, "start"), s.windowBound(at, "end")
		return callOf(at, "named_struct", stringOf(at, "start"), start, stringOf(at, "end"), end)
	}
	c := map[string]*Column{"start": s.timeWindow.Start, "end": s.timeWindow.End}[field]
	if c == nil {
		fail(at, expr.UnknownColumn, "a window has only the fields start and end")
	}
	if x := s.afterGrouping(at, named{Column: c, name: c.Name}, nil); x != nil {
		return x
	}
	_, whole := s.groups.below.keyText(s.timeWindow.Call)
	i := s.groups.withText(whole) // within ROLLUP, the key is the struct
	if i < 0 {
		invalid(at, "the bounds of this window are not known here: group by the window")
	}
	return s.groups.Keys[i].pin(at, syntax.NewName(field)...)
}

// windowTime returns the pinned syntax for the last microsecond of one of Spark's windows.
func (s *scope) windowTime(window syntax.Expr) syntax.Expr {
	pinned := s.pinNames(window)
	t := s.bind(window, pinned).Type
	if i := column.FieldIndex(t.Fields, "end"); i < 0 || !isTimestamp(t.Fields[i].Type) {
		invalid(window, "a window is needed here, and this is a %s", t)
	}
	var end syntax.Expr = &syntax.Field{Span: window.Pos(), X: pinned, Name: syntax.Ident{Name: "end", Quoted: true}}
	if name, ok := window.(*syntax.Column); ok && s.namesWindow(name) || isGroupWindow(window) {
		end = s.windowBound(window, "end")
		if s.groups != nil {
			s.Scope.WarnOfSpark("window_time must be in a query above the one that groups by the window")
		}
	}
	return minusSeconds(end, sparkInstant)
}
