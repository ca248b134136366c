package dag

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/schedule/book"
)

// Command is weir dag.
func Command() *cobra.Command {
	c := new(client.Conn)
	cmd := &cobra.Command{
		Use: "dag", Short: "Schedule and run DAGs of batch tasks",
		Long: `A DAG is a set of tasks with dependencies, written in YAML or as an Airflow file in Python. It runs
on a schedule, when new data arrives, or on demand. weir explain and weir test take its file.

Where a command takes RUN, give the id of a run, the day of its data interval, or the word last.`,
		Example: `  weir test nightly.yaml
  weir dag submit nightly.yaml
  weir dag runs nightly last`,
	}
	cmd.AddCommand(c.Bind(
		submitCommand(c), syncCommand(c), listCommand(c), runsCommand(c), runCommand(c),
		pauseCommand(c), resumeCommand(c), clearCommand(c), markCommand(c), cancelCommand(c),
		backfillCommand(c), logsCommand(c), removeCommand(c), poolCommand(c), assetsCommand(c),
	)...)
	cmd.AddCommand(checkCommand())
	return cmd
}

func listCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List DAGs", Args: cobra.NoArgs,
		Long:    `Lists each DAG with its schedule, the time of its next run and the state of its last run.`,
		Example: `  weir dag list`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := c.API.DAGs(cmd.Context(), api.DAGParams{})
			if err != nil {
				return err
			}
			sources, err := dagfolder.Sources(cmd.Context(), c.API)
			if err != nil {
				return err
			}
			return c.Print(all, func(w io.Writer) {
				fmt.Fprintln(w, "DAG\tSCHEDULE\tNEXT\tLAST RUN\t")
				for _, d := range all.DAGs {
					next, last := "-", "-"
					if !d.Next.IsZero() {
						next = d.Next.Local().Format("2006-01-02 15:04 MST")
					}
					if d.Paused {
						next = "paused"
					}
					if sources[d.Name].Retired {
						next = "retired"
					}
					if len(d.Runs) > 0 {
						last = d.Runs[0].ID + " " + string(d.Runs[0].Phase)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\t\n", d.Name, d.Schedule, next, last)
				}
			})
		},
	}
}

func runsCommand(c *client.Conn) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use: "runs DAG [RUN]", Short: "List the runs of a DAG, or the tasks of one run", Args: cobra.RangeArgs(1, 2),
		Long: `Lists the runs of a DAG, newest first. With RUN, it lists the tasks of that run. RUN is the id of a
run, the day of its data interval, or the word last.`,
		Example: `  weir dag runs nightly
  weir dag runs nightly last`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				r, err := c.API.Run(cmd.Context(), args[0], args[1])
				if err != nil {
					return err
				}
				return c.Print(r, func(w io.Writer) { printRun(w, &r) })
			}
			all, err := listRuns(cmd.Context(), c, args[0], limit)
			if err != nil {
				return err
			}
			if all.Next != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "these are the newest %d runs: raise --limit to see older ones\n", len(all.Runs))
			}
			return c.Print(all, func(w io.Writer) {
				fmt.Fprintln(w, "RUN\tDAY\tKIND\tSTATE\tTASKS\tTOOK\t")
				for _, r := range all.Runs {
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t\n", r.ID, r.Day, r.Kind, r.Phase, counts(&r), took(r.Began, r.Ended))
				}
			})
		},
	}
	cmd.Flags().IntVar(&limit, "limit", api.MaxRuns, "maximum number of runs to list")
	return cmd
}

// listRuns returns the newest runs of a DAG, from as many requests as that takes.
func listRuns(ctx context.Context, c *client.Conn, dag string, limit int) (all api.Runs, err error) {
	if limit < 1 {
		return all, fmt.Errorf("--limit %d: want 1 or more", limit)
	}
	all.Runs = []api.Run{}
	for {
		page, err := c.API.Runs(ctx, dag, api.RunParams{Limit: limit - len(all.Runs), Before: all.Next})
		if err != nil {
			return all, err
		}
		all.Runs, all.Next = append(all.Runs, page.Runs...), page.Next
		if all.Next == "" || len(all.Runs) >= limit {
			return all, nil
		}
	}
}

// counts says how many tasks are in which phase.
func counts(r *api.Run) string {
	if r.Queued {
		return "queued for max_active_runs"
	}
	n := map[book.Phase]int{}
	var order []book.Phase
	for _, t := range r.Tasks {
		if t.Item > 0 {
			continue
		}
		if n[t.Phase] == 0 {
			order = append(order, t.Phase)
		}
		n[t.Phase]++
	}
	words := make([]string, len(order))
	for i, p := range order {
		words[i] = fmt.Sprintf("%d %s", n[p], p)
	}
	return strings.Join(words, ", ")
}

func took(from, to time.Time) string {
	if from.IsZero() {
		return "-"
	}
	if to.IsZero() {
		to = time.Now()
	}
	d := to.Sub(from)
	if d > time.Minute {
		return d.Round(time.Second).String()
	}
	return d.Round(10 * time.Millisecond).String()
}

func printRun(w io.Writer, r *api.Run) {
	fmt.Fprintln(w, "TASK\tSTATE\tTRY\tSINCE\tREASON\t")
	for _, t := range r.Tasks {
		name, since := t.Name, "-"
		if t.Item > 0 {
			name = fmt.Sprintf("  %d", t.Item)
		}
		if !t.Since.IsZero() {
			since = t.Since.Local().Format("15:04:05")
		}
		reason, _, _ := strings.Cut(t.Reason, "\n")
		if t.Phase == book.Retrying && reason == "" && len(t.Tries) > 0 {
			reason = t.Tries[len(t.Tries)-1].Reason
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t\n", name, t.Phase, t.Try, since, cmp.Or(reason, "-"))
	}
}

func pauseCommand(c *client.Conn) *cobra.Command {
	cmd := setPausedCommand(c, "pause", true)
	cmd.Short = "Pause the schedule of a DAG"
	cmd.Long = "Stops the schedule of a DAG from starting new runs. Runs that have already started continue."
	cmd.Example = "  weir dag pause nightly"
	return cmd
}

func resumeCommand(c *client.Conn) *cobra.Command {
	cmd := setPausedCommand(c, "resume", false)
	cmd.Short = "Resume the schedule of a paused DAG"
	cmd.Long = "Lets the schedule of a paused DAG start runs again."
	cmd.Example = "  weir dag resume nightly"
	return cmd
}

func setPausedCommand(c *client.Conn, verb string, paused bool) *cobra.Command {
	return &cobra.Command{
		Use: verb + " DAG", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.Done(c.API.PauseDAG(cmd.Context(), args[0], api.PauseRequest{Paused: paused}), "%s is %sd", args[0], verb)
		},
	}
}

func cancelCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "cancel DAG RUN", Short: "Cancel a run of a DAG", Args: cobra.ExactArgs(2),
		Long: `Cancels a run and stops its running tasks. Teardowns and callbacks do not run. To let teardowns run,
mark the run as failed instead.`,
		Example: `  weir dag cancel nightly last`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.Done(c.API.CancelRun(cmd.Context(), args[0], args[1]), "run %s of %s is cancelled", args[1], args[0])
		},
	}
}

func removeCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "remove DAG", Short: "Remove a DAG and its history", Args: cobra.ExactArgs(1),
		Long: `Removes a DAG from the cluster, together with the history of its runs. To keep the history, use weir
dag pause instead.`,
		Example: `  weir dag remove nightly`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.Done(c.API.RemoveDAG(cmd.Context(), args[0]), "%s is removed", args[0])
		},
	}
}

func logsCommand(c *client.Conn) *cobra.Command {
	var follow bool
	var q api.TaskLogParams
	cmd := &cobra.Command{
		Use: "logs DAG RUN TASK", Short: "Show the output of a task", Args: cobra.ExactArgs(3),
		Long: `Prints the standard output and standard error of a task. RUN is the id of a run, the day of its data
interval, or the word last.`,
		Example: `  weir dag logs nightly last load --follow`,
		RunE: func(cmd *cobra.Command, args []string) error {
			for {
				log, err := c.API.TaskLog(cmd.Context(), args[0], args[1], args[2], q)
				if err != nil {
					return err
				}
				if _, err := io.WriteString(cmd.OutOrStdout(), log.Text); err != nil {
					return err
				}
				q.After = log.After
				if !follow || log.Text == "" && log.Over {
					return nil
				}
				if err := clock.Sleep(cmd.Context(), clock.Wall(), 500*time.Millisecond); err != nil {
					return err
				}
			}
		},
	}
	f := cmd.Flags()
	f.BoolVarP(&follow, "follow", "f", false, "keep printing until the task has ended")
	f.IntVar(&q.Item, "item", 0, "element of a mapped task, counted from 1")
	f.IntVar(&q.Try, "try", 0, "number of the try to show (default: the last one)")
	return cmd
}

func poolCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "pool [NAME SLOTS]", Short: "List pools, or limit the concurrent tasks of a pool", Args: cobra.MatchAll(cobra.MaximumNArgs(2), func(_ *cobra.Command, args []string) error {
			if len(args) == 1 {
				return errors.New("give the number of slots of the pool")
			}
			return nil
		}),
		Long: `Sets how many tasks of a pool may run at the same time, across all DAGs. A size of 0 removes the
limit. Without arguments, the command lists the pools.`,
		Example: `  weir dag pool
  weir dag pool warehouse 4`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				slots, err := strconv.Atoi(args[1])
				if err != nil {
					return fmt.Errorf("%q is not a number of slots", args[1])
				}
				return c.Done(c.API.SetPool(cmd.Context(), args[0], api.PoolRequest{Slots: slots}), "pool %s has %d slots", args[0], slots)
			}
			all, err := c.API.Pools(cmd.Context())
			if err != nil {
				return err
			}
			return c.Print(all, func(w io.Writer) {
				fmt.Fprintln(w, "POOL\tSLOTS\t")
				for name, places := range all.Pools {
					fmt.Fprintf(w, "%s\t%d\t\n", name, places)
				}
			})
		},
	}
}
