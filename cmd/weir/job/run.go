package job

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/pyspark"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/statetable"
)

func runCommand(c *client.Conn) *cobra.Command {
	var req jobmanager.Request
	var tables []string
	var dags source.DAGReader
	var detach bool
	cmd := &cobra.Command{
		Use: "run FILE | FOLDER [-- KEY=VALUE ...]", Short: "Run a job, an SQL or PySpark script, or a DAG", Args: cobra.MinimumNArgs(1),
		Long: `Submits a flow, an SQL job, a pack or the Go job in a folder, waits until it is running, and prints
its id. A folder is built first. Arguments after -- are parameters, like those of --param.

If the pipeline has checkpoints, the job resumes from the newest one. If another version of the job
is running, it is upgraded and keeps its state. A parameter keeps the value that the pipeline was
last given, unless --forget names it or --fresh is given. A job that fails while starting is
cancelled, unless --detached is given.

A DAG in YAML or an Airflow file is submitted, which also starts its schedule, and one run of it is
started. A batch SQL script runs as with weir sql -f.

A PySpark script runs on this machine without Java, and gets the arguments after --. It takes the
options of spark-submit. Its streams are jobs on the cluster, and stop with it.`,
		Example: `  weir run orders.yaml
  weir run revenue.sql
  weir run ./shop -p 4 --param region=north
  weir run nightly.yaml
  weir run revenue.py -- --day 2026-01-31
  weir run orders.yaml --bounded                # process the existing input, then finish
  weir run shop.wj --restore "$SAVEPOINT"       # the location that weir stop printed
  weir run shop.wj --state totals=debug.totals  # with state from a table`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			isScript, err := pyspark.IsScript(cmd, args[0])
			if err != nil {
				return err
			}
			if isScript {
				return pyspark.Run(cmd, args)
			}
			if req.Params, err = cli.Params(cmd, args[1:]); err != nil {
				return err
			}
			session, done, err := deploy.From(cmd.Context(), c, args[0], req.Params)
			if err != nil {
				return err
			}
			defer done()
			switch source.KindOf(args[0]) {
			case source.SQLFile:
				return runScript(cmd, c, args[0], req.Params)
			case source.DAGFile, source.PythonFile:
				return runDAG(cmd, c, session, &dags, args[0], req.Params)
			}
			if req.State, err = stateTablesOf(tables); err != nil {
				return err
			}
			for name, zero := range map[string]func(){ // what is not said stays as it was where a live job is replaced
				"parallelism":          func() { req.Parallelism = 0 },
				"checkpoint-timeout":   func() { req.Options.Checkpoint.Timeout = 0 },
				"commit-timeout":       func() { req.Options.Checkpoint.CommitTimeout = 0 },
				"retained-checkpoints": func() { req.Options.Retain = 0 },
			} {
				if !cmd.Flags().Changed(name) {
					zero()
				}
			}
			session.Configure(args[0], &req)
			refreshes, hasJob, err := session.Compiler(cmd.ErrOrStderr()).With(req.Params).Refreshes(cmd.Context(), args[0], req.Name)
			if err != nil {
				return err
			}
			if !hasJob {
				if err := c.Reach(cmd.Context()); err != nil {
					return err
				}
				return deploy.ScheduleViews(cmd.Context(), c, refreshes)
			}
			id, err := session.Submit(cmd.Context(), cmd.ErrOrStderr(), args[0], req)
			if err == nil {
				err = deploy.ScheduleViews(cmd.Context(), c, refreshes)
			}
			if err != nil {
				return err
			}
			if !detach {
				j, err := deploy.AwaitRunning(cmd.Context(), c, id)
				if err != nil {
					return err
				}
				reportStart(cmd.Context(), c, &j, &req)
			}
			return c.Print(map[string]string{"jobid": id}, func(w io.Writer) { fmt.Fprintln(w, id) })
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&detach, "detached", "d", false, "do not wait until the job is running")
	f.StringVar(&req.Name, "name", "", "pipeline name (default: the name of the flow, SQL job or pack)")
	cli.AddParallelism(f, &req.Parallelism, &req.Options.Autoscale, 1, "default parallelism of operators")
	f.IntVar(&req.KeyGroups, "max-parallelism", 0, "number of key groups, which limits the parallelism and is fixed for the pipeline (default 128)")
	f.StringVarP(&req.Restore, "restore", "s", "", "savepoint to restore: the location that weir savepoint printed, or the path or URL of a savepoint folder or manifest")
	f.StringArrayVar(&tables, "state", nil, "replace an operator's state by the rows of a Delta table, as OPERATOR=TABLE; may be repeated")
	f.BoolVar(&req.LoseOutput, "allow-lost-output", false, "start even though output of earlier checkpoints may never be published")
	f.BoolVar(&req.TakeOver, "take-over", false, "take the pipeline from another cluster on the same checkpoint store, which can then no longer commit")
	f.BoolVar(&req.Bounded, "bounded", false, "run as a batch job: read what topics, tables and folders hold now, fire all windows, and finish")
	f.BoolVar(&req.Fresh, "fresh", false, "ignore existing checkpoints and start from scratch; earlier output stays and is written again")
	f.BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "drop the state of operators and fields that no longer exist")
	deploy.AddLoseHistory(cmd, &req.LoseHistory)
	cli.AddParams(cmd, "the job, the script or the run of the DAG")
	dags.AddFlags(cmd)
	pyspark.AddFlags(cmd)
	f.StringSliceVar(&req.Forget, "forget", nil, deploy.ForgetUsage)
	addJobOptions(f, &req.Options)
	cli.AddFlinkConfig(f)
	return cmd
}

// reportStart tells the user what a job that is now running has started from.
func reportStart(ctx context.Context, c *client.Conn, j *jobmanager.Info, req *jobmanager.Request) {
	if len(j.Handovers) > 0 { // it ran before, and what it resumed from is long ago
		c.Progress.Linef("%s is upgraded to this version and keeps its state", j.ID)
		noteFixedParallelism(ctx, c, string(j.ID), req.Parallelism)
	} else if j.Resumed != nil && j.Resumed.Kind != statetable.Bootstrapped {
		c.Progress.Linef("%s %v", j.ID, j.Resumed)
	}
	for _, op := range slices.Sorted(maps.Keys(req.State)) {
		c.Progress.Linef("%s has the state of operator %q from %s", j.ID, op, savepoint.Public(req.State[op]))
	}
	if kept := deploy.KeptParameters(j.Params, req.Params); kept != "" {
		c.Progress.Linef("%s %s", j.ID, kept)
	}
	for _, n := range j.Notes {
		c.Progress.Linef("%s %s", j.ID, n)
	}
	deploy.RebuildDriver(c, nil).SayRebuilding(j)
	if when := firstOutput(j); when != "" {
		c.Progress.Linef("%s", when)
	}
}

// addJobOptions adds the flags for the checkpoints and the restarts of a job.
func addJobOptions(f *pflag.FlagSet, o *fsm.Options) {
	f.DurationVar(&o.Checkpoint.Interval, "checkpoint-interval", 0, "time between checkpoints; negative means only on demand (default: the cluster's interval, which is 1s in weir dev)")
	f.DurationVar(&o.Checkpoint.Timeout, "checkpoint-timeout", 10*time.Minute, "abort a checkpoint that takes longer than this")
	f.DurationVar(&o.Checkpoint.MinPause, "checkpoint-min-pause", 0, "minimum pause between two checkpoints")
	f.DurationVar(&o.Checkpoint.CommitTimeout, "commit-timeout", 2*time.Minute, "fail the job if sinks cannot commit and block checkpoints for this long; negative means never, which is the default for flows and SQL jobs")
	f.IntVar(&o.Checkpoint.Tolerable, "tolerable-failed-checkpoints", 0, "number of consecutive aborted checkpoints that do not fail the job; 0 means any number")
	f.IntVar(&o.Retain, "retained-checkpoints", 2, "number of completed checkpoints to keep; older ones are deleted within about an hour")
	f.BoolVar(&o.RetainOnCancel, "retain-on-cancel", false, "has no effect, because weir cancel keeps the checkpoints")
	f.IntVar(&o.MaxRestarts, "max-restarts", 0, "maximum number of restarts after failures; 0 allows any number, and -1 allows no restart")
	f.StringVar((*string)(&o.Restart.Strategy), "restart-strategy", "", "restart strategy: exponential-delay, fixed-delay, failure-rate or none (default exponential-delay)")
	f.DurationVar(&o.Restart.Delay, "restart-delay", 0, "delay before a restart; with exponential-delay, the initial delay (default 1s)")
	f.DurationVar(&o.Restart.MaxDelay, "restart-max-delay", 0, "maximum delay of exponential-delay (default 1m)")
	f.DurationVar(&o.Restart.Interval, "restart-interval", 0, "with exponential-delay, the run time after which the delay is reset (default 10m); with failure-rate, the period in which failures are counted (default 1m)")
	f.IntVar(&o.Restart.Failures, "restart-failures", 0, "number of failures per --restart-interval that failure-rate tolerates (default 1)")
}

// firstOutput says when what a job writes is seen, "" where nothing waits.
func firstOutput(j *jobmanager.Info) string {
	if j.Phase.Terminal() {
		return ""
	}
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind != dataflow.KindSink || op.Connector.Options["guarantee"] == "none" {
			continue
		}
		every := j.Options.Checkpoint.Interval
		if every < 0 {
			return fmt.Sprintf("%s is running; its output becomes visible after weir checkpoint %s", j.ID, j.ID)
		}
		return fmt.Sprintf("%s is running; its output becomes visible at each checkpoint, every %v", j.ID, every)
	}
	return ""
}
