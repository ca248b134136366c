package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/nexmark"
)

// An sqlComparison is one query as SQL, beside either its Go job or Flink.
type sqlComparison struct {
	Query string               `json:"query"`
	SQL   bench.NexmarkResult  `json:"rel"`
	Go    *bench.NexmarkResult `json:"go,omitempty"`
	Flink *bench.FlinkResult   `json:"flink,omitempty"`
	// Ratio is the CPU time of SQL over that of the Go job, or that of Flink over that of SQL. It is 0 if either failed,
	// and a lower bound if Flink timed out.
	Ratio float64 `json:"cpu_ratio"`

	// Flink has RocksDB above, and its heap backend here.
	Heap      *bench.FlinkResult `json:"flink_heap,omitempty"`
	HeapRatio float64            `json:"heap_cpu_ratio,omitempty"`
	Rows      *bench.RowCheck    `json:"rows,omitempty"`

	Error string `json:"error,omitempty"` // why a part of the comparison is missing
}

// chosenQueries returns the query of a name. "all" stands for those of Nexmark and some more.
func chosenQueries(name string, more ...nexmark.Query) ([]nexmark.Query, error) {
	if name == "all" {
		return append(nexmark.Queries(), more...), nil
	}
	q, err := nexmark.SQLQueryNamed(name)
	return []nexmark.Query{q}, err
}

// compareSQL compares each query, and prints the results. A query that fails, or whose rows differ, does not stop
// the others, and is an error at the end.
func (f *benchFlags) compareSQL(
	cmd *cobra.Command, queries []nexmark.Query,
	table func(io.Writer, []sqlComparison) error, compare func(nexmark.Query) (sqlComparison, error),
) error {
	var all []sqlComparison
	var errs []error
	for _, q := range queries {
		c, err := compare(q)
		if r := c.Rows; r != nil && r.Weir != r.Flink {
			err = errors.Join(err, fmt.Errorf("the rows differ: Weir has %d, and Flink has %d", r.Weir.Rows, r.Flink.Rows))
		}
		if err != nil {
			c.Error, errs = err.Error(), append(errs, fmt.Errorf("%s: %w", q.Name, err))
		}
		if cmd.Context().Err() != nil {
			errs = append(errs, cmd.Context().Err())
			break
		}
		all = append(all, c)
		if f.output == "json" {
			errs = append(errs, json.NewEncoder(cmd.OutOrStdout()).Encode(c))
		} else if len(queries) > 1 && c.Flink != nil { // the whole table may take an hour
			errs = append(errs, table(cmd.ErrOrStderr(), []sqlComparison{c}))
		}
	}
	if f.output != "json" && all != nil {
		errs = append(errs, table(cmd.OutOrStdout(), all))
	}
	return errors.Join(errs...)
}

// ratioOf is 0 if a run has failed, and so has no time.
func ratioOf(a, b float64) float64 {
	if b == 0 {
		return 0
	}
	return a / b
}

// besideGo compares queries as SQL with their Go jobs, each in a child process.
func (f *benchFlags) besideGo(cmd *cobra.Command, query string) error {
	queries, err := chosenQueries(query)
	if err != nil {
		return err
	}
	return f.compareSQL(cmd, queries, printBesideGo, func(q nexmark.Query) (sqlComparison, error) {
		job, jobErr := f.nexmarkChild(cmd, q.Name, "--cpuprofile=")
		sql, sqlErr := f.nexmarkChild(cmd, q.Name, "--sql-only")
		c := sqlComparison{Query: q.Name, SQL: sql, Go: &job, Ratio: ratioOf(sql.CPUSeconds, job.CPUSeconds)}
		return c, errors.Join(jobErr, sqlErr)
	})
}

func printBesideGo(out io.Writer, all []sqlComparison) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "query\tSQL CPU s\tGo CPU s\tSQL / Go\t")
	var ratios []float64
	for _, c := range all {
		fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.2f\t\n", c.Query, c.SQL.CPUSeconds, c.Go.CPUSeconds, c.Ratio)
		if c.Ratio > 0 {
			ratios = append(ratios, c.Ratio)
		}
	}
	if len(ratios) > 1 {
		fmt.Fprintf(w, "geometric mean\t\t\t%.2f\t\n", geometricMean(ratios))
	}
	return w.Flush()
}

func geometricMean(all []float64) float64 {
	logs := 0.0
	for _, x := range all {
		logs += math.Log(x)
	}
	return math.Exp(logs / float64(len(all)))
}
