package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/viewdiff"
)

const (
	samplesOfAKind = 3
	sampleWidth    = 80 // characters of a value
)

// A differ pairs the live rows of a view with its future ones. Column i is oi in the former, and ni in the latter.
type differ struct {
	*futureRows
	checker  *Checker
	old, new string          // items of FROM
	columns  []column.Field  // the new ones, and then those that are dropped
	before   []*column.Field // the live column of each, or nil
	common   []int           // the columns that both have, and that do not depend on the time
}

func (checker *Checker) diffRows(ctx context.Context, r *futureRows) (viewdiff.Result, error) {
	d, result := &differ{futureRows: r, checker: checker}, viewdiff.Result{View: r.Name, Notes: distinct(r.notes)}
	if r.live != nil {
		result.Version = &r.live.Version
	}
	if len(r.stamped) > 0 {
		result.Notes = append(result.Notes, "not compared, because derived from now(): "+strings.Join(r.stamped, ", "))
	}
	if err := d.load(ctx); err != nil {
		return result, err
	}
	key, err := d.key(ctx)
	if err != nil {
		return result, err
	}
	for _, i := range key {
		result.Key = append(result.Key, d.columns[i].Name)
	}
	var single bool // as the result of an aggregate without GROUP BY, whose key is empty
	err = checker.db.Conn.QueryRowContext(ctx,
		fmt.Sprintf("SELECT (SELECT count(*) FROM %s) = 1 AND (SELECT count(*) FROM %s) = 1", d.old, d.new)).Scan(&single)
	if err != nil {
		return result, err
	}
	if key == nil && !single {
		key = d.common
	}
	pairs, err := checker.db.CreateTemporary(ctx, "AS "+d.join(key))
	if err != nil {
		return result, err
	}
	const added, removed, paired = "o IS NULL", "n IS NULL", "o = n"
	result.Columns = make([]viewdiff.Column, len(d.columns))
	conditions := []string{"o > 0", "n > 0", added, removed}
	counts := []any{&result.Before, &result.After, &result.Added, &result.Removed}
	var changes []string
	for i, f := range d.columns {
		result.Columns[i].Name = f.Name
		changes, counts = append(changes, paired+" AND "+d.differs(i)), append(counts, &result.Columns[i].Changed)
	}
	changed := strings.Join(changes, " OR ")
	conditions, counts = append(append(conditions, changes...), changed), append(counts, &result.Changed)
	text := "SELECT count(*) FILTER (" + strings.Join(conditions, "), count(*) FILTER (") + ") FROM " + pairs
	if err := checker.db.Conn.QueryRowContext(ctx, text).Scan(counts...); err != nil {
		return result, err
	}
	for _, kind := range []string{added, removed, changed} {
		samples, err := d.samples(ctx, pairs+" WHERE "+kind)
		if err != nil {
			return result, err
		}
		result.Samples = append(result.Samples, samples...)
	}
	return result, nil
}

func (d *differ) matchColumns() {
	for _, f := range d.fields() {
		d.columns, d.before = append(d.columns, f), append(d.before, d.predecessor(f.Name))
	}
	if d.live == nil {
		return
	}
	for i, f := range d.live.schema.Fields {
		if old := &d.live.schema.Fields[i]; !slices.Contains(d.before, old) {
			d.columns, d.before = append(d.columns, f), append(d.before, old)
		}
	}
}

func (d *differ) load(ctx context.Context) error {
	d.matchColumns()
	future := "*"
	var olds, news []string
	for i, f := range d.columns {
		value := "CAST(NULL AS " + ducksql.TypeName(f.Type) + ")"
		dropped := i >= len(d.fields())
		if dropped {
			future += ", " + value
		}
		if old := d.before[i]; old != nil {
			value = "CAST(v." + sqltext.Ident(old.Name) + " AS " + ducksql.TypeName(old.Type) + ")"
			if !dropped && !slices.Contains(d.stamped, f.Name) {
				d.common = append(d.common, i)
			}
		}
		olds, news = append(olds, fmt.Sprint(value, " AS o", i)), append(news, fmt.Sprint("n", i))
	}
	from := " WHERE false"
	if d.live != nil {
		from = " FROM (FROM " + d.live.from + ") AS v"
	}
	q, err := d.checker.session.PrepareText(ctx, "SELECT "+strings.Join(olds, ", ")+from)
	if err != nil {
		return err
	}
	d.new = fmt.Sprintf("(SELECT %s FROM %s) AS future(%s)", future, d.table, strings.Join(news, ", "))
	d.old, err = d.checker.db.CreateTemporary(ctx, "AS "+q.Text)
	return err
}

// key returns the key of the query, or else the first column that identifies rows on both sides and pairs some of them.
func (d *differ) key(ctx context.Context) ([]int, error) {
	node := d.compiled.View.Node
	var candidates [][]int
	own := slices.DeleteFunc(slices.Clone(d.common), func(i int) bool {
		return !slices.Contains(node.Key, d.columns[i].Name)
	})
	hasOwn := len(own) > 0 && len(own) == len(node.Key)
	if hasOwn {
		candidates = append(candidates, own)
	}
	for _, i := range d.common {
		if t := d.columns[i].Type; (t.Primitive() || t.Kind == column.KindStruct) && !hasFloats(t) && !hasOwn {
			candidates = append(candidates, []int{i})
		}
	}
	for _, key := range candidates {
		var fits bool
		text := fmt.Sprintf("SELECT count(*) FILTER (o > 1 OR n > 1) = 0 AND (%t OR count(*) FILTER (o = n) > 0) FROM (%s)",
			hasOwn, d.join(key))
		if err := d.checker.db.Conn.QueryRowContext(ctx, text).Scan(&fits); err != nil || fits {
			return key, err
		}
	}
	return nil, nil
}

// join pairs the rows that agree in some columns. o and n number the copies, and are null for a missing partner.
func (d *differ) join(key []int) string {
	var olds, news []string
	on := "o = n"
	for _, i := range key {
		old, now := d.comparable(i)
		if d.tolerance(i) != "" { // a join has no tolerance
			old, now = "TRY_CAST("+old+" AS FLOAT)", "TRY_CAST("+now+" AS FLOAT)"
		}
		olds, news, on = append(olds, old), append(news, now), on+" AND "+old+" IS NOT DISTINCT FROM "+now
	}
	return fmt.Sprintf(`FROM (SELECT *, row_number() OVER (PARTITION BY %s) AS o FROM %s)
		FULL JOIN (SELECT *, row_number() OVER (PARTITION BY %s) AS n FROM %s) ON %s`,
		cmp.Or(strings.Join(olds, ", "), "true"), d.old, cmp.Or(strings.Join(news, ", "), "true"), d.new, on)
}

// types returns the old and the new type of a column.
func (d *differ) types(i int) (old, now *column.Type) {
	f := d.columns[i]
	return cmp.Or(d.before[i], &f).Type, f.Type
}

// comparable returns the two values of a column. If its type changes, all but numbers are compared as text.
func (d *differ) comparable(i int) (old, now string) {
	if a, b := d.types(i); a.Equal(b) || isNumber(a) && isNumber(b) {
		return fmt.Sprint("o", i), fmt.Sprint("n", i)
	}
	return fmt.Sprintf("CAST(o%d AS VARCHAR)", i), fmt.Sprintf("CAST(n%d AS VARCHAR)", i)
}

// tolerance returns the relative difference that counts as rounding, or "" if the column is compared exactly.
func (d *differ) tolerance(i int) string {
	switch a, b := d.types(i); {
	case !isNumber(a) || !isNumber(b):
	case a.Kind == column.KindFloat || b.Kind == column.KindFloat:
		return "1e-6"
	case a.Kind == column.KindDouble || b.Kind == column.KindDouble:
		return "1e-9"
	}
	return ""
}

// differs returns the condition under which a column differs in a pair of rows.
func (d *differ) differs(i int) string {
	if slices.Contains(d.stamped, d.columns[i].Name) {
		return "false"
	}
	old, now := d.comparable(i)
	differs := old + " IS DISTINCT FROM " + now
	if tolerance := d.tolerance(i); tolerance != "" {
		differs += fmt.Sprintf(" AND (isfinite(%[1]s::DOUBLE) AND abs(%[1]s - %s) <= %s * abs(%[1]s)) IS NOT TRUE",
			old, now, tolerance)
	}
	return differs
}

func (d *differ) samples(ctx context.Context, from string) (all []viewdiff.Sample, err error) {
	items, width := "o IS NOT NULL, n IS NOT NULL", len(d.columns)
	for i := range width {
		items += fmt.Sprintf(", left(CAST(o%d AS VARCHAR), %d), left(CAST(n%[1]d AS VARCHAR), %d)", i, sampleWidth)
	}
	rows, err := d.checker.db.Conn.QueryContext(ctx,
		fmt.Sprintf("SELECT %s FROM %s ORDER BY ALL LIMIT %d", items, from, samplesOfAKind))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var was, is bool
		s, into := viewdiff.Sample{Before: make([]*string, width), After: make([]*string, width)}, []any{&was, &is}
		for i := range width {
			into = append(into, &s.Before[i], &s.After[i])
		}
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		if !was {
			s.Before = nil
		}
		if !is {
			s.After = nil
		}
		all = append(all, s)
	}
	return all, rows.Err()
}

func isNumber(t *column.Type) bool {
	return !t.IsInterval() && slices.Contains([]column.Kind{column.KindByte, column.KindShort, column.KindInteger,
		column.KindLong, column.KindFloat, column.KindDouble, column.KindDecimal}, t.Kind)
}
