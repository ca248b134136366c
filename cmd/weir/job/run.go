package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/taskmanager/pack"
)

func (c *client) runCommand() *cobra.Command {
	var req jobmanager.Request
	var tables []string
	var dags dagReader
	var detach bool
	cmd := &cobra.Command{
		Use: "run FILE | FOLDER [-- KEY=VALUE ...]", Short: "Run a job, an SQL script or a DAG", Args: cobra.MinimumNArgs(1),
		Long: `Submits a flow, an SQL job, a pack or the Go job in a folder, waits until it is running, and prints
its id. A folder is built first. Arguments after -- are parameters, like those of --param.

If the pipeline has checkpoints, the job resumes from the newest one. If another version of the job
is running, it is upgraded and keeps its state. A parameter keeps the value that the pipeline was
last given, unless --forget names it or --fresh is given. A job that fails while starting is
cancelled, unless --detached is given.

A DAG in YAML or an Airflow file is submitted, which also starts its schedule, and one run of it is
started. A batch SQL script runs as with weir sql -f.`,
		Example: `  weir run orders.yaml
  weir run revenue.sql
  weir run ./shop -p 4 --param region=north
  weir run nightly.yaml
  weir run orders.yaml --bounded                # process the existing input, then finish
  weir run shop.wj --restore "$SAVEPOINT"       # the location that weir stop printed
  weir run shop.wj --state totals=debug.totals  # with state from a table`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if req.Params, err = paramsOf(cmd, args[1:]); err != nil {
				return err
			}
			done, err := c.deployFrom(cmd.Context(), args[0], req.Params)
			if err != nil {
				return err
			}
			defer done()
			switch kindOfFile(args[0]) {
			case sqlFile:
				return c.runScript(cmd, args[0], req.Params)
			case dagFile, pythonFile:
				return c.runDAG(cmd, &dags, args[0], req.Params)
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
			c.loaded.configure(args[0], &req)
			refreshes, hasJob, err := c.compiler(cmd.ErrOrStderr()).with(req.Params).refreshes(cmd.Context(), args[0], req.Name)
			if err != nil {
				return err
			}
			if !hasJob {
				if err := c.reach(cmd.Context()); err != nil {
					return err
				}
				return c.schedule(cmd.Context(), refreshes)
			}
			id, err := c.submit(cmd.Context(), cmd.ErrOrStderr(), args[0], req)
			if err == nil {
				err = c.schedule(cmd.Context(), refreshes)
			}
			if err != nil {
				return err
			}
			if !detach {
				j, err := c.awaitRunning(cmd.Context(), id)
				if err != nil {
					return err
				}
				if len(j.Handovers) > 0 { // it ran before, and what it resumed from is long ago
					c.said.Linef("%s is upgraded to this version and keeps its state", j.ID)
				} else if j.Resumed != nil && j.Resumed.Kind != statetable.Bootstrapped {
					c.said.Linef("%s %v", j.ID, j.Resumed)
				}
				for _, op := range slices.Sorted(maps.Keys(req.State)) {
					c.said.Linef("%s has the state of operator %q from %s", j.ID, op, savepoint.Public(req.State[op]))
				}
				if len(req.State) > 0 && req.Restore == "" && j.Resumed != nil && j.Resumed.Kind != statetable.Bootstrapped {
					c.said.Linef("%s reads its sources from %s %d on: a table from an earlier checkpoint lacks the rows in between", j.ID, j.Resumed.Kind, j.Resumed.Epoch)
				}
				if kept := keptParameters(j.Params, req.Params); kept != "" {
					c.said.Linef("%s %s", j.ID, kept)
				}
				for _, n := range j.Notes {
					c.said.Linef("%s %s", j.ID, n)
				}
				c.sayRebuilding(&j)
				if when := firstOutput(&j); when != "" {
					c.said.Linef("%s", when)
				}
			}
			return c.print(map[string]string{"jobid": id}, func(w io.Writer) { fmt.Fprintln(w, id) })
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&detach, "detached", "d", false, "do not wait until the job is running")
	f.StringVar(&req.Name, "name", "", "pipeline name (default: the name of the flow, SQL job or pack)")
	f.IntVarP(&req.Parallelism, "parallelism", "p", 1, "default parallelism of operators")
	f.IntVar(&req.KeyGroups, "max-parallelism", 0, "number of key groups, which limits the parallelism and is fixed for the pipeline (default 128)")
	f.StringVarP(&req.Restore, "restore", "s", "", "savepoint to restore: the location that weir savepoint printed, or the path or URL of a savepoint folder or manifest")
	f.StringArrayVar(&tables, "state", nil, "replace an operator's state by the rows of a Delta table, as OPERATOR=TABLE; may be repeated")
	f.BoolVar(&req.LoseOutput, "allow-lost-output", false, "start even though output of earlier checkpoints may never be published")
	f.BoolVar(&req.TakeOver, "take-over", false, "take the pipeline from another cluster on the same checkpoint store, which can then no longer commit")
	f.BoolVar(&req.Bounded, "bounded", false, "run as a batch job: read what topics, tables and folders hold now, fire all windows, and finish")
	f.BoolVar(&req.Fresh, "fresh", false, "ignore existing checkpoints and start from scratch; earlier output stays and is written again")
	f.BoolVarP(&req.SkipState, "allow-non-restored-state", "n", false, "drop the state of operators and fields that no longer exist")
	addLoseHistory(cmd, &req.LoseHistory)
	addParams(cmd, "the job, the script or the run of the DAG")
	dags.flags(cmd)
	f.StringSliceVar(&req.Forget, "forget", nil, forgetUsage)
	addJobOptions(f, &req.Options)
	addFlinkConfig(f)
	return cmd
}

// addJobOptions adds the flags for the checkpoints and the restarts of a job.
func addJobOptions(f *pflag.FlagSet, o *fsm.Options) {
	f.DurationVar(&o.Checkpoint.Interval, "checkpoint-interval", 0, "time between checkpoints; negative means only on demand (default: the cluster's interval, which is 1s in weir dev)")
	f.DurationVar(&o.Checkpoint.Timeout, "checkpoint-timeout", 10*time.Minute, "abort a checkpoint that takes longer than this")
	f.DurationVar(&o.Checkpoint.MinPause, "checkpoint-min-pause", 0, "minimum pause between two checkpoints")
	f.DurationVar(&o.Checkpoint.CommitTimeout, "commit-timeout", 2*time.Minute, "fail the job if sinks cannot commit and block checkpoints for this long; negative means never, which is the default for flows")
	f.IntVar(&o.Checkpoint.Tolerable, "tolerable-failed-checkpoints", 0, "number of consecutive aborted checkpoints that do not fail the job; 0 means any number")
	f.IntVar(&o.Retain, "retained-checkpoints", 2, "number of completed checkpoints to keep; older ones are deleted once a minute")
	f.BoolVar(&o.RetainOnCancel, "retain-on-cancel", false, "keep the checkpoints when the job is cancelled")
	f.IntVar(&o.MaxRestarts, "max-restarts", 0, "maximum number of restarts after failures; 0 allows any number, and -1 allows no restart")
	f.StringVar((*string)(&o.Restart.Strategy), "restart-strategy", "", "restart strategy: exponential-delay, fixed-delay, failure-rate or none (default exponential-delay)")
	f.DurationVar(&o.Restart.Delay, "restart-delay", 0, "delay before a restart; with exponential-delay, the initial delay (default 1s)")
	f.DurationVar(&o.Restart.MaxDelay, "restart-max-delay", 0, "maximum delay of exponential-delay (default 1m)")
	f.DurationVar(&o.Restart.Interval, "restart-interval", 0, "with exponential-delay, the run time after which the delay is reset (default 10m); with failure-rate, the period in which failures are counted (default 1m)")
	f.IntVar(&o.Restart.Failures, "restart-failures", 0, "number of failures per --restart-interval that failure-rate tolerates (default 1)")
}

// submit asks for a job.
func (c *client) submit(ctx context.Context, said io.Writer, job string, req jobmanager.Request) (id string, err error) {
	offer := func() error {
		return c.offer(ctx, said, job, req, func(req api.JobRequest) error {
			made, err := c.api.RunJob(ctx, req)
			id = string(made.Job)
			return err
		})
	}
	if req.Restore == "" && len(req.State) == 0 {
		err = offer()
	} else if err = c.reachFor(ctx, job); err == nil { // the leader may have to copy the state first; a job that restores never replaces a live one
		err = c.api.AcrossLeaders(ctx, offer)
	}
	return id, err
}

// reachFor is reach for a command that names a job's code, which it checks first.
func (c *client) reachFor(ctx context.Context, job string) error {
	if _, err := os.Stat(job); err != nil {
		return fmt.Errorf("job %s: %w: %s", job, err, nameAJob)
	}
	return c.reach(ctx)
}

// offer uploads a pack, built before where job is a folder, and sends a request for it.
func (c *client) offer(ctx context.Context, said io.Writer, job string, req api.JobRequest, send func(api.JobRequest) error) error {
	if err := c.reachFor(ctx, job); err != nil { // before a folder is built
		return err
	}
	path, remove, err := c.compiler(said).with(req.Params).packOf(ctx, job, "")
	if err != nil {
		return err
	}
	defer remove()
	if req.Pack, err = c.uploadPack(ctx, path); err != nil {
		return err
	}
	req.Restore = wholePath(req.Restore)
	err = send(req)
	if e, ok := errors.AsType[*api.Error](err); ok && req.Pack != "" {
		e.Message = strings.ReplaceAll(e.Message, req.Pack, job) // the cluster knows only its own copy
	}
	return err
}

// uploadPack returns the name of the cluster's copy of a pack.
func (c *client) uploadPack(ctx context.Context, path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	up, err := c.api.UploadPack(ctx, f)
	return up.Pack, err
}

// preview asks what would become of a job's state with other code.
func (c *client) preview(ctx context.Context, said io.Writer, job, code string, req api.JobRequest) (p api.Preview, err error) {
	err = c.offer(ctx, said, code, req, func(req api.JobRequest) (err error) {
		p, err = c.api.PreviewUpgrade(ctx, job, req)
		return err
	})
	return p, err
}

// upgrade lets a job continue with other code.
func (c *client) upgrade(ctx context.Context, said io.Writer, job, code string, req api.JobRequest) (made api.JobRef, err error) {
	err = c.during("upgrading "+job, func() error {
		return c.offer(ctx, said, code, req, func(req api.JobRequest) (err error) {
			made, err = c.api.UpgradeJob(ctx, job, req)
			return err
		})
	})
	return made, err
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

// wholePath returns the path of a file here as it holds in any folder. An object key stays
// one, also in the folder of the checkpoints.
func wholePath(name string) string {
	if _, err := os.Stat(name); err == nil && !strings.HasPrefix(name, "pipelines/") {
		if abs, err := filepath.Abs(name); err == nil {
			return abs
		}
	}
	return name
}

// settles is how long a new job must run for its start to have gone well: the first records
// are looked at when it does.
const settles = 500 * time.Millisecond

// awaitRunning waits until a new job runs. One that fails before is cancelled, so
// that a mistake leaves nothing behind that restarts for ever; the checkpoints of
// earlier jobs that it would have resumed stay. One with a checkpoint of its own has run.
func (c *client) awaitRunning(ctx context.Context, id string) (j jobmanager.Info, err error) {
	began, ran := time.Now(), time.Time{}
	for {
		if j, err = c.job(ctx, id); err != nil {
			return j, err
		}
		phase := j.Phase
		if phase == fsm.Running && j.Restarts > 0 && j.Trouble != "" { // a region of it
			phase = fsm.Restarting
		}
		switch phase {
		case fsm.Running:
			if ran.IsZero() {
				ran = time.Now()
			}
			if time.Since(ran) > settles || len(j.Own()) > 0 {
				return j, nil
			}
		case fsm.Finished, fsm.Stopping:
			return j, nil
		case fsm.Failed, fsm.Canceled:
			return j, fmt.Errorf("%s: %s", id, cmp.Or(j.Reason, "it was cancelled"))
		case fsm.Restarting:
			if len(j.Own()) > 0 {
				return j, nil
			}
			_, err := c.api.CancelJob(ctx, id)
			return j, errors.Join(fmt.Errorf("%s did not start and was cancelled: %s", id, j.Reason), err)
		}
		if now := time.Now(); now.Sub(began) > cli.WaitedFor {
			c.said.Show(now, fmt.Sprintf("%4.0fs  %s is %s %s", now.Sub(began).Seconds(), id, j.Phase, cmp.Or(j.Progress, j.Reason)))
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return j, err
		}
	}
}

// packOf returns the path of a pack, which it builds of a folder, a flow or an SQL job. It signs what it builds with
// the key in a file, if one is named.
func (c compiler) packOf(ctx context.Context, arg, keyFile string) (path string, remove func(), err error) {
	st, err := os.Stat(arg)
	if err != nil {
		return "", nil, err
	}
	if !st.IsDir() && !isJobFile(arg) {
		return arg, func() {}, checkPack(arg)
	}
	tmp, err := os.CreateTemp("", "*"+pack.Suffix)
	if err != nil {
		return "", nil, err
	}
	remove = func() { os.Remove(tmp.Name()) }
	if err := tmp.Close(); err != nil {
		return "", nil, err
	}
	if isJobFile(arg) {
		if err := c.pack(ctx, arg, tmp.Name(), keyFile); err != nil {
			remove()
			return "", nil, err
		}
		return tmp.Name(), remove, nil
	}
	built, err := buildPack(ctx, c.stderr, pack.BuildOptions{Dir: arg, Out: tmp.Name(), Sign: keyFile})
	if err != nil {
		remove()
		return "", nil, err
	}
	return built.Path, remove, nil
}
