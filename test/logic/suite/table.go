package suite

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// A Table is the input of cases. Its first column, id, numbers the rows from 0. All columns are nullable.
type Table struct {
	Name string
	*column.Batch
	// Query selects the rows from literals. It is valid in Spark, and in DuckDB too if no column is nested.
	Query string
}

// parseTable reads one column from each line: "NAME TYPE | VALUE | ...", where each value is a constant in SQL.
func parseTable(name string, lines []string) (*Table, error) {
	t := &Table{Name: name, Batch: &column.Batch{Schema: new(column.Schema), Len: 1}}
	if lines != nil {
		t.Len = strings.Count(lines[0], separator)
	}
	ids := "id int"
	for id := range t.Len {
		ids += separator + strconv.Itoa(id)
	}
	var names []string
	rows := make([]string, t.Len+1) // The last one is null, so that an empty table has types too.
	for _, line := range append([]string{ids}, lines...) {
		values := strings.Split(line+separator+"null", separator)
		name, typ, _ := strings.Cut(values[0], " ")
		if len(values)-1 != len(rows) {
			return nil, fmt.Errorf("the column %s needs %d values", name, t.Len)
		}
		var all *column.Vector
		for i, value := range values[1:] {
			value = fmt.Sprintf("cast(%s as %s)", value, typ)
			rows[i] = strings.TrimPrefix(rows[i]+", "+value, ", ")
			one, err := constant(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", value, err)
			}
			if all == nil {
				all = column.NewVector(one.Type)
			}
			if i < t.Len {
				all.AppendFrom(one, 0)
			}
		}
		names = append(names, name)
		t.Schema.Fields = append(t.Schema.Fields, column.Col(name, all.Type))
		t.Columns = append(t.Columns, all)
	}
	t.Query = fmt.Sprintf("SELECT * FROM (VALUES (%s)) AS v(%s) WHERE id >= 0",
		strings.Join(rows, "), ("), strings.Join(names, ", "))
	return t, nil
}

// Pick returns a copy of some rows.
func (t *Table) Pick(ids []int32) *column.Batch {
	b := column.NewBatch(t.Schema)
	b.Gather(t.Batch, ids)
	return b
}
