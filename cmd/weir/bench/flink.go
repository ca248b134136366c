package bench

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/flink"
)

// flinkFlags are the flags of --beside flink.
type flinkFlags struct {
	script     string
	timeout    time.Duration
	checksRows bool
}

// besideFlink compares queries as SQL with both state backends of the Flink that a script starts.
func (f *benchFlags) besideFlink(cmd *cobra.Command, o bench.NexmarkOptions, flags flinkFlags) (err error) {
	if flags.timeout <= 0 {
		return fmt.Errorf("--flink-timeout %v: want a positive duration, such as 5m", flags.timeout)
	}
	queries, err := chosenQueries(o.Query, nexmark.Query{Name: nexmark.Kafka})
	if err != nil {
		return err
	}
	if queries[len(queries)-1].Name != nexmark.Kafka {
		o.Brokers = ""
	} else if o.Brokers == "" {
		self, startErr := os.Executable()
		if startErr != nil {
			return startErr
		}
		broker, startErr := process.StartBroker(cmd.Context(), self)
		if startErr != nil {
			return startErr
		}
		defer func() { err = broker.Stop(err) }()
		cmd.SetContext(broker.Lives)
		o.Brokers = broker.Address
	}
	o.JSON, err = os.MkdirTemp("", "weir-nexmark-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.JSON)) }()
	engine, err := bench.StartFlink(cmd.Context(), flags.script, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, engine.Close()) }()
	engine.Timeout = flags.timeout
	return f.compareSQL(cmd, queries, printBesideFlink, func(q nexmark.Query) (sqlComparison, error) {
		rocks, rocksErr := engine.Run(q, flink.RocksDB)
		heap, heapErr := engine.Run(q, flink.Heap)
		sql, err := f.nexmarkChild(cmd, q.Name, "--sql-only", "--beside=", "--json-events="+o.JSON, "--broker="+o.Brokers)
		c := sqlComparison{Query: q.Name, SQL: sql, Flink: &rocks, Heap: &heap}
		c.Ratio, c.HeapRatio = ratioOf(rocks.CPUSeconds, sql.CPUSeconds), ratioOf(heap.CPUSeconds, sql.CPUSeconds)
		if flags.checksRows && c.Ratio+c.HeapRatio > 0 {
			backend := flink.Heap
			if heap.Error != "" || heap.TimedOut && rocks.Finished() {
				backend = flink.RocksDB
			}
			rows, checkErr := engine.CheckRows(cmd.Context(), q, backend, !rocks.Finished() && !heap.Finished())
			if checkErr != nil {
				rows = bench.RowCheck{Skipped: checkErr.Error()}
			}
			c.Rows, err = &rows, errors.Join(err, checkErr)
		}
		return c, errors.Join(rocksErr, heapErr, err)
	})
}

func printBesideFlink(out io.Writer, all []sqlComparison) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "query\tSQL CPU s\tFlink CPU s\tFlink / SQL\twith heap CPU s\twith heap / SQL\trows\t")
	var ratios [2][]float64 // of Nexmark's own queries, by backend
	var bounds [2]string    // ">" if one of them is a lower bound
	notes := ""
	for _, c := range all {
		fmt.Fprintf(w, "%s\t%.2f\t", c.Query, c.SQL.CPUSeconds)
		for k, r := range []*bench.FlinkResult{c.Flink, c.Heap} {
			if r.Error != "" {
				fmt.Fprint(w, "-\t-\t")
				if k == 0 || r.Error != c.Flink.Error {
					notes += fmt.Sprintf("Flink did not run %s: %.300s\n", c.Query, r.Error)
				}
				continue
			}
			ratio, bound := ratioOf(r.CPUSeconds, c.SQL.CPUSeconds), ""
			if r.TimedOut {
				bound = ">"
			}
			fmt.Fprintf(w, "%s%.2f\t%s%.2f\t", bound, r.CPUSeconds, bound, ratio)
			if c.Query != nexmark.Kafka && ratio > 0 {
				ratios[k], bounds[k] = append(ratios[k], ratio), cmp.Or(bounds[k], bound)
			}
		}
		switch r := c.Rows; {
		case r == nil:
			fmt.Fprintln(w, "-\t")
		case r.Skipped != "":
			fmt.Fprintln(w, "-\t")
			notes += fmt.Sprintf("The rows of %s were not compared: %.300s\n", c.Query, r.Skipped)
		case r.Weir != r.Flink:
			fmt.Fprintln(w, "differ\t")
		case r.Partial:
			fmt.Fprintf(w, "%d equal in the warm-up\t\n", r.Weir.Rows)
		default:
			fmt.Fprintf(w, "%d equal\t\n", r.Weir.Rows)
		}
	}
	if rocks, heap := ratios[0], ratios[1]; len(rocks) > 1 && len(heap) > 1 {
		fmt.Fprintf(w, "geometric mean\t\t\t%s%.2f\t\t%s%.2f\t\t\n",
			bounds[0], geometricMean(rocks), bounds[1], geometricMean(heap))
		fmt.Fprintf(w, "worst\t\t\t%.2f\t\t%.2f\t\t\n", slices.Min(rocks), slices.Min(heap))
	}
	fmt.Fprint(w, notes)
	return w.Flush()
}
