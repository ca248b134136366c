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

	"github.com/weirstream/weir/api"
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
	_ "github.com/weirstream/weir/flow/nifi" // registers an optional part
	"github.com/weirstream/weir/internal/failpoint"
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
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
		if errors.Is(err, api.NoRoute) {
			err = fmt.Errorf("the job manager does not have this operation, so upgrade it first: %w", err)
		}
		fmt.Fprintln(os.Stderr, "weir:", err)
		os.Exit(1)
	}
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use: "weir", Short: "Stream processing, workflow scheduling and a Delta Lake lakehouse in one binary",
		SilenceUsage: true, SilenceErrors: true, Version: process.Version(),
		Long: `Weir keeps SQL views up to date as records arrive, and stores them as Delta Lake tables.

A project is a folder with the SQL files of those views. Each file runs as a job. A project can also
have flows (YAML), Go jobs and DAGs of batch tasks. Where a command takes JOB, give the job's name,
its id, or a table that it writes.`,
		Example: `  weir init shop && cd shop
  weir dev                               # run it here, and apply each file that is saved
  weir sql "select * from gold.revenue"  # in a second terminal
  weir apply --env prod                  # deploy it to a cluster that weir.yaml names`,
	}
	addByTopic(cmd, slices.Concat(
		project.Commands(), author.Commands(), job.Commands(), records.Commands(), cluster.Commands(),
		[]*cobra.Command{
			dev.Command(), dev.AgentCommand(), dev.BrokerCommand(), dag.Command(), query.Command(),
			query.VerifyCommand(), catalog.Command(), table.Command(), topic.Command(), topic.InferCommand(),
			inspect.Command(), bench.Command(), process.VersionCommand(),
		}))
	cmd.AddCommand(daemon.RunPluginCommand(), dag.TaskCommand(), daemon.IsolatedCommand())
	cli.SayUsage(cmd)
	cli.RefuseURLs(cmd)
	cli.AcceptDays(cmd)
	cmd.SetGlobalNormalizationFunc(cli.FlinkFlag)
	return cmd
}
