package write

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// The columns that a statement's query has beside those of its tables.
const (
	fileColumn   = "weir: file"
	rowColumn    = "weir: row"
	actionColumn = "weir: action"
)

// A dml is one run of an UPDATE, DELETE or MERGE. It turns the statement into a query whose rows are the changes,
// each with the file and row number that it applies to. DuckDB runs that query, and deltalake commits its rows.
//
// Until load is called the target has no rows, so that expressions can be checked and evaluated cheaply.
type dml struct {
	w     *Writer
	f     *stmt.Fragment
	table *deltalake.Table
	snap  *deltalake.Snapshot
	path  []string // of the table

	warnings []string

	with   *syntax.With
	target *relation
	others []syntax.Table // of UPDATE .. FROM and DELETE .. USING
	source *relation      // of a MERGE

	schema  *deltalake.Schema // of the table after the statement
	adds    *deltalake.Schema // for schema evolution, or nil
	evolves bool
	actions []deltalake.RowAction
	aliases map[string]bool // of the tables in subqueries, in lower case
	reads   map[string]bool // the names in expressions, in lower case; nil if any column may be read
	tables  bool            // the statement reads others than its target and source
	temps   []string        // files to delete at the end

	callbacks map[string]bool // the functions by which DuckDB calls what the method callback has made
}

// A clause is an action on the rows for which a condition is true. UPDATE and DELETE have one.
type clause struct {
	when   syntax.Expr       // nil: always
	action int               // index in dml.actions
	values map[string]string // SQL for the new values, by the column's name in the table
}

// ChangeRows runs an UPDATE, DELETE or MERGE.
func (w *Writer) ChangeRows(ctx context.Context, f *stmt.Fragment, st syntax.Statement, out result.Output) error {
	var table syntax.Name
	var run func(*dml) (*deltalake.Metrics, error)
	switch st := st.(type) {
	case *syntax.Update:
		table, run = st.Table, func(d *dml) (*deltalake.Metrics, error) { return d.update(ctx, st) }
	case *syntax.Delete:
		table, run = st.Table, func(d *dml) (*deltalake.Metrics, error) { return d.delete(ctx, st) }
	case *syntax.Merge:
		table, run = st.Table, func(d *dml) (*deltalake.Metrics, error) { return d.merge(ctx, st) }
	default:
		return fmt.Errorf("a %T changes no rows", st)
	}
	name, t, err := w.session.Target(ctx, f, table, catalog.Modify, catalog.Select)
	if err != nil {
		return err
	}
	d := w.newDML(f, name, t, st)
	defer d.close()
	m, err := run(d)
	if err != nil && !f.Spark {
		err = d.withCastAdvice(st, err)
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", name, err)
	}
	result.SendReport(out, result.Report{Metrics: m})
	return out.Done(result.WithWarnings(told(name, m), d.warnings), m.RowsInserted+m.RowsUpdated+m.RowsDeleted)
}

func (w *Writer) newDML(f *stmt.Fragment, name string, t *deltalake.Table, st syntax.Node) *dml {
	snap := w.lake.Pinned(t)
	d := &dml{w: w, f: f, table: t, snap: snap, path: strings.Split(name, "."), aliases: map[string]bool{},
		reads: map[string]bool{}, callbacks: map[string]bool{}}
	d.target = &relation{alias: d.path[len(d.path)-1], name: qualifiers(d.path)}
	d.useSchema(snap.Schema())
	syntax.Walk(st, func(n syntax.Node) bool {
		if q, ok := n.(*syntax.Select); ok {
			for _, t := range q.From {
				addAliases(t, d.aliases)
			}
		}
		return true
	})
	return d
}

// begin takes the parts that all statements have.
func (d *dml) begin(with *syntax.With, alias syntax.Ident, others []syntax.Table) {
	d.with, d.others, d.tables = with, others, with != nil
	if alias.Name != "" {
		d.target.alias, d.target.name = alias.Name, []string{alias.Name}
	}
	for _, t := range others { // they may be lateral
		d.noteReads(t)
	}
}

func (d *dml) update(ctx context.Context, st *syntax.Update) (*deltalake.Metrics, error) {
	d.begin(st.With, st.Alias, st.From)
	in := d.binder(d.target)
	where, err := in.bind(ctx, st.Where)
	if err != nil {
		return nil, err
	}
	c, err := d.assign(ctx, in, deltalake.MatchedUpdate, st.Set, false)
	if err != nil {
		return nil, err
	}
	if err := d.load(ctx, d.filterFor(ctx, where).Rows); err != nil {
		return nil, err
	}
	m, err := d.commit(ctx, "UPDATE", commitParameters(d.f, st.Where), d.branch(d.positions(), d.from(d.target)+whereSQL(where), c))
	return m, d.explainTwice(ctx, err, "FROM", where)
}

func (d *dml) delete(ctx context.Context, st *syntax.Delete) (*deltalake.Metrics, error) {
	d.begin(st.With, st.Alias, st.Using)
	where, err := d.binder(d.target).bind(ctx, st.Where)
	if err != nil {
		return nil, err
	}
	f := d.filterFor(ctx, where)
	filtered := map[string]bool{}
	f.Rows.Columns(filtered)
	if f.Exact && d.others == nil && d.unpartitioned(filtered) == "" { // whole files go, and none is read
		return d.table.Delete(ctx, f.Described(predicate(d.f, st.Where)))
	}
	if err := d.load(ctx, f.Rows); err != nil {
		return nil, err
	}
	query := d.branch(d.positions(), d.from(d.target)+whereSQL(where), d.deletion())
	if d.others != nil { // several of their rows may match one of the target
		query = "SELECT DISTINCT * FROM (" + query + ")"
	}
	return d.commit(ctx, "DELETE", commitParameters(d.f, st.Where), query)
}

// unpartitioned returns a column among some names, which are in lower case, that does not partition the table, or "".
func (d *dml) unpartitioned(names map[string]bool) string {
	for _, name := range d.target.columns {
		if names[strings.ToLower(name)] && !column.ContainsFold(d.snap.Metadata().PartitionColumns, name) {
			return name
		}
	}
	return ""
}

func (d *dml) deletion() clause {
	d.actions = append(d.actions, deltalake.RowAction{Action: deltalake.MatchedDelete})
	return clause{action: len(d.actions) - 1}
}

func (d *dml) binder(sees ...*relation) binder { return d.w.language(d.f).binder(d, sees...) }

// from is the FROM of some relations, and of the other tables of an UPDATE or DELETE.
func (d *dml) from(relations ...*relation) string {
	from := relations[0].from()
	for _, r := range relations[1:] {
		from += ", " + r.from()
	}
	for _, t := range d.others {
		from += ", " + sqltext.Print(t)
	}
	return from
}

// positions selects the file and row number of the target's rows.
func (d *dml) positions() string {
	return fmt.Sprintf("%[1]s.%[2]s, %[1]s.%[3]s", sqltext.Ident(d.target.alias), sqltext.Ident(fileColumn),
		sqltext.Ident(rowColumn))
}

// assigned returns the columns that any action sets.
func (d *dml) assigned() (fields []deltalake.Field) {
	for _, f := range d.schema.Fields {
		if slices.ContainsFunc(d.actions, func(a deltalake.RowAction) bool { return slices.Contains(a.Columns, f.Name) }) {
			fields = append(fields, f)
		}
	}
	return fields
}

// branch returns the query for the changes that clauses make to the rows of a FROM. The first clause whose condition
// is true acts. Its values are in the same arm of a CASE as its number, so each condition is evaluated once, and a
// value only for the rows that get it.
func (d *dml) branch(positions, from string, clauses ...clause) string {
	fields := d.assigned()
	var change strings.Builder
	for _, c := range clauses {
		members := []string{fmt.Sprintf("%s := %d", sqltext.Ident(actionColumn), c.action)}
		for _, f := range fields {
			value, ok := c.values[f.Name]
			if !ok {
				value = sqltext.Cast("NULL", f.Type)
			}
			members = append(members, sqltext.Ident(f.Name)+" := "+value)
		}
		when := "true"
		if c.when != nil {
			when = sqltext.Print(c.when)
		}
		fmt.Fprintf(&change, " WHEN %s THEN struct_pack(%s)", when, strings.Join(members, ", "))
	}
	query := fmt.Sprintf(`SELECT %s, %s, unnest("weir: change") FROM (SELECT %s, CASE%s END AS "weir: change" FROM %s)`,
		sqltext.Ident(fileColumn), sqltext.Ident(rowColumn), positions, &change, from)
	if !slices.ContainsFunc(clauses, func(c clause) bool { return c.when == nil }) {
		query += ` WHERE "weir: change" IS NOT NULL`
	}
	return query
}

// commit runs the query for the changes and commits them.
func (d *dml) commit(ctx context.Context, operation string, parameters map[string]string, changes string) (*deltalake.Metrics, error) {
	q, err := d.prepare(ctx, changes+" ORDER BY 1 ASC NULLS LAST, 2 ASC")
	if err != nil {
		return nil, err
	}
	q.DeltaTypes = true
	rows, err := d.w.db.Spool(ctx, q)
	if err != nil {
		return nil, err
	}
	defer rows.Drop()
	rows.Retype(d.schema.Fields)
	return d.table.ChangeRows(ctx, deltalake.RowChanges{
		Operation: operation, Parameters: parameters, Actions: d.actions, Rows: rows.All, Adds: d.adds,
		Options: d.w.lake.WriteOptions(d.table),
	})
}

// explainTwice replaces the error for a row that is changed twice by one that shows the row's values in the
// columns of the join condition. Other errors stay.
func (d *dml) explainTwice(ctx context.Context, err error, keyword string, on syntax.Expr) error {
	twice, ok := errors.AsType[*deltalake.ChangedTwiceError](err)
	if !ok {
		return err
	}
	var shown []string
	outside(on, func(n syntax.Node) {
		if path, _ := d.targetColumn(n); path != nil {
			value := fmt.Sprintf("%s || coalesce(CAST(%s AS VARCHAR), 'NULL')",
				sqltext.Literal(path[0]+" = "), sqltext.Ident(path[0]))
			if !slices.Contains(shown, value) {
				shown = append(shown, value)
			}
		}
	})
	key := ""
	if shown != nil {
		text := fmt.Sprintf("SELECT ' (' || concat_ws(', ', %s) || ')' FROM %s WHERE (%s) = (%d, %d)", strings.Join(shown, ", "), d.target.from(), d.positions(), twice.File, twice.Row)
		if err := d.w.db.Conn.QueryRowContext(ctx, text).Scan(&key); err != nil {
			return errors.Join(twice, err)
		}
	}
	return &matchedTwiceError{twice, key, keyword}
}

type matchedTwiceError struct {
	cause        error
	key, keyword string
}

func (e *matchedTwiceError) Unwrap() error { return e.cause }

func (e *matchedTwiceError) Error() string {
	return fmt.Sprintf("several source rows match the same row of the table%s: "+
		"make the rows in %s unique by the join condition", e.key, e.keyword)
}

// predicate returns a condition as it was written, for the table's history.
func predicate(f *stmt.Fragment, condition syntax.Expr) string {
	if condition == nil {
		return ""
	}
	return syntax.WithoutComments(condition.Pos().Of(f.Src), f.Grammar())
}

// commitParameters returns the parameters of a commit that a condition led to.
func commitParameters(f *stmt.Fragment, condition syntax.Expr) map[string]string {
	if condition == nil {
		return map[string]string{"predicate": "[]"}
	}
	var list strings.Builder
	enc := json.NewEncoder(&list)
	enc.SetEscapeHTML(false)
	_ = enc.Encode([]string{predicate(f, condition)}) // strings always encode
	return map[string]string{"predicate": strings.TrimSpace(list.String())}
}

func whereSQL(condition syntax.Expr) string {
	if condition == nil {
		return ""
	}
	return " WHERE " + sqltext.Print(condition)
}
