package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/config"
)

// client has what the commands share that talk to a cluster.
type client struct {
	loaded *loaded // the project of the file that is deployed, if it has one

	addr    string // of job managers, with commas between them
	keys    cluster.KeyFiles
	token   string         // of the user
	env     string         // of --env or WEIR_ENV; "" if neither is given
	secrets string         // their folder
	project *config.Config // nil outside a project
	target  *target.Target // nil before locate
	lost    error          // why locate found no cluster
	api     *api.Client    // nil before reach
	reached bool
	format  cli.Format
	out     io.Writer
	said    *cli.Progress // of what is waited for

	patience time.Duration // for the first answer; 0: the default of api.Options
}

// clientCommands are the verbs that a running cluster answers.
func clientCommands() []*cobra.Command {
	c := new(client)
	dag := c.dagCommand()
	cmds := []*cobra.Command{
		c.runCommand(), c.planCommand(), c.upgradeCommand(), c.listCommand(), c.nodesCommand(), c.infoCommand(), c.whyCommand(), c.logCommand(), c.profileCommand(), c.cancelCommand(), c.stopCommand(), c.restoreCommand(), c.rescaleCommand(),
		c.savepointCommand(), c.stateCommand(), c.checkpointCommand(), c.tokenCommand(), c.auditCommand(), c.historyCommand(), c.errorsCommand(), c.originCommand(), c.applyCommand(), c.recoverClusterCommand(), c.rebuildCommand(), dag,
		c.statusCommand(),
	}
	all := slices.Clone(cmds)
	for _, cmd := range cmds {
		all = append(all, cmd.Commands()...)
	}
	for _, cmd := range all {
		if cmd.RunE == nil { // those below it do something
			continue
		}
		target.AddFlags(cmd)
		cli.AddFormat(cmd, &c.format)
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			c.out, c.said = cmd.OutOrStdout(), cli.NewProgress(cmd.ErrOrStderr(), 5*time.Second)
			defer c.said.Wipe()
			_ = c.locate(cmd, ".")                                                                                                                                                                          // reach returns the error, unless the command locates another project first
			if cmd.Parent() == dag || cmd.Name() != "run" && cmd.Name() != "plan" && cmd.Name() != "apply" && cmd.Name() != "origin" && cmd.Parent().Name() != "errors" && cmd.Parent().Name() != "state" { // which look at their arguments first
				if err := c.reach(cmd.Context()); err != nil {
					return err
				}
			}
			err := run(cmd, args)
			if errors.Is(err, api.NoResponse) && c.reached {
				return fmt.Errorf("%w: weir list and weir history show what was done", err)
			}
			return err
		}
	}
	dag.AddCommand(dagCheckCommand(), dagExplainCommand(), dagTestCommand()) // which need no cluster
	return cmds
}

// locate finds the cluster of a command, for the project that the folder dir is in.
func (c *client) locate(cmd *cobra.Command, dir string) error {
	t := target.Find(cmd, dir)
	c.addr, c.keys, c.token, c.env, c.project, c.lost = t.Address, t.Keys, t.Token, t.Env, t.Project, t.Err()
	c.api, c.reached, c.secrets, c.target = nil, false, t.SecretsDir(), t
	return c.lost
}

// reach finds a job manager that answers soon, or returns an error. What comes after it
// may take as long as a savepoint does.
func (c *client) reach(ctx context.Context) (err error) {
	if c.lost != nil {
		return c.lost
	}
	if c.api == nil {
		if c.api, err = (target.Cluster{Address: c.addr, Keys: c.keys, Token: c.token}).UserClient(c.patience); err != nil {
			return err
		}
	}
	err = target.Connect(ctx, c.api)
	c.reached = err == nil
	return err
}

// connection asks the cluster where something is.
func (c *client) connection(ctx context.Context, kind, name string) (api.Connection, error) {
	return target.Connection(ctx, c.api, kind, name)
}

// lake returns the cluster's lake, ready to be opened.
func (c *client) lake(ctx context.Context) (string, error) {
	if err := c.reach(ctx); err != nil {
		return "", err
	}
	return c.target.ClusterLake(ctx, c.api)
}

// orTooOld explains the error of an operation that the job manager does not have.
func orTooOld(err error) error {
	if errors.Is(err, api.NoRoute) {
		return fmt.Errorf("the job manager runs an older weir that cannot do this, so upgrade it first: %w", err)
	}
	return err
}

// job returns a job by its id or its pipeline.
func (c *client) job(ctx context.Context, name string) (jobmanager.Info, error) {
	j, err := c.api.Job(ctx, name)
	return j.JobInfo, err
}

// print writes v as JSON where that was asked for, else as text.
func (c *client) print(v any, text func(w io.Writer)) error {
	return c.format.Print(c.out, v, text)
}

func (c *client) listCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List jobs", Args: cobra.NoArgs,
		Long: `Lists the running and recently ended jobs with their phase, restarts, newest checkpoint, watermark
and number of late rows. The last column says why a job is failing or waiting.`,
		Example: `  weir list
  weir list -o json --job-manager jm1:8081`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := c.api.Jobs(cmd.Context())
			if err != nil {
				return err
			}
			jobs := []jobmanager.Info{}
			for _, j := range v.Jobs {
				jobs = append(jobs, j.JobInfo)
			}
			return c.print(jobs, func(w io.Writer) {
				fmt.Fprintln(w, "JOB\tPIPELINE\tPHASE\tATTEMPT\tRESTARTS\tCHECKPOINT\tWATERMARK\tLATE\tSINCE\tREASON")
				for _, j := range jobs {
					last := "-"
					if own := j.Own(); len(own) > 0 {
						last = fmt.Sprint(own[len(own)-1].Epoch)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%d\t%s\t%s\n", j.ID, j.Pipeline, j.Phase, j.Attempt, j.Restarts, last, eventTime(j.Watermark), j.Late(), j.Changed.Format(time.RFC3339), firstLine(cmp.Or(j.Trouble, whyStays(j), waitsFor(j))))
				}
				printRefused(w, v.Refused)
			})
		},
	}
}

func printRefused(w io.Writer, all []jobmanager.Refusal) {
	for _, r := range all {
		fmt.Fprintf(w, "%s cannot join the cluster: %s\n", r.Name, r.Reason)
	}
}

// firstLine leaves out the stack of a panic, which weir info shows.
func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

func (c *client) infoCommand() *cobra.Command {
	return &cobra.Command{
		Use: "info JOB | PIPELINE", Short: "Show a job's operators, throughput, backpressure and checkpoints", Args: cobra.ExactArgs(1),
		Long: `Shows the row counts, throughput, busy time, backpressure, source lag, state size and watermark of
each operator. It also lists the job's recent checkpoints, failures and savepoints.`,
		Example: `  weir info orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			j, err := c.job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return c.print(j, func(w io.Writer) { printInfo(w, j) })
		},
	}
}

// whyNot is why a job does not run, though it is not done. What had stopped one that runs again
// is among its failures.
func whyNot(j jobmanager.Info) string {
	if j.Phase == fsm.Running || j.Phase == fsm.Finished {
		return ""
	}
	return j.Reason
}

// waitsFor is whyNot behind what is to happen before the job runs.
func waitsFor(j jobmanager.Info) string {
	if why := whyNot(j); why != "" && j.Progress != "" {
		return j.Progress + ": " + why
	}
	return whyNot(j)
}

// infoCheckpoints is how many checkpoints people are shown, the newest.
const infoCheckpoints = 10

func printInfo(w io.Writer, j jobmanager.Info) {
	fmt.Fprintf(w, "%s  %s  %s  attempt %d, %d restarts\n", j.ID, j.Pipeline, j.Phase, j.Attempt, j.Restarts)
	if why := whyNot(j); why != "" {
		fmt.Fprintf(w, "reason: %s\n", firstLine(why))
	}
	if j.Resumed != nil {
		fmt.Fprintf(w, "%v\n", j.Resumed)
	}
	if n := len(j.Handovers); n > 0 {
		h := j.Handovers[n-1]
		fmt.Fprintf(w, "%s at %s\n", strings.TrimSuffix(h.What+": "+h.Text, ": "), time.UnixMicro(h.At).UTC().Format(time.RFC3339))
	}
	for _, n := range j.Notes {
		fmt.Fprintf(w, "%s\n", n)
	}
	for _, s := range j.Skips {
		if s.Ended == 0 {
			fmt.Fprintf(w, "%s is waiting to be skipped\n", s.Skip)
		}
	}
	if j.Progress != "" {
		fmt.Fprintf(w, "%s\n", j.Progress)
	}
	lines := []string{cmp.Or(j.Trouble, whyStays(j))}
	for _, c := range j.Conditions {
		lines = append(lines, c.Text)
	}
	for i, line := range lines {
		if line != "" && (i == 0 || !strings.Contains(lines[0], line)) { // the first may sum up the others
			fmt.Fprintf(w, "trouble: %s\n", line)
		}
	}
	if len(j.Slowest) > 0 {
		fmt.Fprintf(w, "bottleneck: %s, which causes the backpressure\n", joined(j.Slowest))
	}
	fmt.Fprintln(w, "\nOPERATOR\tIN\tOUT\tIN/S\tOUT/S\tBUSY\tBACKPRESSURED\tLAG\tSTATE BYTES")
	for _, o := range j.Operators {
		fmt.Fprintf(w, "%s\t%d\t%d\t%.0f\t%.0f\t%.0f%%\t%.0f%%\t%d\t%d\n", o.Operator, o.In, o.Out, o.InRate, o.OutRate, o.Busy*100, o.Held*100, o.Lag, o.State)
	}
	fmt.Fprintln(w, "\nOPERATOR\tWATERMARK\tHELD BACK BY\tCOUNTED")
	for _, o := range j.Operators {
		var counts []string
		for _, name := range slices.Sorted(maps.Keys(o.Counts)) {
			counts = append(counts, fmt.Sprintf("%d %s", o.Counts[name], strings.ReplaceAll(strings.TrimSuffix(name, "_total"), "_", " ")))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", o.Operator, eventTime(o.Watermark), cmp.Or(o.HeldBy, "-"), cmp.Or(strings.Join(counts, ", "), "-"))
	}
	if len(j.Shares) > 0 {
		fmt.Fprintln(w, "\nTASK MANAGER\tSLOTS\tSUBTASKS\tWHY NONE")
	}
	for _, s := range j.Shares {
		fmt.Fprintf(w, "%s\t%d\t%d\t%s\n", s.Node, s.Slots, s.Subtasks, cmp.Or(s.Why, "-"))
	}
	fmt.Fprintln(w, "\nCHECKPOINT\tKIND\tSTATUS\tMS\tHELD MS\tBYTES\tNEW BYTES\tREASON")
	for _, s := range j.Checkpoints[max(0, len(j.Checkpoints)-infoCheckpoints):] {
		fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%.2f\t%d\t%d\t%s\n", s.Epoch, s.Kind, s.Status, s.Duration.Milliseconds(), s.Held.Seconds()*1000, s.Bytes, s.NewBytes, s.Reason)
	}
	if len(j.Failures) > 0 {
		fmt.Fprintln(w, "\nLAST FAILURE\tSINCE\tTIMES\tREASON")
	}
	for _, f := range slices.Backward(j.Failures) {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\n", f.Last.Format(time.RFC3339), f.Since.Format(time.RFC3339), f.Times, firstLine(f.Reason))
	}
	for _, e := range j.Epochs {
		if e.Kind == checkpoint.Savepoint {
			whose := ""
			if e.Epoch <= j.After {
				whose = " of an earlier job"
			}
			fmt.Fprintf(w, "savepoint %d%s  %s\n", e.Epoch, whose, e.Key)
		}
	}
	if _, stack, ok := strings.Cut(j.Reason, "\n"); ok {
		fmt.Fprintf(w, "\n%s\n", strings.TrimSpace(stack))
	}
}

func joined(ops []dataflow.OperatorID) string {
	names := make([]string, len(ops))
	for i, op := range ops {
		names[i] = string(op)
	}
	return strings.Join(names, " → ")
}

// eventTime shows a watermark; there may be none yet, or it may be at the end.
func eventTime(wm int64) string {
	switch wm {
	case 0, dataflow.MinTime:
		return "-"
	case dataflow.MaxTime:
		return "end"
	}
	return time.UnixMicro(wm).UTC().Format("2006-01-02T15:04:05Z")
}

func (c *client) cancelCommand() *cobra.Command {
	return &cobra.Command{
		Use: "cancel JOB | PIPELINE", Short: "Stop a job immediately, without a savepoint", Args: cobra.ExactArgs(1),
		Long: `Stops a job immediately and deletes its checkpoints, unless the job was run with --retain-on-cancel.
Without them it cannot resume where it was. Use weir stop to stop a job with a savepoint.

Sinks first get up to 15 seconds to publish the rows of complete checkpoints. If they cannot, the
checkpoints are kept, and the next weir run resumes from them and publishes the rows.`,
		Example: `  weir cancel orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := c.api.CancelJob(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			j, err := c.job(cmd.Context(), string(v.Job))
			if err == nil && j.Reason != "" && len(j.Own()) > 0 {
				c.said.Linef("%s: %s", v.Job, j.Reason)
			}
			return c.print(v, func(w io.Writer) { fmt.Fprintln(w, v.Job, fsm.Canceled) })
		},
	}
}

func (c *client) stopCommand() *cobra.Command {
	var drain bool
	var to location
	cmd := &cobra.Command{
		Use: "stop JOB | PIPELINE", Short: "Stop a job with a savepoint", Args: cobra.ExactArgs(1),
		Long: `Takes a savepoint, stops the job and prints the location of the savepoint, which weir run --restore
accepts. With --drain, the job finishes as if its input had ended and leaves no savepoint.`,
		Example: `  weir stop orders
  weir stop orders --to s3://backups/orders/last
  weir stop orders --drain`,
		RunE: func(cmd *cobra.Command, args []string) error {
			what := "stopping " + args[0] + " with a savepoint"
			if drain {
				what = "draining " + args[0]
			}
			err := c.takeSavepoint(cmd.Context(), what, args[0], to, func() (api.Triggered, error) {
				return c.api.StopJob(cmd.Context(), args[0], api.StopRequest{Drain: drain})
			})
			if err == nil && drain {
				c.said.Linef("%s has finished: its timers and windows have fired, and all output is committed", args[0])
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&drain, "drain", false, "end the input first, so that all timers and windows fire and the job finishes")
	cmd.Flags().Var(&to, "to", toUsage)
	cmd.MarkFlagsMutuallyExclusive("drain", "to")
	return cmd
}

func (c *client) rescaleCommand() *cobra.Command {
	var parallelism int
	cmd := &cobra.Command{
		Use: "rescale JOB | PIPELINE -p N", Short: "Change the parallelism of a running job", Args: cobra.ExactArgs(1),
		Long: `Changes the default parallelism of a job's operators. The job continues from a checkpoint, with its
keyed state redistributed over the new subtasks.`,
		Example: `  weir rescale orders -p 8`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("parallelism") && parallelism == 0 {
				return fmt.Errorf("weir rescale: give the new parallelism, as in weir rescale %s -p 4", args[0])
			}
			if parallelism < 1 {
				return fmt.Errorf("weir rescale: --parallelism %d: want at least 1", parallelism)
			}
			s, err := c.trigger("rescaling "+args[0], func() (api.Triggered, error) { return c.api.RescaleJob(cmd.Context(), args[0], parallelism) })
			if err != nil {
				return err
			}
			return c.print(s, func(w io.Writer) {
				from := "its start"
				if s.Epoch != 0 {
					from = fmt.Sprint("checkpoint ", s.Epoch)
				}
				fmt.Fprintf(w, "%s continues at parallelism %d from %s\n", s.Job, parallelism, from)
			})
		},
	}
	cmd.Flags().IntVarP(&parallelism, "parallelism", "p", 0, "new default parallelism of operators")
	return cmd
}

func (c *client) checkpointCommand() *cobra.Command {
	return &cobra.Command{
		Use: "checkpoint JOB | PIPELINE", Short: "Trigger a checkpoint now", Args: cobra.ExactArgs(1),
		Long: `Takes a checkpoint without waiting for the checkpoint interval. Exactly-once sinks commit their
output when it completes.`,
		Example: `  weir checkpoint orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.takeSavepoint(cmd.Context(), "taking a checkpoint of "+args[0], args[0], "", func() (api.Triggered, error) {
				return c.api.TakeCheckpoint(cmd.Context(), args[0])
			})
		},
	}
}

// during shows what is waited for until work ends.
func (c *client) during(what string, work func() error) error {
	return c.said.During(func(time.Duration) string { return what }, work)
}

// trigger shows what is waited for until a request has taken its checkpoint.
func (c *client) trigger(what string, request func() (api.Triggered, error)) (api.Savepoint, error) {
	var done api.Triggered
	err := c.during(what, func() (err error) {
		done, err = request()
		return err
	})
	return done.Savepoint, err
}
