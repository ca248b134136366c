package sql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// ParamTypes returns DuckDB's names for the types of a statement's parameters, as far as their places tell them.
// Mistakes in the statement are left for Describe or RunWith to report.
func (s *Session) ParamTypes(ctx context.Context, text string) (map[string]string, error) {
	if err := s.lookAgain(ctx); err != nil {
		return nil, err
	}
	defer s.barrier.describe(text)()
	whole := syntax.Span{To: len(text)}
	text, err := s.lake.WithoutCatalog(ctx, text, whole, s.grammar())
	if err != nil {
		return nil, err
	}
	s.args = map[string]any{}
	in := &inference{s: s, f: s.fragment(text, whole), types: map[string]string{}}
	if statement, err := syntax.Parse(text, s.grammar()); err == nil {
		syntax.Walk(statement, func(n syntax.Node) bool { in.collect(ctx, n); return true })
		syntax.Walk(statement, func(n syntax.Node) bool { in.infer(ctx, n); return true })
	}
	if s.grammar() == syntax.DuckDB && Command(text, syntax.DuckDB) == "SELECT" {
		in.askDuckDB(ctx)
	}
	return in.types, ctx.Err()
}

// An inference finds the types of parameters from the columns that they are compared with or assigned to.
type inference struct {
	s      *Session
	f      *stmt.Fragment
	tables []aliasedTable // the target comes first
	types  map[string]string
}

type aliasedTable struct {
	alias  string
	fields []deltalake.Field
}

// collect notes the table that a node names.
func (in *inference) collect(ctx context.Context, n syntax.Node) {
	var name syntax.Name
	var alias string
	switch n := n.(type) {
	case *syntax.Insert:
		name = n.Table
	case *syntax.Update:
		name, alias = n.Table, n.Alias.Name
	case *syntax.Delete:
		name, alias = n.Table, n.Alias.Name
	case *syntax.Merge:
		name, alias = n.Table, n.Alias.Name
	case *syntax.TableName:
		name, alias = n.Name, n.Alias.Name.Name
	default:
		return
	}
	if alias == "" {
		alias = name[len(name)-1].Name
	}
	table := aliasedTable{alias: alias}
	t, err := in.s.lake.Open(ctx, in.f.Table(name))
	if view, ok := errors.AsType[*lake.ViewError](err); ok {
		table.fields, _ = view.Fields()
	} else if err == nil {
		table.fields = t.Latest().Schema().Fields
	}
	in.tables = append(in.tables, table)
}

// columnType returns the type of a column, or "" if it is unknown or differs among the tables.
func columnType(tables []aliasedTable, name syntax.Name) (found string) {
	last := len(name) - 1
	for _, t := range tables {
		i := slices.IndexFunc(t.fields, func(f deltalake.Field) bool { return strings.EqualFold(f.Name, name[last].Name) })
		if i < 0 || last > 0 && !strings.EqualFold(name[last-1].Name, t.alias) {
			continue
		}
		of := ducksql.TypeName(t.fields[i].Type)
		if found != "" && found != of {
			return ""
		}
		found = of
	}
	return found
}

func (in *inference) typeOf(x syntax.Expr) string {
	if c, ok := x.(*syntax.Column); ok {
		return columnType(in.tables, c.Name)
	}
	return ""
}

// note gives a type to those of some expressions that are parameters and have none.
func (in *inference) note(of string, values ...syntax.Expr) {
	if of == "" || of == "[]" {
		return
	}
	for _, x := range values {
		if p, ok := x.(*syntax.Param); ok && in.types[p.Name] == "" {
			in.types[p.Name] = of
		} else if list, ok := x.(*syntax.Quantified); ok {
			in.note(of+"[]", list.X)
		}
	}
}

func (in *inference) infer(ctx context.Context, n syntax.Node) {
	switch n := n.(type) {
	case *syntax.Insert:
		in.inserted(n)
	case *syntax.Assignment:
		in.note(columnType(in.tables[:min(1, len(in.tables))], n.Column), n.Value)
	case *syntax.Binary:
		for _, sides := range [][2]syntax.Expr{{n.Left, n.Right}, {n.Right, n.Left}} {
			of := in.typeOf(sides[0])
			compares := strings.Trim(n.Op, "<=>") == "" || strings.HasSuffix(n.Op, "DISTINCT FROM")
			if compares || strings.Contains("+-*/%", n.Op) && of != "DATE" && !strings.HasPrefix(of, "TIME") {
				in.note(of, sides[1])
			}
		}
	case *syntax.Between:
		in.note(in.typeOf(n.X), n.Low, n.High)
	case *syntax.In:
		in.note(in.typeOf(n.X), n.List...)
		in.note(in.typeOf(n.X)+"[]", n.Value)
	case *syntax.Query:
		in.note("BIGINT", n.Limit, n.Offset)
	case *syntax.AsOf:
		if n.Kind == "VERSION" {
			in.note("BIGINT", n.Value)
		}
	case *syntax.Cast:
		if _, ok := n.X.(*syntax.Param); ok && !n.Try {
			in.note(in.castType(ctx, n.Type), n.X)
		}
	}
}

func (in *inference) inserted(n *syntax.Insert) {
	values, ok := n.Query.Body.(*syntax.Values)
	if !ok {
		return
	}
	names := syntax.Names(n.Columns)
	for _, f := range in.tables[0].fields {
		fixed := func(p *syntax.Assignment) bool { return p.Value != nil && strings.EqualFold(p.Column.String(), f.Name) }
		if n.Columns == nil && !slices.ContainsFunc(n.Partition, fixed) {
			names = append(names, f.Name)
		}
	}
	for _, row := range values.Rows {
		for i, x := range row.Items[:min(len(row.Items), len(names))] {
			in.note(columnType(in.tables[:1], syntax.NewName(names[i])), x)
		}
	}
}

func (in *inference) castType(ctx context.Context, t *syntax.Type) string {
	if in.s.grammar() != syntax.DuckDB {
		if of, err := expr.TypeOf(t); err == nil {
			return ducksql.TypeName(of)
		}
		return ""
	}
	r := &result.Shape{}
	if in.s.db.Stream(ctx, duck.Query{Text: "SELECT CAST(NULL AS " + t.Of(in.f.Src) + ")"}, r) != nil {
		return ""
	}
	return r.Cols[0].Type
}

var paramTypes = map[duckdb.Type]string{
	duckdb.TYPE_BOOLEAN: "BOOLEAN", duckdb.TYPE_TINYINT: "TINYINT", duckdb.TYPE_SMALLINT: "SMALLINT", duckdb.TYPE_INTEGER: "INTEGER", duckdb.TYPE_BIGINT: "BIGINT",
	duckdb.TYPE_FLOAT: "FLOAT", duckdb.TYPE_DOUBLE: "DOUBLE", duckdb.TYPE_DECIMAL: "DECIMAL", duckdb.TYPE_HUGEINT: "HUGEINT", duckdb.TYPE_DATE: "DATE",
	duckdb.TYPE_TIMESTAMP: "TIMESTAMP", duckdb.TYPE_TIMESTAMP_TZ: "TIMESTAMPTZ", duckdb.TYPE_TIME: "TIME", duckdb.TYPE_BLOB: "BLOB", duckdb.TYPE_UUID: "UUID",
	duckdb.TYPE_INTERVAL: "INTERVAL", duckdb.TYPE_VARCHAR: "VARCHAR",
}

// askDuckDB takes the types that DuckDB's binder finds in a query. It knows scopes and functions, so it has the last word.
func (in *inference) askDuckDB(ctx context.Context) {
	for _, name := range sqltext.ParamNames(in.f.Toks) {
		in.s.args[name] = nil
	}
	q, err := in.s.prepare(ctx, in.f)
	if err != nil {
		return
	}
	_ = in.s.db.Examine(ctx, q.Text, func(st *duckdb.Stmt) error {
		for n := 1; n <= st.NumInput(); n++ {
			name, err := st.ParamName(n)
			if err != nil {
				return err
			}
			if t, err := st.ParamType(n); err == nil && paramTypes[t] != "" {
				in.types[strings.TrimPrefix(name, "p_")] = paramTypes[t]
			}
		}
		return nil
	})
}
