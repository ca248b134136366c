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
	var format cli.Format
	cmd := &cobra.Command{
		Use: "explain FILE...", Short: "Validate DAG files and show their tasks and next runs", Args: cobra.MinimumNArgs(1),
		Long:    `Validates DAG files, and shows when each DAG is due next and what its tasks do. It needs no cluster.`,
		Example: `  weir dag explain nightly.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var all []schedule.DAG
			for _, path := range args {
				some, err := r.read(cmd.Context(), path)
				if err != nil {
					return err
				}
				all = append(all, some...)
			}
			v, text, err := explainDAGs(all, time.Now())
			if err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), v, text)
		},
	}
	r.flags(cmd)
	cli.AddFormat(cmd, &format)
	return cmd
}

// An explainedDAG is what weir explain says of a DAG.
type explainedDAG struct {
	Name     string          `json:"dag"`
	Schedule string          `json:"schedule"`
	Next     []dueRun        `json:"next"`
	Tasks    []explainedTask `json:"tasks"`
}

type dueRun struct {
	Due time.Time `json:"due"`
	Day string    `json:"day"`
}

type explainedTask struct {
	Name  string   `json:"name"`
	After []string `json:"after,omitempty"`
	When  string   `json:"when,omitempty"`
	Does  string   `json:"does"`
}

// explainDAGs returns what explains DAGs in JSON, and the function that writes it as text.
func explainDAGs(dags []schedule.DAG, now time.Time) (any, func(io.Writer), error) {
	all := []explainedDAG{}
	for _, d := range dags {
		times, err := d.Schedule.Times()
		if err != nil {
			return nil, nil, err
		}
		e := explainedDAG{Name: d.Name, Schedule: d.Schedule.Describe(), Next: []dueRun{}}
		for at := times.Next(now); !at.IsZero() && at.Sub(now) < 10*366*24*time.Hour; at = times.Next(at) {
			start, end := times.Interval(at)
			run := schedule.Values{Start: start, End: end, Timetable: d.Schedule.Timetable}
			e.Next = append(e.Next, dueRun{end, run.Day()})
			if at.Sub(now) > 3*24*time.Hour || d.Schedule.When == "" {
				break
			}
		}
		for _, t := range d.Tasks {
			e.Tasks = append(e.Tasks, explainedTask{t.Name, t.After, string(t.When), t.Does()})
		}
		all = append(all, e)
	}
	return all, func(w io.Writer) {
		for _, e := range all {
			e.print(w)
		}
	}, nil
}

func (e explainedDAG) print(w io.Writer) {
	fmt.Fprintf(w, "%s: %s\n", e.Name, e.Schedule)
	for _, run := range e.Next {
		fmt.Fprintf(w, "  due %s, day %s\n", run.Due.Format("Mon 2006-01-02 15:04 MST"), run.Day)
	}
	for _, t := range e.Tasks {
		after := "at once"
		if len(t.After) > 0 {
			after = "after " + strings.Join(t.After, ", ")
		}
		if t.When != "" {
			after += " (" + t.When + ")"
		}
		what, _, more := strings.Cut(t.Does, "\n")
		if more {
			what += " ..."
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\n", t.Name, after, what)
	}
}

// A dagTest runs a DAG once in a cluster of its own.
type dagTest struct {
	dags               dagReader
	day, lake, secrets string
	params             map[string]string
}

func dagTestCommand() *cobra.Command {
	var t dagTest
	var format cli.Format
	cmd := &cobra.Command{
		Use: "test FILE [-- KEY=VALUE ...]", Short: "Run a DAG once in this process, without a cluster", Args: cobra.MinimumNArgs(1),
		Long: `Runs a DAG once and prints the output of each task when it ends. The tasks really execute, including
their shell commands and HTTP requests. They use a new, empty lake unless --lake names another one.
No alerts are sent. With -o json, the output of the tasks goes to standard error.`,
		Example: `  weir dag test nightly.yaml --day 2026-01-31
  weir dag test nightly.yaml --lake weir-data/lake --param region=north`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if t.params, err = paramsOf(cmd, args[1:]); err != nil {
				return err
			}
			_, run, err := t.run(cmd.Context(), args[0], logsOf(cmd, format))
			if run == nil {
				return err
			}
			return errors.Join(format.Print(cmd.OutOrStdout(), run, func(w io.Writer) { printRun(w, run) }), err)
		},
	}
	t.dags.flags(cmd)
	cmd.Flags().StringVar(&t.day, "day", "", "day of the run's data interval, or ds for an Airflow file, such as 2026-01-31 (default: now)")
	cmd.Flags().StringVar(&t.lake, "lake", "", "folder or URL of the tables (default: a temporary, empty lake)")
	addParams(cmd, "the DAG")
	cli.AddFormat(cmd, &format)
	addSecrets(cmd.Flags(), &t.secrets)
	cli.ByVariable(cmd, "secrets")
	return cmd
}

// logsOf returns where the output of tasks goes, so that it does not mix with JSON.
func logsOf(cmd *cobra.Command, format cli.Format) io.Writer {
	if format == "json" {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// run runs the DAG in a file and returns its name. A run that has ended without success comes with an error.
func (t *dagTest) run(ctx context.Context, path string, logs io.Writer) (name string, run *api.Run, err error) {
	all, err := t.dags.read(ctx, path)
	if err != nil {
		return "", nil, err
	}
	if len(all) != 1 {
		return "", nil, fmt.Errorf("%s has %d DAGs: test needs one", path, len(all))
	}
	dir, err := os.MkdirTemp("", "weir-dag-*")
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c, err := node.Start(ctx, node.Options{Dir: dir, Lake: cmp.Or(t.lake, filepath.Join(dir, "lake")), Secrets: secret.New(t.secrets), CheckpointInterval: time.Second})
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	run, err = testDAG(ctx, logs, c, &all[0], filepath.Dir(path), api.RunRequest{Day: t.day, Parameters: t.params})
	return all[0].Name, run, err
}

// testDAG runs a DAG once and shows what its tasks print.
func testDAG(ctx context.Context, out io.Writer, c *node.Cluster, d *schedule.DAG, dir string, q api.RunRequest) (*api.Run, error) {
	reader := compiler{lake: func(context.Context) (string, error) { return c.Lake() }, stderr: out}
	for i := range d.Tasks {
		if j := d.Tasks[i].Job; j != nil {
			path, remove, err := reader.with(j.Parameters).packOf(ctx, filepath.Join(dir, j.Pack), "")
			if err != nil {
				return nil, fmt.Errorf("task %s: %w", d.Tasks[i].Name, err)
			}
			defer remove()
			j.Pack = path
		}
	}
	d.Alerts = schedule.Alerts{}                // nobody is to be woken by a test
	d.Schedule.When, d.Schedule.After = "", nil // and no other run is to start beside it
	if err := c.SubmitDAG(ctx, *d, "test"); err != nil {
		return nil, err
	}
	client := web.Client(web.New(c, web.Options{}))
	made, err := client.StartRun(ctx, d.Name, q)
	if err != nil {
		return nil, err
	}
	shown := map[book.Of]bool{}
	for {
		run, err := client.Run(ctx, d.Name, made.Run)
		if err != nil {
			return nil, err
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
					return nil, err
				}
			}
		}
		if run.Phase.Over() {
			if run.Phase != book.Succeeded {
				return &run, fmt.Errorf("%s: %s", d.Name, run.Phase)
			}
			return &run, nil
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}
