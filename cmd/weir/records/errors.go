package records

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/cmd/weir/topic"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/project/deadletter"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

func errorsCommand(c *client.Conn) *cobra.Command {
	cmd := &cobra.Command{
		Use: "errors", Short: "Inspect and replay dead letters, or skip a bad record",
		Long: `Works on the dead-letter queue of a job. In a flow, that is the sink that its file names under
errors, and in an SQL job the one of SET 'errors'. In a Go job, it is the sink of
stream.WriteDeadLetters. A dead letter is a record that a source, step, operator or sink rejected.
It is pending until it is replayed or marked as done.

JOB is the name, the id or a table of a job on the cluster, or the file of a flow or an SQL job.
A job that has no queue can skip a record with weir errors skip.`,
		Example: `  weir errors list prices
  weir errors show prices k3v5xq2m7pda
  weir errors replay prices.yaml`,
	}
	for _, sub := range []*cobra.Command{errorsList(c), errorsShow(c), errorsReplay(c), errorsDone(c)} {
		cli.AddParams(sub, "the job")
		topic.AddConfigFlag(sub.Flags(), new(string))
		cmd.AddCommand(sub)
	}
	cmd.AddCommand(errorsSkip(c))
	return cmd
}

// afterFirst splits what follows a command's first argument into the rest and the parameters.
func afterFirst(cmd *cobra.Command, args []string) (rest []string, params map[string]string, err error) {
	at := len(args)
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		at = max(dash, 1)
	}
	params, err = cli.Params(cmd, args[at:])
	return args[1:at], params, err
}

// flowOf reads the flow or the SQL job that a command names first. Parameters are those given, then those of the
// flow that runs; rest is what stands between.
func flowOf(cmd *cobra.Command, c *client.Conn, args []string) (f jobfile.Definition, params map[string]string, rest []string, err error) {
	rest, said, err := afterFirst(cmd, args)
	if err != nil {
		return nil, nil, nil, err
	}
	if f, err = deploy.New(c).Compiler(cmd.ErrOrStderr()).With(said).Read(cmd.Context(), args[0]); err != nil {
		return nil, nil, nil, err
	}
	params = map[string]string{}
	if running, err := jobNamed(cmd.Context(), c, f.Pipeline()); err == nil {
		params = f.Given(running.Params)
	}
	maps.Copy(params, said)
	if job, ok := f.(*sqljob.Job); ok {
		if f, err = job.With(cmd.Context(), params, c.Lake); err != nil {
			return nil, nil, nil, err
		}
	}
	return f, params, rest, nil
}

// deadLetters reads the dead-letter queue of the job or flow that a command names first. ids are the arguments after it.
func deadLetters(cmd *cobra.Command, c *client.Conn, args []string) (q *deadletter.Queue, ids []string, err error) {
	ctx, cluster := cmd.Context(), remoteCluster{c, cmd.ErrOrStderr(), cmd.Flag("kafka-config").Value.String()}
	var params map[string]string
	if namesJobFile(args[0]) {
		var f jobfile.Definition
		f, params, ids, err = flowOf(cmd, c, args)
		q = deadletter.OfFlow(cluster, f, params)
	} else if ids, params, err = afterFirst(cmd, args); err == nil {
		if err = c.Reach(ctx); err == nil {
			q, err = deadletter.OfJob(ctx, builtin.Connectors(), cluster, args[0], params)
		}
	}
	if err != nil {
		return nil, nil, err
	}
	return q, ids, q.Read(ctx)
}

// selectLetters returns the pending letters that match a filter. If only other steps have letters, it names them,
// because the step may be misspelled.
func selectLetters(c *client.Conn, q *deadletter.Queue, f api.DeadLetterFilter) ([]flow.Refusal, error) {
	some, err := q.Select(f)
	if err != nil || len(some) > 0 {
		return some, err
	}
	all, err := q.Select(api.DeadLetterFilter{IDs: f.IDs})
	others := map[string]bool{}
	for _, x := range all {
		others[x.Step] = true
	}
	if f.Cause != "" && len(others) > 0 {
		c.Progress.Linef("no selected dead letter has the cause %q: the web console lists the causes", f.Cause)
	} else if len(others) > 0 {
		c.Progress.Linef("no pending dead letter is from %q; these steps have some: %s", f.Step, strings.Join(slices.Sorted(maps.Keys(others)), ", "))
	}
	return some, err
}

// place tells people where a record was read.
func place(r *flow.Refusal) string {
	if r.Split == "" {
		return "-"
	}
	if r.Offset < 0 {
		return r.Split
	}
	return fmt.Sprintf("%s:%d", r.Split, r.Offset)
}

func errorsList(c *client.Conn) *cobra.Command {
	var step string
	cmd := &cobra.Command{
		Use: "list JOB [-- KEY=VALUE ...]", Short: "List the pending dead letters of a job", Args: cobra.MinimumNArgs(1),
		Long: `Lists each pending dead letter with its id, the step that rejected it, its position in the source
and the reason.`,
		Example: `  weir errors list prices
  weir errors list prices.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q, _, err := deadLetters(cmd, c, args)
			if err != nil {
				return err
			}
			some, err := selectLetters(c, q, api.DeadLetterFilter{Step: step})
			if err != nil {
				return err
			}
			return c.Print(some, func(w io.Writer) {
				fmt.Fprintln(w, "ID\tSTEP\tFROM\tREASON")
				for i := range some {
					x := &some[i]
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", x.ID, x.Step, place(x), cli.FirstLine(x.Reason))
				}
			})
		},
	}
	cmd.Flags().StringVar(&step, "step", "", "list only the records that this step rejected")
	return cmd
}

func errorsShow(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "show JOB ID... [-- KEY=VALUE ...]", Short: "Show dead letters in full", Args: cobra.MinimumNArgs(2),
		Long: `Shows pending dead letters with the whole record and the full reason. Those of a Go job also have
the key and the stack of a panic.`,
		Example: `  weir errors show prices.yaml k3v5xq2m7pda`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q, ids, err := deadLetters(cmd, c, args)
			if err != nil {
				return err
			}
			if len(ids) == 0 {
				return errors.New("name the dead letters to show: weir errors list shows their IDs")
			}
			some, err := q.Select(api.DeadLetterFilter{IDs: ids})
			if err != nil {
				return err
			}
			return c.Print(some, func(w io.Writer) {
				for i := range some {
					x := &some[i]
					fmt.Fprintf(w, "id:\t%s\nstep:\t%s\nfrom:\t%s\ntime:\t%s\nreason:\t%s\nrecord:\t%s\n", x.ID, x.Step, place(x), client.EventTime(max(0, x.Time.UnixMicro())), x.Reason, x.Record)
					if x.Key != nil {
						fmt.Fprintf(w, "key:\t%s\n", *x.Key)
					}
					if x.Stack != "" {
						fmt.Fprintf(w, "stack:\n%s\n", strings.ReplaceAll(strings.TrimSpace(x.Stack), "\t", "    "))
					}
					fmt.Fprintln(w)
				}
			})
		},
	}
}

func errorsReplay(c *client.Conn) *cobra.Command {
	var step, cause, record, at string
	var apart, cancel bool
	cmd := &cobra.Command{
		Use: "replay JOB [ID...] [-- KEY=VALUE ...]", Short: "Replay dead letters through the current version of a job", Args: cobra.MinimumNArgs(1),
		Long: `Replays all pending dead letters, or those that you name. Each record enters at the step or operator
that rejected it and continues to the sinks.

A Go job takes a checkpoint and restarts from it, and the operator processes the records with its
state. So does an SQL job, for records that lead to its views. Any other replay is a separate job that
runs next to the flow. It uses the file that you name, or the version on the cluster if you name the job.

Each record is replayed once. A record that is rejected again becomes a new dead letter. A record
that cannot be replayed stays pending, and the command says why. The command fails if every replayed
record is rejected again.`,
		Example: `  weir errors replay prices.yaml
  weir errors replay orders k3v5xq2m7pda`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cancel {
				return cancelReplay(cmd.Context(), c, args)
			}
			q, ids, err := deadLetters(cmd, c, args)
			if err != nil {
				return err
			}
			some, err := selectLetters(c, q, api.DeadLetterFilter{IDs: ids, Step: step, Cause: cause})
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("record") {
				if len(ids) != 1 || len(some) != 1 {
					return errors.New("--record replaces the record of one dead letter: give exactly one ID")
				}
				if err := q.Edit(&some[0], record); err != nil {
					return err
				}
			}
			done, err := q.Replay(cmd.Context(), some, at, apart)
			if err != nil {
				return err
			}
			err = c.Print(map[string]any{"put_back": done.Count, "waiting": done.Pending, "stay": done.Stay}, func(w io.Writer) {
				fmt.Fprintf(w, "replayed: %d, pending: %d\n", done.Count, done.Pending)
				for _, why := range done.Stay {
					fmt.Fprintln(w, why)
				}
			})
			switch {
			case err != nil || q.RejectedAgain == 0:
			case q.RejectedAgain == done.Count:
				err = fmt.Errorf("every replayed record was rejected again, and is pending under a new ID: %s: "+
					"correct the job, or the record with --record, and replay again", done.Rejected)
			default:
				c.Progress.Linef("%d of %d records were rejected again: %s", q.RejectedAgain, done.Count, done.Rejected)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&step, "step", "", "replay only the records that this step rejected")
	cmd.Flags().StringVar(&cause, "cause", "", "replay only the records with this cause, as the web console groups them")
	cmd.Flags().StringVar(&record, "record", "", "corrected record to replay in place of the stored one; needs exactly one ID")
	cmd.Flags().StringVar(&at, "at", "", "let the records enter at this step instead, such as one that was renamed; they must be input of that step")
	cmd.Flags().BoolVar(&apart, "apart", false, "allow the records to pass stateful steps, which see only the replayed records, and old changes to reach keyed sinks")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "withdraw a replay on which a Go job or an SQL job keeps failing; its records stay pending")
	for _, other := range []string{"step", "cause", "record", "at", "apart"} {
		cmd.MarkFlagsMutuallyExclusive("cancel", other)
	}
	return cmd
}

func errorsDone(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "done JOB ID... [-- KEY=VALUE ...]", Short: "Mark dead letters as done without replaying them", Args: cobra.MinimumNArgs(2),
		Long: `Removes dead letters from the pending list without replaying them. The records stay in the
dead-letter queue.`,
		Example: `  weir errors done prices.yaml k3v5xq2m7pda`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q, ids, err := deadLetters(cmd, c, args)
			if err != nil {
				return err
			}
			done, err := q.MarkDone(cmd.Context(), ids)
			if err != nil {
				return err
			}
			return c.Print(map[string]int{"done": done.Count, "waiting": done.Pending}, func(w io.Writer) {
				fmt.Fprintf(w, "marked as done: %d, pending: %d\n", done.Count, done.Pending)
			})
		},
	}
}
