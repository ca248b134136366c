package jobs

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/test/rig"
)

var errNoCoverage = errors.New("its coverage does not say since when it is exact")

// An editOracle runs the current query of a dataset in DuckDB, over the test's own record of all input. It knows no
// plan, no earlier query and no row of Weir's. The only thing that it takes from Weir is the coverage.
type editOracle struct {
	t    *testing.T
	duck *oracle

	orders string // the table that has all records that are JSON
	minute int    // of the open window
	shops  func(columns []draftColumn) (query string)

	// born has the time before which there was no input with a key, such as id=7 or shop=20.
	born map[string]time.Time
	// lookups has, for each dataset with a lookup, the edit since which it has had one.
	lookups map[string]int
	answers map[string][]string // by query, since the last record
}

// firstEra is the key in shops that the records of the first edit look up. Each edit has the next one. Its row has the
// staff 1, and gets the staff 2 at the end of the following edit, when all those records are processed. So the version
// that a record meets does not depend on timing, and a rebuild meets another.
const firstEra = 1000

func newEditOracle(t *testing.T, duck *oracle) *editOracle {
	o := &editOracle{
		t: t, duck: duck, orders: "orders_" + rand.Text(), minute: int(graphOrigin.Unix() / 60),
		born: map[string]time.Time{}, lookups: map[string]int{}, answers: map[string][]string{},
	}
	duck.exec("CREATE TABLE %s (id BIGINT, shop BIGINT, qty INT, price INT, tag TEXT, era BIGINT, w BIGINT, "+
		"minute BIGINT, flaw TEXT)", o.orders)
	t.Cleanup(func() { must(duck.db.Exec("DROP TABLE " + o.orders))(t) })
	return o
}

// The flaws of a record that is JSON. The oracle's table has a null in the field. It is always w, which every query
// reads: whether a flaw in an unused column rejects a record depends on the other queries of the job.
const (
	unreadableField = "unreadable"
	missingField    = "missing"
)

// input returns a query for the rows that a dataset gets from one of its inputs.
func (o *editOracle) input(p *draft, d *dataset, id string) string {
	switch id {
	case shopsTopic:
		return o.shops(p.shops)
	case shopsLookup:
		return fmt.Sprintf("SELECT range AS shop, if(range < %d, 2, 1) AS staff FROM range(%d, %d)",
			firstEra+o.lookups[d.id]-1, firstEra, firstEra+editsPerHistory+1)
	case ordersWindow:
		return fmt.Sprintf("SELECT *, make_timestamp(minute * 60000000) AS window_start, minute AS window_end "+
			"FROM (%s) WHERE minute < %d", o.input(p, d, ordersTopic), o.minute)
	case ordersTopic:
		query := "SELECT * FROM " + o.orders + " WHERE true"
		if !d.isSQL() || p.options[ignoreParseErrors] == "" {
			query += " AND flaw <> '" + unreadableField + "'"
		}
		if d.isSQL() && p.options[failOnMissingField] != "" {
			query += " AND flaw <> '" + missingField + "'"
		}
		for _, c := range p.orders {
			if c.required {
				query += " AND " + c.name + " IS NOT NULL"
			}
		}
		return query
	}
	return o.query(p, p.dataset(id))
}

// query returns that of a dataset over all input.
func (o *editOracle) query(p *draft, d *dataset) string {
	text := syntax.Print(d.statement("the_input", "the_partner"), syntax.DuckDB)
	if d.partner != "" {
		text = strings.Replace(text, "the_partner", "("+o.input(p, d, d.partner)+")", 1)
	}
	return strings.Replace(text, "the_input", "("+o.input(p, d, d.input)+")", 1)
}

// binds reports whether DuckDB accepts the queries of a draft.
func (o *editOracle) binds(p *draft) bool {
	var all []string
	for _, d := range p.where(func(d *dataset) bool { return len(p.readers(d)) == 0 }) {
		all = append(all, "DESCRIBE "+o.query(p, d))
	}
	_, err := o.duck.db.ExecContext(o.t.Context(), strings.Join(all, ";"))
	return err == nil
}

// A verdict counts the rows of a query by how much of them a comparison has checked.
type verdict struct{ exact, afterSince, someColumns, excused int }

// compare returns an error if the rows of a dataset differ from its query outside its exceptions.
//
// An exception applies to a row unless all input of the row came after its time. The keys of a row tell: nothing
// combines the records of two shops, and without state nothing combines two records. An exception that applies hides
// its columns on both sides, or else the whole row. What is left must be equal as a multiset.
func (o *editOracle) compare(p *draft, d *dataset, got []string, exceptions []coverage.Exception) (verdict, error) {
	keys := []string{"shop"}
	if !slices.ContainsFunc(p.chain(d), func(d *dataset) bool { return !d.isStateless() }) {
		keys = append(keys, "id")
	}
	for _, e := range exceptions {
		if e.Since.IsZero() {
			return verdict{}, fmt.Errorf("%s: %w: %s", d.name, errNoCoverage, e)
		}
		keys = slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(e.Columns, key) })
	}
	covered := func(rows []string) (left []string, v verdict) {
		for _, row := range rows {
			fields, born := strings.Fields(row), time.Time{}
			for _, field := range fields {
				if slices.Contains(keys, nameOfField(field)) && o.born[field].After(born) {
					born = o.born[field]
				}
			}
			shown, hidden := d.columns(), false // the table of a flow or an INSERT keeps dropped columns
			for _, e := range exceptions {
				if !born.After(e.Since.Add(time.Millisecond)) { // the stored time is truncated
					shown = slices.DeleteFunc(shown, func(c string) bool { return slices.Contains(e.Columns, c) })
					hidden = hidden || e.Columns == nil
				}
			}
			switch {
			case hidden:
				v.excused++
				continue
			case len(shown) < len(d.tree.Items):
				v.someColumns++
			case exceptions != nil:
				v.afterSince++
			default:
				v.exact++
			}
			fields = slices.DeleteFunc(fields, func(f string) bool { return !slices.Contains(shown, nameOfField(f)) })
			left = append(left, strings.Join(fields, " "))
		}
		slices.Sort(left)
		return left, v
	}
	got, _ = covered(got)
	want, v := covered(o.rows(o.query(p, d)))
	if slices.Equal(got, want) {
		return v, nil
	}
	return v, fmt.Errorf("%s: %w: outside the exceptions %q it has %d rows and should have %d\n%s%s", d.name,
		errWrongRows, exceptions, len(got), len(want),
		linesNotIn("missing: ", want, got), linesNotIn("surplus: ", got, want))
}

func nameOfField(field string) string {
	name, _, _ := strings.Cut(field, "=")
	return name
}

// linesNotIn returns the difference of two multisets, each on a line with a prefix.
func linesNotIn(prefix string, all, others []string) (text string) {
	others = slices.Clone(others)
	for _, line := range all {
		if i := slices.Index(others, line); i >= 0 {
			others = slices.Delete(others, i, i+1)
		} else if line != "" {
			text += prefix + line + "\n"
		}
	}
	return text
}

// rows returns the sorted result of a query.
func (o *editOracle) rows(query string) (all []string) {
	if known, ok := o.answers[query]; ok {
		return known
	}
	rows, err := o.duck.db.QueryContext(o.t.Context(), query)
	if err != nil {
		o.t.Fatalf("%v\n%s", err, query)
	}
	defer rows.Close()
	columns := must(rows.Columns())(o.t)
	for rows.Next() {
		values, row := make([]any, len(columns)), map[string]string{}
		for i := range values {
			values[i] = new(any)
		}
		rig.Check(o.t, rows.Scan(values...))
		for i, name := range columns {
			row[name] = line([]any{*values[i].(*any)})
		}
		all = append(all, namedLine(row))
	}
	rig.Check(o.t, rows.Err())
	slices.Sort(all)
	o.answers[query] = all
	return all
}

// namedLine returns a text that is the same for a row in DuckDB, a table, JSON and Redis, which has no types or nulls.
func namedLine(row map[string]string) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(row)) {
		value := strings.Trim(row[name], `"`)
		if x, err := strconv.ParseFloat(value, 64); err == nil && strings.Contains(value, ".") {
			value = number(x)
		}
		if value != "null" {
			all = append(all, name+"="+value)
		}
	}
	return strings.Join(all, " ")
}

// eventTime returns the time of the records that are sent now.
func (o *editOracle) eventTime() string {
	return time.Unix(int64(o.minute)*60+30, 0).UTC().Format(time.RFC3339)
}
