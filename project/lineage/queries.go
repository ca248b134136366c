package lineage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// query returns the columns of a query, and makes all tables that it reads inputs of the statement.
func (s *session) query(q *syntax.Query, outer *scope) relation {
	sc := s.with(q.With, outer)
	r := s.body(q.Body, sc)
	for _, o := range q.OrderBy {
		s.value(o, sc)
	}
	s.value(q.Limit, sc)
	s.value(q.Offset, sc)
	return r
}

// maxRounds bounds how often the recursive queries of a statement are followed again. Nested ones multiply that number.
const maxRounds = 1000

// with returns the scope of the common table expressions of a WITH, which may be nil.
func (s *session) with(w *syntax.With, outer *scope) *scope {
	if w == nil {
		return outer
	}
	sc := &scope{outer: outer, ctes: map[string]relation{}}
	for _, cte := range w.CTEs {
		key, names := strings.ToLower(cte.Name.Name), syntax.Names(cte.Columns)
		if _, isUnion := cte.Query.Body.(*syntax.SetOp); w.Recursive && isUnion {
			sc.ctes[key] = nil
		}
		for { // each round of a recursion may bring further origins
			r := s.query(cte.Query, sc).renamed(names)
			before, recursive := sc.ctes[key]
			if recursive && before != nil {
				r = before.unionByPosition(r)
			}
			sc.ctes[key] = r
			if !recursive || slices.EqualFunc(before, r, func(a, b field) bool { return len(a.from) == len(b.from) }) {
				break
			}
			if s.rounds++; s.rounds > maxRounds {
				s.cannotFollow("it has too many recursive queries")
				break
			}
		}
	}
	return sc
}

func (s *session) body(body syntax.QueryBody, sc *scope) (r relation) {
	switch b := body.(type) {
	case *syntax.Query:
		return s.query(b, sc)
	case *syntax.Select:
		return s.selection(b, sc)
	case *syntax.SetOp:
		switch left, right := s.body(b.Left, sc), s.body(b.Right, sc); {
		case b.Op == "EXCEPT": // the right side only removes rows
			return left
		case b.ByName:
			return left.unionByName(right)
		default:
			return left.unionByPosition(right)
		}
	case *syntax.Values:
		for _, row := range b.Rows {
			for i, x := range row.Items {
				if i == len(r) {
					r = append(r, field{name: fmt.Sprint("col", i)})
				}
				r[i].from = union(r[i].from, s.value(x, sc))
			}
		}
		return r
	case *syntax.Raw:
		s.cannotParse(b.Err)
	default:
		s.cannotFollow(fmt.Sprintf("a %T is not followed", b))
	}
	return relation{{name: AnyColumn}}
}

func (s *session) selection(q *syntax.Select, outer *scope) (r relation) {
	sc := &scope{outer: outer, windows: q.Windows}
	s.from(q.From, sc)
	for _, item := range q.Items {
		if star, ok := item.X.(*syntax.Star); ok {
			r = append(r, s.star(star, sc)...)
			continue
		}
		f := field{name: itemName(item), from: s.value(item.X, sc)}
		if r = append(r, f); item.Alias.Name != "" {
			sc.aliases = append(sc.aliases, f)
		}
	}
	for _, x := range slices.Concat(q.DistinctOn, q.GroupBy, []syntax.Expr{q.Where, q.Having, q.Qualify}) {
		s.value(x, sc)
	}
	return r
}

func itemName(item *syntax.SelectItem) string {
	if item.Alias.Name != "" {
		return item.Alias.Name
	}
	switch x := item.X.(type) {
	case *syntax.Column:
		return x.Name[len(x.Name)-1].Name
	case *syntax.Call:
		if strings.EqualFold(x.Name.String(), "columns") { // DuckDB's choice of columns by a pattern
			return AnyColumn
		}
	}
	return syntax.Print(item.X, syntax.DuckDB)
}

func (s *session) star(star *syntax.Star, sc *scope) (r relation) {
	columns := sc.columns.of(star.Table.Parts())
	if len(columns) == 0 && star.Table != nil { // the fields of a struct
		return relation{{name: AnyColumn, from: sc.resolve(star.Table.Parts())}}
	}
	for _, f := range columns {
		excluded := func(c *syntax.Column) bool {
			name := c.Name.Parts()
			return strings.EqualFold(name[len(name)-1], f.name) && (len(name) == 1 || f.in(name[:len(name)-1]))
		}
		if !slices.ContainsFunc(star.Exclude, excluded) {
			r = append(r, field{name: f.name, from: f.from})
		}
	}
	for _, item := range star.Replace {
		f := field{name: item.Alias.Name, from: s.value(item.X, sc)}
		if i := r.index(nil, f.name); i >= 0 {
			r[i] = f
		} else {
			r = append(r, f)
		}
	}
	return r
}

// from adds the columns of some tables to a scope. Each can refer to those before it.
func (s *session) from(tables []syntax.Table, sc *scope) {
	for _, t := range tables {
		sc.columns = slices.Concat(sc.columns, s.table(t, sc))
	}
}

func (s *session) table(table syntax.Table, sc *scope) relation {
	switch t := table.(type) {
	case *syntax.TableName:
		r, isCTE := sc.cte(t.Name)
		if !isCTE {
			r = s.read(t.Name)
		}
		return r.aliased(t.Alias, t.Name)
	case *syntax.TableFile:
		return s.readDatasets(nil, named(FilesDataset, t.Path, "")).aliased(t.Alias, nil)
	case *syntax.DerivedTable:
		return s.query(t.Query, sc).aliased(t.Alias, nil)
	case *syntax.Join:
		return s.join(t, sc)
	case *syntax.TableFunc:
		return s.tableFunction(t.Call, t.Alias, sc)
	case *syntax.LateralView:
		left := s.table(t.Left, sc)
		return slices.Concat(left, s.tableFunction(t.Call, t.Alias, &scope{outer: sc, columns: left}))
	case *syntax.Watermarked:
		r := s.table(t.Table, sc)
		if t.As.Name != "" && len(r) > 0 {
			r = slices.Concat(r, relation{{name: t.As.Name, table: r[0].table, from: s.value(t.X, &scope{outer: sc, columns: r})}})
		}
		return r
	case *syntax.MatchRecognize:
		return s.match(t, sc)
	default:
		s.cannotFollow(fmt.Sprintf("a %T is not followed", t))
		return relation{{name: AnyColumn}}
	}
}

func (s *session) join(j *syntax.Join, sc *scope) relation {
	left := s.table(j.Left, sc)
	right := s.table(j.Right, &scope{outer: sc, columns: left})
	both := slices.Concat(left, right)
	s.value(j.On, &scope{outer: sc, columns: both})
	if j.Kind == "SEMI" || j.Kind == "ANTI" {
		return left
	}
	shared := syntax.Names(j.Using)
	for _, f := range left.visible() {
		if j.Method == "NATURAL" && !isOpen(f) && right.index(nil, f.name) >= 0 {
			shared = append(shared, f.name)
		}
	}
	for _, name := range shared {
		merged := field{name: name}
		if j.Kind != "RIGHT" {
			merged.from, _ = left.find(nil, name)
		}
		if other, _ := right.find(nil, name); j.Kind == "RIGHT" || j.Kind == "FULL" {
			merged.from = union(merged.from, other)
		}
		at := both.index(nil, name)
		for i := at; i >= 0; i = both.index(nil, name) {
			both[i].hidden = true
		}
		both = slices.Insert(both, max(at, 0), merged)
	}
	return both
}

var (
	topicColumns  = []string{"key", "value", "partition", "offset", "timestamp", "headers"}
	windowColumns = []string{"window_start", "window_end", "window_time"}
)

func (s *session) tableFunction(call *syntax.Call, alias syntax.Alias, sc *scope) relation {
	switch name := strings.ToLower(call.Name.String()); {
	case name == "read_kafka":
		return s.readKafka(call).aliased(alias, call.Name)
	case name == "table_changes" || name == "table_changes_by_path":
		return s.readChanges(call, name != "table_changes").aliased(alias, nil)
	case len(call.Name) > 1:
		s.cannotFollow("the query in the function " + name + " is not followed")
	case resolve.IsWindowTable(call):
		return s.windowTable(call, sc).aliased(alias, nil)
	case name == "query" || name == "query_table":
		s.cannotFollow("the function " + name + " takes its tables from a text")
	}
	from := s.value(call, sc)
	r := relation{{name: AnyColumn, from: from}}
	if alias.Columns != nil {
		r = r.into(syntax.Names(alias.Columns))
	}
	return r.aliased(alias, call.Name)
}

func (s *session) readKafka(call *syntax.Call) relation {
	texts := map[string]string{}
	for _, x := range call.Args {
		name := "topic"
		if arg, ok := x.(*syntax.NamedArg); ok {
			name, x = strings.ToLower(arg.Name.Name), arg.Value
		}
		text, ok := x.(*syntax.Literal)
		if !ok {
			s.cannotFollow("the " + name + " of read_kafka is computed")
			return relation{{name: AnyColumn}}
		}
		texts[name] = text.Value
	}
	return s.readDatasets(topicColumns, named(api.TopicDataset, texts["topic"], texts["connection"]))
}

// windowTable returns the columns of TUMBLE(TABLE t, DESCRIPTOR(ts), ..) and its kin.
func (s *session) windowTable(call *syntax.Call, sc *scope) (r relation) {
	var times []*syntax.Call
	syntax.Walk(call, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.TableArg:
			r = s.table(n.Table, sc)
			return false
		case *syntax.Call:
			if strings.EqualFold(n.Name.String(), "descriptor") {
				times = append(times, n)
			}
		}
		return true
	})
	var from origins
	for _, descriptor := range times {
		from = union(from, s.value(descriptor, &scope{columns: r}))
	}
	for _, name := range windowColumns {
		r = slices.Concat(r, relation{{name: name, from: from}})
	}
	return r
}

func (s *session) match(m *syntax.MatchRecognize, outer *scope) (r relation) {
	rows := s.table(m.Table, outer)
	sc := &scope{outer: outer, columns: rows}
	syntax.Walk(m, func(n syntax.Node) bool { // each variable is another name of the table
		var variable syntax.Ident
		switch n := n.(type) {
		case *syntax.Pattern:
			variable = n.Name
		case *syntax.Subset:
			variable = n.Name
		}
		if variable.Name != "" {
			sc.columns = slices.Concat(sc.columns, rows.aliased(syntax.Alias{Name: variable}, nil))
		}
		return n != syntax.Node(m.Table)
	})
	for _, x := range m.PartitionBy {
		r = append(r, field{name: itemName(&syntax.SelectItem{X: x}), from: s.value(x, &scope{columns: rows})})
	}
	for _, item := range m.Measures {
		r = append(r, field{name: itemName(item), from: s.value(item.X, sc)})
	}
	if m.RowsPerMatch == "ALL ROWS" {
		r = r.unionByName(rows)
	}
	return r.aliased(m.Alias, nil)
}

// niladic are the functions that are called without parentheses.
var niladic = []string{"current_date", "current_time", "current_timestamp", "localtime", "localtimestamp", "current_user", "session_user"}

// value returns the origins of an expression, which may be nil.
func (s *session) value(x syntax.Node, sc *scope) origins {
	var all []origins
	syntax.Walk(x, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.Column:
			if n.Name[0].Quoted || !column.ContainsFold(niladic, n.Name.String()) {
				all = append(all, sc.resolve(n.Name.Parts()))
			}
		case *syntax.Query:
			all = append(all, s.query(n, sc).origins())
		case *syntax.Exists:
			s.query(n.Query, sc)
		case *syntax.TableArg:
			all = append(all, s.table(n.Table, sc).origins())
		case *syntax.Lambda:
			all = append(all, s.value(n.Body, withParameters(sc, syntax.Names(n.Params))))
		case *syntax.Binary:
			params := lambdaParameters(n)
			if params != nil {
				all = append(all, s.value(n.Right, withParameters(sc, params)))
			}
			return params == nil
		case *syntax.Window:
			all = append(all, s.namedWindow(n.Base.Name, sc))
			return true
		case *syntax.Call:
			if strings.EqualFold(n.Name.String(), "columns") && sc != nil {
				all = append(all, sc.columns.origins())
			}
			return true
		case *syntax.Raw:
			all = append(all, s.rawValue(n, sc))
		default:
			return true
		}
		return false
	})
	return union(all...)
}

func (s *session) namedWindow(name string, sc *scope) origins {
	if sc == nil {
		return nil
	}
	i := slices.IndexFunc(sc.windows, func(w *syntax.NamedWindow) bool { return strings.EqualFold(w.Name.Name, name) })
	if i < 0 {
		return nil
	}
	inner := *sc
	inner.windows = sc.windows[:i]
	return s.value(sc.windows[i].Window, &inner)
}

// rawValue returns the origins of an expression that is not parsed: the columns that it names, and all that are not known.
func (s *session) rawValue(x *syntax.Raw, sc *scope) origins {
	if mayRead(x.Text) {
		s.cannotParse(x.Err)
	}
	if sc == nil {
		return nil
	}
	var words []string
	for t := range syntax.Tokens(x.Text, syntax.DuckDB) {
		if t.IsName() {
			words = append(words, t.Text)
		}
	}
	return slices.DeleteFunc(slices.Clone(sc.columns), func(f field) bool { return !isOpen(f) && !column.ContainsFold(words, f.name) }).origins()
}

// lambdaParameters returns those of x -> body or (x, y) -> body. With a constant on its right, the arrow reads JSON.
func lambdaParameters(b *syntax.Binary) (names []string) {
	switch b.Right.(type) {
	case *syntax.Literal, *syntax.Param, *syntax.List:
		return nil
	}
	if b.Op != "->" {
		return nil
	}
	params := []syntax.Expr{b.Left}
	if row, ok := b.Left.(*syntax.Row); ok {
		params = row.Items
	}
	for _, x := range params {
		name, ok := x.(*syntax.Column)
		if !ok || len(name.Name) > 1 {
			return nil
		}
		names = append(names, name.Name.String())
	}
	return names
}

func withParameters(outer *scope, names []string) *scope {
	return &scope{outer: outer, columns: relation(nil).into(names)}
}
