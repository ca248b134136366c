package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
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
	// Ratio is the CPU time of SQL over that of the Go job, or that of Flink over that of SQL. It is 0 if Flink failed.
	Ratio float64 `json:"cpu_ratio"`
}

// nexmarkSQL runs queries from their SQL text, each in a child process. flink is the script that starts Flink, or ""
// to compare with the Go jobs.
func (f *benchFlags) nexmarkSQL(cmd *cobra.Command, o bench.NexmarkOptions, flink string) (err error) {
	queries := nexmark.Queries()
	if o.Query != "all" {
		q, err := nexmark.QueryNamed(o.Query)
		if err != nil {
			return err
		}
		queries = []nexmark.Query{q}
	}
	other, compare := "Go", f.besideGo(cmd)
	if flink != "" {
		if o.JSON, err = os.MkdirTemp("", "weir-nexmark-*"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.JSON)) }()
		engine, startErr := bench.StartFlink(cmd.Context(), flink, o)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, engine.Close()) }()
		other, compare = "Flink", f.besideFlink(cmd, engine, o.JSON)
	}
	var all []sqlComparison
	for _, q := range queries {
		c, err := compare(q)
		if err == nil && f.output == "json" {
			err = json.NewEncoder(cmd.OutOrStdout()).Encode(c)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", q.Name, err)
		}
		all = append(all, c)
	}
	if f.output == "json" {
		return nil
	}
	return printSQLComparisons(cmd, other, all)
}

func (f *benchFlags) besideGo(cmd *cobra.Command) func(nexmark.Query) (sqlComparison, error) {
	return func(q nexmark.Query) (sqlComparison, error) {
		job, jobErr := f.nexmarkChild(cmd, q.Name, "--cpuprofile=")
		sql, sqlErr := f.nexmarkChild(cmd, q.Name, "--sql-only")
		return sqlComparison{Query: q.Name, SQL: sql, Go: &job, Ratio: sql.CPUSeconds / job.CPUSeconds}, errors.Join(jobErr, sqlErr)
	}
}

func (f *benchFlags) besideFlink(cmd *cobra.Command, engine *bench.Flink, folder string) func(nexmark.Query) (sqlComparison, error) {
	return func(q nexmark.Query) (sqlComparison, error) {
		flink, flinkErr := engine.Run(q)
		sql, sqlErr := f.nexmarkChild(cmd, q.Name, "--sql-only", "--beside=", "--json-events="+folder)
		return sqlComparison{Query: q.Name, SQL: sql, Flink: &flink, Ratio: flink.CPUSeconds / sql.CPUSeconds}, errors.Join(flinkErr, sqlErr)
	}
}

func printSQLComparisons(cmd *cobra.Command, other string, all []sqlComparison) error {
	w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(w, "query\tSQL CPU s\t%s CPU s\t%s\t\n", other, map[string]string{"Go": "SQL / Go", "Flink": "Flink / SQL"}[other])
	logs, compared, refusals := 0.0, 0.0, ""
	for _, c := range all {
		var seconds float64
		switch {
		case c.Go != nil:
			seconds = c.Go.CPUSeconds
		case c.Flink.Error != "":
			fmt.Fprintf(w, "%s\t%.2f\t-\t-\t\n", c.Query, c.SQL.CPUSeconds)
			refusals += fmt.Sprintf("Flink did not run %s: %.300s\n", c.Query, c.Flink.Error)
			continue
		default:
			seconds = c.Flink.CPUSeconds
		}
		fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.2f\t\n", c.Query, c.SQL.CPUSeconds, seconds, c.Ratio)
		logs, compared = logs+math.Log(c.Ratio), compared+1
	}
	if compared > 1 {
		fmt.Fprintf(w, "geometric mean\t\t\t%.2f\t\n", math.Exp(logs/compared))
	}
	fmt.Fprint(w, refusals)
	return w.Flush()
}
