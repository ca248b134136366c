package write

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// merge runs a MERGE as a union of up to three joins: one for matched rows, and an anti join for each side. So the
// expressions of a clause see only the tables that it has a row of.
func (d *dml) merge(ctx context.Context, st *syntax.Merge) (*deltalake.Metrics, error) {
	d.begin(st.With, st.Alias, nil)
	d.evolves = st.EvolveSchema || d.w.settings.Is(sparksql.AutoMergeSetting, "true")
	if err := d.loadSource(ctx, st); err != nil {
		return nil, err
	}
	scopes := map[syntax.Match]binder{
		syntax.Matched:            d.binder(d.target, d.source),
		syntax.NotMatched:         d.binder(d.source),
		syntax.NotMatchedBySource: d.binder(d.target),
	}
	on, err := d.binder(d.target, d.source).bind(ctx, st.On)
	if err != nil {
		return nil, err
	}
	if !d.f.Spark {
		on = d.stringKeys(on)
	}
	clauses := map[syntax.Match][]clause{}
	for _, when := range st.Clauses {
		c, err := d.mergeClause(ctx, scopes[when.Match], when)
		if err != nil {
			return nil, err
		}
		clauses[when.Match] = append(clauses[when.Match], c)
	}
	var filter *deltalake.Expr
	if clauses[syntax.NotMatchedBySource] == nil {
		filter = d.filterFor(ctx, on).Rows
	}
	if err := d.load(ctx, filter); err != nil {
		return nil, err
	}
	join := func(left *relation, kind string, right *relation) string {
		return fmt.Sprintf("%s %s JOIN %s ON %s", left.from(), kind, right.from(), sqltext.Print(on))
	}
	var branches []string
	if all := clauses[syntax.Matched]; all != nil {
		branch := d.branch(d.positions(), join(d.target, "INNER", d.source), all...)
		if len(all) == 1 && all[0].when == nil && all[0].values == nil { // it is all the same which source row deletes
			branch = d.branch(d.positions(), join(d.target, "SEMI", d.source), all...)
		} else if d.f.Spark && all[len(all)-1].when != nil {
			if err := d.matchedOnce(ctx, join(d.target, "INNER", d.source)); err != nil {
				return nil, d.explainTwice(ctx, err, "USING", on)
			}
		}
		branches = append(branches, branch)
	}
	if all := clauses[syntax.NotMatchedBySource]; all != nil {
		branches = append(branches, d.branch(d.positions(), join(d.target, "ANTI", d.source), all...))
	}
	if all := clauses[syntax.NotMatched]; all != nil {
		branches = append(branches, d.branch(insertPositions(d.source), join(d.source, "ANTI", d.target), all...))
	}
	m, err := d.commit(ctx, "MERGE", commitParameters(d.f, st.On), strings.Join(branches, " UNION ALL "))
	return m, d.explainTwice(ctx, err, "USING", on)
}

// loadSource runs the source once and keeps its rows in a file, so that every join sees the same ones.
func (d *dml) loadSource(ctx context.Context, st *syntax.Merge) error {
	source := &relation{alias: cmp.Or(aliasOf(st.Source), "source")}
	if d.target.named(source.alias) {
		return sqltext.Mistakef("AMBIGUOUS_REFERENCE",
			"the target and the source are both called %s: give one of them another alias", source.alias)
	}
	source.name = []string{source.alias}
	if table, ok := st.Source.(*syntax.TableName); ok && table.Alias.Name.Name == "" {
		source.name = qualifiers(d.f.Table(table.Name))
	}
	rows, err := d.w.language(d.f).query(ctx, d.f, st.With, sqltext.SelectAll(st.Source))
	if err != nil {
		return err
	}
	source.columns, source.fields = coldef.Names(rows.Columns), rows.Columns
	file, err := d.tempFile()
	if err != nil {
		return err
	}
	if err := file.Close(); err != nil {
		return err
	}
	if _, err := d.w.db.Copy(ctx, rows.Query, file.Name()); err != nil {
		return err
	}
	source.sql, d.source = numbered(file.Name(), source), source
	if !d.evolves {
		return nil
	}
	fields, err := d.w.db.Typed(ctx,
		&duck.Selection{Query: duck.Query{Text: "FROM " + sqltext.ReadParquet(file.Name())}, Columns: rows.Columns})
	if err != nil {
		return err
	}
	return d.evolve(slices.DeleteFunc(slices.Clone(fields), func(c deltalake.Field) bool { return !d.assigns(st, c.Name) }))
}

// assigns reports whether a clause gives a value to the column of a name.
func (d *dml) assigns(st *syntax.Merge, name string) bool {
	return slices.ContainsFunc(st.Clauses, func(c *syntax.MergeClause) bool {
		return takesAll(c) || (d.f.Spark || !d.target.has(name)) &&
			slices.ContainsFunc(c.Set, func(a *syntax.Assignment) bool {
				return column.ContainsFold([]string{name, d.target.alias + "." + name}, a.Column.String())
			})
	})
}

// matchedOnce fails if several rows of a join have the same row of the target. Spark does so whether or not the
// conditions of the clauses hold for them.
func (d *dml) matchedOnce(ctx context.Context, join string) error {
	q, err := d.prepare(ctx, fmt.Sprintf("SELECT %s FROM %s GROUP BY ALL HAVING count(*) > 1 LIMIT 1", d.positions(), join))
	if err != nil {
		return err
	}
	twice := &result.OneRow{}
	if err := d.w.db.Stream(ctx, q, twice); err != nil || twice.Values == nil {
		return err
	}
	return &deltalake.ChangedTwiceError{File: int(result.Scalar(twice.Values[0]).Int), Row: result.Scalar(twice.Values[1]).Int}
}

// numbered returns a query for the rows of a Parquet file with a relation's columns, and their numbers.
func numbered(file string, r *relation) string {
	number := "file_row_number"
	if r.has(number) {
		number = "row_number() OVER ()"
	}
	return fmt.Sprintf("SELECT *, %s AS %s FROM %s", number, sqltext.Ident(rowColumn), sqltext.ReadParquet(file))
}

// insertPositions selects the positions of new rows: no file, and the order that they have in their source.
func insertPositions(source *relation) string {
	return fmt.Sprintf("CAST(NULL AS INTEGER) AS %s, %s.%s", sqltext.Ident(fileColumn), sqltext.Ident(source.alias),
		sqltext.Ident(rowColumn))
}

// takesAll tells whether a clause is UPDATE SET * or INSERT *.
func takesAll(c *syntax.MergeClause) bool { return c.Set == nil && c.Action != "DELETE" }

// evolve gives the table the incoming columns and struct fields that it lacks. In DuckDB's dialect, the other columns
// keep their types even with type widening.
func (d *dml) evolve(incoming []deltalake.Field) error {
	incoming = slices.DeleteFunc(slices.Clone(incoming),
		func(c deltalake.Field) bool { return !d.f.Spark && c.Type.Primitive() && d.target.has(c.Name) })
	adds, after, err := evolved(d.snap.Metadata(), d.schema.Fields, incoming)
	if err == nil {
		d.adds = adds
		d.useSchema(after)
	}
	return err
}

func (d *dml) mergeClause(ctx context.Context, in binder, when *syntax.MergeClause) (c clause, err error) {
	kind, set := deltalake.MatchedUpdate, when.Set
	if when.Match == syntax.NotMatched {
		kind = deltalake.NotMatchedInsert
	}
	if takesAll(when) {
		if set, err = d.allColumns(when.Match); err != nil {
			return c, err
		}
	}
	if when.Action == "DELETE" {
		c = d.deletion()
	} else if c, err = d.assign(ctx, in, kind, set, takesAll(when)); err != nil {
		return c, err
	}
	c.when, err = in.bind(ctx, when.If)
	return c, err
}

// allColumns returns the assignments that * stands for. Without schema evolution the source must have exactly the
// columns of the table, except those whose values the table knows.
func (d *dml) allColumns(match syntax.Match) (set []*syntax.Assignment, err error) {
	if match == syntax.NotMatchedBySource {
		return nil, sqltext.Mistakef("",
			"WHEN NOT MATCHED BY SOURCE has no source row for UPDATE SET *: name the columns and their values")
	}
	for _, f := range d.schema.Fields {
		known := coldef.IsComputed(f) || match == syntax.NotMatched && coldef.HasDefault(f)
		if d.source.has(f.Name) {
			set = append(set, &syntax.Assignment{Column: syntax.NewName(f.Name), Value: &syntax.Column{Name: syntax.NewName(d.source.alias, f.Name)}})
		} else if !known && !d.evolves {
			return nil, sqltext.Mistakef("DELTA_MERGE_UNRESOLVED_EXPRESSION",
				"the source has no column %s: * stands for all of the table, so list those that it has, as in UPDATE SET a = s.a or INSERT (a) VALUES (s.a)", f.Name)
		}
	}
	for _, name := range d.source.columns {
		if d.schema.Index(name) < 0 && !d.evolves && !d.f.Spark { // Spark leaves them out
			return nil, fmt.Errorf("the table has no column %[1]s: MERGE WITH SCHEMA EVOLUTION INTO adds it, SELECT * EXCLUDE (%[1]s) in USING leaves it out", name)
		}
	}
	if set == nil {
		return nil, sqltext.Mistakef("DELTA_MERGE_UNRESOLVED_EXPRESSION",
			"the source has none of the table's columns, so * stands for nothing")
	}
	return set, nil
}

// stringKeys makes the equalities that ON requires between a string column of the target and the source's column of
// the same name compare strings. DuckDB would convert every string of the table to the source's type.
func (d *dml) stringKeys(on syntax.Expr) syntax.Expr {
	b, ok := on.(*syntax.Binary)
	if !ok {
		return on
	}
	if b.Op == "AND" {
		return &syntax.Binary{Op: b.Op, Left: d.stringKeys(b.Left), Right: d.stringKeys(b.Right)}
	}
	for _, sides := range [][2]syntax.Expr{{b.Left, b.Right}, {b.Right, b.Left}} {
		path, of := d.targetColumn(sides[0])
		c, ok := sides[1].(*syntax.Column)
		if b.Op == "=" && len(path) == 1 && of.Kind == deltalake.KindString && ok && strings.EqualFold(c.Name.String(), d.source.alias+"."+path[0]) {
			return &syntax.Binary{Op: b.Op, Left: sides[0], Right: sqltext.CastNode(c, "varchar")}
		}
	}
	return on
}
