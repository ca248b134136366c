package write

import (
	"context"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// An assignment gives a value to a column or to a field within it.
type assignment struct {
	path  []string // as the table spells it
	value syntax.Expr
}

// assign adds an update or insert action and returns its clause. star says that the assignments stand for *.
func (d *dml) assign(ctx context.Context, in binder, kind deltalake.MergeAction, set []*syntax.Assignment, star bool) (clause, error) {
	var all []assignment
	var stored []ducksql.Assignment
	if kind == deltalake.NotMatchedInsert {
		var err error
		if set, err = d.inserted(set); err != nil {
			return clause{}, err
		}
	}
	for _, a := range set {
		path, of, err := d.assignable(a.Column.Parts())
		if err != nil {
			return clause{}, err
		}
		for _, other := range all {
			if n := min(len(path), len(other.path)); slices.Equal(path[:n], other.path[:n]) {
				return clause{}, sqltext.Mistakef("DELTA_CONFLICT_SET_COLUMN",
					"column %s is named twice", strings.Join(path[:n], "."))
			}
		}
		to := ducksql.Assignment{Value: a.Value, Column: deltalake.Col(strings.Join(path, "."), of), Matching: ducksql.ByName}
		if len(path) == 1 {
			to.Column = d.schema.Fields[d.schema.Index(path[0])]
		}
		if len(path) == 1 && sqltext.IsDefault(a.Value) {
			if d.f.Spark && d.source != nil && a.Span != (syntax.Span{}) {
				return clause{}, d.f.ErrorAt(a.Value.Pos(),
					"Spark's MERGE into a Delta table has no DEFAULT: write the value, or leave the column out of INSERT")
			}
			if to.Value, err = d.w.printer.DefaultIn(d.f, a.Value.Pos(), to.Column); err != nil {
				return clause{}, err
			}
		}
		if d.evolves {
			to.Matching = ducksql.Evolving
		}
		if d.evolves && star && kind == deltalake.MatchedUpdate {
			to.Old = &syntax.Column{Name: syntax.NewName(d.target.alias, path[0])}
		}
		all, stored = append(all, assignment{path: path}), append(stored, to)
	}
	values, err := in.values(ctx, stored)
	if err != nil {
		return clause{}, err
	}
	for i := range all {
		all[i].value = values[i]
	}
	c, action := clause{action: len(d.actions), values: map[string]string{}}, deltalake.RowAction{Action: kind}
	for _, f := range d.schema.Fields {
		if slices.ContainsFunc(all, func(a assignment) bool { return a.path[0] == f.Name }) {
			c.values[f.Name] = coldef.Normalized(f, d.newValue([]string{f.Name}, f.Type, all))
			action.Columns = append(action.Columns, f.Name)
		}
	}
	d.actions = append(d.actions, action)
	return c, nil
}

// inserted returns the assignments of an insert, with the defaults that it must compute.
func (d *dml) inserted(set []*syntax.Assignment) ([]*syntax.Assignment, error) {
	var given []string
	for _, a := range set {
		path, _, err := d.assignable(a.Column.Parts())
		if err != nil {
			return nil, err
		}
		if len(path) > 1 {
			return nil, sqltext.Mistakef("",
				"INSERT takes whole columns, and %s is a field: insert the struct %s", a.Column, path[0])
		}
		given = append(given, path[0])
	}
	for _, c := range omitted(d.f, d.schema.Fields, given) {
		set = append(slices.Clip(set), &syntax.Assignment{Column: syntax.NewName(c.Name), Value: &syntax.Keyword{Word: "DEFAULT"}})
	}
	return set, nil
}

// assignable returns the column or field that the left side of an assignment names, and its type. Only the changed
// table may qualify it, and a struct column comes before a table of the same name.
func (d *dml) assignable(parts []string) (path []string, of *deltalake.Type, err error) {
	written := strings.Join(parts, ".")
	if i := d.schema.Index(parts[0]); len(parts) > 1 && (i < 0 || d.schema.Fields[i].Type.Primitive()) {
		k := d.qualifier(parts)
		if d.target.named(parts[0]) {
			k = 1
		}
		if k == 0 && i < 0 {
			last := len(parts) - 1
			return nil, nil, sqltext.Mistakef("UNRESOLVED_COLUMN.WITH_SUGGESTION",
				"SET %s: %s is not the table that is changed: write SET %s", written, strings.Join(parts[:last], "."), parts[last])
		}
		parts = parts[k:]
	}
	f, err := coldef.Find(d.schema.Fields, parts[0])
	if err != nil {
		return nil, nil, err
	}
	path, of = []string{f.Name}, f.Type
	for _, name := range parts[1:] {
		i := column.FieldIndex(of.Fields, name)
		if i < 0 || of.IsVariant() {
			return nil, nil, sqltext.Mistakef("",
				"SET %s: %s is %s, which has no field %s", written, strings.Join(path, "."), of, name)
		}
		path, of = append(path, of.Fields[i].Name), of.Fields[i].Type
	}
	return path, of, nil
}

// newValue returns SQL for a column or field after the assignments. As in Spark, assigning a field of a null struct
// makes a struct whose other fields are null.
func (d *dml) newValue(path []string, of *deltalake.Type, all []assignment) string {
	within := false
	for _, a := range all {
		if slices.Equal(a.path, path) {
			return storedAs(sqltext.Print(a.value), of)
		}
		within = within || len(a.path) > len(path) && slices.Equal(a.path[:len(path)], path)
	}
	if !within {
		old := &syntax.Column{Name: syntax.NewName(slices.Concat([]string{d.target.alias}, path)...)}
		d.noteReads(old)
		return sqltext.Print(old)
	}
	members := make([]string, len(of.Fields))
	for i, f := range of.Fields {
		members[i] = sqltext.Ident(f.Name) + " := " + d.newValue(slices.Concat(path, []string{f.Name}), f.Type, all)
	}
	return "struct_pack(" + strings.Join(members, ", ") + ")"
}

func (in *scope) values(ctx context.Context, all []ducksql.Assignment) ([]syntax.Expr, error) {
	values := make([]syntax.Expr, len(all))
	for i, a := range all {
		values[i] = a.Value
	}
	values, err := in.bindAll(ctx, values...)
	for i := 0; i < len(all) && err == nil; i++ {
		err = in.fits(ctx, values[i], all[i].Column.Type, all[i].Column.Name)
	}
	return values, err
}

// fits refuses a value with a struct field that its column lacks. DuckDB's CAST would drop the field silently.
func (in *scope) fits(ctx context.Context, value syntax.Expr, to *deltalake.Type, name string) error {
	if _, unnamed := value.(*syntax.Row); to.Primitive() || unnamed {
		return nil
	}
	q, err := in.selecting(ctx, value)
	if err != nil {
		return err
	}
	rows, err := in.d.w.db.Spool(ctx, q)
	if err != nil {
		return err
	}
	rows.Drop()
	if lost := lostField(rows.Schema.Fields[0].Type, to, name); lost != "" {
		return sqltext.Mistakef("",
			"the table has no field %s: leave it out of the value, or add it with MERGE WITH SCHEMA EVOLUTION", lost)
	}
	return nil
}

// lostField returns the name of a struct field within one type that another lacks, or "".
func lostField(from, to *deltalake.Type, name string) string {
	switch {
	case from.Kind != to.Kind:
		return ""
	case from.Elem != nil:
		return lostField(from.Elem, to.Elem, name)
	}
	for _, f := range from.Fields {
		i := column.FieldIndex(to.Fields, f.Name)
		if i < 0 {
			return name + "." + f.Name
		}
		if lost := lostField(f.Type, to.Fields[i].Type, name+"."+f.Name); lost != "" {
			return lost
		}
	}
	return ""
}
