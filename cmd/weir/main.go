// Command weir is the whole of Weir in one binary: the cluster, its command line
// and its tools. Each subcommand has a file of its own; none of them decides
// anything that is not said on its command line.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/cmd/weir/topic"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/taskmanager/pack/goplugin"
)

func main() {
	goplugin.Enable()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := failpoint.Check()
	if err == nil {
		err = root().ExecuteContext(ctx)
	}
	stop()
	if err != nil {
		if quiet, ok := errors.AsType[exitError](err); ok {
			os.Exit(quiet.code)
		}
		fmt.Fprintln(os.Stderr, "weir:", err)
		os.Exit(1)
	}
}

// An exitError ends the process with a code; what there was to say is said.
type exitError struct{ code int }

func (e exitError) Error() string { return fmt.Sprintf("exit %d", e.code) }

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use: "weir", Short: "Stream processing, workflow scheduling and a Delta Lake lakehouse in one binary",
		SilenceUsage: true, SilenceErrors: true, Version: version(),
		Long: `Weir runs streaming jobs with exactly-once checkpoints, schedules DAGs of batch tasks, and reads and
writes Delta Lake tables.

A job is an SQL file, a flow (a YAML file), a folder with a Go package, or a pack (a .wj file that
weir build makes of these). A pipeline is the name under which a job keeps its checkpoints across
restarts and upgrades. Commands that act on a job accept a job's id or its pipeline name.`,
		Example: `  weir dev orders.yaml    # start a local cluster and run a flow
  weir list               # in a second terminal: list its jobs
  weir sql "select count(*) from bronze.orders"`,
	}
	cli.Group(cmd, "Projects", initCommand(), lineageCommand())
	cli.Group(cmd, "Clusters", devCommand(), agentCommand(), jobManagerCommand(), taskManagerCommand(), brokerCommand(), caCommand())
	cli.Group(cmd, "Jobs", append(clientCommands(), buildCommand(), keyCommand(), checkCommand(), testCommand(), explainCommand(), flowCommand())...)
	cli.Group(cmd, "Data", sqlCommand(), verifyCommand(), catalogCommand(), table.Command(), topic.Command(), topic.InferCommand(), inspectCommand())
	cli.Group(cmd, "Others", benchCommand(), versionCommand())
	cmd.SetHelpCommandGroupID("Others")
	cmd.SetCompletionCommandGroupID("Others")
	cmd.AddCommand(runPluginCommand(), taskCommand(), isolatedCommand())
	cli.SayUsage(cmd)
	cli.RefuseURLs(cmd)
	cli.AcceptDays(cmd)
	cmd.SetGlobalNormalizationFunc(flinkFlag)
	return cmd
}
