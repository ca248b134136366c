// Command weir is the cluster, its command line and its tools in one program. This package only assembles the
// commands, which are in the packages below it.
//
// The tests of all commands that link the engine are here too, so that they need only one large test binary.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/author"
	"github.com/weirstream/weir/cmd/weir/bench"
	"github.com/weirstream/weir/cmd/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/dag"
	"github.com/weirstream/weir/cmd/weir/dev"
	"github.com/weirstream/weir/cmd/weir/inspect"
	"github.com/weirstream/weir/cmd/weir/job"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/project"
	"github.com/weirstream/weir/cmd/weir/query"
	"github.com/weirstream/weir/cmd/weir/records"
	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/cmd/weir/topic"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/taskmanager/pack/goplugin"
)

// release is the version of a release archive. make dist sets it with the linker's -X.
var release string

func main() {
	process.Release = release
	goplugin.Enable()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := failpoint.Check()
	if err == nil {
		err = root().ExecuteContext(ctx)
	}
	stop()
	if err != nil {
		if quiet, ok := errors.AsType[cli.ExitError](err); ok {
			os.Exit(quiet.Code)
		}
		fmt.Fprintln(os.Stderr, "weir:", err)
		os.Exit(1)
	}
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use: "weir", Short: "Stream processing, workflow scheduling and a Delta Lake lakehouse in one binary",
		SilenceUsage: true, SilenceErrors: true, Version: process.Version(),
		Long: `Weir runs streaming jobs with exactly-once checkpoints, schedules DAGs of batch tasks, and reads and
writes Delta Lake tables.

A job is an SQL file, a flow (a YAML file), a folder with a Go package, or a pack (a .wj file that
weir build makes of these). A pipeline is the name under which a job keeps its checkpoints across
restarts and upgrades. Commands that act on a job accept a job's id or its pipeline name.`,
		Example: `  weir dev orders.yaml    # start a local cluster and run a flow
  weir list               # in a second terminal: list its jobs
  weir sql "select count(*) from bronze.orders"`,
	}
	cli.Group(cmd, "Projects", project.LocalCommands()...)
	cli.Group(cmd, "Clusters", append(cluster.ServerCommands(),
		dev.Command(), dev.AgentCommand(), dev.BrokerCommand())...)
	cli.Group(cmd, "Jobs", slices.Concat(job.Commands(), records.Commands(), project.Commands(), cluster.Commands(),
		author.Commands(), []*cobra.Command{dag.Command()})...)
	cli.Group(cmd, "Data", query.Command(), query.VerifyCommand(), catalog.Command(), table.Command(),
		topic.Command(), topic.InferCommand(), inspect.Command())
	cli.Group(cmd, "Others", bench.Command(), process.VersionCommand())
	cmd.SetHelpCommandGroupID("Others")
	cmd.SetCompletionCommandGroupID("Others")
	cmd.AddCommand(daemon.RunPluginCommand(), dag.TaskCommand(), daemon.IsolatedCommand())
	cli.SayUsage(cmd)
	cli.RefuseURLs(cmd)
	cli.AcceptDays(cmd)
	cmd.SetGlobalNormalizationFunc(cli.FlinkFlag)
	return cmd
}
