package main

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
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
)

func (c *client) nodesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "nodes", Short: "List the job managers and task managers of the cluster", Args: cobra.NoArgs,
		Long: `Lists each node with its role, slots, running subtasks and DAG tasks, version, address and load. It
also names the nodes that were refused, with the reason.`,
		Example: `  weir nodes`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all struct {
				api.JobManagers
				api.TaskManagers
			}
			var err error
			if all.JobManagers, err = c.api.JobManagers(cmd.Context()); err != nil {
				return err
			}
			if all.TaskManagers, err = c.api.TaskManagers(cmd.Context()); err != nil {
				return err
			}
			return c.print(all, func(w io.Writer) {
				fmt.Fprintln(w, "NODE\tROLE\tSLOTS\tSUBTASKS\tTASKS\tVERSION\tADDRESS\tLOAD")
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
					load := "-"
					if n.Load != nil {
						load = fmt.Sprintf("%.2f", *n.Load)
					}
					fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%s\t%s\t%s\n", n.ID, role, n.Slots, n.Subtasks, n.Tasks, cmp.Or(n.Version, "-"), cmp.Or(n.Address, "-"), load)
				}
				printRefused(w, all.Refused)
			})
		},
	}
	cmd.AddCommand(c.drainNodeCommand(), c.removeNodeCommand(), c.nodeKeysCommand())
	return cmd
}

func (c *client) drainNodeCommand() *cobra.Command {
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
				err = c.api.UndrainTaskManager(cmd.Context(), args[0])
			} else {
				err = c.api.DrainTaskManager(cmd.Context(), args[0], api.DrainParams{})
			}
			if err != nil {
				return err
			}
			text := args[0] + " accepts subtasks again"
			if !undo {
				text = args[0] + " is drained: stop it, or use --undo to return it to service"
				if err := c.during("jobs are leaving "+args[0]+" and tasks end there", func() error { return c.empty(cmd.Context(), args[0]) }); err != nil {
					return err
				}
			}
			return c.print(map[string]any{"node": args[0], "drained": !undo}, func(w io.Writer) { fmt.Fprintln(w, text) })
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "return the task manager to service")
	return cmd
}

// empty waits until nothing runs on a task manager, or it is gone, and says what keeps jobs there.
func (c *client) empty(ctx context.Context, name string) error {
	told := map[string]string{} // by job
	for {
		all, err := c.api.TaskManagers(ctx)
		if err != nil {
			return err
		}
		busy := slices.ContainsFunc(all.TaskManagers, func(n api.TaskManager) bool {
			return (n.ID == name || strings.HasPrefix(n.ID, name+".")) && n.Subtasks+n.Tasks > 0
		})
		if !busy {
			return nil
		}
		v, err := c.api.Jobs(ctx)
		if err != nil {
			return err
		}
		for _, j := range v.Jobs {
			if j.Stays != "" && j.Stays != told[string(j.ID)] {
				told[string(j.ID)] = j.Stays
				c.said.Linef("%s: %s", j.Pipeline, whyStays(j.JobInfo))
			}
		}
		if err := clock.Sleep(ctx, clock.Wall(), 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// whyStays tells why a job is still on a drained task manager; "" if nothing is known to keep it.
func whyStays(j jobmanager.Info) string {
	if j.Stays == "" {
		return ""
	}
	return "it cannot leave a drained task manager, and tries again until weir nodes drain --undo: " + j.Stays
}

func (c *client) removeNodeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "remove NODE", Short: "Remove a job manager from the cluster", Args: cobra.ExactArgs(1),
		Long: `Removes a job manager from the cluster, which ends its process. It rejoins if it is started again.
NODE is a name that weir nodes shows. The command is refused unless a majority of the remaining job
managers answers.`,
		Example: `  weir nodes remove "$NODE"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.api.RemoveJobManager(cmd.Context(), args[0]); err != nil {
				return err
			}
			return c.print(map[string]string{"removed": args[0]}, func(w io.Writer) { fmt.Fprintln(w, args[0], "is no longer a job manager of the cluster") })
		},
	}
}
