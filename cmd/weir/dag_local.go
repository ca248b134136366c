package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	dags "github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/web"
)

func dagExplainCommand() *cobra.Command {
	var r dagReader
	cmd := &cobra.Command{
		Use: "explain FILE...", Short: "Validate DAG files and show their tasks and next runs", Args: cobra.MinimumNArgs(1),
		Long:    `Validates DAG files, and shows when each DAG is due next and what its tasks do. It needs no cluster.`,
		Example: `  weir dag explain nightly.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, path := range args {
				all, err := r.read(cmd.Context(), path)
				if err != nil {
					return err
				}
				for i := range all {
					if err := explainDAG(cmd.OutOrStdout(), &all[i], time.Now()); err != nil {
						return err
					}
				}
			}
			return nil
		},
	}
	r.flags(cmd)
	return cmd
}

func explainDAG(to io.Writer, d *schedule.DAG, now time.Time) error {
	times, err := d.Schedule.Times()
	if err != nil {
		return err
	}
	fmt.Fprintf(to, "%s: %s\n", d.Name, d.Schedule.Describe())
	for at := times.Next(now); !at.IsZero() && at.Sub(now) < 10*366*24*time.Hour; at = times.Next(at) {
		start, end := times.Interval(at)
		run := schedule.Values{Start: start, End: end, Timetable: d.Schedule.Timetable}
		fmt.Fprintf(to, "  due %s, day %s\n", end.Format("Mon 2006-01-02 15:04 MST"), run.Day())
		if at.Sub(now) > 3*24*time.Hour || d.Schedule.When == "" {
			break
		}
	}
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	for _, t := range d.Tasks {
		after := "at once"
		if len(t.After) > 0 {
			after = "after " + strings.Join(t.After, ", ")
		}
		if t.When != "" {
			after += " (" + string(t.When) + ")"
		}
		what, _, more := strings.Cut(t.Does(), "\n")
		if more {
			what += " ..."
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\n", t.Name, after, what)
	}
	return w.Flush()
}

func dagTestCommand() *cobra.Command {
	var r dagReader
	var day, lake, secrets string
	cmd := &cobra.Command{
		Use: "test FILE [-- KEY=VALUE ...]", Short: "Run a DAG once in this process, without a cluster", Args: cobra.MinimumNArgs(1),
		Long: `Runs a DAG once and prints the output of each task when it ends. The tasks really execute, including
their shell commands and HTTP requests. They use a new, empty lake unless --lake names another one.
No alerts are sent.`,
		Example: `  weir dag test nightly.yaml --day 2026-01-31
  weir dag test nightly.yaml --lake weir-data/lake -- region=north`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			params := map[string]string{}
			if err := parsePairs("parameter", args[1:], params); err != nil {
				return err
			}
			all, err := r.read(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if len(all) != 1 {
				return fmt.Errorf("%s has %d DAGs: test needs one", args[0], len(all))
			}
			dir, err := os.MkdirTemp("", "weir-dag-*")
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
			known := secret.New(secrets)
			c, err := node.Start(cmd.Context(), node.Options{Dir: dir, Lake: cmp.Or(lake, filepath.Join(dir, "lake")), Secrets: known, CheckpointInterval: time.Second})
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, c.Close()) }()
			return testDAG(cmd.Context(), cmd.OutOrStdout(), c, &all[0], filepath.Dir(args[0]), api.RunRequest{Day: day, Parameters: params})
		},
	}
	r.flags(cmd)
	cmd.Flags().StringVar(&day, "day", "", "day of the run's data interval, or ds for an Airflow file, such as 2026-01-31 (default: now)")
	cmd.Flags().StringVar(&lake, "lake", "", "folder or URL of the tables (default: a temporary, empty lake)")
	addSecrets(cmd.Flags(), &secrets)
	cli.ByVariable(cmd, "secrets")
	return cmd
}

// testDAG runs a DAG once and shows what its tasks print.
func testDAG(ctx context.Context, out io.Writer, c *node.Cluster, d *schedule.DAG, dir string, q api.RunRequest) error {
	reader := compiler{lake: func(context.Context) (string, error) { return c.Lake() }, stderr: out}
	for i := range d.Tasks {
		if j := d.Tasks[i].Job; j != nil {
			path, remove, err := reader.with(j.Parameters).packOf(ctx, filepath.Join(dir, j.Pack), "")
			if err != nil {
				return fmt.Errorf("task %s: %w", d.Tasks[i].Name, err)
			}
			defer remove()
			j.Pack = path
		}
	}
	d.Alerts = schedule.Alerts{}                // nobody is to be woken by a test
	d.Schedule.When, d.Schedule.After = "", nil // and no other run is to start beside it
	if err := c.SubmitDAG(ctx, *d, "test"); err != nil {
		return err
	}
	client := web.Client(web.New(c, web.Options{}))
	made, err := client.StartRun(ctx, d.Name, q)
	if err != nil {
		return err
	}
	shown := map[book.Of]bool{}
	for {
		run, err := client.Run(ctx, d.Name, made.Run)
		if err != nil {
			return err
		}
		var of book.Of
		c.Book().Look(func(s *book.State) { of = s.Runs[book.Key(d.Name, made.Run)].Of("") })
		for _, t := range run.Tasks {
			for _, try := range t.Tries {
				of.Task, of.Item, of.Try = t.Name, t.Item, try.Try
				if shown[of] {
					continue
				}
				shown[of] = true
				label := t.Name
				if t.Item > 0 {
					label = fmt.Sprintf("%s %d", t.Name, t.Item)
				}
				fmt.Fprintf(out, "--- %s, try %d: %s\n", label, try.Try, cmp.Or(try.Reason, "done"))
				if _, err := c.TaskLog(ctx, dags.LogFolder(of), "", out); err != nil {
					return err
				}
			}
		}
		if run.Phase.Over() {
			w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
			printRun(w, &run)
			if err := w.Flush(); err != nil {
				return err
			}
			if run.Phase != book.Succeeded {
				return fmt.Errorf("%s: %s", d.Name, run.Phase)
			}
			return nil
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return err
		}
	}
}
