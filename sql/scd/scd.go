package scd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// The table that the query reads, and the columns that it has beside those of the dimension.
const (
	Changes = "__cdc_changes"

	Sequence  = "__cdc_sequence"  // orders the changes of a key; never null
	Deletes   = "__cdc_deletes"   // a boolean that is never null
	Truncates = "__cdc_truncates" // likewise
	Flow      = "__cdc_flow"      // an index into Column.Updates
	Listed    = "__cdc_listed"    // an array of names, for IfListed
)

// The columns that a dimension of type 2 adds. A version is valid from Start to before End, which is null while it is
// current.
const (
	Start = "__START_AT"
	End   = "__END_AT"
)

// An Update says which changes of a flow set a column. The others leave it as it is.
type Update uint8

// The kinds of updates.
const (
	Never      Update = iota // the flow does not have the column
	Always                   // the default
	UnlessNull               // IGNORE NULL UPDATES, which also applies to each field of a struct
	IfListed                 // COLUMNS TO UPDATE; a list that is null has all columns
)

// A Column is a column of a dimension that is not part of its key.
type Column struct {
	Name    string
	Type    *column.Type
	Updates []Update // by flow
	Tracked bool     // a new value starts a new version
}

func (c Column) partial() bool {
	return slices.ContainsFunc(c.Updates, func(u Update) bool { return u != Always })
}

// A Dimension is a table that changes by key.
type Dimension struct {
	Keys      []string
	Columns   []Column
	History   bool // it has type 2
	Truncated bool // some changes truncate it; only for type 1
}

// The columns and tables of intermediate results.
const (
	truncatedAt = "__cdc_truncated_at"
	firstAt     = "__cdc_first_at"
	isLast      = "__cdc_is_last"
	cellPrefix  = "__cdc_cell_"

	lastTruncation = "(SELECT max(" + Sequence + ") AS " + truncatedAt + " FROM " + Changes +
		" WHERE " + Truncates + ") AS truncation"
)

// Query returns the rows of the dimension in Spark's SQL. They have further columns, which the caller leaves out.
func (d *Dimension) Query() string {
	if d.History {
		return d.versions()
	}
	return d.current()
}

// current returns a dimension of type 1. It keeps one row for each key, also for a deleted one, so that an older change
// cannot bring that back.
func (d *Dimension) current() string {
	from, join := Changes, ""
	if d.Truncated {
		from, join = from+" WHERE NOT "+Truncates, " CROSS JOIN "+lastTruncation
	}
	live := "NOT " + Deletes + " AND " + d.survives(Sequence)
	if !slices.ContainsFunc(d.Columns, Column.partial) {
		newest := firstOf(from, d.keys(), Sequence+" DESC, "+Deletes+" DESC")
		return fmt.Sprintf("SELECT * FROM (%s) AS newest%s WHERE %s", newest, join, live)
	}
	order := fmt.Sprintf("named_struct('at', %s, 'deletes', %s)", Sequence, Deletes)
	m := merger{Dimension: d, newest: func(cell, condition string) string {
		return fmt.Sprintf("max_by(%s, %s) FILTER (WHERE %s)", cell, order, condition)
	}}
	values := m.values()
	groups := fmt.Sprintf("SELECT %s, max(%s) AS %[2]s, max_by(%s, %s) AS %[3]s, %[5]s FROM %s GROUP BY %[1]s",
		d.keys(), Sequence, Deletes, order, list(m.cells), from)
	return fmt.Sprintf("SELECT %s, %s FROM (%s) AS newest%s WHERE %s", d.keys(), values, groups, join, live)
}

// survives returns the condition that no truncation follows a sequence value.
func (d *Dimension) survives(sequence string) string {
	if !d.Truncated {
		return "TRUE"
	}
	return fmt.Sprintf("coalesce(%s >= %s, TRUE)", sequence, truncatedAt)
}

// versions returns a dimension of type 2. A version is a run of changes that agree in the tracked columns. It has the
// values of its last change, ends at the next change, and starts where the run before it ends. A delete is a run too.
//
//	sequence  1    2    3       4
//	change    a,x  a,y  delete  a,y   =>   (a,y from 1 to 3), (a,y from 4), if only the first column is tracked
//
// The first step keeps one change for each sequence value. Its result is no longer append-only, so the windows do not
// wait for a watermark, and no change is late.
func (d *Dimension) versions() string {
	rows := firstOf(Changes, d.keys()+", "+Sequence, Deletes+" DESC")
	over := fmt.Sprintf(" OVER (PARTITION BY %s ORDER BY %s)", d.keys(), Sequence)
	if slices.ContainsFunc(d.Columns, Column.partial) {
		m := merger{Dimension: d, newest: func(cell, condition string) string {
			return fmt.Sprintf("last_value(CASE WHEN %s THEN %s END, TRUE)%s", condition, cell, over)
		}}
		values := m.values()
		rows = fmt.Sprintf("SELECT %s, %s FROM (SELECT %[1]s, %[3]s FROM (%s) AS changes) AS cells",
			list([]string{d.keys(), Sequence, Deletes}), values, list(m.cells), rows)
	}
	tracked := []string{"'deletes'", Deletes}
	for i, c := range d.Columns {
		value := quoted(c.Name)
		if !c.Type.Ordered() {
			value = fmt.Sprintf("to_json(named_struct('value', %s))", value)
		}
		if c.Tracked {
			tracked = append(tracked, fmt.Sprintf("'c%d'", i), value)
		}
	}
	marks := []string{
		fmt.Sprintf("NOT (named_struct(%s) <=> lead(named_struct(%[1]s))%s) AS %s", list(tracked), over, isLast),
		fmt.Sprintf("lead(%s)%s AS %s", Sequence, over, End),
		fmt.Sprintf("first_value(%s, FALSE)%s AS %s", Sequence, over, firstAt),
	}
	rows = fmt.Sprintf("SELECT *, %s FROM (%s) AS changes", list(marks), rows)
	rows = fmt.Sprintf("SELECT *, coalesce(lag(%s)%s, %s) AS %s FROM (%s) AS marked WHERE %s",
		End, over, firstAt, Start, rows, isLast)
	return fmt.Sprintf("SELECT * FROM (%s) AS runs WHERE NOT %s", rows, Deletes)
}

// A merger combines partial updates. For each column it computes a cell, which has the value and the sequence value
// of the newest change that sets the column. A delete sets all columns to null.
type merger struct {
	*Dimension
	newest func(cell, condition string) string // returns the cell of the newest change that meets a condition
	cells  []string                            // the items of a select list that compute them
}

// values returns a select list with the columns, over the cells that it adds.
func (m *merger) values() string {
	var items []string
	for _, c := range m.Columns {
		items = append(items, m.value(c, quoted(c.Name), c.Type)+" AS "+quoted(c.Name))
	}
	return list(items)
}

// value returns the merged value of x, which is a column or a field in it.
func (m *merger) value(c Column, x string, t *column.Type) string {
	if t.Kind != column.KindStruct || t.IsVariant() || !slices.Contains(c.Updates, UnlessNull) {
		return m.addCell(x, c.sets(x))
	}
	var fields []string
	for _, f := range t.Fields {
		fields = append(fields, literal(f.Name), m.value(c, x+"."+quoted(f.Name), f.Type))
	}
	return fmt.Sprintf("CASE WHEN %s THEN named_struct(%s) END", m.addCell(x+" IS NOT NULL", c.sets(x)), list(fields))
}

// addCell adds a cell, and returns its value.
func (m *merger) addCell(x, condition string) string {
	name := fmt.Sprint(cellPrefix, len(m.cells))
	cell := fmt.Sprintf("named_struct('since', %s, 'value', CASE WHEN NOT %s THEN %s END)", Sequence, Deletes, x)
	m.cells = append(m.cells, m.newest(cell, Deletes+" OR "+condition)+" AS "+name)
	return fmt.Sprintf("CASE WHEN %s THEN %s.value END", m.survives(name+".since"), name)
}

// sets returns the condition that a change sets x, which is the column or a field in it.
func (c Column) sets(x string) string {
	conditions := [...]string{
		Never: "FALSE", Always: "TRUE", UnlessNull: x + " IS NOT NULL",
		IfListed: fmt.Sprintf("%s IS NULL OR exists(%[1]s, name -> lower(name) = lower(%s))", Listed, literal(c.Name)),
	}
	if len(c.Updates) == 1 {
		return conditions[c.Updates[0]]
	}
	text := "CASE " + Flow
	for flow, u := range c.Updates {
		text += fmt.Sprintf(" WHEN %d THEN %s", flow, conditions[u])
	}
	return text + " END"
}

// firstOf returns the query for the first row of each partition.
func firstOf(from, partition, order string) string {
	return fmt.Sprintf("SELECT * FROM %s QUALIFY row_number() OVER (PARTITION BY %s ORDER BY %s) = 1",
		from, partition, order)
}

func (d *Dimension) keys() string {
	var names []string
	for _, name := range d.Keys {
		names = append(names, quoted(name))
	}
	return list(names)
}

func list(items []string) string { return strings.Join(items, ", ") }
func quoted(name string) string  { return syntax.QuoteName(name, syntax.Spark) }
func literal(s string) string    { return syntax.QuoteString(s, syntax.Spark) }
