// Command weir-sql runs SQL over the Delta tables of a lake. weir sql starts it: DuckDB,
// which computes, is a large library in another language, and shares neither memory nor
// modules with the jobs of a cluster.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/pgwire"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	cmd := command()
	if len(os.Args) > 1 && os.Args[1] == benchArg {
		cmd = tpchCommand()
		cmd.SetArgs(os.Args[2:])
	}
	err := cmd.ExecuteContext(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "weir sql:", err)
		os.Exit(1)
	}
}

// benchArg is how weir bench tpch asks for the benchmark; it is no statement.
const benchArg = "bench-tpch"

func command() *cobra.Command {
	var o sql.Options
	var files, params, allow []string
	var listen, remote string
	var connections int
	door := new(people.Door)
	format, on := format("table"), engine("duckdb")
	cmd := &cobra.Command{
		Use: "weir sql [STATEMENTS]", Short: "Run SQL over the Delta tables of a lake", Args: cobra.MaximumNArgs(1),
		SilenceUsage: true, SilenceErrors: true,
		Long: `SQL reads and writes the Delta tables of a lake: silver.orders is the table in its folder
silver/orders. Queries are DuckDB's SQL; statements that write are Delta Lake's, and each
is one commit. Without statements and -f they are read from the standard input.`,
		Example: `  weir sql "select region, sum(price) from silver.orders version as of 100 group by region"
  weir sql -f nightly.sql --param day=2026-01-31
  weir sql "select * from 'new/*.csv' limit 5" -o json`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.Params, err = values(params); err != nil {
				return err
			}
			if o.Spark, err = on.address(cmd, remote); err != nil {
				return err
			}
			if listen != "" && len(allow) > 0 {
				return errors.New("--allow is for the statements of one call: a server keeps to the lake")
			}
			if listen != "" {
				return serve(cmd, door, listen, connections, o)
			}
			o.Person, o.Knows = door.Me, door.Knows
			text, err := statements(cmd.InOrStdin(), args, files)
			if err != nil {
				return err
			}
			if o.Once == "" { // a task of a DAG is given all that its run knows
				for _, name := range sql.Unused(text, o.Params) {
					fmt.Fprintf(cmd.ErrOrStderr(), "weir sql: --param %[1]s is unused: the statements have no :%[1]s\n", name)
				}
			}
			if format == "parquet" {
				if screen(cmd.OutOrStdout()) {
					return errors.New("a Parquet file is not for a screen: write it to a file, as in -o parquet > rows.parquet")
				}
				o.Parquet = cmd.OutOrStdout()
			}
			s, err := sql.New(cmd.Context(), o)
			if err != nil {
				return err
			}
			err = sql.Unbroken(func() error {
				if err := s.Limit(cmd.Context(), text, allow...); err != nil {
					return err
				}
				return s.Run(cmd.Context(), text, newPrinter(cmd.OutOrStdout(), format))
			})
			if broken, ok := errors.AsType[*sql.BrokenError](err); ok {
				fmt.Fprintf(cmd.ErrOrStderr(), "%s\n", broken.Stack)
			}
			return errors.Join(err, s.Close())
		},
	}
	f := cmd.Flags()
	f.StringArrayVarP(&files, "file", "f", nil, "file of statements")
	f.StringArrayVar(&params, "param", nil, "value of :NAME in the statements, as NAME=VALUE")
	f.StringArrayVar(&allow, "allow", nil, "file or folder that views may read, beside what the statements name")
	f.StringVar(&o.Lake, "lake", "", "folder or URL of the tables (default ./weir-data/lake)")
	f.VarP(&format, "output", "o", "table, json (an object per line), csv, parquet (the file, of one query) or chart (of two or three columns)")
	f.Var(&on, "engine", "what runs the statements: duckdb, here, or spark, an existing one, in its own SQL")
	f.StringVar(&remote, "remote", "", "address of the Spark Connect server, such as sc://HOST:15002 (default $SPARK_REMOTE)")
	f.StringVar(&o.Memory, "memory", "", "what queries may take before they use the disk (default 1GiB)")
	f.IntVar(&o.Threads, "threads", 0, "threads of a query (default all)")
	f.StringVar(&o.Temp, "temp", "", "folder for what does not fit into memory")
	f.StringVar(&o.Once, "once", "", "name of this run of the statements: what one of them wrote before under it is not written again")
	f.DurationVar(&o.Timeout, "timeout", 0, "end a statement that takes longer, such as 10m")
	f.StringVar(&listen, "listen", "", "serve PostgreSQL's clients at this address, such as 127.0.0.1:5433")
	f.IntVar(&connections, "connections", 8, "of clients at a time; each may take --memory")
	cli.ByVariable(cmd, "lake")
	door.AddFlags(cmd)
	cli.SayUsage(cmd)
	return cmd
}

// serve answers PostgreSQL's clients until the process is told to end.
func serve(cmd *cobra.Command, door *people.Door, address string, connections int, o sql.Options) error {
	l, sealed, err := door.Listen(cmd.Context(), address)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "ready: psql -h 127.0.0.1 -p %d\n", l.Addr().(*net.TCPAddr).Port)
	s := pgwire.Server{SQL: o, Connections: connections, Who: door.Asks(), Knows: door.Tells(), TLS: sealed, Log: slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))}
	return s.Serve(cmd.Context(), l)
}

// screen tells whether what is written there is read by people.
func screen(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}

// values reads NAME=VALUE.
func values(params []string) (map[string]string, error) {
	out := map[string]string{}
	for _, p := range params {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--param %q: want NAME=VALUE", p)
		}
		out[name] = value
	}
	return out, nil
}

// statements returns the text to run.
func statements(in io.Reader, args, files []string) (string, error) {
	if len(args) > 0 && len(files) > 0 {
		return "", errors.New("there are statements and a file of them: give one of the two")
	}
	if len(args) > 0 {
		return args[0], nil
	}
	var all []string
	for _, name := range files {
		b, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		all = append(all, string(b))
	}
	if len(files) == 0 {
		b, err := io.ReadAll(in)
		if err != nil {
			return "", err
		}
		all = append(all, string(b))
	}
	return strings.Join(all, ";\n"), nil
}
