package streaming

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/rel"
	"github.com/weirstream/weir/sql/syntax"
)

// windowLengths has the parameters of Flink's window functions that follow the time column. OFFSET is optional.
var windowLengths = map[string][]string{
	"TUMBLE":   {"SIZE", "OFFSET"},
	"HOP":      {"SLIDE", "SIZE", "OFFSET"},
	"CUMULATE": {"STEP", "SIZE", "OFFSET"},
	"SESSION":  {"GAP"},
}

func functionName(x *syntax.Call) string { return strings.ToUpper(x.Name.String()) }

// windowTable binds the table functions TUMBLE, HOP, CUMULATE and SESSION.
func (b *binder) windowTable(t *syntax.TableFunc, outer *block) *relation {
	x := t.Call
	lengths := windowLengths[functionName(x)]
	args := b.arguments(x, append([]string{"DATA", "TIMECOL"}, lengths...))
	data, isTable := args[0].(*syntax.TableArg)
	if !isTable {
		b.fail(args[0], expr.WrongArguments, "the first argument of %s is a table: write TABLE before its name", x.Name)
	}
	descriptor, isCall := args[1].(*syntax.Call)
	if !isCall || functionName(descriptor) != "DESCRIPTOR" || len(descriptor.Args) != 1 {
		b.fail(args[1], expr.WrongArguments, "the second argument of %s names one time column: write DESCRIPTOR(column)", x.Name)
	}
	w := b.window(lengths, args[2:])
	if data.OrderBy != nil || data.PartitionBy != nil && w.Gap == 0 || t.Ordinality {
		b.fail(t, expr.WrongArguments, "window functions take no ORDER BY or WITH ORDINALITY, and only SESSION takes PARTITION BY")
	}
	s := &block{binder: b, Select: &syntax.Select{Span: x.Span}, outer: outer, relation: *b.tableRef(data.Table, outer)}
	w.Time = s.fieldsOf(descriptor.Args[0])[0]
	w = s.addWindows(descriptor.Args[0], w, s.fieldsOf(data.PartitionBy...))
	last := b.extend(x, &s.relation, b.scalar(before(fieldRef(x, w.End), "0.001"), s.node.Schema))[0]
	added := []namedColumn{{name: "window_start", field: w.Start}, {name: "window_end", field: w.End}, {name: "window_time", field: last}}
	return b.aliased(t, &relation{s.node, slices.Concat(s.columns, added)}, t.Alias)
}

// before returns the syntax of a time minus some seconds.
func before(x syntax.Expr, seconds string) syntax.Expr {
	amount := &syntax.Literal{Span: x.Pos(), Kind: syntax.String, Value: seconds}
	return &syntax.Binary{Span: x.Pos(), Op: "-", Left: x, Right: &syntax.Interval{Span: x.Pos(), Value: amount, Unit: "SECOND"}}
}

// arguments returns the arguments of a call in the order of its parameters, given by position or by name. Only OFFSET
// may be nil.
func (b *binder) arguments(x *syntax.Call, parameters []string) []syntax.Expr {
	usage := functionName(x) + "(" + strings.Replace(strings.Join(parameters, ", "), ", OFFSET", "[, OFFSET]", 1) + ")"
	args := make([]syntax.Expr, len(parameters))
	for i, arg := range x.Args {
		value := arg
		if named, ok := arg.(*syntax.NamedArg); ok {
			i, value = slices.Index(parameters, strings.ToUpper(named.Name.Name)), named.Value
		}
		if i < 0 || i >= len(args) || args[i] != nil {
			b.fail(arg, expr.WrongArguments, "this argument is unknown or repeated: the call is %s", usage)
		}
		args[i] = value
	}
	for i, name := range parameters {
		if args[i] == nil && name != "OFFSET" {
			b.fail(x, expr.WrongArguments, "the argument %s is missing: the call is %s", name, usage)
		}
	}
	return args
}

// window returns the windows with the given lengths. Arguments may be nil.
func (b *binder) window(parameters []string, args []syntax.Expr) (w rel.Window) {
	fields := map[string]*time.Duration{"SIZE": &w.Size, "SLIDE": &w.Slide, "STEP": &w.Step, "GAP": &w.Gap, "OFFSET": &w.Offset}
	for i, x := range args {
		if x == nil {
			continue
		}
		if text, ok := x.(*syntax.Literal); ok && text.Kind == syntax.String { // Spark's '10 minutes'
			amount := *text
			amount.Value = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text.Value)), "interval ")
			x = &syntax.Interval{Span: text.Span, Value: &amount}
		}
		var d time.Duration
		ok := b.isPlain(x) && !hasColumn(x)
		if ok {
			d, ok = rel.Duration(b.scalar(x, new(column.Schema)))
		}
		switch name := strings.ToLower(parameters[i]); {
		case !ok:
			b.refuse(x, "the %s of a window must be a constant interval of days or smaller units, at most 100 years: for months, group by date_trunc('month', ..)", name)
		case d <= 0 && name != "offset":
			b.fail(x, expr.WrongArguments, "the %s of a window must be positive", name)
		}
		*fields[parameters[i]] = d
	}
	if w.Slide == w.Size {
		w.Slide = 0
	}
	return w
}

func hasColumn(x syntax.Expr) (found bool) {
	syntax.Walk(x, func(n syntax.Node) bool {
		_, is := n.(*syntax.Column)
		found = found || is
		return !found
	})
	return found
}

// addWindows adds the start and the end of windows to the block's node, and returns the windows with their names.
func (s *block) addWindows(at syntax.Node, w rel.Window, partition []string) rel.Window {
	w.Start, w.End = rel.NewName("window_start", s.node.Names()), rel.NewName("window_end", s.node.Names())
	op := rel.Windows{Window: w}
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
	window rel.Window
	time   string // the text of the bound time expression

	// values are the calls that stand for the window or for a property of it, such as TUMBLE_START(..).
	values map[*syntax.Call]string
}

// windowCall returns the function of a call that makes or repeats a group window, and the property that it asks for.
func windowCall(x *syntax.Call) (function, property string) {
	name := functionName(x)
	if name == "WINDOW" || name == "SESSION_WINDOW" {
		return name, "STRUCT"
	}
	function, property, _ = strings.Cut(name, "_")
	if !slices.Contains([]string{"TUMBLE", "HOP", "SESSION"}, function) || !slices.Contains([]string{"", "START", "END", "ROWTIME", "PROCTIME"}, property) {
		return "", ""
	}
	return function, property
}

func isWindowCall(x *syntax.Call) bool {
	function, _ := windowCall(x)
	return function != "" && x.Over == nil
}

// parseWindow returns the time and the lengths of a window call.
func (s *block) parseWindow(x *syntax.Call) (*expr.Expr, rel.Window) {
	function, _ := windowCall(x)
	lengths := windowLengths[function]
	switch function {
	case "WINDOW":
		lengths = []string{"SIZE", "SLIDE", "OFFSET"}[:min(max(len(x.Args)-1, 1), 3)]
	case "SESSION_WINDOW":
		lengths = windowLengths["SESSION"]
	}
	args := s.arguments(x, append([]string{"TIMECOL"}, lengths...))
	w := s.window(lengths, args[1:])
	if function == "WINDOW" && (w.Slide > w.Size || w.Offset.Abs() >= max(w.Slide, w.Size) || w.Slide != 0 && w.Offset.Abs() >= w.Slide) {
		s.fail(x, expr.WrongArguments, "the slide of window() must be at most its size, and its start time less than the slide")
	}
	at := s.expr(args[0])
	if s.typeOf(x, at, s.node.Schema).Kind == column.KindStruct { // a window of windows
		at = s.expr(windowTime(args[0]))
	}
	return at, w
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
		if _, property := windowCall(call); property == "" || property == "STRUCT" {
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
		function, property := windowCall(x)
		own, _ := windowCall(call)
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

// windowValue returns what stands for a part of an expression that is about a window, or nil.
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
