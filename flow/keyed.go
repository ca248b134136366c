package flow

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
)

// A rowKey is the values of columns as one text, by which rows are told apart.
type rowKey string

// String returns the values as people read them.
func (k rowKey) String() string {
	var values []string
	for _, text, rest, ok := record.CutKeyPart(string(k)); ok; _, text, rest, ok = record.CutKeyPart(rest) {
		values = append(values, text)
	}
	return strings.Join(values, ", ")
}

// keyText returns the key of rows by some of their columns.
func keyText(columns []int) func(Row) rowKey {
	return func(r Row) rowKey {
		var b []byte
		for _, i := range columns {
			v := r.Value(i)
			b = record.AppendKeyPart(b, v.Kind, v.Text())
		}
		return rowKey(b)
	}
}

// keyColumns describes the columns of a key, for those who read the step's state.
func (s *shape) keyColumns(by []int) (columns []dataflow.KeyType) {
	for _, i := range by {
		f := s.schema.Fields[i]
		c := dataflow.KeyType{Name: f.Name, Kind: dataflow.KeyAny}
		if f.Type.Primitive() && !s.loose[f.Name] {
			c.Kind = f.Type.String()
		}
		columns = append(columns, c)
	}
	return columns
}

// columns finds those that a setting names; nil after a fault, or when the next try knows more.
func (s *Settings) columns(name string) (at []int) {
	faults := len(s.c.All)
	s.Column(name)
	if s.c.again || len(s.c.All) > faults || s.in.lost {
		return nil
	}
	for _, col := range s.List(name) {
		at = append(at, s.in.schema.Index(col))
	}
	return at
}

// timed reports a step that needs to know when records happened, where nobody says.
func (x *step) timed(what string) {
	for _, r := range x.p.sources {
		if r.time == "" && !r.source.RecordTime {
			r.set.Fault("", "%s needs event time: name the field that holds it, time: FIELD", what)
		}
	}
}

var dedupeSettings = []Setting{
	{Name: "by", Type: List, Required: true, Doc: "the columns that are alike in rows that came twice"},
	{Name: "within", Type: Span, Required: true, Doc: "how long a row is remembered; one that comes later is new"},
}

func (x *step) dedupe() (*shape, stage) {
	s := x.c.settings(x.at, "dedupe", dedupeSettings)
	s.in = x.in
	x.timed("dedupe")
	by := s.columns("by")
	if by == nil {
		return nil, nil
	}
	within := s.Span("within", time.Hour)
	return x.in, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		rows = b.trial.before(b, rows, false)
		return stream.First(stream.KeyBy(rows, keyText(by)), x.name, within).Keeps(fmt.Sprint(within, " by ", s.List("by"))).KeyColumns(x.in.keyColumns(by)...)
	}
}

var windowSettings = []Setting{
	{Name: "every", Type: Span, Required: true, Doc: "how often there is a result, such as 1m"},
	{Name: "over", Type: Span, Doc: "the time that a result covers; as long as every by default"},
	{Name: "by", Type: List, Doc: "columns; each of their values has results of its own"},
	{Name: "select", Type: Fields, Required: true, Doc: "results: {sales: count(), revenue: sum(price)}; there are count, sum, avg, min and max"},
}

var aggregateText = regexp.MustCompile(`(?s)^\s*([A-Za-z]+)\s*\((.*)\)\s*$`)

var aggregateNames = []string{"count", "sum", "avg", "min", "max"}

// An aggregate is one result of a window.
type aggregate struct {
	name, kind string
	arg        *term // nil: count()
	typ        *column.Type
}

// aggregate reads "sum(price)".
func (x *step) aggregate(key, n *yaml.Node) (a aggregate, ok bool) {
	m := aggregateText.FindStringSubmatch(n.Value)
	if m == nil || !slices.Contains(aggregateNames, strings.ToLower(m[1])) {
		if !x.c.cut(n) {
			x.c.at(n, "a window has %s of its rows, such as sum(price), and %q is none of them", strings.Join(aggregateNames, ", "), n.Value)
		}
		return a, false
	}
	a = aggregate{name: key.Value, kind: strings.ToLower(m[1]), typ: column.Of(column.KindLong)}
	if arg := strings.TrimSpace(m[2]); a.kind == "count" && (arg == "" || arg == "*") {
		return a, true
	}
	arg := *n
	arg.Value, arg.Column = m[2], n.Column+strings.Index(n.Value, "(")+1
	if a.arg = x.c.expression(&arg, x.in); a.arg == nil {
		return a, false
	}
	t := a.arg.typ
	if t == nil || a.arg.loose {
		x.c.at(n, "the type of %q is not known: declare it at the source, or cast it, %s(cast(%s as double))", m[2], a.kind, m[2])
		return a, false
	}
	number := t.Kind >= column.KindByte && t.Kind <= column.KindDecimal
	switch {
	case a.kind == "count":
	case (a.kind == "sum" || a.kind == "avg") && !number:
		x.c.at(n, "%s takes numbers, and %s is a %s", a.kind, m[2], t)
		return a, false
	case a.kind == "avg" || a.kind == "sum" && (t.Kind == column.KindFloat || t.Kind == column.KindDouble):
		a.typ = column.Of(column.KindDouble)
	case a.kind == "sum" && t.Kind == column.KindDecimal:
		a.typ = column.DecimalOf(38, t.Scale)
	case a.kind != "sum":
		a.typ = t
	}
	return a, true
}

func (x *step) window() (*shape, stage) {
	s := x.c.settings(x.at, "window", windowSettings)
	s.in = x.in
	x.timed("window")
	faults := len(x.c.All)
	var by []int
	if s.Has("by") {
		by = s.columns("by")
	}
	out := &shape{schema: new(column.Schema), loose: map[string]bool{}}
	for _, i := range by {
		f := x.in.schema.Fields[i]
		if x.in.loose[f.Name] {
			s.Fault("by", "the type of column %s is not known: declare it at the source, fields: {%s: string}", f.Name, f.Name)
		}
		out.schema.Fields = append(out.schema.Fields, column.Col(f.Name, f.Type))
	}
	out.schema.Fields = append(out.schema.Fields, column.Col("start", column.Of(column.KindTimestamp)), column.Col("end", column.Of(column.KindTimestamp)))
	var all []aggregate
	for key, n := range yamlfile.Pairs(s.nodes["select"]) {
		a, ok := x.aggregate(key, n)
		if out.schema.Index(key.Value) >= 0 {
			x.c.at(key, "%s is the name of another column of the result", key.Value)
		}
		if ok {
			all = append(all, a)
			out.schema.Fields = append(out.schema.Fields, column.Col(a.name, a.typ))
		}
	}
	if len(x.c.All) > faults || x.c.again || x.in.lost {
		return nil, nil
	}
	if len(all) == 0 {
		s.Fault("select", "select names the results, such as {sales: count()}")
		return nil, nil
	}
	every := s.Span("every", time.Minute)
	w := stream.Tumbling(every)
	if over := s.Span("over", every); over != every {
		w = stream.Sliding(over, every)
	}
	made := x.aggregated(by, all, out.schema, w)
	return out, func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		return made(b, rows).Keeps(fmt.Sprint("by ", s.List("by"))).KeyColumns(x.in.keyColumns(by)...) // the keys of what it has
	}
}

// aggregated computes the columns that the window needs, and counts them by key.
func (x *step) aggregated(by []int, all []aggregate, out *column.Schema, w stream.Window) stage {
	need := make([]bool, len(x.in.schema.Fields))
	args := &column.Schema{}
	var keys []int
	for k, i := range by {
		need[i], keys = true, append(keys, k)
		args.Fields = append(args.Fields, x.in.schema.Fields[i])
	}
	for _, a := range all {
		typ := column.Of(column.KindBoolean) // of count(), which needs none
		if a.arg != nil {
			typ = a.arg.typ
			for i := range need {
				need[i] = need[i] || a.arg.need[i]
			}
		}
		args.Fields = append(args.Fields, column.Col(a.name, typ))
	}
	need[0] = true // a batch has a length by its columns
	return func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		late := lateRows{b, x.name, x.in.schema}
		schema, need := late.schema(args), need
		if late.kept() {
			need = nil // all
		}
		values := b.compute(b.withTime(rows, x.p.sources), x.name+" values", func(run record.Run) (*column.Batch, error) {
			in := run.Pick(need)
			made := &column.Batch{Schema: schema, Len: in.Len}
			for _, i := range by {
				made.Columns = append(made.Columns, in.Columns[i])
			}
			for _, a := range all {
				v := column.NewVector(column.Of(column.KindBoolean))
				if a.arg == nil {
					v.Bools, v.Len = make([]bool, in.Len), in.Len
				} else {
					var err error
					if v, err = a.arg.column(in, a.arg.typ, a.name); err != nil {
						return nil, err
					}
				}
				made.Columns = append(made.Columns, v)
			}
			if late.kept() {
				made.Columns = append(made.Columns, in.Columns...)
			}
			return made, nil
		})
		results := stream.Windowed(stream.KeyBy(b.trial.before(b, values, true), keyText(keys)), x.name, w,
			func(t *totals, r Row) {
				if t.add(r, len(by), all); b.places {
					t.from(r.From)
				}
			},
			func(t *totals, o totals) { t.merge(o, all) },
			func(p stream.Pane[rowKey], t totals) Row {
				r := t.row(p.Start, p.End, all, out)
				r.From = t.origin(x.name)
				return r
			}, late.use())
		if late.kept() {
			b.added(results)
		}
		return results
	}
}
