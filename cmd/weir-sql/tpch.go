package main

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/sql/tpch"
)

// tpchCommand is weir bench tpch, which starts this program for it.
func tpchCommand() *cobra.Command {
	var o tpch.Options
	var output cli.Format
	var generate string
	cmd := &cobra.Command{
		Use: "weir bench tpch", Short: "Run the 22 TPC-H queries on Delta tables and on plain Parquet files", Args: cobra.NoArgs, Hidden: true,
		Long: `Generates the TPC-H tables and times each query on Delta tables and on plain Parquet files. With
--remote, it also times the queries on Spark.`,
		Example: `  weir bench tpch --scale 0.1`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if generate != "" {
				return tpch.Generate(cmd.Context(), o, generate)
			}
			out := cmd.OutOrStdout()
			if output == "table" {
				fmt.Fprintln(out, "query     lake    files  ratio"+with(o.Spark, "    Spark  ratio"))
			}
			var sum tpch.Result
			line := func(name string, r tpch.Result) {
				fmt.Fprintf(out, "%5s %6.0fms %6.0fms %6.2f%s\n", name, ms(r.Lake), ms(r.Files), float64(r.Lake)/float64(r.Files),
					with(o.Spark, fmt.Sprintf(" %6.0fms %6.1f", ms(r.Spark), float64(r.Spark)/float64(r.Lake))))
			}
			err := tpch.Run(cmd.Context(), o, func(r tpch.Result) {
				sum.Lake, sum.Files, sum.Spark = sum.Lake+r.Lake, sum.Files+r.Files, sum.Spark+r.Spark
				if output == "json" {
					json.NewEncoder(out).Encode(r)
					return
				}
				line(fmt.Sprint(r.Query), r)
			})
			if err == nil && output == "table" {
				line("all", sum)
			}
			return err
		},
	}
	cli.AddFormat(cmd, &output)
	f := cmd.Flags()
	f.Float64Var(&o.Scale, "scale", 1, "scale factor, where 1 is 6 million order lines; results are verified at 0.01, 0.1 and 1")
	f.IntVar(&o.Repeat, "repeat", 3, "number of runs of each query; the fastest is reported")
	f.StringVar(&o.Spark, "remote", "", "Spark Connect server on this machine that also runs the queries, such as sc://127.0.0.1:15002")
	f.StringVar(&o.SQL.Memory, "memory", "8GiB", "memory that a query may use before it spills to disk")
	f.StringVar(&o.SQL.Temp, "temp", "", "folder for the generated tables")
	f.StringVar(&generate, "generate", "", "only write the tables and queries to this folder, for weir bench pyspark")
	f.Lookup("generate").Hidden = true
	return cmd
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// with returns what is printed when there is a Spark.
func with(spark, text string) string {
	if spark == "" {
		return ""
	}
	return text
}
