package changes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
)

// A growth reads rows by a column that grows.
type growth struct {
	rel     *Relation
	column  string // in statements
	at      int    // its place in a row
	time    bool   // it has times
	warned  bool   // of rows with null in the column
	literal func(text string) string
	key     []int  // the places of the table's key; nil for a query
	text    []byte // scratch of sumOf
}

// underWay is how long rows may need that get a time which was over already: it may have whole seconds alone, or come from the
// clock of a program.
const underWay = time.Second

// grow reads what is behind the greatest value that was read, again and again.
func (r *Reader) grow(ctx context.Context) error {
	var g *growth
	for {
		if r.Schedule != nil && !r.Once {
			if err := r.awaitRun(ctx); err != nil {
				return err
			}
		}
		began := r.Clock.Now().UnixMicro()
		err := r.again(ctx, func(ctx context.Context) error {
			s, err := r.Aside(ctx)
			if err == nil && g == nil {
				g, err = r.growth(ctx, s)
			}
			if err == nil {
				err = r.grown(ctx, s, g)
			}
			if err != nil && s != nil {
				s.Close()
			}
			return err
		})
		if err != nil {
			return err
		}
		if r.Once {
			return r.Put(Piece{Next: r.At, Over: true})
		}
		if r.Schedule != nil {
			err = r.ranAt(began)
		} else {
			r.Dry()
			err = clock.Sleep(ctx, r.Clock, r.Every)
		}
		if err != nil {
			return err
		}
	}
}

// growth finds the column.
func (r *Reader) growth(ctx context.Context, s Session) (*growth, error) {
	g := &growth{rel: &Relation{Table: &Table{Name: "query"}, SQL: "(" + r.Query + ") q"}}
	if r.Query == "" {
		known := r.Relations[0]
		g.rel = &Relation{Table: &Table{Name: known.Name}, SQL: known.SQL, Attributes: known.Attributes}
		g.key = known.Key
	}
	var columns []Column
	if err := s.Query(ctx, "SELECT "+g.rel.list()+" FROM "+g.rel.SQL+" LIMIT 0", func(c []Column) { columns = c }, func([][]byte) error { return nil }); err != nil {
		return nil, err
	}
	var names []string
	for _, c := range columns {
		names = append(names, c.Name)
	}
	g.rel.Columns = columns
	if g.at = slices.IndexFunc(names, func(n string) bool { return strings.EqualFold(n, r.Growing) }); g.at < 0 {
		if near := dataflow.Nearest(r.Growing, names); near != "" {
			return nil, Stop("%s has no column %s, which is to grow: did you mean %s?", g.rel.Name, r.Growing, near)
		}
		return nil, Stop("%s has no column %s, which is to grow, only %s", g.rel.Name, r.Growing, strings.Join(names, ", "))
	}
	if columns[g.at].Type.Kind == column.KindDate {
		return nil, Stop("column %s of %s is a date: rows of the same day that come later would not be seen. Take a time or a number that grows", r.Growing, g.rel.Name)
	}
	g.column, g.time = r.Server.Quote(names[g.at]), slices.Contains([]column.Kind{column.KindTimestamp, column.KindTimestampNTZ}, columns[g.at].Type.Kind)
	g.literal = func(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
	return g, nil
}

// nulls deals with rows that have null in the column, which no comparison finds. The first poll reads them. A later poll
// cannot tell which of them are new, so it stops the job if there are more than before.
func (r *Reader) nulls(ctx context.Context, s Session, g *growth, first bool) error {
	from := " FROM " + g.rel.SQL + " WHERE " + g.column + " IS NULL"
	if first && !r.FromNow {
		return r.readNulls(ctx, s, g, "SELECT "+g.rel.list()+from)
	}
	text, err := one(ctx, s, "SELECT count(*)"+from)
	if err != nil {
		return err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return err
	case !first && r.At.Nulls == nil: // the position is from a version that left such rows out
		if n > 0 && !g.warned {
			g.warned = true
			r.Env.Log.Warn(r.Who+": rows with null in the incremental column are not read", "table", g.rel.Name, "column", r.Growing, "rows", n)
		}
	case !first && n > *r.At.Nulls:
		return Stop("%s has new rows with null in the incremental column %s, and polling cannot find them: give them a value and the column a default, or, in PostgreSQL only, leave them out with a query that has WHERE %s IS NOT NULL", g.rel.Name, r.Growing, g.column)
	default:
		r.At.Nulls = &n
	}
	return nil
}

// readNulls hands on the rows of a statement, with no checkpoint between them.
func (r *Reader) readNulls(ctx context.Context, s Session, g *growth, sql string) error {
	at, n := Moment{Micros: r.Env.Now()}, int64(0)
	if err := r.result(ctx, s, sql, g.rel, at, func([]Value) error {
		if n++; !r.Rows.Full() {
			return nil
		}
		r.torn = true
		return r.Hand(at.Micros, g.rel.Name, true)
	}); err != nil {
		return err
	}
	r.At.Nulls, r.torn = &n, false
	if n == 0 {
		return nil
	}
	return r.Hand(at.Micros, g.rel.Name, false)
}

// grown reads up to the greatest value that there is. Transactions that are open then may still add smaller ones.
func (r *Reader) grown(ctx context.Context, s Session, g *growth) error {
	first := r.At.After == nil && r.At.Nulls == nil
	if err := r.nulls(ctx, s, g, first); err != nil {
		return err
	}
	to, err := one(ctx, s, "SELECT max("+g.column+") FROM "+g.rel.SQL)
	if r.FromNow && first {
		if err != nil {
			r.At.Nulls = nil // the next try is the first again
			return err
		}
		if to != "" {
			r.At.After = &to
		}
		if err := r.readTies(ctx, s, g, false); err != nil {
			return err
		}
		return r.Hand(0, "", false)
	}
	if err != nil || to == "" {
		return err
	}
	if r.At.After != nil && *r.At.After == to {
		return r.readTies(ctx, s, g, false)
	}
	if g.time {
		if err := clock.Sleep(ctx, r.Clock, underWay); err != nil {
			return err
		}
	}
	clause, err := r.Server.Settle(ctx, s)
	if err == nil {
		err = r.readTies(ctx, s, g, true)
	}
	if err != nil {
		return err
	}
	sql := fmt.Sprintf("SELECT %s FROM %s WHERE %s <= %s", g.rel.list(), g.rel.SQL, g.column, g.literal(to))
	if r.At.After != nil {
		sql += fmt.Sprintf(" AND %s > %s", g.column, g.literal(*r.At.After))
	}
	at, last, ties := Moment{Micros: r.Env.Now()}, "", g.noTies()
	values := make([]Value, len(g.rel.Columns))
	if err := s.Query(ctx, sql+" ORDER BY "+g.column+clause, nil, func(texts [][]byte) error {
		same := string(texts[g.at]) == last // these rows belong together
		if r.Rows.Full() {
			if after := last; !same {
				r.At.After, r.At.Ties = &after, g.stored(ties)
			}
			r.torn = same
			if err := r.Hand(at.Micros, g.rel.Name, same); err != nil {
				return err
			}
		}
		for i, text := range texts {
			values[i] = Value{Text: text}
		}
		if !same {
			last, ties.Rows, ties.Sums = string(texts[g.at]), 0, ties.Sums[:0]
		}
		g.addTie(&ties, texts)
		return r.Rows.Add(g.rel.Table, Insert, at, values)
	}); err != nil {
		return err
	}
	r.At.After, r.At.Ties, r.torn = &to, nil, false
	if last == to { // else its rows are gone, or spell it in another way, and the next poll finds out
		r.At.Ties = g.stored(ties)
	}
	return r.Hand(at.Micros, g.rel.Name, false)
}
