package sql

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// DuckDB opens every file that it is given. Here those are left out before that the table's log
// shows to hold no row that a query's WHERE lets through. A condition that is not understood
// leaves out none; so does one on a table whose absent rows would show, as behind a LEFT JOIN.

// A filter is a WHERE, as DuckDB's parser tells it, for one of the tables in FROM.
type filter struct {
	where any
	alias string // what the query calls the table
}

// spread notes for each table in FROM the WHERE that its rows must pass.
func spread(from, where any) {
	node, _ := from.(map[string]any)
	switch node["type"] {
	case "BASE_TABLE":
		if node["sample"] == nil && len(anyList(node["column_name_alias"])) == 0 {
			node["weir_where"] = where
		}
	case "JOIN":
		left, right := false, false
		if kind := node["ref_type"]; kind == "REGULAR" || kind == "CROSS" || kind == "NATURAL" {
			switch node["join_type"] {
			case "INNER":
				left, right = true, true
			case "LEFT", "SEMI", "ANTI":
				left = true
			case "RIGHT":
				right = true
			}
		}
		if left {
			spread(node["left"], where)
		}
		if right {
			spread(node["right"], where)
		}
	}
}

func anyList(x any) []any { l, _ := x.([]any); return l }

// comparisons are those of DuckDB's that deltalake knows, and what they are with their sides
// changed.
var comparisons = map[any][2]string{
	"COMPARE_EQUAL": {"=", "="}, "COMPARE_LESSTHAN": {"<", ">"}, "COMPARE_GREATERTHAN": {">", "<"},
	"COMPARE_LESSTHANOREQUALTO": {"<=", ">="}, "COMPARE_GREATERTHANOREQUALTO": {">=", "<="},
}

// A condition turns a filter into a predicate for deltalake, with its values as parameters.
type condition struct {
	s      *Session
	of     *filter
	schema *deltalake.Schema
	values map[string]column.Scalar
}

// understood returns a predicate that is true for each row for which an expression of DuckDB's is, or nil.
func (c *condition) understood(x any) syntax.Expr {
	node, _ := x.(map[string]any)
	children := anyList(node["children"])
	switch node["class"] {
	case "CONJUNCTION":
		parts := make([]syntax.Expr, len(children))
		for i, child := range children {
			parts[i] = c.understood(child)
		}
		if node["type"] == "CONJUNCTION_OR" {
			return anyOf(parts...)
		}
		return allOf(parts...)
	case "COMPARISON":
		op, ok := comparisons[node["type"]]
		if !ok {
			return nil
		}
		return allOf(c.compare(node["left"], op[0], node["right"]), c.compare(node["right"], op[1], node["left"]))
	case "BETWEEN":
		return allOf(c.compare(node["input"], ">=", node["lower"]), c.compare(node["input"], "<=", node["upper"]))
	case "OPERATOR":
		if len(children) == 0 {
			return nil
		}
		f := c.field(children[0])
		if f == nil {
			return nil
		}
		switch node["type"] {
		case "OPERATOR_IS_NULL", "OPERATOR_IS_NOT_NULL":
			return &syntax.Is{X: &syntax.Column{Name: syntax.NewName(f.Name)}, Not: node["type"] == "OPERATOR_IS_NOT_NULL", What: "NULL"}
		case "COMPARE_IN":
			parts := make([]syntax.Expr, len(children)-1)
			for i, child := range children[1:] {
				parts[i] = c.compare(children[0], "=", child)
			}
			return anyOf(parts...)
		}
	}
	return nil
}

// allOf joins predicates with AND. A nil one, which lets all rows through, is left out.
func allOf(parts ...syntax.Expr) syntax.Expr {
	return joined("AND", slices.DeleteFunc(parts, func(x syntax.Expr) bool { return x == nil }))
}

// anyOf joins predicates with OR. It is nil if one of them is.
func anyOf(parts ...syntax.Expr) syntax.Expr {
	if slices.Contains(parts, nil) {
		return nil
	}
	return joined("OR", parts)
}

func joined(op string, parts []syntax.Expr) syntax.Expr {
	if len(parts) == 0 {
		return nil
	}
	x := parts[0]
	for _, part := range parts[1:] {
		x = &syntax.Binary{Op: op, Left: x, Right: part}
	}
	return x
}

// field returns the column that an expression is; nil for all else.
func (c *condition) field(x any) *deltalake.Field {
	node, _ := x.(map[string]any)
	names := anyList(node["column_names"])
	if node["class"] != "COLUMN_REF" || len(names) == 0 || len(names) > 2 {
		return nil
	}
	if name, _ := names[0].(string); len(names) == 2 && !strings.EqualFold(name, c.of.alias) {
		return nil
	}
	name, _ := names[len(names)-1].(string)
	if i := c.schema.Index(name); i >= 0 {
		return &c.schema.Fields[i]
	}
	return nil
}

func (c *condition) compare(left any, op string, right any) syntax.Expr {
	f := c.field(left)
	if f == nil {
		return nil
	}
	if f.Type.Kind == deltalake.KindDouble || f.Type.Kind == deltalake.KindFloat {
		return c.near(f, op, right)
	}
	v, ok := c.value(right, f.Type.Kind)
	if !ok {
		return nil
	}
	return c.side(f, op, v)
}

func (c *condition) side(f *deltalake.Field, op string, v column.Scalar) syntax.Expr {
	name := fmt.Sprintf("v%d", len(c.values))
	c.values[name] = v
	return &syntax.Binary{Op: op, Left: &syntax.Column{Name: syntax.NewName(f.Name)}, Right: &syntax.Param{Name: name}}
}

// near compares a column of floats with a little more than the constant: DuckDB rounds that to the column's
// type, and statistics are rounded by who wrote them.
func (c *condition) near(f *deltalake.Field, op string, right any) syntax.Expr {
	said, as := c.constant(right)
	x, err := strconv.ParseFloat(said, 64)
	if err != nil || as == "" || as == "VARCHAR" || math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	room := math.Abs(x)*1e-6 + 1e-30
	low, high := column.Scalar{Kind: column.FloatScalar, Real: x - room}, column.Scalar{Kind: column.FloatScalar, Real: x + room}
	switch op {
	case "<", "<=":
		return c.side(f, "<=", high)
	case ">", ">=":
		return c.side(f, ">=", low)
	}
	return allOf(c.side(f, ">=", low), c.side(f, "<=", high))
}

var (
	parts   = regexp.MustCompile(`^-?\d{1,12}\.\d{1,6}$`)
	wholes  = regexp.MustCompile(`^(0|-?[1-9]\d{0,17})$`)
	dates   = regexp.MustCompile(`^\d{4}-\d{2}-\d{2}$`)
	moments = regexp.MustCompile(`^\d{4}-\d{2}-\d{2}( \d{2}:\d{2}:\d{2}(\.\d{1,6})?)?$`)
)

// value returns a constant or parameter where DuckDB and deltalake compare it alike with a column.
func (c *condition) value(x any, with deltalake.Kind) (v column.Scalar, ok bool) {
	said, as := c.constant(x)
	whole := as == "INT" || as == "INTEGER" || as == "BIGINT"
	switch with {
	case deltalake.KindByte, deltalake.KindShort, deltalake.KindInteger, deltalake.KindLong:
		if whole && wholes.MatchString(said) {
			return column.NumberOf(said)
		}
	case deltalake.KindDecimal:
		if whole && wholes.MatchString(said) || as == "DECIMAL" && parts.MatchString(said) {
			return column.NumberOf(said)
		}
	case deltalake.KindString:
		return column.TextOf(said), as == "VARCHAR"
	case deltalake.KindDate:
		_, err := moment(said)
		return column.TextOf(said), (as == "VARCHAR" || as == "DATE") && dates.MatchString(said) && err == nil
	case deltalake.KindTimestamp, deltalake.KindTimestampNTZ:
		when, err := moment(said)
		layout := "2006-01-02 15:04:05.000000"
		if with == deltalake.KindTimestamp {
			layout += "Z"
		}
		return column.TextOf(when.Format(layout)), (as == "VARCHAR" || as == "DATE" || strings.HasPrefix(as, "TIMESTAMP")) && moments.MatchString(said) && err == nil
	}
	return v, false
}

// constant returns a constant, a parameter or a cast of them as text, with the type that it has.
func (c *condition) constant(x any) (said, as string) {
	node, _ := x.(map[string]any)
	switch node["class"] {
	case "CONSTANT":
		literal, _ := node["literal"].(map[string]any)
		said, _ = literal["text"].(string)
		as, _ = literal["kind"].(string)
		return said, map[string]string{"INTEGER": "INTEGER", "NUMERIC": "DECIMAL", "STRING": "VARCHAR"}[as]
	case "PARAMETER":
		name, _ := node["identifier"].(string)
		said, ok := c.s.args[strings.TrimPrefix(name, "p_")].(string)
		if !ok {
			return "", ""
		}
		return said, "VARCHAR"
	case "CAST":
		to, _ := node["type_expr"].(map[string]any)
		as, _ = to["type_name"].(string)
		if said, was := c.constant(node["child"]); was == "VARCHAR" && len(anyList(to["children"])) == 0 && keepsValue(said, strings.ToUpper(as)) {
			return said, strings.ToUpper(as)
		}
	}
	return "", ""
}

// keepsValue reports whether casting a text to a type is known not to round or cut it. Only
// then may files be left out by the text.
func keepsValue(text, as string) bool {
	switch as {
	case "VARCHAR", "DOUBLE":
		return true
	case "INT", "INTEGER", "BIGINT":
		return wholes.MatchString(text)
	case "DATE":
		return dates.MatchString(text)
	case "TIMESTAMP", "TIMESTAMPTZ", "TIMESTAMP WITH TIME ZONE":
		return moments.MatchString(text)
	}
	return false
}

// predicate returns what is understood of a table's filter over some columns, or nil if that is nothing.
func (s *Session) predicate(of *filter, schema *deltalake.Schema) (e *deltalake.Expr, key string, err error) {
	if of == nil || s.wide {
		return nil, "", nil
	}
	c := &condition{s: s, of: of, schema: schema, values: map[string]column.Scalar{}}
	predicate := c.understood(of.where)
	if predicate == nil {
		return nil, "", nil
	}
	if e, err = (expr.Functions{}).Bind(predicate); err != nil {
		return nil, "", err
	}
	return e.With(c.values), fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, e.Text, c.values))), nil
}

// narrowed returns the text that replaces t.from to t.to if a query needs only some files of a table, or only its log.
// That is a view with a name of its own, because elsewhere in the statement the same table may need all.
func (s *Session) narrowed(ctx context.Context, t *ref, f *fragment) (text string, err error) {
	if t.filter == nil && t.counting == nil || t.to == t.from || f.deep() || s.declared.has(t.String()) {
		return "", nil
	}
	full := *t
	if len(t.path) == 1 {
		if hidden, err := s.hides(ctx, t.path[0]); hidden || err != nil {
			return "", err
		}
		if f.within != "" && !t.top {
			full.path = inLake([]string{f.within, t.path[0]})
		}
	}
	s.scratch.scanner.Begin(ctx)
	tbl, snap, err := s.lake.snapshot(ctx, full)
	other, isHive := errors.AsType[*notDeltaError](err)
	if err != nil && !isHive || s.lake.may(ctx, full.path, catalog.Select) != nil {
		return "", nil // it is for show to say why
	}
	full.version = fmt.Sprintf("part%d", len(s.scans)+1)
	if isHive {
		return full.view(), showHive(ctx, s, other.table, full, t.filter)
	}
	e, key, err := s.predicate(t.filter, snap.Schema())
	if err != nil || e == nil && t.counting == nil {
		return "", err
	}
	var files []*deltalake.AddFile
	if e == nil {
		files = slices.Collect(snap.AllFiles())
	} else if files, err = snap.FilesFor(e); err != nil {
		return "", nil
	}
	view := ""
	if t.counting != nil {
		view = t.counting.view(snap, files)
	}
	switch {
	case view != "":
		files, text, t.from = nil, t.counting.between, t.counting.calls[0].from
	case len(files) == snap.NumFiles():
		t.within = e
		return "", nil
	default:
		if view, err = s.viewOf(ctx, tbl, snap, &part{files, e, key}); err != nil {
			return "", fmt.Errorf("table %s: %w", full, err)
		}
	}
	s.lake.reads.note(tbl, snap, e)
	s.scan(full, snap, files)
	return text + full.view(), s.declare(ctx, full, view, shownAt{})
}

// deep tells whether a statement has a name of three parts, which may be a column with its table
// and database.
func (f *fragment) deep() bool {
	for i := range f.toks[:max(len(f.toks)-4, 0)] {
		if f.toks[i].IsName() && f.toks[i+1].Is(".") && f.toks[i+2].IsName() && f.toks[i+3].Is(".") {
			return true
		}
	}
	return false
}

// hides tells whether a temporary table or view of the session has a name.
func (s *Session) hides(ctx context.Context, name string) (bool, error) {
	n := 0
	err := s.conn.QueryRowContext(ctx, "SELECT (SELECT count(*) FROM duckdb_views() WHERE temporary AND lower(view_name) = lower($1)) + (SELECT count(*) FROM duckdb_tables() WHERE temporary AND lower(table_name) = lower($1))", name).Scan(&n)
	return n > 0, err
}

// A scan says which files of a table a statement reads.
type scan struct {
	table        string
	files, of    int
	bytes, whole int64
	partitions   bool // files and of count partitions, and whole is not known
}

func (s *Session) scan(t ref, snap *deltalake.Snapshot, files []*deltalake.AddFile) {
	r := scan{t.String(), len(files), snap.NumFiles(), 0, snap.SizeBytes(), false}
	for _, f := range files {
		r.bytes += f.Size
	}
	s.scans, s.read = append(s.scans, r), s.read+r.bytes
}

// explained is an Output that ends a plan with the files that it reads.
type explained struct {
	Output
	s *Session
}

func (e *explained) End() error {
	for _, r := range slices.Backward(e.s.scans) {
		text := fmt.Sprintf("%s: %d of %d files, %.1f of %.1f MB", r.table, r.files, r.of, float64(r.bytes)/1e6, float64(r.whole)/1e6)
		if r.partitions {
			text = fmt.Sprintf("%s: %d of %d partitions, %.1f MB", r.table, r.files, r.of, float64(r.bytes)/1e6)
		}
		if err := e.Row([]any{"files", text}); err != nil {
			return err
		}
	}
	return e.Output.End()
}

// plan is EXPLAIN and EXPLAIN ANALYZE.
func (s *Session) plan(ctx context.Context, f *fragment, n *syntax.Explain, out Output) error {
	q, err := s.prepare(ctx, f.part(n.Query.Span))
	if err != nil {
		return err
	}
	q.text = f.src[:n.Query.From] + q.text
	return s.answer(ctx, q, &explained{out, s})
}
