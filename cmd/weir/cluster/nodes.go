package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/clock"
)

func nodesCommand(c *client.Conn) *cobra.Command {
	cmd := &cobra.Command{
		Use: "nodes", Short: "List the job managers and task managers of the cluster", Args: cobra.NoArgs,
		Long: `Lists each node with its role, slots, running subtasks and DAG tasks, version, address and load. It
also names the nodes that are sick or were refused, with the reason, and the jobs whose packs run an
older engine.`,
		Example: `  weir nodes`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all struct {
				api.JobManagers
				api.TaskManagers
			}
			var err error
			if all.JobManagers, err = c.API.JobManagers(cmd.Context()); err != nil {
				return err
			}
			if all.TaskManagers, err = c.API.TaskManagers(cmd.Context()); err != nil {
				return err
			}
			return c.Print(all, func(w io.Writer) {
				fmt.Fprintln(w, "NODE\tROLE\tSLOTS\tSUBTASKS\tTASKS\tVERSION\tADDRESS\tLOAD")
				var notes []string
				// sick returns the addition to a node's role, and keeps the cause for below the table.
				sick := func(node, cause string) string {
					if cause == "" {
						return ""
					}
					notes = append(notes, node+" is sick: "+cause+". It returns by itself once it can write.\n")
					return ", sick"
				}
				for _, n := range all.JobManagers.JobManagers {
					role := "job manager"
					if n.Leads {
						role += ", leads"
					} else if n.Standby {
						role += ", standby"
					}
					if n.Missing {
						role += ", does not answer"
					}
					role += sick(n.Node, n.Sick)
					fmt.Fprintf(w, "%s\t%s\t-\t-\t-\t%s\t%s\t-\n", n.Node, role, cmp.Or(n.Version, "-"), cmp.Or(n.Address, "-"))
				}
				for _, n := range all.TaskManagers.TaskManagers {
					role := "task manager"
					if n.Drained {
						role += ", drained"
					}
					if n.Silent {
						role += ", silent"
					}
					role += sick(n.ID, n.Sick)
					load := "-"
					if n.Load != nil {
						load = fmt.Sprintf("%.2f", *n.Load)
					}
					fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%s\t%s\t%s\n", n.ID, role, n.Slots, n.Subtasks, n.Tasks, cmp.Or(n.Version, "-"), cmp.Or(n.Address, "-"), load)
				}
				fmt.Fprint(w, strings.Join(notes, ""))
				client.PrintRefused(w, all.Refused)
				client.PrintOlderEngines(w, all.OlderEngines)
			})
		},
	}
	cmd.AddCommand(drainNodeCommand(c), movesCommand(c), removeNodeCommand(c), nodeKeysCommand(c))
	return cmd
}

func drainNodeCommand(c *client.Conn) *cobra.Command {
	var undo bool
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Move all jobs off a task manager so that it can be stopped", Args: cobra.ExactArgs(1),
		Long: `Moves each job to other task managers at a checkpoint, and waits until the DAG tasks on the node
have ended. The node accepts no new work until it is returned to service with --undo.`,
		Example: `  weir nodes drain tm1
  weir nodes drain tm1 --undo`,
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if undo {
				err = c.API.UndrainTaskManager(cmd.Context(), args[0])
			} else {
				err = c.API.DrainTaskManager(cmd.Context(), args[0], api.DrainParams{})
			}
			if err != nil {
				return err
			}
			text := args[0] + " accepts subtasks again"
			if !undo {
				text = args[0] + " is drained: stop it, or use --undo to return it to service"
				if err := c.During("jobs are leaving "+args[0]+" and tasks end there", func() error { return awaitEmpty(cmd.Context(), c, args[0]) }); err != nil {
					return err
				}
			}
			return c.Print(map[string]any{"node": args[0], "drained": !undo}, func(w io.Writer) { fmt.Fprintln(w, text) })
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "return the task manager to service")
	return cmd
}

// awaitEmpty waits until nothing runs on a task manager, or it is gone, and says what keeps jobs there.
func awaitEmpty(ctx context.Context, c *client.Conn, name string) error {
	told := map[string]string{} // by job
	for {
		all, err := c.API.TaskManagers(ctx)
		if err != nil {
			return err
		}
		busy := slices.ContainsFunc(all.TaskManagers, func(n api.TaskManager) bool {
			return (n.ID == name || strings.HasPrefix(n.ID, name+".")) && n.Subtasks+n.Tasks > 0
		})
		if !busy {
			return nil
		}
		v, err := c.API.Jobs(ctx)
		if err != nil {
			return err
		}
		for _, j := range v.Jobs {
			if j.Stays != "" && j.Stays != told[string(j.ID)] {
				told[string(j.ID)] = j.Stays
				c.Progress.Linef("%s: %s", j.Pipeline, client.WhyStays(j.JobInfo))
			}
		}
		if err := clock.Sleep(ctx, clock.Wall(), 200*time.Millisecond); err != nil {
			return err
		}
	}
}

func removeNodeCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "remove NODE", Short: "Remove a job manager from the cluster", Args: cobra.ExactArgs(1),
		Long: `Removes a job manager from the cluster, which ends its process. It rejoins if it is started again.
NODE is a name that weir nodes shows. The command is refused unless a majority of the remaining job
managers answers.`,
		Example: `  weir nodes remove "$NODE"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.API.RemoveJobManager(cmd.Context(), args[0]); err != nil {
				return err
			}
			return c.Print(map[string]string{"removed": args[0]}, func(w io.Writer) { fmt.Fprintln(w, args[0], "is no longer a job manager of the cluster") })
		},
	}
}
