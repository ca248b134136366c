package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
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

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// refusedOf is what weir errors knows of a flow or a Go job.
type refusedOf struct {
	flow   *flow.Flow       // nil for a Go job
	job    *jobmanager.Info // of a Go job, as it was before its queue was read
	params map[string]string
	open   []flow.Refusal // neither put back nor done with
	before string         // tells whether others were put back since
}

func (c *client) errorsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "errors", Short: "Inspect and replay dead letters, or skip a bad record",
		Long: `Works on the dead-letter queue of a job. In a flow, that is the sink that its file names under
errors. In a Go job, it is the sink of stream.WriteDeadLetters. A dead letter is a record that a
source, step, operator or sink rejected. It is pending until it is replayed or marked as done.

JOB is the name or id of a job on the cluster, or the file of a flow. A job that has no queue can
skip a record with weir errors skip.`,
		Example: `  weir errors list prices
  weir errors show prices k3v5xq2m7pda
  weir errors replay prices.yaml`,
	}
	cmd.AddCommand(c.errorsList(), c.errorsShow(), c.errorsReplay(), c.errorsDone(), c.errorsSkip())
	return cmd
}

// afterFirst splits what follows a command's first argument into the rest and the parameters behind --.
func afterFirst(cmd *cobra.Command, args []string) (rest []string, params map[string]string, err error) {
	rest, params = args[1:], map[string]string{}
	if at := cmd.ArgsLenAtDash(); at >= 0 {
		rest, err = args[1:max(at, 1)], parsePairs("parameter", args[max(at, 1):], params)
	}
	return rest, params, err
}

// flowOf reads the flow that a command names first. Parameters are those behind --, then those of the flow that
// runs; rest is what stands between.
func (c *client) flowOf(cmd *cobra.Command, args []string) (f *flow.Flow, params map[string]string, rest []string, err error) {
	rest, said, err := afterFirst(cmd, args)
	if err != nil {
		return nil, nil, nil, err
	}
	if f, err = readFlow(args[0]); err != nil {
		return nil, nil, nil, err
	}
	params = map[string]string{}
	if running, err := c.jobNamed(cmd.Context(), f.Name); err == nil {
		params = f.Given(running.Params)
	}
	maps.Copy(params, said)
	return f, params, rest, nil
}

// refused reads the dead-letter queue of the job or flow that a command names first.
func (c *client) refused(cmd *cobra.Command, args []string) (r refusedOf, rest []string, err error) {
	if namesFlowFile(args[0]) {
		r.flow, r.params, rest, err = c.flowOf(cmd, args)
	} else {
		r, rest, err = c.jobWithLetters(cmd, args)
	}
	if err != nil {
		return r, nil, err
	}
	to, err := r.queue()
	if err != nil {
		return r, nil, err
	}
	all, err := c.readRefused(cmd.Context(), to)
	if err != nil {
		return r, nil, err
	}
	back := map[string]bool{}
	for _, x := range all {
		if x.Reason == flow.PutBack || x.Reason == flow.Done {
			back[x.ID] = true
		}
	}
	var marks []string
	for _, x := range all {
		if !back[x.ID] {
			r.open = append(r.open, x)
		} else if x.Reason == flow.PutBack || x.Reason == flow.Done {
			marks = append(marks, x.ID)
		}
	}
	slices.Sort(marks)
	sum := sha256.Sum256([]byte(strings.Join(marks, " ")))
	r.before = hex.EncodeToString(sum[:4])
	return r, rest, nil
}

// ofStep returns the letters that a step rejected, or all if step is "". If only other steps have letters,
// it names them, because the step may be misspelled.
func (c *client) ofStep(all []flow.Refusal, step string) (some []flow.Refusal) {
	some, others := []flow.Refusal{}, map[string]bool{}
	for _, x := range all {
		if step == "" || x.Step == step {
			some = append(some, x)
		} else {
			others[x.Step] = true
		}
	}
	if len(some) == 0 && len(others) > 0 {
		c.said.Linef("no pending dead letter is from %q; these steps have some: %s", step, strings.Join(slices.Sorted(maps.Keys(others)), ", "))
	}
	return some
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

func (c *client) errorsList() *cobra.Command {
	var step string
	cmd := &cobra.Command{
		Use: "list JOB [-- KEY=VALUE ...]", Short: "List the pending dead letters of a job", Args: cobra.MinimumNArgs(1),
		Long: `Lists each pending dead letter with its id, the step that rejected it, its position in the source
and the reason.`,
		Example: `  weir errors list prices
  weir errors list prices.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, _, err := c.refused(cmd, args)
			if err != nil {
				return err
			}
			r.open = c.ofStep(r.open, step)
			return c.print(r.open, func(w io.Writer) {
				fmt.Fprintln(w, "ID\tSTEP\tFROM\tREASON")
				for i := range r.open {
					x := &r.open[i]
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", x.ID, x.Step, place(x), firstLine(x.Reason))
				}
			})
		},
	}
	cmd.Flags().StringVar(&step, "step", "", "list only the records that this step rejected")
	return cmd
}

func (c *client) errorsShow() *cobra.Command {
	return &cobra.Command{
		Use: "show JOB ID... [-- KEY=VALUE ...]", Short: "Show dead letters in full", Args: cobra.MinimumNArgs(2),
		Long: `Shows pending dead letters with the whole record and the full reason. Those of a Go job also have
the key and the stack of a panic.`,
		Example: `  weir errors show prices.yaml k3v5xq2m7pda`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, ids, err := c.refused(cmd, args)
			if err != nil {
				return err
			}
			some, err := r.named(ids)
			if err != nil {
				return err
			}
			return c.print(some, func(w io.Writer) {
				for i := range some {
					x := &some[i]
					fmt.Fprintf(w, "id:\t%s\nstep:\t%s\nfrom:\t%s\ntime:\t%s\nreason:\t%s\nrecord:\t%s\n", x.ID, x.Step, place(x), eventTime(max(0, x.Time.UnixMicro())), x.Reason, x.Record)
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

// named returns the refused records with these ids.
func (r *refusedOf) named(ids []string) (out []flow.Refusal, err error) {
	for _, id := range ids {
		i := slices.IndexFunc(r.open, func(x flow.Refusal) bool { return x.ID == id })
		if i < 0 {
			return nil, fmt.Errorf("there is no pending dead letter %s: it may have been replayed or marked as done; weir errors list shows the pending ones", id)
		}
		if !slices.ContainsFunc(out, func(x flow.Refusal) bool { return x.ID == id }) {
			out = append(out, r.open[i])
		}
	}
	return out, nil
}

func (c *client) errorsReplay() *cobra.Command {
	var step, at string
	var apart, cancel bool
	cmd := &cobra.Command{
		Use: "replay JOB [ID...] [-- KEY=VALUE ...]", Short: "Replay dead letters through the current version of a job", Args: cobra.MinimumNArgs(1),
		Long: `Replays all pending dead letters, or those that you name. Each record enters at the step or operator
that rejected it and continues to the sinks.

A Go job takes a checkpoint and restarts from it, and the operator processes the records with its
state. A flow's replay is a separate job that runs next to the flow. It uses the flow file that you
name, or the version on the cluster if you name the job.

Each record is replayed once. A record that is rejected again becomes a new dead letter. A record
that cannot be replayed stays pending, and the command says why.`,
		Example: `  weir errors replay prices.yaml
  weir errors replay orders k3v5xq2m7pda`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cancel {
				return c.cancelReplay(cmd.Context(), args)
			}
			r, ids, err := c.refused(cmd, args)
			if err != nil {
				return err
			}
			some := r.open
			if len(ids) > 0 {
				if some, err = r.named(ids); err != nil {
					return err
				}
			}
			some = c.ofStep(some, step)
			some, stay, err := r.replayable(some, at, apart)
			if err != nil {
				return err
			}
			if len(some) == 0 && len(stay) > 0 {
				return errors.New(strings.Join(stay, "\n"))
			}
			if len(some) > 0 {
				if err := c.putBack(cmd, &r, some); err != nil {
					return err
				}
				if r, _, err = c.refused(cmd, args); err != nil { // some may have been refused again
					return err
				}
			}
			return c.print(map[string]any{"put_back": len(some), "waiting": len(r.open), "stay": stay}, func(w io.Writer) {
				fmt.Fprintf(w, "replayed: %d, pending: %d\n", len(some), len(r.open))
				for _, why := range stay {
					fmt.Fprintln(w, why)
				}
			})
		},
	}
	cmd.Flags().StringVar(&step, "step", "", "replay only the records that this step rejected")
	cmd.Flags().StringVar(&at, "at", "", "let the records enter at this step instead, such as one that was renamed; they must be input of that step")
	cmd.Flags().BoolVar(&apart, "apart", false, "allow the records to pass stateful steps, which start with empty state and see only the replayed records")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "withdraw a replay on which a Go job keeps failing; its records stay pending")
	for _, other := range []string{"step", "at", "apart"} {
		cmd.MarkFlagsMutuallyExclusive("cancel", other)
	}
	return cmd
}

// replayable returns those of some letters that can be replayed, and a sentence for each kind that stays pending.
func (r *refusedOf) replayable(some []flow.Refusal, at string, apart bool) (can []flow.Refusal, stay []string, err error) {
	if r.job != nil {
		if at != "" || apart {
			return nil, nil, errors.New("--at and --apart are for flows: the records of a Go job go back to the operator that failed, with its state")
		}
		can, stay = replayableIn(r.job, some)
		return can, stay, nil
	}
	var misplaced []string
	if at != "" {
		if some, misplaced, err = r.flow.Redirect(r.params, some, at); err != nil {
			return nil, nil, err
		}
	}
	can, stay, err = r.flow.Back(r.params, some, apart)
	return can, append(misplaced, stay...), err
}

func (c *client) errorsDone() *cobra.Command {
	return &cobra.Command{
		Use: "done JOB ID... [-- KEY=VALUE ...]", Short: "Mark dead letters as done without replaying them", Args: cobra.MinimumNArgs(2),
		Long: `Removes dead letters from the pending list without replaying them. The records stay in the
dead-letter queue.`,
		Example: `  weir errors done prices.yaml k3v5xq2m7pda`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, ids, err := c.refused(cmd, args)
			if err != nil {
				return err
			}
			some, err := r.named(ids)
			if err != nil {
				return err
			}
			if len(some) == 0 {
				return errors.New("name the dead letters to mark as done: weir errors list shows their IDs")
			}
			for i := range some {
				some[i].Reason = flow.Done
			}
			if err := c.putBack(cmd, &r, some); err != nil {
				return err
			}
			return c.print(map[string]int{"done": len(some), "waiting": len(r.open) - len(some)}, func(w io.Writer) {
				fmt.Fprintf(w, "marked as done: %d, pending: %d\n", len(some), len(r.open)-len(some))
			})
		},
	}
}

// putBack runs the flow or the Go job on refused records until they are through.
func (c *client) putBack(cmd *cobra.Command, r *refusedOf, some []flow.Refusal) error {
	if r.job != nil {
		return c.replayInJob(cmd.Context(), r.job, some)
	}
	text, err := r.flow.Again(some)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "replay.yaml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	// Of two that put records back after the same others only one gets the name.
	req := jobmanager.Request{Name: r.flow.Name + ".replay-" + r.before, Params: r.params, Parallelism: 1}
	ctx := cmd.Context()
	id, err := c.submit(ctx, cmd.ErrOrStderr(), file, req)
	if err != nil {
		return err
	}
	j, err := c.awaitRunning(ctx, id)
	if err != nil {
		return err
	}
	if j.Resumed != nil {
		return errors.New("another replay ran in the meantime: run the command again")
	}
	return c.during(fmt.Sprintf("processing %d dead letters as job %s", len(some), id), func() error { return c.awaitEnd(ctx, id) })
}

// awaitEnd waits until a job is finished.
func (c *client) awaitEnd(ctx context.Context, id string) error {
	for said := ""; ; {
		j, err := c.job(ctx, id)
		if err != nil {
			return err
		}
		if j.Reason != "" && j.Reason != said && !j.Phase.Terminal() {
			said = j.Reason
			c.said.Linef("job %s failed and is restarting (weir cancel %s ends it): %s", id, id, firstLine(said))
		}
		switch j.Phase {
		case fsm.Finished:
			return nil
		case fsm.Failed, fsm.Canceled:
			return fmt.Errorf("%s is %s: %s: the dead letters that it did not replay are still pending", id, j.Phase, j.Reason)
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return err
		}
	}
}
