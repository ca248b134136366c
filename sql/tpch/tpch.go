// Package tpch runs the 22 queries of TPC-H over Delta tables, and beside them over the same rows
// in bare Parquet files, and by a Spark over the same tables. DuckDB brings the rows, the queries
// and the right answers.
//
// Concurrency: one run at a time. Durability: none; its folder goes with the run.
package tpch

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql"
)

var tables = []string{"customer", "lineitem", "nation", "orders", "part", "partsupp", "region", "supplier"}

// queries is how many there are.
const queries = 22

// Options of a run. A zero field means its default.
type Options struct {
	Scale  float64 // 1 is 6 M lines of orders; 0.01
	Repeat int     // runs of each query, of which the fastest counts; 1
	Spark  string  // address of one that runs them too, sc://HOST:PORT; none
	SQL    sql.Options
}

// A Result is one query's.
type Result struct {
	Query int           `json:"query"`
	Lake  time.Duration `json:"lake_ns"`  // over Delta tables
	Files time.Duration `json:"files_ns"` // over Parquet files
	Spark time.Duration `json:"spark_ns,omitempty"`
}

// A side is a way to run the queries.
type side struct {
	s     *sql.Session
	took  func(*Result) *time.Duration
	round float64 // how far averages may be off: Spark has six digits of them
}

// Run makes the tables, runs the queries and tells each result. An answer that is not the
// right one is an error; where DuckDB brings none, at scales other than 0.01, 0.1 and 1, the
// bare files have it.
func Run(ctx context.Context, o Options, tell func(Result)) (err error) {
	if o.Scale == 0 {
		o.Scale = 0.01
	}
	dir, err := os.MkdirTemp(o.SQL.Temp, "weir-tpch-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	texts, answers, err := fill(ctx, o, dir)
	if err != nil {
		return err
	}
	sides := []side{{took: func(r *Result) *time.Duration { return &r.Files }}, {took: func(r *Result) *time.Duration { return &r.Lake }}}
	if o.Spark != "" {
		sides = append(sides, side{took: func(r *Result) *time.Duration { return &r.Spark }, round: 5.1e-7})
	}
	for i := range sides {
		opts, view := o.SQL, ""
		switch i {
		case 0:
			opts.Lake, view = filepath.Join(dir, "none"), "create temp view %s as select * from '"+dir+"/files/%s-*.parquet'"
		case 1:
			opts.Lake = filepath.Join(dir, "lake")
		case 2:
			opts, view = sql.Options{Lake: filepath.Join(dir, "none"), Spark: o.Spark}, "create temporary view %s as select * from delta.`"+dir+"/lake/%s`"
		}
		if sides[i].s, err = sql.New(ctx, opts); err != nil {
			return err
		}
		defer sides[i].s.Close()
		for _, t := range tables {
			if view == "" {
				break
			}
			if err := sides[i].s.Run(ctx, fmt.Sprintf(view, t, t), &table{}); err != nil {
				return err
			}
		}
	}
	for n := range queries {
		r := Result{Query: n + 1}
		for _, side := range sides {
			took, rows, err := side.fastest(ctx, texts[n], answers[n], max(o.Repeat, 1))
			if err != nil {
				return fmt.Errorf("query %d: %w", n+1, err)
			}
			if *side.took(&r) = took; answers[n] == "" {
				answers[n] = asAnswer(rows)
			}
		}
		tell(r)
	}
	return nil
}

// Generate writes the Delta tables to dir/lake, and the queries with their answers to dir/queries.json.
func Generate(ctx context.Context, o Options, dir string) error {
	texts, answers, err := fill(ctx, o, dir)
	if err != nil {
		return err
	}
	text, err := json.Marshal(map[string][]string{"tables": tables, "queries": texts, "answers": answers})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "queries.json"), text, 0o600)
}

// fill makes the tables in both forms, a part after the other, and returns the queries with
// their answers.
func fill(ctx context.Context, o Options, dir string) (texts, answers []string, err error) {
	o.SQL.Lake = filepath.Join(dir, "lake")
	if err := os.Mkdir(filepath.Join(dir, "files"), 0o700); err != nil {
		return nil, nil, err
	}
	s, err := sql.New(ctx, o.SQL)
	if err != nil {
		return nil, nil, err
	}
	defer s.Close()
	parts := int(math.Ceil(o.Scale))
	for part := range parts {
		if err := s.Declare(ctx, fmt.Sprintf("create schema made; use made; call dbgen(sf = %g, children = %d, step = %d)", o.Scale, parts, part)); err != nil {
			return nil, nil, err
		}
		for _, t := range tables {
			if err := s.Declare(ctx, fmt.Sprintf("copy made.%[1]s to '%[2]s/files/%[1]s-%[3]d.parquet'", t, dir, part)); err != nil {
				return nil, nil, err
			}
			into := "create table %[1]s as"
			if part > 0 {
				into = "insert into %[1]s"
			}
			if err := s.Run(ctx, fmt.Sprintf(into+" select * from '%[2]s/files/%[1]s-%[3]d.parquet'", t, dir, part), &table{}); err != nil {
				return nil, nil, err
			}
		}
		if err := s.Declare(ctx, "use main; drop schema made cascade"); err != nil {
			return nil, nil, err
		}
	}
	list := &table{}
	err = s.Run(ctx, fmt.Sprintf("select query, answer from tpch_queries() q left join tpch_answers() a on a.query_nr = q.query_nr and scale_factor = %g order by q.query_nr", o.Scale), list)
	if err == nil && len(list.rows) != queries {
		err = fmt.Errorf("there are %d queries", len(list.rows))
	}
	for _, row := range list.rows {
		texts, answers = append(texts, row[0]), append(answers, row[1])
	}
	return texts, answers, err
}

func (s side) fastest(ctx context.Context, text, answer string, times int) (best time.Duration, rows [][]string, err error) {
	wall := clock.Wall()
	for i := range times {
		got := &table{}
		began := wall.Monotonic()
		if err := s.s.Run(ctx, text, got); err != nil {
			return 0, nil, err
		}
		if took := wall.Monotonic() - began; i == 0 || took < best {
			best = took
		}
		if answer != "" {
			if err := Compare(got.rows, answer, s.round); err != nil {
				return 0, nil, err
			}
		}
		rows = got.rows
	}
	return best, rows, nil
}

// asAnswer writes rows as DuckDB writes its answers.
func asAnswer(rows [][]string) string {
	out := "head\n"
	for _, row := range rows {
		out += strings.Join(row, "|") + "\n"
	}
	return out
}

// Compare compares rows with an answer: a head, then a line each with bars between cells.
func Compare(rows [][]string, answer string, round float64) error {
	want := strings.Split(strings.TrimSuffix(answer, "\n"), "\n")[1:]
	if len(rows) != len(want) {
		return fmt.Errorf("%d rows, and %d are right", len(rows), len(want))
	}
	for i, line := range want {
		cells := strings.Split(line, "|")
		for j, cell := range cells {
			if len(rows[i]) != len(cells) || !equal(rows[i][j], cell, round) {
				return fmt.Errorf("row %d is %q, and %q is right", i+1, strings.Join(rows[i], "|"), line)
			}
		}
	}
	return nil
}

// equal compares texts, and numbers up to the last digits of an average.
func equal(a, b string, round float64) bool {
	x, errA := strconv.ParseFloat(a, 64)
	y, errB := strconv.ParseFloat(b, 64)
	return a == b || errA == nil && errB == nil && math.Abs(x-y) <= max(round, 1e-9*math.Abs(x), 1e-9*math.Abs(y))
}

// A table keeps a result as text.
type table struct {
	cols []sql.Column
	rows [][]string
}

// Columns implements sql.Output, as do the others.
func (t *table) Columns(cols []sql.Column) error { t.cols = cols; return nil }

// Row keeps a row.
func (t *table) Row(values []any) error {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = sql.Text(v, t.cols[i].Type)
	}
	t.rows = append(t.rows, cells)
	return nil
}

// End does nothing.
func (t *table) End() error { return nil }

// Done does nothing.
func (t *table) Done(string, int64) error { return nil }
