package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A job can have several right results for one input: rows may or may not have been late, and ties may be broken in
// any way. A judge computes such results. The view must have every row that all of them have, and no row more
// often than one of them has it. The same must hold without the columns in which they differ, so that a group cannot
// be missing or doubled just because its value is uncertain.
type judge struct {
	*verifier
	results     string // the table with the rows of the view and of each result
	count       int    // of results
	plain       int    // the number of the result without late rows
	query       *ducksql.Query
	differences string // the table that the last check has made
	skipBadRows bool
	rounded     bool // floating-point numbers that are nearly equal count as equal

	erasures  []int64 // the ids of those whose rows the view may count
	uncertain string  // describes the rows that only some results have
}

const (
	// lateBits is the number of late rows of one window whose combinations are all tried.
	lateBits = 5
	// shownDifferences is the number of differing rows that are shown.
	shownDifferences = 100

	theView = 0 // its number among the results
)

// bounds are the numbers of the results that limit a row's count from above and from below.
type bounds struct{ upper, lower []int }

func exactlyAs(result int) bounds { return bounds{[]int{result}, []int{result}} }

func (b *bounds) add(upper, lower int) {
	b.upper, b.lower = append(b.upper, upper), append(b.lower, lower)
}

// newJudge returns a judge that has the rows of the view.
func (v *verifier) newJudge(ctx context.Context) (*judge, error) {
	c := &judge{verifier: v, uncertain: "late"}
	if err := c.findErasures(ctx); err != nil {
		return nil, err
	}
	q, err := v.checker.session.PrepareText(ctx,
		fmt.Sprintf("SELECT %d AS result, %s", theView, c.selected("FROM "+v.from)))
	if err == nil {
		c.results, err = v.checker.db.CreateTemporary(ctx, "AS "+q.Text)
	}
	if err != nil {
		return nil, unreadable(v.Version, err)
	}
	if v.Rows, err = c.number(ctx, "SELECT count(*) FROM "+c.results); err != nil {
		return nil, err
	}
	if stamped := v.behavior.Stamped; len(stamped) > 0 {
		v.Allowed = append(v.Allowed, "any value of "+strings.Join(stamped, ", ")+" (derived from now())")
	}
	return c, nil
}

func unreadable(version int64, err error) error {
	return cannot("the files of version %d cannot be read, perhaps after a vacuum: %w", version, duck.WithoutLine(err))
}

func (v *verifier) compare(ctx context.Context, out result.Output) error {
	c, err := v.judged(ctx)
	if err != nil {
		return err
	}
	return c.conclude(ctx, out)
}

// judged returns a judge that has counted the rows in which the view differs from its query over the loaded inputs.
func (v *verifier) judged(ctx context.Context) (*judge, error) {
	c, err := v.newJudge(ctx)
	if err != nil {
		return nil, err
	}
	if v.Differences, err = c.search(ctx); err != nil {
		return nil, err
	}
	return c, c.allowErasedRows(ctx)
}

// conclude sets the verdict, and shows the differences that the last check has found.
func (c *judge) conclude(ctx context.Context, out result.Output) error {
	v := c.verifier
	if v.Differences == 0 {
		v.Verdict = Equal
		return nil
	}
	items := make([]string, len(v.schema.Fields))
	for i, f := range v.schema.Fields {
		items[i] = fmt.Sprintf("c%d AS %s", i, sqltext.Ident(f.Name))
	}
	named := strings.Join(items, ", ")
	v.expected = fmt.Sprintf("(SELECT %s FROM %s WHERE result = %d)", named, c.results, c.plain)
	if out != nil {
		text := fmt.Sprintf(`SELECT CASE WHEN seen > most THEN 'unexpected' ELSE 'missing' END AS difference,
			greatest(seen - most, fewest - seen) AS times, %s FROM %s ORDER BY %s, 1 LIMIT %d`,
			named, c.differences, c.columns(nil), shownDifferences)
		if err := v.checker.session.Answer(ctx, duck.Query{Text: text}, out); err != nil {
			return err
		}
	}
	if v.Verdict = Different; v.behavior.Doubt != "" {
		return cannot("%d rows differ, which may be no fault, because %s", v.Differences, v.behavior.Doubt)
	}
	return nil
}

// columns lists the columns that keep selects, or all if it is nil.
func (c *judge) columns(keep func(i int) bool) string {
	var all []string
	for i := range c.schema.Fields {
		if keep == nil || keep(i) {
			all = append(all, fmt.Sprint("c", i))
		}
	}
	return strings.Join(all, ", ")
}

func (c *judge) number(ctx context.Context, text string) (n int64, err error) {
	err = c.checker.db.Conn.QueryRowContext(ctx, text).Scan(&n)
	return n, err
}

// compute adds a result and returns its number.
func (c *judge) compute(ctx context.Context, how variant) (result int, err error) {
	how.SkipBadRows = c.skipBadRows
	if c.query, err = c.print(how); err != nil {
		return 0, err
	}
	q, err := c.checker.session.PreparePrinted(ctx, c.query)
	if err != nil {
		return 0, err
	}
	c.count++
	err = c.checker.db.Exec(ctx, duck.Query{Text: fmt.Sprintf("INSERT INTO %s SELECT %d, %s",
		c.results, c.count, c.selected(q.Text))})
	switch {
	case !isBadRow(err):
	case c.skipBadRows:
		return 0, cannot("its query fails in batch: %w", duck.CleanError(err))
	default: // also under the policy fail: the job may never have computed the expression for that row
		c.skipBadRows, c.Allowed = true, append(c.Allowed, "rows for which an expression fails")
		return c.compute(ctx, how)
	}
	return c.count, duck.CleanError(err)
}

// isBadRow reports whether a query has failed because an expression has no value for some row.
func isBadRow(err error) bool {
	failure, ok := errors.AsType[*duckdb.Error](err)
	kinds := []duckdb.ErrorType{duckdb.ErrorTypeInvalidInput, duckdb.ErrorTypeConversion, duckdb.ErrorTypeOutOfRange}
	return ok && slices.Contains(kinds, failure.Type)
}

// search returns the number of rows that differ, whatever the job may have done.
func (c *judge) search(ctx context.Context) (int64, error) {
	var base variant
	b, running := &c.behavior, c.watermark != math.MaxInt64
	if b.Closes && running {
		base.ClosedAt, c.Allowed = new(c.watermark-b.Lag.Microseconds()), append(c.Allowed, "windows that are still open")
	}
	if b.Waits && running && !c.info.AppendOnly {
		base.records = fmt.Sprint(sqltext.Ident(external.TimeColumn), " <= ", c.watermark)
		b.Doubt = cmp.Or(b.Doubt, "some rows still wait for the watermark, and the view's changing rows depend on them")
	}
	first, err := c.compute(ctx, base)
	if err != nil {
		return 0, err
	}
	c.plain = first
	n, err := c.checkPlain(ctx)
	if n == 0 || err != nil || c.keys != "" { // what may explain a difference is tried only on all keys
		return n, err
	}
	if c.skipBadRows && c.Rows == 1 { // such as a ratio of two counts over no rows, which is null in a job
		all, err := c.number(ctx, "SELECT count(*) FROM "+c.results)
		if err != nil {
			return 0, err
		}
		if all == c.Rows {
			b.Doubt = cmp.Or(b.Doubt, "its query fails in batch and leaves no row to compare")
		}
	}
	if slices.ContainsFunc(c.schema.Fields, func(f column.Field) bool { return !f.Type.Primitive() && hasFloats(f.Type) }) {
		b.Doubt = cmp.Or(b.Doubt, "floating-point numbers within arrays, maps and structs are compared exactly")
	}
	return c.searchVariants(ctx, base, first)
}

// checkPlain compares the view with the plain result, and allows for rounding if it must.
func (c *judge) checkPlain(ctx context.Context) (int64, error) {
	n, err := c.check(ctx, theView, exactlyAs(c.plain), nil, nil)
	if n > 0 && c.columns(c.isFloat) != "" {
		exactly := n
		c.rounded = true
		if n, err = c.check(ctx, theView, exactlyAs(c.plain), nil, nil); n < exactly {
			c.Allowed = append(c.Allowed, "floating-point rounding")
		}
	}
	return n, err
}

// searchVariants is search for a view that differs from the result without late rows.
func (c *judge) searchVariants(ctx context.Context, base variant, first int) (int64, error) {
	if c.behavior.Timed {
		if err := c.traceWatermarks(ctx, nil); err != nil {
			c.behavior.Doubt = err.Error()
		}
	}
	variants, complete, err := c.lateVariants(ctx, base)
	if err != nil {
		return 0, err
	}
	if b := c.behavior; base.ClosedAt != nil && b.Lag > 0 { // not all windows may have that lag
		variants = append(variants, variant{Replay: ducksql.Replay{ClosedAt: &c.watermark}})
	}
	if base.ClosedAt != nil && c.behavior.Ahead {
		variants = append(variants, c.aheadVariants()...)
	}
	if more := c.erasedVariants(variants); more != nil { // the job may have read only some of those records
		variants, complete = append(variants, more...), false
	}
	ties, err := c.tiesMatter(ctx, base)
	if err != nil {
		return 0, err
	}
	var whole, untied bounds
	for i, how := range variants {
		results := [...]int{first, first, first}
		for _, order := range []ducksql.Ties{ducksql.AnyOrder, ducksql.TiesFirst, ducksql.TiesLast} {
			if how.Ties = order; order != ducksql.AnyOrder && !ties {
				results[order] = results[ducksql.AnyOrder]
			} else if order != ducksql.AnyOrder || i > 0 {
				if results[order], err = c.compute(ctx, how); err != nil {
					return 0, err
				}
			}
		}
		whole.add(results[ducksql.TiesFirst], results[ducksql.TiesLast])
		untied.add(results[ducksql.AnyOrder], results[ducksql.AnyOrder])
	}
	if c.behavior.Waits && c.watermark != math.MaxInt64 && c.info.AppendOnly {
		base.records = fmt.Sprint(sqltext.Ident(external.TimeColumn), " < ", c.watermark-c.behavior.Delay.Microseconds())
		due, err := c.compute(ctx, base)
		if err != nil {
			return 0, err
		}
		whole.lower, untied.lower, c.Allowed = append(whole.lower, due), append(untied.lower, due), append(c.Allowed, "rows that wait for the watermark")
	}
	return c.checkAll(ctx, whole, untied, ties, complete)
}

// aheadVariants close the windows at each watermark of an input that is ahead of the view's.
func (c *judge) aheadVariants() (all []variant) {
	for _, in := range c.stored.positions {
		if w := in.Watermark; w != nil && *w > c.watermark && *w != math.MaxInt64 {
			all = append(all, variant{Replay: ducksql.Replay{ClosedAt: new(*w - c.behavior.Lag.Microseconds())}})
			c.behavior.Doubt = cmp.Or(c.behavior.Doubt, "its windows close by the watermarks of only some of its inputs")
		}
	}
	return all
}

// checkAll compares all columns, and then fewer and fewer. Unless the variants are complete, a row that depends on
// late rows proves nothing.
func (c *judge) checkAll(ctx context.Context, whole, untied bounds, ties, complete bool) (int64, error) {
	ranking := c.query.Ranking
	notTied := func(i int) bool { return !ties || !ranking.Tied[i] }
	stable := func(i int) bool { return notTied(i) && !c.query.Aggregated[i] }
	var uncertain string
	var uncertainRows int64
	for _, step := range []struct {
		bounds
		keep func(int) bool
	}{{whole, func(i int) bool { return !ties || !ranking.Numbers[i] }}, {untied, notTied}, {untied, stable}} {
		n, err := c.check(ctx, theView, step.bounds, step.keep, stable)
		if err != nil || n > 0 && complete {
			return n, err
		}
		if uncertain == "" && n > 0 {
			uncertain, uncertainRows = c.differences, n
		}
		if c.differences, err = c.checker.db.CreateTemporary(ctx, "AS FROM "+c.differences+" WHERE NOT varies"); err != nil {
			return 0, err
		}
		if n, err = c.number(ctx, "SELECT count(*) FROM "+c.differences); n > 0 || err != nil {
			return n, err
		}
	}
	why := "they depend on more " + c.uncertain + " rows than can be tried in all combinations"
	c.differences, c.behavior.Doubt = uncertain, cmp.Or(c.behavior.Doubt, why)
	return uncertainRows, nil
}

// tiesMatter reports whether the view is a top-n with ties.
func (c *judge) tiesMatter(ctx context.Context, how variant) (bool, error) {
	if !c.query.Ranking.Exists {
		return false, nil
	}
	how.Ties = ducksql.TiesFirst
	first, err := c.compute(ctx, how)
	if err != nil {
		return false, err
	}
	how.Ties = ducksql.TiesLast
	last, err := c.compute(ctx, how)
	if err != nil {
		return false, err
	}
	n, err := c.check(ctx, first, exactlyAs(last), nil, nil)
	switch {
	case n == 0 || err != nil:
	case !c.query.Ranking.TopN:
		c.behavior.Doubt = cmp.Or(c.behavior.Doubt, "its result depends on the order of rows that ORDER BY does not tell apart: add columns there")
	default:
		c.Allowed = append(c.Allowed, "ties")
		return true, nil
	}
	return false, err
}

// lateVariants returns base, and variants without some of the records that may have been late. complete says that
// they have every combination that matters for one row of the result.
func (c *judge) lateVariants(ctx context.Context, base variant) (all []variant, complete bool, err error) {
	b, time, sequence := &c.behavior, sqltext.Ident(external.TimeColumn), sqltext.Ident(ducksql.SequenceColumn)
	var behind []string
	for _, in := range c.inputs {
		if in.Loaded && b.Timed {
			behind = append(behind, fmt.Sprintf("SELECT %s AS sequence, %s AS time FROM %s WHERE %s <= %s",
				sequence, time, in.From, c.lateFrom(time), sqltext.Ident(external.WatermarkColumn)))
		}
	}
	if all = []variant{base}; behind == nil {
		return all, true, nil
	}
	// Rows that are far apart in time share no window, so they can share a bit.
	late, err := c.checker.db.CreateTemporary(ctx,
		fmt.Sprintf(`AS SELECT sequence, (row_number() OVER w - 1) %% %d AS bit, time - lag(time, %[1]d) OVER w AS distance
		FROM (%s) WINDOW w AS (ORDER BY time, sequence)`, lateBits, strings.Join(behind, " UNION ALL ")))
	if err != nil {
		return nil, false, err
	}
	var n, crowded int64
	err = c.checker.db.Conn.QueryRowContext(ctx, fmt.Sprintf("SELECT count(*), count(*) FILTER (distance < %d) FROM %s",
		b.Span.Microseconds(), late)).Scan(&n, &crowded)
	if n == 0 || err != nil {
		return all, true, err
	}
	c.Allowed, b.Doubt = append(c.Allowed, fmt.Sprintf("%d rows that may have been late", n)), cmp.Or(b.Doubt, b.LateDoubt)
	for mask := 1; mask < 1<<min(n, lateBits); mask++ {
		how := base
		how.records = fmt.Sprintf("%s AND %s NOT IN (SELECT sequence FROM %s WHERE (%d >> bit) & 1 = 1)", cmp.Or(base.records, "true"), sequence, late, mask)
		all = append(all, how)
	}
	showsWindows := slices.ContainsFunc(c.schema.Fields, func(f column.Field) bool { return strings.Contains(f.Type.String(), "timestamp") })
	return all, n <= lateBits || b.Span > 0 && crowded == 0 && showsWindows, nil
}

// check counts the rows of one result that are outside of bounds, in the columns that keep selects. A difference varies
// if the bounds differ for any row that agrees with it in the columns that group selects.
func (c *judge) check(ctx context.Context, result int, b bounds, keep, group func(int) bool) (int64, error) {
	list := func(results []int) string {
		return strings.ReplaceAll(strings.Trim(fmt.Sprint(results), "[]"), " ", ", ")
	}
	items := make([]string, len(c.schema.Fields))
	for i := range items {
		items[i] = fmt.Sprintf("CASE WHEN %t THEN c%d END AS c%[2]d", !c.isStamped(i) && (keep == nil || keep(i)), i)
	}
	all, partition := c.columns(nil), c.columns(group)
	var err error
	c.differences, err = c.checker.db.CreateTemporary(ctx, fmt.Sprintf(`AS FROM (
		SELECT %[1]s, coalesce(max(n) FILTER (result = %[2]d), 0) AS seen, coalesce(max(n) FILTER (result IN (%[3]s)), 0) AS most,
			CASE WHEN count(*) FILTER (result IN (%[4]s)) = %[5]d THEN min(n) FILTER (result IN (%[4]s)) ELSE 0 END AS fewest,
			bool_or(most > fewest) OVER (PARTITION BY %[6]s) AS varies
		FROM (SELECT result, %[1]s, count(*) AS n FROM (SELECT result, %[7]s FROM %[8]s) GROUP BY result, %[1]s) GROUP BY %[1]s
		) WHERE seen > most OR seen < fewest`,
		all, result, list(b.upper), list(b.lower), len(b.lower), cmp.Or(partition, "true"), strings.Join(items, ", "), c.compared()))
	if err != nil {
		return 0, err
	}
	return c.number(ctx, "SELECT count(*) FROM "+c.differences)
}

func hasFloats(t *column.Type) bool {
	return t != nil && (t.Kind == column.KindFloat || t.Kind == column.KindDouble || hasFloats(t.Elem) ||
		slices.ContainsFunc(t.Fields, func(f column.Field) bool { return hasFloats(f.Type) }))
}

func (c *judge) isStamped(i int) bool {
	return slices.Contains(c.behavior.Stamped, c.schema.Fields[i].Name)
}

func (c *judge) isFloat(i int) bool {
	return c.schema.Fields[i].Type.Primitive() && hasFloats(c.schema.Fields[i].Type)
}

// compared returns the results. If they are rounded, each run of floating-point numbers that are close to each other,
// in rows that are otherwise equal, becomes its smallest number.
func (c *judge) compared() string {
	from := c.results
	others := cmp.Or(c.columns(func(i int) bool { return !c.isFloat(i) && !c.isStamped(i) }), "true")
	for i, f := range c.schema.Fields {
		if !c.rounded || !c.isFloat(i) {
			continue
		}
		tolerance := "1e-9"
		if f.Type.Kind == column.KindFloat {
			tolerance = "1e-6"
		}
		// A sum of large numbers that cancel each other has an error that is not small beside the sum itself.
		from = fmt.Sprintf(`(SELECT * EXCLUDE (starts, run) REPLACE (min(c%[1]d) OVER (PARTITION BY %[2]s, run) AS c%[1]d) FROM (
			SELECT *, sum(starts) OVER (PARTITION BY %[2]s ORDER BY c%[1]d) AS run FROM (
				SELECT *, CASE WHEN isfinite(c%[1]d) AND c%[1]d - lag(c%[1]d) OVER (PARTITION BY %[2]s ORDER BY c%[1]d)
					<= %[3]s * (abs(c%[1]d) + least(1, max(abs(c%[1]d)) OVER () / 1000)) THEN 0 ELSE 1 END AS starts FROM %[4]s)))`, i, others, tolerance, from)
	}
	return from
}
