package main

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/web/sqlproc"
)

// sqlCommand starts weir-sql, which lies beside this executable or on the PATH.
func sqlCommand() *cobra.Command {
	return &cobra.Command{
		Use: "sql [STATEMENTS]", Short: "Run SQL on the Delta tables of a lake", DisableFlagParsing: true,
		Long: `Runs SQL on the Delta tables of a lake. The statements run in the separate program weir-sql, which
must be next to weir or on the PATH. weir sql --help lists its flags.

With --follow, weir itself prints the changes of a streaming query until it is interrupted. weir sql
--follow --help lists the flags of that.`,
		Example: `  weir sql "select count(*) from silver.orders"
  weir sql --follow "select status, count(*) from silver.orders group by status"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !asksToFollow(args) {
				return runSQL(cmd, args)
			}
			follow := followCommand()
			follow.SetArgs(args)
			follow.SetOut(cmd.OutOrStdout())
			follow.SetErr(cmd.ErrOrStderr())
			return follow.ExecuteContext(cmd.Context())
		},
	}
}

// benchTPCHCommand is a benchmark of weir-sql's.
func benchTPCHCommand() *cobra.Command {
	return &cobra.Command{
		Use: "tpch", Short: "Run the 22 TPC-H queries on Delta tables and on plain Parquet files", DisableFlagParsing: true,
		Long:    `Runs the TPC-H benchmark in the separate program weir-sql. weir bench tpch --help lists its flags.`,
		Example: `  weir bench tpch --scale 0.1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runSQL(cmd, append([]string{"bench-tpch"}, args...))
		},
	}
}

// verifyCommand is a command of weir-sql's.
func verifyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "verify VIEW", Short: "Check a materialized view against a batch computation of its query", DisableFlagParsing: true,
		Long:    `Recomputes a materialized view in the separate program weir-sql. weir verify --help lists its flags.`,
		Example: `  weir verify gold.revenue`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return runSQL(cmd, append([]string{"verify-view"}, args...))
		},
	}
}

func runSQL(cmd *cobra.Command, args []string) error {
	return execSQL(cmd.Context(), args, cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
}

func execSQL(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	exe, err := sqlproc.Executable(version())
	if err != nil {
		return err
	}
	run := exec.CommandContext(ctx, exe, args...)
	run.Stdin, run.Stdout, run.Stderr = stdin, stdout, stderr
	run.Cancel = func() error { return run.Process.Signal(os.Interrupt) }
	run.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	starter := child.NewStarter()
	defer starter.Close()
	if err = starter.Start(run); err == nil {
		err = run.Wait()
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return exitError{max(failed.ExitCode(), 1)} // it has said why
	}
	return err
}
