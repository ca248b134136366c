package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/test/rig"
)

// An editOracle computes in DuckDB what the plans of a history have promised. It knows the drafts, the test's own
// record of the input, and each plan's records of its datasets. It uses no SQL and no row of Weir's.
//
// An output that reads a table is its query over that table. One that reads the topic has a promise, because its rows
// may come from several queries. Records arrive during an apply, so the test does not know at which of them a new query
// took over. The oracle keeps a promise for each possible one, until the rows contradict it.
type editOracle struct {
	t    *testing.T
	duck *oracle

	orders   string // the table that has all records
	sent     int    // the id of the next record
	retained int    // the id of the first record that the topic has
	minute   int    // of the open window
	shops    string // a query for the rows of the database

	promises map[string][]promise // by the id of the dataset
	answers  map[string][]string  // by query, since the last record
}

// A promise describes the rows of an output: each range of records was processed by the query of its time.
type promise struct {
	columns []promisedColumn
	ranges  []promisedRange // the last has the current query
}

type promisedColumn struct {
	draftColumn
	value    string // over the input; for an aggregate, its argument
	dataType string
	dropped  bool // an aggregate that is only in the state
}

type promisedRange struct {
	from, to    int
	where, join string
	shops       string   // that the rows were joined with; empty if they follow the database
	values      []string // one for each column
}

// valueOf returns a column over the ids of its input's columns. Views between it and the topic are inlined.
func (p *draft) valueOf(d *dataset, c draftColumn) string {
	in, source := p.sourceOf(d, c)
	value := `i."` + c.source + `"`
	switch {
	case source == nil:
		return "1"
	case c.joined:
		value = `s."` + c.source + `"`
	case in.kind == viewDataset && p.readsTopic(d):
		value = p.valueOf(in, *source)
	}
	if c.function != "" {
		return formed(c.form, value)
	}
	return castTo(formed(c.form, value), c.cast)
}

func (p *draft) filterOf(d *dataset) string {
	where := "true"
	if in := p.dataset(d.input); in.kind == viewDataset && p.readsTopic(d) {
		where = p.filterOf(in)
	}
	if d.filter != "" {
		value := p.valueOf(d, draftColumn{source: d.filter})
		where += fmt.Sprintf(" AND (%s %% 3 <> %d OR i.w > 0)", value, d.remainder)
	}
	return where
}

// promiseFrom returns the promise that an output is its query over the records from one on.
func (p *draft) promiseFrom(d *dataset, from int) (all promise) {
	r := promisedRange{from: from, to: math.MaxInt, where: p.filterOf(d), join: d.join}
	for _, c := range d.columns {
		all.columns = append(all.columns, promisedColumn{c, p.valueOf(d, c), p.typeOf(d, c), false})
		r.values = append(r.values, p.valueOf(d, c))
	}
	all.ranges = []promisedRange{r}
	return all
}

func (p promise) current() promisedRange { return p.ranges[len(p.ranges)-1] }

// accept notes what an applied plan has promised. The apply began at the record first, and shops has the database then.
// It returns an error if an output is to lose records that no consent has covered.
func (o *editOracle) accept(p *draft, plan *editPlan, first int, shops string) error {
	earlier := maps.Clone(o.promises)
	for _, d := range p.outputs() {
		change, before := plan.changeOf(d), earlier[d.id]
		for _, donor := range p.outputs() {
			if slices.Equal(change.DerivedFrom, []string{donor.name}) {
				before = earlier[donor.id]
			}
		}
		var all []promise
		switch {
		case !p.readsTopic(d):
			all = []promise{p.promiseFrom(d, o.promises[d.input][0].ranges[0].from)}
		case before == nil || slices.Contains([]string{"create", "rebuild", "lose_history"}, change.Way):
			all = []promise{p.promiseFrom(d, o.retained)}
		case change.Way == "continue":
			for _, old := range before {
				for cut := first; cut <= o.sent; cut++ {
					all = append(all, o.continued(d, old, p.promiseFrom(d, cut), change, shops))
				}
			}
		default:
			for _, old := range before {
				all = append(all, derived(d, old, p.promiseFrom(d, old.current().from)))
			}
		}
		o.promises[d.id] = all
		from, old, input := all[0].ranges[0].from, earlier[d.id], o.promises[d.input]
		followsInput := input != nil && from <= input[0].ranges[0].from // the consent for a view covers its readers
		if old != nil && from > old[0].ranges[0].from && change.Way != "lose_history" && !followsInput {
			return fmt.Errorf("%w: %s drops the records before %d", errNoConsent, d.name, from)
		}
	}
	return nil
}

// keepLeftovers adds the columns that a flow or a sink no longer writes. They stay in the old rows.
func (p *promise) keepLeftovers(d *dataset, old promise) {
	for _, c := range old.columns {
		isSame := func(o promisedColumn) bool { return o.name == c.name }
		if d.kind != viewDataset && !slices.ContainsFunc(p.columns, isSame) {
			c.id, c.value = "old "+c.name, "NULL"
			p.columns, p.ranges[0].values = append(p.columns, c), append(p.ranges[0].values, c.value)
		}
	}
}

// keepDroppedTotals adds the aggregates that a derived view no longer shows. Its state still computes them.
func (p *promise) keepDroppedTotals(d *dataset, old promise) {
	for _, c := range old.columns {
		isSame := func(o promisedColumn) bool { return o.function == c.function && o.value == c.value }
		if d.kind == viewDataset && !d.windowed && c.function != "" && !slices.ContainsFunc(p.columns, isSame) {
			c.id = fmt.Sprint("dropped ", len(p.columns))
			c.name, c.dropped = c.id, true
			p.columns, p.ranges[0].values = append(p.columns, c), append(p.ranges[0].values, c.value)
		}
	}
}

// derived returns the promise of the ways keep and derive: the new query over what the old one has seen and stored.
func derived(d *dataset, old, next promise) promise {
	next.keepLeftovers(d, old)
	next.keepDroppedTotals(d, old)
	var ranges []promisedRange
	for _, r := range old.ranges[:len(old.ranges)-1] {
		var pairs, values []string
		for i, c := range old.columns {
			if c.function == "" {
				pairs = append(pairs, c.value, r.values[i])
			}
		}
		stored := strings.NewReplacer(pairs...)
		for _, c := range next.columns {
			value := stored.Replace(c.value)
			for i, was := range old.columns {
				if was.value == c.value && was.function == c.function && (d.kind == viewDataset || was.name == c.name) {
					value = r.values[i]
				}
			}
			values = append(values, value)
		}
		if where := next.current().where; where != old.current().where {
			r.where += " AND true" + stored.Replace(strings.TrimPrefix(
				strings.TrimPrefix(where, old.current().where), "true"))
		}
		if old.current().join != d.join {
			r.join, r.shops = d.join, ""
		}
		r.values = values
		ranges = append(ranges, r)
	}
	next.ranges = append(ranges, next.ranges...)
	return next
}

var inputColumn = regexp.MustCompile(`i\."\w+"`)

// continued returns the promise of the way continue: the old rows in the new columns, and then the new query.
func (o *editOracle) continued(d *dataset, old, next promise, change editChange, shops string) promise {
	next.keepLeftovers(d, old)
	var ranges []promisedRange
	for _, r := range old.ranges {
		rejoins := change.Carries == "state" && r.join != "" && r.shops == ""
		var values []string
		for _, c := range next.columns {
			value := carried(d, c, change, old.columns, r.values)
			if rejoins { // the join has kept the columns of the records that it needed
				value = inputColumn.ReplaceAllStringFunc(c.value, func(name string) string {
					if strings.Contains(strings.Join(r.values, " "), name) {
						return name
					}
					return "NULL"
				})
			}
			values = append(values, value)
		}
		if rejoins {
			r.join = d.join
		} else {
			r.shops = cmp.Or(r.shops, shops)
		}
		if strings.Contains(strings.Join(change.Loses, " "), "open windows") {
			r.where += fmt.Sprint(" AND i.minute < ", o.minute)
		}
		r.to, r.values = min(r.to, next.current().from), values
		ranges = append(ranges, r)
	}
	next.ranges = append(ranges, next.ranges...)
	return next
}

// carried returns what a column has in old rows, or what old records contribute to an aggregate.
func carried(d *dataset, c promisedColumn, change editChange, old []promisedColumn, values []string) string {
	from, value := c.name, "NULL"
	if d.kind == viewDataset {
		from = change.predecessor(c.name)
	}
	for i, was := range old {
		switch {
		case was.function != c.function, was.dropped && slices.Contains(change.Partial, c.name):
		case c.function != "" && was.value == c.value:
			return values[i]
		case was.name == from:
			value = values[i]
		}
	}
	if c.function != "" || d.kind == sinkDataset {
		return value
	}
	return "TRY_CAST(" + value + " AS " + c.dataType + ")"
}

// contributions returns a query for the rows of a promise before they are grouped.
func (o *editOracle) contributions(p *draft, d *dataset, of promise) string {
	input := o.orders
	if !p.readsTopic(d) {
		input = "(" + o.query(p, p.dataset(d.input), o.promises[d.input][0], false) + ")"
	}
	var parts []string
	for _, r := range of.ranges {
		text := "SELECT "
		for i, c := range of.columns {
			text += fmt.Sprintf("%s AS %q, ", r.values[i], c.id)
		}
		if d.windowed {
			text += "i.minute"
		}
		text += " FROM " + input + " i "
		if r.join != "" {
			text += r.join + " (" + cmp.Or(r.shops, o.shops) + ") s ON i.shop = s.shop"
		}
		text += " WHERE " + r.where
		if p.readsTopic(d) {
			text += fmt.Sprintf(" AND i.id >= %d AND i.id < %d", r.from, r.to)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " UNION ALL ")
}

// query returns one for the rows of a promise, whose columns have their names or else their ids.
func (o *editOracle) query(p *draft, d *dataset, of promise, named bool) string {
	list, rest, keys := "", "", []string{"()"}
	for _, c := range of.columns {
		if c.dropped {
			continue
		}
		value, alias := fmt.Sprintf("r.%q", c.id), c.id
		if c.function == "" {
			keys = append(keys, value)
		} else {
			value = castTo(c.function+"("+value+")", c.cast)
		}
		if named {
			alias = c.name
		}
		list += fmt.Sprintf("%s AS %q, ", value, alias)
	}
	if d.windowed {
		list += "make_timestamp(r.minute * 60000000) AS window_start"
		rest, keys = fmt.Sprint(" WHERE r.minute < ", o.minute), append(keys, "r.minute")
	}
	if d.isGrouped() {
		rest += " GROUP BY " + strings.Join(keys, ", ")
	}
	if d.having > 0 {
		rest += fmt.Sprintf(" HAVING count(r.n) >= %d OR sum(r.w) > 0", d.having)
	}
	return "SELECT " + list + " FROM (" + o.contributions(p, d, of) + ") r" + rest
}

// matching returns the promises of an output that give some rows. If there is none, the error compares the nearest.
func (o *editOracle) matching(p *draft, d *dataset, got []string) (all []promise, err error) {
	for _, candidate := range o.promises[d.id] {
		differs := compareRows(d, got, o.rows(o.query(p, d, candidate, true)))
		if differs == nil {
			all = append(all, candidate)
		} else if err == nil || len(differs.Error()) < len(err.Error()) {
			err = differs
		}
	}
	if all == nil {
		return nil, err
	}
	if len(all) > 1 && d.join == "" { // no later edit can tell those apart to which the records contribute the same
		all = slices.CompactFunc(all, func(a, b promise) bool {
			return slices.Equal(o.rows(o.contributions(p, d, a)), o.rows(o.contributions(p, d, b)))
		})
	}
	return all, nil
}

func compareRows(d *dataset, got, want []string) error {
	if slices.Equal(got, want) {
		return nil
	}
	return fmt.Errorf("%s: %w: it has %d rows and should have %d\n%s%s", d.name, errWrongRows, len(got), len(want),
		linesNotIn("missing: ", want, got), linesNotIn("surplus: ", got, want))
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
