package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
)

// nexmarkBeside finds the engine that answers beside Weir, and a folder for the events. The
// flags dump and python say then what a child process is to use; done removes the folder.
func nexmarkBeside(cmd *cobra.Command, engine, python string, o *bench.NexmarkOptions) (done func() error, err error) {
	done = func() error { return nil }
	switch {
	case engine == "" && python != "":
		return nil, errors.New("--python is for --beside duckdb: give both or none")
	case engine == "":
		return done, nil
	case engine != "duckdb":
		return nil, fmt.Errorf("--beside %s: want duckdb, or flink with --sql", engine)
	}
	db, err := bench.OpenDuckDB(cmd.Context(), python, cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	o.Beside = &db
	if err := cmd.Flags().Set("python", db.Python); err != nil {
		return nil, err
	}
	if o.Dump != "" {
		return done, nil
	}
	if o.Dump, err = os.MkdirTemp("", "weir-nexmark-*"); err != nil {
		return nil, err
	}
	return func() error { return os.RemoveAll(o.Dump) }, cmd.Flags().Set("dump", o.Dump)
}

// printBeside prints what both engines took, if there are two.
func printBeside(out io.Writer, results []bench.NexmarkResult) error {
	if results[0].DuckDB == nil {
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(w, "\nquery\tWeir s\tDuckDB %s s\tDuckDB/Weir\tWeir CPU s\tDuckDB CPU s\tDuckDB/Weir\tanswer not written: Weir CPU s\tDuckDB/Weir\tanswers\t\n", results[0].DuckDB.Version)
	for _, r := range results {
		if d := r.DuckDB; d != nil {
			said := fmt.Sprintf("%d rows equal", d.Rows)
			if d.Wrong != "" {
				said = "differ"
			}
			fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\t%s\t\n", r.Query, r.Seconds, d.Seconds, d.Seconds/r.Seconds, r.CPUSeconds, d.CPUSeconds, d.CPUSeconds/r.CPUSeconds,
				r.Discarding.CPUSeconds, d.CPUSeconds/r.Discarding.CPUSeconds, said)
		}
	}
	return w.Flush()
}

// differing says which answers differ.
func differing(results []bench.NexmarkResult) error {
	var errs []error
	for _, r := range results {
		if r.DuckDB != nil && r.DuckDB.Wrong != "" {
			errs = append(errs, fmt.Errorf("%s: DuckDB answers otherwise: %s", r.Query, r.DuckDB.Wrong))
		}
	}
	return errors.Join(errs...)
}
