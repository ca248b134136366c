package job

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/advice"
)

func listCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List jobs", Args: cobra.NoArgs,
		Long: `Lists the running and recently ended jobs with their phase, restarts, newest checkpoint, watermark
and number of late rows. The last column says why a job is failing or waiting.`,
		Example: `  weir list
  weir list -o json --job-manager jm1:8081`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := c.API.Jobs(cmd.Context())
			if err != nil {
				return err
			}
			jobs := []jobmanager.Info{}
			for _, j := range v.Jobs {
				jobs = append(jobs, j.JobInfo)
			}
			return c.Print(jobs, func(w io.Writer) {
				fmt.Fprintln(w, "JOB\tPIPELINE\tPHASE\tATTEMPT\tRESTARTS\tCHECKPOINT\tWATERMARK\tLATE\tSINCE\tREASON")
				for _, j := range withAdvice(cmd.Context(), c, jobs...) {
					if j.Alias != "" {
						j.Pipeline = dataflow.Pipeline(j.Alias) + " (was " + j.Pipeline + ")"
					}
					last := "-"
					if own := j.Own(); len(own) > 0 {
						last = fmt.Sprint(own[len(own)-1].Epoch)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%s\t%s\t%d\t%s\t%s\n", j.ID, j.Pipeline, j.Phase, j.Attempt, j.Restarts, last, client.EventTime(j.Watermark), j.Late(), j.Changed.Format(time.RFC3339), cli.FirstLine(cmp.Or(j.Trouble, client.WhyStays(j), waitsFor(j))))
				}
				client.PrintRefused(w, v.Refused)
			})
		},
	}
}

func infoCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "info JOB", Short: "Show a job's operators, throughput, backpressure and checkpoints", Args: cobra.ExactArgs(1),
		Long: `Shows the row counts, throughput, busy time, backpressure, source lag, state size and watermark of
each operator. It also lists the job's recent checkpoints, failures and savepoints.`,
		Example: `  weir info orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			j, err := c.Job(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return c.Print(j, func(w io.Writer) { printInfo(w, withAdvice(cmd.Context(), c, j)[0]) })
		},
	}
}

// withAdvice lets the failures of jobs that belong to a project advise its commands.
func withAdvice(ctx context.Context, c *client.Conn, jobs ...jobmanager.Info) []jobmanager.Info {
	if !slices.ContainsFunc(jobs, func(j jobmanager.Info) bool { return j.Reason != "" || j.Trouble != "" }) {
		return jobs
	}
	all, _ := c.API.Projects(ctx) // without them, the messages stay as they are
	for _, p := range all.Projects {
		for i, j := range jobs {
			in := advice.For(&p, string(j.Pipeline))
			if in.Job == "" {
				continue
			}
			jobs[i].Reason, jobs[i].Trouble = in.Adapt(j.Reason), in.Adapt(j.Trouble)
			for n, f := range j.Failures {
				j.Failures[n].Reason = in.Adapt(f.Reason)
			}
		}
	}
	return jobs
}

// whyNot is why a job does not run, though it is not done. What had stopped one that runs again
// is among its failures.
func whyNot(j jobmanager.Info) string {
	if j.Phase == fsm.Running || j.Phase == fsm.Finished {
		return ""
	}
	return cmp.Or(j.Denied, j.Reason) // the reason is hidden from a user who has lost the grant on an input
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
		fmt.Fprintf(w, "reason: %s\n", cli.FirstLine(why))
	}
	if j.Idle() {
		fmt.Fprintf(w, "idle: checkpoints are skipped while nothing changes, last at %s\n", j.IdleAsOf.Format(time.RFC3339))
	}
	if j.Resumed != nil {
		fmt.Fprintf(w, "%v\n", j.Resumed)
	}
	if auto := j.Options.Autoscale; auto != nil {
		fmt.Fprintf(w, "parallelism: %s\n", strings.TrimSuffix(auto.String()+"; "+j.Scaling.Limit, "; "))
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
	if trouble := cmp.Or(j.Trouble, client.WhyStays(j)); trouble != "" {
		fmt.Fprintf(w, "trouble: %s\n", trouble)
	}
	for _, c := range j.Conditions {
		if !c.InTrouble {
			fmt.Fprintf(w, "trouble: %s\n", c.Text)
		}
	}
	if bytes := j.Memory(); bytes > 0 {
		most := slices.MaxFunc(j.Operators, func(a, b model.OperatorInfo) int { return cmp.Compare(a.Memory, b.Memory) })
		fmt.Fprintf(w, "memory: %.1f MiB, of which %s has %.1f MiB\n",
			float64(bytes)/(1<<20), most.Operator, float64(most.Memory)/(1<<20))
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
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", o.Operator, client.EventTime(o.Watermark), cmp.Or(o.HeldBy, "-"), cmp.Or(strings.Join(counts, ", "), "-"))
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
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\n", f.Last.Format(time.RFC3339), f.Since.Format(time.RFC3339), f.Times, cli.FirstLine(f.Reason))
	}
	for _, e := range j.Epochs {
		if e.PinnedUntil != 0 {
			until := time.UnixMicro(e.PinnedUntil).UTC().Format(time.RFC3339)
			fmt.Fprintf(w, "checkpoint %d from before history was lost, pinned until %s  %s\n", e.Epoch, until, e.Key)
		}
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
