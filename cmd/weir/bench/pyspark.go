package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
)

func pySparkCommand() *cobra.Command {
	var o bench.PySparkOptions
	var output cli.Format
	events := cli.Count(5e6)
	cmd := &cobra.Command{
		Use: "pyspark [CASE ...] [-- SPARK-SUBMIT [OPTION ...]]", Short: "Measure PySpark scripts on Weir and on Spark",
		Long: `Runs scripts with weir run, and with the spark-submit after --, which needs the jars of Delta and
Kafka. It checks their results, and measures a run from its start to its end, after a warm-up.

  small   groups a Delta table of 10,000 rows and overwrites another
  tpch    runs the 22 TPC-H queries on Delta tables
  stream  sums the JSON events that a topic holds, by minute and category`,
		Example: `  weir bench pyspark small
  weir bench pyspark -- spark-submit --jars "$JARS"`,
		RunE: func(cmd *cobra.Command, cases []string) (err error) {
			if dash := cmd.ArgsLenAtDash(); dash >= 0 && dash < len(cases) {
				cases, o.Spark = cases[:dash], cases[dash:]
				if o.Spark[0], err = exec.LookPath(o.Spark[0]); err != nil {
					return err
				}
				o.Spark[0] = cli.AbsPath(o.Spark[0])
			}
			if len(cases) == 0 {
				cases = bench.PySparkCases
			}
			for _, name := range cases {
				if !slices.Contains(bench.PySparkCases, name) {
					return fmt.Errorf("there is no case %q: want one of %s", name, strings.Join(bench.PySparkCases, ", "))
				}
			}
			if o.Events = int64(events); o.Events < 1 || !slices.Contains([]float64{0.01, 0.1, 1}, o.Scale) {
				return errors.New("--events must be positive, and --scale 0.01, 0.1 or 1")
			}
			if o.Weir, err = os.Executable(); err != nil {
				return err
			}
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			for _, name := range cases {
				r, err := bench.PySpark(ctx, name, o)
				if err == nil {
					err = output.Print(cmd.OutOrStdout(), r, func(w io.Writer) { printPySpark(w, r) })
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
	}
	cli.AddFormat(cmd, &output)
	cmd.Flags().Float64Var(&o.Scale, "scale", 1, "scale factor of TPC-H: 0.01, 0.1 or 1")
	cmd.Flags().Var(&events, "events", "number of events of the stream")
	return cmd
}

func printPySpark(w io.Writer, r bench.PySparkResult) {
	fmt.Fprintf(w, "%-6s  Weir  %7.2f s %7.2f CPU s\n", r.Case, r.Weir.Seconds, r.Weir.CPUSeconds)
	if s := r.Spark; s.Seconds > 0 {
		fmt.Fprintf(w, "%-6s  Spark %7.2f s %7.2f CPU s, which is %.1f and %.1f times as much\n",
			r.Case, s.Seconds, s.CPUSeconds, s.Seconds/r.Weir.Seconds, s.CPUSeconds/r.Weir.CPUSeconds)
	}
}
