package dag

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/schedule/book"
	dags "github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/web"
)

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

// Explain returns what explains DAGs in JSON, and the function that writes it as text.
func Explain(dags []schedule.DAG, now time.Time) (any, func(io.Writer), error) {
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

// A Test runs a DAG once in a cluster of its own.
type Test struct {
	DAGs               source.DAGReader
	day, Lake, Secrets string
	name               string // of the DAG; empty for the only one
	conf               json.RawMessage
	Params             map[string]string
}

// AddRunFlags gives cmd the flags that describe the run, and checks them before cmd runs.
func (t *Test) AddRunFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&t.name, "dag", "", "name of the DAG to run, if the file has several")
	f.StringVar(&t.day, "day", "",
		"day of the DAG run's data interval, or ds for an Airflow file, such as 2026-01-31 (default: now)")
	conf := f.String("conf", "", "JSON object that the tasks of an Airflow file get as dag_run.conf")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if t.conf, err = jsonObjectFlag("conf", *conf); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

// LogsOf returns where the output of tasks goes, so that it does not mix with JSON.
func LogsOf(cmd *cobra.Command, format cli.Format) io.Writer {
	if format == "json" {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// Run runs the DAG in a file and returns its name. A run that has ended without success comes with an error.
func (t *Test) Run(ctx context.Context, path string, logs io.Writer) (name string, run *api.Run, err error) {
	all, b, err := t.DAGs.Read(ctx, path)
	if err != nil {
		return "", nil, err
	}
	name, err = t.choose(path, all)
	if err != nil {
		return "", nil, err
	}
	dir, err := os.MkdirTemp("", "weir-dag-*")
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c, err := node.Start(ctx, node.Options{
		Dir: dir, Lake: cmp.Or(t.Lake, filepath.Join(dir, "lake")), Secrets: secret.New(t.Secrets),
		CheckpointInterval: time.Second, UnpackAirflow: sdk.Unpack,
	})
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	handler := web.New(c, web.Options{})
	c.Serve(handler)
	local := &localRuns{cluster: c, client: web.Client(handler), out: logs, shown: map[book.Of]bool{}}
	if b != nil {
		err = dagfolder.Upload(ctx, local.client, b)
	}
	for i := 0; err == nil && i < len(all); i++ {
		err = local.submit(ctx, all[i], filepath.Dir(path))
	}
	if err == nil {
		run, err = local.run(ctx, name, api.RunRequest{Day: t.day, Rerun: true, Parameters: t.Params, Conf: t.conf})
	}
	return name, run, err
}

// choose returns the name of the DAG to run.
func (t *Test) choose(path string, all []schedule.DAG) (string, error) {
	var names []string
	for _, d := range all {
		names = append(names, d.Name)
	}
	switch {
	case t.name == "" && len(all) != 1:
		return "", fmt.Errorf("%s has %d DAGs: choose one of %s with --dag", path, len(all), strings.Join(names, ", "))
	case t.name != "" && !slices.Contains(names, t.name):
		return "", fmt.Errorf("%s has no DAG %s: give --dag one of %s", path, t.name, strings.Join(names, ", "))
	}
	return cmp.Or(t.name, names[0]), nil
}

// localRuns runs DAGs in the cluster of a test, and shows what their tasks print.
type localRuns struct {
	cluster *node.Cluster
	client  *api.Client
	out     io.Writer
	shown   map[book.Of]bool
}

// submit adds a DAG that starts no run by itself and sends no alerts.
func (l *localRuns) submit(ctx context.Context, d schedule.DAG, dir string) error {
	reader := source.Compiler{Lake: func(context.Context) (string, error) { return l.cluster.Lake() }, Stderr: l.out}
	for _, t := range d.Tasks {
		if j := t.Job; j != nil {
			path, remove, err := reader.With(j.Parameters).PackOf(ctx, source.JobPath(dir, j), "")
			if err != nil {
				return fmt.Errorf("task %s: %w", t.Name, err)
			}
			defer remove()
			j.Pack = path
		}
	}
	d.Alerts, d.Schedule, d.StartPaused = schedule.Alerts{}, d.Schedule.ForTest(), false
	return l.cluster.Scheduler.SubmitDAG(ctx, d, "test")
}

// run runs a DAG once. It also waits for the runs that were triggered before that run ended.
func (l *localRuns) run(ctx context.Context, dag string, q api.RunRequest) (*api.Run, error) {
	made, err := l.client.StartRun(ctx, dag, q)
	if err != nil {
		return nil, err
	}
	run, err := l.follow(ctx, dag, made.Run)
	if err != nil {
		return nil, err
	}
	var triggered []api.Run
	l.cluster.Book().Look(func(s *book.State) {
		for _, name := range s.Names() {
			for _, r := range slices.Backward(s.Of(name)) {
				if name != dag || r.ID != run.ID {
					triggered = append(triggered, api.Run{DAG: name, ID: r.ID})
				}
			}
		}
	})
	for _, r := range triggered {
		fmt.Fprintf(l.out, "=== triggered run %s of %s\n", r.ID, r.DAG)
		if _, err := l.follow(ctx, r.DAG, r.ID); err != nil {
			return run, err
		}
	}
	if run.Phase != book.Succeeded {
		return run, fmt.Errorf("%s: %s", dag, run.Phase)
	}
	return run, nil
}

// follow shows the output of each try when it ends, until the run and its callbacks have ended.
func (l *localRuns) follow(ctx context.Context, dag, id string) (*api.Run, error) {
	var of book.Of
	l.cluster.Book().Look(func(s *book.State) {
		if r := s.Runs[book.Key(dag, id)]; r != nil {
			of = r.Of("")
		}
	})
	for {
		run, err := l.client.Run(ctx, dag, id)
		for i := 0; err == nil && i < len(run.Tasks); i++ {
			err = l.show(ctx, of, run.Tasks[i])
		}
		if err == nil && run.Callback != nil {
			err = l.show(ctx, of, *run.Callback)
		}
		if err != nil || run.Phase.Over() && !run.CallbackPending() {
			return &run, err
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return nil, err
		}
	}
}

func (l *localRuns) show(ctx context.Context, of book.Of, t api.TaskRun) error {
	label := t.Name
	if t.Item > 0 {
		label = fmt.Sprintf("%s %d", t.Name, t.Item)
	}
	for _, try := range t.Tries {
		of.Task, of.Item, of.Try = t.Name, t.Item, try.Try
		if l.shown[of] {
			continue
		}
		l.shown[of] = true
		fmt.Fprintf(l.out, "--- %s, try %d: %s\n", label, try.Try, cmp.Or(try.Reason, "done"))
		if _, err := l.cluster.Scheduler.TaskLog(ctx, dags.LogFolder(of), "", l.out); err != nil {
			return err
		}
	}
	return nil
}
