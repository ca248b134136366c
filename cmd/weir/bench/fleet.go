package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/objstore/meter"
)

func fleetCommand() *cobra.Command {
	var o bench.FleetOptions
	var output cli.Format
	cmd := &cobra.Command{
		Use: "fleet [CASE ...]", Short: "Measure the requests, cost and freshness of many views on a slow object store",
		Long: `Starts a cluster and an S3 server with added latency on this machine, and checks the results of
all views. Each case gets a new cluster. The default case is chains, which takes about 8 minutes.

  chains      views in chains with a job each, first idle and then busy
  query       a repeated query, with as many tables in the lake as --views
  partitions  the longest pause between commits of a view with 300 partitions
  old-log     the same for a table with 260,000 expired log entries
  catch-up    a view reads 8,640 commits that its input got while it was stopped
  start       the start of one job that has all views`,
		Example: `  weir bench fleet --views 100
  weir bench fleet --age 8640
  weir bench fleet query catch-up --s3 's3://test?endpoint=http://127.0.0.1:9000'`,
		RunE: func(cmd *cobra.Command, cases []string) error {
			if len(cases) == 0 {
				cases = []string{"chains"}
			}
			if err := checkFleet(&o, cases); err != nil {
				return err
			}
			progress := cli.NewProgress(cmd.ErrOrStderr(), 0)
			o.Tell = func(text string) { progress.Linef("%s", text) }
			ctx, stop := cli.UntilEnd(cmd.Context())
			defer stop()
			for _, name := range cases {
				o.Tell("running the case " + name)
				r, err := bench.Fleet(ctx, name, o)
				if err == nil {
					err = printFleet(cmd.OutOrStdout(), output, r)
				}
				if err != nil {
					return err
				}
			}
			return nil
		},
	}
	cli.AddFormat(cmd, &output)
	f := cmd.Flags()
	f.IntVar(&o.Views, "views", 10, "number of views")
	f.IntVar(&o.Depth, "depth", 5, "number of views in a chain")
	f.IntVar(&o.Age, "age", 0, "old log entries of each view in chains, or of the table in old-log and catch-up")
	f.DurationVar(&o.Latency, "latency", 30*time.Millisecond, "time added to each request")
	f.DurationVar(&o.Interval, "checkpoint-interval", checkpoint.DefaultInterval, "time between checkpoints")
	f.DurationVar(&o.Duration, "duration", 2*time.Minute, "length of each measurement")
	f.StringVar(&o.S3, "s3", "", "URL of a bucket on your own server, with its endpoint (default: a server in memory)")
	f.StringVar(&o.Weir, "weir", "", "another weir program to measure, with its weir-sql beside it")
	return cmd
}

// checkFleet refuses bad arguments, and makes the path of the program absolute.
func checkFleet(o *bench.FleetOptions, cases []string) (err error) {
	for _, name := range cases {
		if !slices.Contains(bench.FleetCases(), name) {
			return fmt.Errorf("there is no case %q: want one of %s", name, strings.Join(bench.FleetCases(), ", "))
		}
	}
	switch {
	case o.Views < 1 || o.Depth < 1 || o.Interval <= 0 || o.Duration <= 0:
		return errors.New("--views, --depth, --checkpoint-interval and --duration must be greater than 0")
	case o.Age < 0 || o.Latency < 0:
		return errors.New("--age and --latency cannot be negative")
	case o.Weir == "":
		o.Weir, err = os.Executable()
		return err
	}
	if o.Weir, err = exec.LookPath(o.Weir); err == nil {
		o.Weir, err = filepath.Abs(o.Weir)
	}
	return err
}

func printFleet(out io.Writer, format cli.Format, r bench.FleetResult) error {
	if format == "json" {
		return json.NewEncoder(out).Encode(r)
	}
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, f := range r.Figures {
		fmt.Fprintf(w, "%s\t%8.2f %s\n", f.Name, f.Value, f.Unit)
	}
	for i, row := range r.Requests {
		if i == 0 || row.Per != r.Requests[i-1].Per {
			fmt.Fprintf(w, "\nRequests per %s\tPUT\tLIST\tGET\tHEAD\tDELETE\n", row.Per)
		}
		n := row.Counts
		fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.2f\t%.2f\t%.2f\n",
			row.Object, n[meter.Put], n[meter.List], n[meter.Get], n[meter.Head], n[meter.Delete])
	}
	fmt.Fprintln(w)
	return w.Flush()
}
