package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

func functionName(x *syntax.Call) string { return strings.ToUpper(x.Name.String()) }

// windowTable binds the table functions TUMBLE, HOP, CUMULATE and SESSION.
func (b *binder) windowTable(t *syntax.TableFunc, outer *block) *relation {
	x := t.Call
	c, err := resolve.WindowTable(b.dialect, t)
	b.check(t, err)
	data, w := c.Table, c.Window
	s := &block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer, relation: *b.tableRef(data.Table, outer)}
	w.Time = s.fieldsOf(c.Time)[0]
	w = s.addWindows(c.Time, w, s.fieldsOf(data.PartitionBy...))
	last := b.extend(x, &s.relation, b.scalar(before(fieldRef(x, w.End), "0.001"), s.node.Schema))[0]
	added := []namedColumn{{name: "window_start", field: w.Start}, {name: "window_end", field: w.End}, {name: "window_time", field: last}}
	return b.aliased(t, &relation{s.node, slices.Concat(s.columns, added)}, t.Alias)
}

// before returns the syntax of a time minus some seconds.
func before(x syntax.Expr, seconds string) syntax.Expr {
	amount := &syntax.Literal{Span: x.Pos(), Kind: syntax.String, Value: seconds}
	return &syntax.Binary{Span: x.Pos(), Op: "-", Left: x, Right: &syntax.Interval{Span: x.Pos(), Value: amount, Unit: "SECOND"}}
}

// addWindows adds the start and the end of windows to the block's node, and returns the windows with their names.
func (s *block) addWindows(at syntax.Node, w plan.Window, partition []string) plan.Window {
	w.Start, w.End = plan.NewName("window_start", s.node.Names()), plan.NewName("window_end", s.node.Names())
	op := plan.Windows{Window: w}
	if w.Gap != 0 {
		op.Partition = unique(partition)
	}
	s.node = s.add(at, op, s.node)
	return w
}

// A groupWindow is a window that a SELECT writes as an expression: Flink's older GROUP BY TUMBLE(..), HOP(..) and
// SESSION(..), or Spark's window(..) and session_window(..).
type groupWindow struct {
	call   *syntax.Call
	window plan.Window
	time   string // the text of the bound time expression

	// values are the calls that stand for the window or for a property of it, such as TUMBLE_START(..).
	values map[*syntax.Call]string
}

func isWindowCall(x *syntax.Call) bool {
	function, _ := resolve.GroupWindow(x)
	return function != ""
}

// parseWindow returns the time and the lengths of a window call.
func (s *block) parseWindow(x *syntax.Call) (*expr.Expr, plan.Window) {
	c, err := resolve.GroupWindowCall(s.dialect, x)
	s.check(x, err)
	at := s.expr(c.Time)
	if s.typeOf(x, at, s.node.Schema).Kind == column.KindStruct { // a window of windows
		at = s.expr(windowTime(c.Time))
	}
	return at, c.Window
}

// windowTime returns the syntax of the last microsecond of one of Spark's windows.
func windowTime(x syntax.Expr) syntax.Expr {
	end := syntax.Ident{Span: x.Pos(), Name: "end", Quoted: true}
	if name, ok := x.(*syntax.Column); ok {
		return before(&syntax.Column{Span: name.Span, Name: append(slices.Clip(name.Name), end)}, "0.000001")
	}
	return before(&syntax.Field{Span: x.Pos(), X: x, Name: end}, "0.000001")
}

// windowIn returns the window call that an item of GROUP BY is or names, or nil.
func (s *block) windowIn(x syntax.Expr) *syntax.Call {
	it := s.itemAt(x)
	if name, ok := x.(*syntax.Column); ok {
		if _, _, found := s.lookup(name); !found {
			it = s.aliasOf(name)
		}
	}
	if it != nil {
		x = it.x
	}
	if call, ok := x.(*syntax.Call); ok && isWindowCall(call) {
		if _, property := resolve.GroupWindow(call); property == "" || property == "STRUCT" {
			return call
		}
	}
	return nil
}

// findGroupWindow notes the group window of a block. It adds fixed windows at once; sessions need the keys first.
func (s *block) findGroupWindow() {
	var call *syntax.Call
	for _, x := range s.GroupBy {
		if found := s.windowIn(x); found != nil && call != nil {
			s.refuse(x, "GROUP BY can have only one window: group by the other in an outer query")
		} else if found != nil {
			call = found
		}
	}
	uses, grouped := calls(s.later(), isWindowCall), call != nil
	if !grouped && uses == nil {
		return
	}
	if !grouped {
		if call = uses[0]; functionName(call) != "WINDOW" {
			s.fail(call, Invalid, "%s needs its window as an item of GROUP BY", call.Name)
		}
	}
	at, w := s.parseWindow(call)
	g := &groupWindow{call: call, window: w, time: at.Format(), values: map[*syntax.Call]string{}}
	for _, x := range uses {
		function, property := resolve.GroupWindow(x)
		own, _ := resolve.GroupWindow(call)
		if other, lengths := s.parseWindow(x); function != own || other.Format() != g.time || lengths != w || property == "" {
			s.fail(x, Invalid, "%s must repeat the arguments of the one window of this SELECT, %s", x.Name, syntax.Print(call, syntax.Spark))
		}
		g.values[x] = property
	}
	for i, it := range s.items {
		if x, ok := it.x.(*syntax.Call); ok && !it.aliased && g.values[x] == "STRUCT" {
			s.items[i].name = strings.ToLower(x.Name.String())
		}
	}
	g.window.Time, s.groupWindow = s.extend(call, &s.relation, at)[0], g
	if w.Gap == 0 {
		g.window = s.addWindows(call, g.window, nil)
	}
}

// groupItems returns the items of GROUP BY other than the window.
func (s *block) groupItems() []syntax.Expr {
	return slices.DeleteFunc(slices.Clone(s.GroupBy), func(x syntax.Expr) bool { return s.windowIn(x) != nil })
}

// groupByWindow adds the start and the end of the window in GROUP BY to every grouping set. Sessions form within the
// other keys.
func (s *block) groupByWindow(g *groups) {
	gw := s.groupWindow
	if len(s.groupItems()) == len(s.GroupBy) {
		return
	}
	if gw.window.Gap != 0 {
		if len(g.sets) > 1 {
			s.refuse(gw.call, "sessions in GROUP BY cannot have grouping sets: use the table function SESSION with PARTITION BY")
		}
		partition := slices.Clone(s.carried)
		for _, k := range g.keys {
			partition = append(partition, k.input)
		}
		gw.window = s.addWindows(gw.call, gw.window, partition)
	}
	for _, field := range []string{gw.window.Start, gw.window.End} {
		x := fieldRef(gw.call, field)
		s.starred[x] = namedColumn{name: field, field: field}
		key := s.key(g, x)
		for i := range g.sets {
			g.sets[i] = append(slices.Clip(g.sets[i]), key)
		}
	}
}

// windowValue returns what stands for a part of an expression that is about a window or the watermark, or nil.
func (s *block) windowValue(n syntax.Node) syntax.Expr {
	g := s.groupWindow
	switch x := n.(type) {
	case *syntax.Call:
		switch {
		case functionName(x) == "WINDOW_TIME" && len(x.Args) == 1:
			if call, ok := x.Args[0].(*syntax.Call); ok && g != nil && g.values[call] == "STRUCT" {
				return before(s.windowProperty(x, "END"), "0.000001")
			}
			return s.resolve(windowTime(x.Args[0]))
		case functionName(x) == "CURRENT_WATERMARK" && len(x.Args) == 1:
			op := plan.CurrentWatermark{Of: s.fieldsOf(x.Args[0])[0]}
			op.Name = plan.NewName("watermark of "+op.Of, nil)
			if s.node.Schema.Index(op.Name) < 0 { // all calls for a row agree
				s.node = s.add(x, op, s.node)
			}
			return fieldRef(x, op.Name)
		case g != nil && g.values[x] != "":
			return s.windowProperty(x, g.values[x])
		case isWindowCall(x):
			s.fail(x, Invalid, "%s is not allowed here: make it an item of GROUP BY, or use the table function in FROM", x.Name)
		}
	case *syntax.Column: // Spark calls the window by the name of its function
		if g == nil || !strings.EqualFold(x.Name[0].Name, g.call.Name.String()) || !strings.HasSuffix(functionName(g.call), "WINDOW") || g.window.End == "" {
			return nil
		}
		switch property := strings.ToUpper(x.Name[1:].String()); property {
		case "":
			return s.windowProperty(x, "STRUCT")
		case "START", "END":
			return s.windowProperty(x, property)
		}
		s.fail(x, expr.UnknownColumn, "a window has only the fields start and end")
	}
	return nil
}

func (s *block) windowProperty(at syntax.Node, property string) syntax.Expr {
	w := s.groupWindow.window
	if s.node.Schema.Index(w.End) < 0 {
		s.fail(at, Invalid, "the bounds of this window are not known here: group by the window, and use them outside aggregate functions")
	}
	start, end := fieldRef(at, w.Start), fieldRef(at, w.End)
	switch property {
	case "START":
		return start
	case "END":
		return end
	case "ROWTIME":
		return before(end, "0.001")
	case "PROCTIME":
		return &syntax.Call{Span: at.Pos(), Name: syntax.NewName("proctime")}
	default:
		name := func(text string) syntax.Expr {
			return &syntax.Literal{Span: at.Pos(), Kind: syntax.String, Value: text}
		}
		return &syntax.Call{Span: at.Pos(), Name: syntax.NewName("named_struct"), Args: []syntax.Expr{name("start"), start, name("end"), end}}
	}
}
