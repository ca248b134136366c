package resolve

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// windowLengths has the parameters of Flink's window functions that follow the time column. OFFSET is optional.
var windowLengths = map[string][]string{
	"TUMBLE":   {"SIZE", "OFFSET"},
	"HOP":      {"SLIDE", "SIZE", "OFFSET"},
	"CUMULATE": {"STEP", "SIZE", "OFFSET"},
	"SESSION":  {"GAP"},
}

func functionName(x *syntax.Call) string { return strings.ToUpper(x.Name.String()) }

// isWindowTable reports whether a table function is TUMBLE, HOP, CUMULATE or SESSION.
func isWindowTable(x *syntax.Call) bool { return windowLengths[functionName(x)] != nil }

// groupWindowOf returns the function of a call that makes or repeats a window in a SELECT, and the property that it
// asks for: START, END, ROWTIME, PROCTIME, STRUCT for both bounds, or none. The function of any other call is empty.
//
// These are Flink's older GROUP BY TUMBLE(..), HOP(..) and SESSION(..), and Spark's window(..) and session_window(..).
func groupWindowOf(x *syntax.Call) (function, property string) {
	name := functionName(x)
	function, property, _ = strings.Cut(name, "_")
	switch {
	case x.Over != nil:
	case name == "WINDOW" || name == "SESSION_WINDOW":
		return name, "STRUCT"
	case slices.Contains([]string{"TUMBLE", "HOP", "SESSION"}, function) && slices.Contains([]string{"", "START", "END", "ROWTIME", "PROCTIME"}, property):
		return function, property
	}
	return "", ""
}

// A windowSpec is the arguments of a window function.
type windowSpec struct {
	Table  *syntax.TableArg // nil for a group window
	Time   syntax.Expr
	Window plan.Window // only its lengths
}

func wrongWindow(at syntax.Node, format string, args ...any) error {
	return mistake(at, expr.WrongArguments, format, args...)
}

// readWindowTable reads a call for which isWindowTable holds.
func readWindowTable(d dialect.Dialect, t *syntax.TableFunc) (c windowSpec, err error) {
	x := t.Call
	lengths := windowLengths[functionName(x)]
	args, err := windowArguments(x, append([]string{"DATA", "TIMECOL"}, lengths...))
	if err != nil {
		return c, err
	}
	data, isTable := args[0].(*syntax.TableArg)
	if !isTable {
		return c, wrongWindow(args[0], "the first argument of %s is a table: write TABLE before its name", x.Name)
	}
	descriptor, isCall := args[1].(*syntax.Call)
	if !isCall || functionName(descriptor) != "DESCRIPTOR" || len(descriptor.Args) != 1 {
		return c, wrongWindow(args[1], "the second argument of %s names one time column: write DESCRIPTOR(column)", x.Name)
	}
	w, err := windowOf(d, lengths, args[2:])
	if err == nil && (data.OrderBy != nil || data.PartitionBy != nil && w.Gap == 0 || t.Ordinality) {
		err = wrongWindow(t, "window functions take no ORDER BY or WITH ORDINALITY, and only SESSION takes PARTITION BY")
	}
	return windowSpec{data, descriptor.Args[0], w}, err
}

// readGroupWindow reads a call for which groupWindowOf returns a function.
func readGroupWindow(d dialect.Dialect, x *syntax.Call) (c windowSpec, err error) {
	function, _ := groupWindowOf(x)
	lengths := windowLengths[strings.TrimSuffix(function, "_WINDOW")]
	if function == "WINDOW" {
		lengths = []string{"SIZE", "SLIDE", "OFFSET"}[:min(max(len(x.Args)-1, 1), 3)]
	}
	args, err := windowArguments(x, append([]string{"TIMECOL"}, lengths...))
	if err != nil {
		return c, err
	}
	for i := 1; i < len(args) && function == "WINDOW"; i++ {
		if n, ok := args[i].(*syntax.Literal); ok && n.Kind == syntax.Number {
			args[i] = stringOf(n, strings.TrimRight(n.Value, "Ll")+" microseconds")
		}
	}
	w, err := windowOf(d, lengths, args[1:])
	if err == nil && function == "WINDOW" && (w.Slide > w.Size || w.Offset.Abs() >= w.Size || w.Slide != 0 && w.Offset.Abs() >= w.Slide) {
		err = wrongWindow(x, "the slide of window() must be at most its size, and its start time less than the slide")
	}
	return windowSpec{Time: args[0], Window: w}, err
}

// windowArguments returns the arguments of a call in the order of its parameters, given by position or by name. Only
// OFFSET may be nil.
func windowArguments(x *syntax.Call, parameters []string) ([]syntax.Expr, error) {
	usage := functionName(x) + "(" + strings.Replace(strings.Join(parameters, ", "), ", OFFSET", "[, OFFSET]", 1) + ")"
	args := make([]syntax.Expr, len(parameters))
	for i, arg := range x.Args {
		value := arg
		if named, ok := arg.(*syntax.NamedArg); ok {
			i, value = slices.Index(parameters, strings.ToUpper(named.Name.Name)), named.Value
		}
		if i < 0 || i >= len(args) || args[i] != nil {
			return nil, wrongWindow(arg, "this argument is unknown or repeated: the call is %s", usage)
		}
		args[i] = value
	}
	for i, name := range parameters {
		if args[i] == nil && name != "OFFSET" {
			return nil, wrongWindow(x, "the argument %s is missing: the call is %s", name, usage)
		}
	}
	return args, nil
}

// windowOf returns the windows with the given lengths. Arguments may be nil.
func windowOf(d dialect.Dialect, parameters []string, args []syntax.Expr) (w plan.Window, err error) {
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
		name := strings.ToLower(parameters[i])
		e, err := d.Expr(x, new(column.Schema))
		if _, isInterval := x.(*syntax.Interval); isInterval && err != nil {
			return w, err
		}
		length, ok := time.Duration(0), err == nil
		if ok {
			length, ok = plan.Duration(e)
		}
		switch {
		case !ok:
			return w, wrongWindow(x, "the %s of a window must be a constant interval of days or smaller units, at most 100 years: for months, group by date_trunc('month', ..)", name)
		case length <= 0 && name != "offset":
			return w, wrongWindow(x, "the %s of a window must be positive", name)
		}
		*fields[parameters[i]] = length
	}
	if w.Slide == w.Size {
		w.Slide = 0
	}
	return w, nil
}
