package process

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/web/sqlproc"
)

// RunSQL runs weir-sql with the input and the output of a command.
func RunSQL(cmd *cobra.Command, args []string) error {
	return ExecSQL(cmd.Context(), args, cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
}

// ExecSQL runs weir-sql. If that fails, it has printed the reason, and the error is a cli.ExitError.
func ExecSQL(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) error {
	exe, err := sqlproc.Executable()
	if err != nil {
		return err
	}
	run := exec.CommandContext(ctx, exe, args...)
	run.Stdin, run.Stdout, run.Stderr = stdin, stdout, stderr
	// With nil, Wait would report the end of ctx even if weir-sql succeeds, as a server does that is told to stop.
	run.Cancel = func() error { return cmp.Or(run.Process.Signal(os.Interrupt), os.ErrProcessDone) }
	return Foreground(run)
}

// Foreground runs a program that prints its own errors. If it fails, the error is a cli.ExitError.
func Foreground(run *exec.Cmd) error {
	process, err := child.Start(run, child.Options{Mode: child.Foreground})
	if err == nil {
		err = process.Wait()
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return cli.ExitError{Code: max(failed.ExitCode(), 1)} // it has said why
	}
	return err
}

// InDuckDB returns arguments of weir sql for a statement that a command has written in DuckDB's dialect, whatever the
// language of the project around it is.
func InDuckDB(args []string) []string {
	return append(slices.Clip(args), "--dialect=duckdb", "--time-zone=UTC")
}

// SQLFlags returns the arguments that give weir sql the target of cmd and some parameters. It reads variables itself.
func SQLFlags(cmd *cobra.Command, params map[string]string) (args []string) {
	for _, name := range []string{"env", "job-manager", "tls-ca", "secret-file", "token", "lake", "secrets"} {
		if cmd.Flags().Changed(name) {
			args = append(args, "--"+name+"="+cmd.Flag(name).Value.String())
		}
	}
	for _, name := range slices.Sorted(maps.Keys(params)) {
		args = append(args, "--param="+name+"="+params[name])
	}
	return args
}
