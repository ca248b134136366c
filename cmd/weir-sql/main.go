// Command weir-sql runs SQL over the Delta tables of a lake. weir sql starts it: DuckDB,
// which computes, is a large library in another language, and shares neither memory nor
// modules with the jobs of a cluster.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	_ "github.com/weirstream/weir/flow/nifi" // registers an optional part
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/memtune"
	_ "github.com/weirstream/weir/internal/objstore/hdfs" // registers an optional part
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/pgwire"
	"github.com/weirstream/weir/sql/viewaudit"
	"github.com/weirstream/weir/sql/viewdiff"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/web/sqlproc"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	cmd := command()
	if len(os.Args) > 1 && os.Args[1] == benchArg {
		cmd = tpchCommand()
		cmd.SetArgs(os.Args[2:])
	}
	name := "weir sql"
	if len(os.Args) > 1 && os.Args[1] == verifyArg {
		cmd, name = verifyCommand(), "weir verify"
		cmd.SetArgs(os.Args[2:])
	}
	if len(os.Args) > 1 && os.Args[1] == viewdiff.Arg {
		cmd, name = diffCommand(), "weir apply --diff"
		cmd.SetArgs(os.Args[2:])
	}
	var err error
	if len(os.Args) == 2 && os.Args[1] == sqlproc.Flag {
		err = serveRequest(ctx, os.Stdin, os.Stdout)
	} else if len(os.Args) == 2 && os.Args[1] == viewaudit.Arg {
		err = auditView(ctx, os.Stdin, os.Stdout)
	} else if len(os.Args) == 2 && os.Args[1] == syntaxFlag {
		err = checkSyntax(ctx, os.Stdin, os.Stdout)
	} else {
		err = cmd.ExecuteContext(ctx)
	}
	stop()
	if status, ok := errors.AsType[exitStatus](err); ok {
		os.Exit(int(status))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, name+":", err)
		os.Exit(1)
	}
}

// benchArg is how weir bench tpch asks for the benchmark; it is no statement.
const benchArg = "bench-tpch"

const help = `Reads and writes the Delta tables of a lake. The table silver.orders is in the lake's folder
silver/orders. Queries use DuckDB's dialect, unless --dialect names another. Statements that write use
Delta Lake's syntax, and each one is a single commit, unless BEGIN and COMMIT enclose several.
In a project, weir.yaml has the defaults of --dialect, --ansi, --time-zone and --param.

Without STATEMENTS and --file, the statements are read from standard input. With --listen, the
command serves PostgreSQL clients instead, and with --spark-listen PySpark. With --follow, it prints
the changes of a streaming query: weir sql --follow --help lists the flags of that.`

func command() *cobra.Command {
	var o sql.Options
	var files, params, allow []string
	var remote, cache string
	server, door := new(sqlServer), new(people.Door)
	var kafka connections
	var escapeFormulas, ansi bool
	format, on := format("table"), engine("duckdb")
	cmd := &cobra.Command{
		Use: "weir sql [STATEMENTS]", Short: "Run SQL on the Delta tables of a lake", Args: cobra.MaximumNArgs(1),
		SilenceUsage: true, SilenceErrors: true,
		Long: help,
		Example: `  weir sql "select region, sum(price) from silver.orders version as of 100 group by region"
  weir sql -f nightly.sql --param day=2026-01-31
  weir sql "select * from 'new/*.csv' limit 5" -o json
  weir sql --listen 127.0.0.1:5433`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			serves := server.listen != "" || server.sparkListen != ""
			if o.Params, err = values(params); err != nil {
				return err
			}
			if o.Spark, err = on.address(cmd, remote); err != nil {
				return err
			}
			if server.listen == "" && server.Operators != "" {
				return errors.New("--operators is for a server: add --listen")
			}
			if serves && len(allow) > 0 {
				return errors.New("--allow is for the statements of one call: a server keeps to the lake")
			}
			if o.Dialect != sql.Dialects[0] && o.Spark != "" {
				return errors.New("--dialect is for statements that run in this process: leave it out with --engine spark")
			}
			o.NonANSI = !ansi
			given := o.Params
			if !serves { // the clients of a server expect PostgreSQL's syntax, in whatever folder it runs
				if err := enterProject(cmd, &o, files); err != nil {
					return err
				}
			}
			if err := checkANSI(cmd, o, serves || server.forScript); err != nil {
				return err
			}
			if escapeFormulas && (format != "csv" || serves) {
				return errors.New("--escape-formulas needs -o csv; clients of a server use COPY … TO STDOUT (FORMAT csv, ESCAPE_FORMULAS)")
			}
			if serves || cache != "" {
				if err := shareCache(&o, cache); err != nil {
					return err
				}
				defer o.Cache.Close()
			}
			if serves {
				if o.External, err = kafka.external(cmd, nil); err != nil {
					return err
				}
				return serve(cmd, door, server, o)
			}
			if o.External, err = kafka.external(cmd, door.Cluster); err != nil {
				return err
			}
			o.Person, o.KnownPerson, o.Resolve = door.Me, door.MeIfKnown, door.Resolve
			o.Sinks = func(ctx context.Context) []catalog.Sink { return door.Sinks(cmd)(ctx, "") }
			if server.forScript {
				return serveScript(cmd, door, server, o)
			}
			guardTask(cmd, &o)
			text, err := statements(cmd.InOrStdin(), args, files)
			if err != nil {
				return err
			}
			if o.Once == "" && os.Getenv("WEIR_TASK") == "" { // a task of a DAG is given all that its run knows
				for _, name := range sql.Unused(text, given) {
					fmt.Fprintf(cmd.ErrOrStderr(), "weir sql: --param %[1]s is unused: the statements have no :%[1]s\n", name)
				}
			}
			if format == "parquet" {
				if screen(cmd.OutOrStdout()) {
					return errors.New("a Parquet file is not for a screen: write it to a file, as in -o parquet > rows.parquet")
				}
				o.Parquet = cmd.OutOrStdout()
			}
			defer auditCommand(cmd, door.Cluster, &o).Close()
			out := &printer{w: cmd.OutOrStdout(), as: format, escapeFormulas: escapeFormulas}
			return runStatements(cmd, o, text, allow, out)
		},
	}
	f := cmd.Flags()
	f.StringArrayVarP(&files, "file", "f", nil, "file of statements to run; may be repeated")
	f.StringArrayVar(&params, "param", nil, "value of :NAME in the statements, as NAME=VALUE; may be repeated")
	f.StringArrayVar(&allow, "allow", nil, "file or folder that views may read, in addition to those that the statements name; may be repeated")
	f.VarP(&format, "output", "o", "output format: table, json (one object per line), csv, parquet (of one query) or chart (of two or three columns)")
	f.BoolVar(&escapeFormulas, "escape-formulas", false, "with -o csv, put an apostrophe before text that a spreadsheet would evaluate, such as =1+1")
	f.StringVar(&o.Dialect, "dialect", sql.Dialects[0], "SQL dialect: duckdb, spark or flink; with --listen, that of connections which set no other")
	f.StringVar(&o.TimeZone, "time-zone", "",
		"session time zone, such as Europe/Oslo or +05:30 (default: that of the projects, or UTC)")
	f.BoolVar(&ansi, "ansi", true, "Spark's ANSI mode; with --ansi=false, integers wrap around and invalid casts are null")
	f.Var(&on, "engine", "engine that runs the statements: duckdb in this process, or spark on an existing server, in Spark SQL")
	f.StringVar(&remote, "remote", "", "address of the Spark Connect server, such as sc://HOST:15002 (default $SPARK_REMOTE)")
	f.StringVar(&o.Memory, "memory", "", "memory that queries may use before they spill to disk (default 1GiB)")
	f.IntVar(&o.Threads, "threads", 0, "number of threads per query (default all)")
	f.StringVar(&o.Temp, "temp", "", "folder for data that is spilled to disk")
	f.StringVar(&cache, "cache", "", "disk space in --temp for data from object stores, shared by all clients (default 2GiB, at most a quarter of the free space)")
	f.StringVar(&o.Once, "once", "", "idempotency key of this run; a statement that has taken effect under this key does not run again")
	f.BoolVar(&o.OnlyScript, "only-script", false, "no other statements run under the key of --once, as in an sql task")
	f.Lookup("only-script").Hidden = true
	f.DurationVar(&o.Timeout, "timeout", 0, "cancel a statement that takes longer than this, such as 10m")
	addServerFlags(cmd, server)
	kafka.addFlags(cmd)
	target.NeedLake(cmd, &o.Lake)
	door.AddFlags(cmd)
	cli.SayUsage(cmd)
	cli.AcceptDays(cmd)
	return cmd
}

// runStatements runs a text in a session that opens only the files which the text or allow names.
func runStatements(cmd *cobra.Command, o sql.Options, text string, allow []string, out sql.Output) error {
	s, err := sql.New(cmd.Context(), o)
	if err != nil {
		return err
	}
	err = sql.Unbroken(func() error {
		if err := s.Limit(cmd.Context(), text, allow...); err != nil {
			return err
		}
		err := s.Run(cmd.Context(), text, out)
		files, _ := cmd.Flags().GetStringArray("file")
		if err != nil && len(files) == 1 && os.Getenv("WEIR_TASK") != "" {
			logFailedStatement(cmd.ErrOrStderr(), files[0], text, err)
		}
		return err
	})
	if broken, ok := errors.AsType[*sql.BrokenError](err); ok {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s\n", broken.Stack)
	}
	return errors.Join(err, s.Close())
}

// checkANSI refuses a value of --ansi that would have no effect.
func checkANSI(cmd *cobra.Command, o sql.Options, serves bool) error {
	switch {
	case o.NonANSI && o.Dialect != "spark" && o.Spark == "" && !serves:
		return errors.New("only Spark's dialect has a mode without ANSI: add --dialect spark")
	case o.Spark != "" && !o.NonANSI && cmd.Flags().Changed("ansi"):
		return errors.New("with --engine spark, ANSI mode is the server's: start with SET spark.sql.ansi.enabled = true")
	}
	return nil
}

// A sqlServer has the flags that only servers use.
type sqlServer struct {
	pgwire.Server
	listen, sparkListen  string
	forScript            bool
	script               string // its file
	indexDir, indexCache string
}

func addServerFlags(cmd *cobra.Command, server *sqlServer) {
	f := cmd.Flags()
	f.StringVar(&server.listen, "listen", "", "serve the PostgreSQL wire protocol at this address, such as 127.0.0.1:5433")
	f.StringVar(&server.sparkListen, "spark-listen", "",
		"serve Spark Connect at this address, such as 127.0.0.1:15002, with the login, TLS and limits of --listen")
	f.BoolVar(&server.forScript, "spark-private", false, "serve Spark Connect to the script of weir run")
	f.StringVar(&server.script, "spark-script", "", "the file of that script, which names it in the lineage")
	f.Lookup("spark-private").Hidden, f.Lookup("spark-script").Hidden = true, true
	f.StringVar(&server.indexDir, "index-dir", "",
		"with --listen, the folder that keeps indexes across restarts (default: they are built again in --temp)")
	f.StringVar(&server.indexCache, "index-cache", "256MiB", "with --listen, the memory that all indexes share")
	f.StringVar(&server.Operators, "operators", "",
		"with --listen, the meaning of operators such as /: postgresql or duckdb "+
			"(default: postgresql, but a write whose rows depend on it is refused)")
	f.IntVar(&server.Connections, "connections", 0,
		fmt.Sprintf("maximum number of concurrent clients with --listen (default %d)", pgwire.DefaultConnections))
	f.IntVar(&server.Queries, "queries", 0,
		"with --listen, how many statements run at a time while others queue; each may use --memory "+
			fmt.Sprintf("(default: --connections if that is given, and otherwise %d)", pgwire.DefaultQueries))
}

// shareCache gives all sessions one cache. An empty size means the default.
func shareCache(o *sql.Options, size string) (err error) {
	var bytes int64
	if size != "" {
		if bytes, err = spi.ParseSize(size); err != nil || bytes <= 0 {
			return fmt.Errorf("--cache %s: want a size such as 10GiB", size)
		}
	}
	o.Cache, err = sql.NewCache(o.Temp, bytes)
	return err
}

// findFunctions gives a session the functions of its task, or of the project of its first file or of the current
// folder. It returns that project, or nil.
func findFunctions(cmd *cobra.Command, o *sql.Options, files ...string) (project *config.Config, err error) {
	o.PythonLog = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	o.Functions, project, err = python.ForSession(files...)
	return project, err
}

// enterProject is findFunctions that also takes the project's language and parameters, where no flag says otherwise.
func enterProject(cmd *cobra.Command, o *sql.Options, files []string) error {
	project, err := findFunctions(cmd, o, files...)
	if project == nil || err != nil {
		return err
	}
	l, flagged := project.Language, cmd.Flags().Changed
	if !flagged("dialect") && o.Spark == "" {
		o.Dialect = cmp.Or(l.Dialect, o.Dialect)
	}
	if !flagged("ansi") && (o.Dialect == "spark" || o.Spark != "") {
		o.NonANSI = l.NonANSI
	}
	o.TimeZone = cmp.Or(o.TimeZone, l.Zone)
	o.Params = target.Find(cmd, ".").WithParams(project, o.Params)
	return nil
}

// serve answers clients until the process is told to end.
func serve(cmd *cobra.Command, door *people.Door, s *sqlServer, o sql.Options) (err error) {
	if s.Operators != "" && !slices.Contains(pgwire.Operators, s.Operators) {
		return fmt.Errorf("--operators must be %s, not %q", strings.Join(pgwire.Operators, " or "), s.Operators)
	}
	if !slices.Contains(sql.Dialects, o.Dialect) {
		return fmt.Errorf("there is no dialect %q: use %s", o.Dialect, strings.Join(sql.Dialects, ", "))
	}
	defer memtune.TuneServer()()
	s.Log = slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	indexes := index.Options{Lake: o.Lake, Dir: s.indexDir, Temp: o.Temp, Erased: o.Cache.Clear, Log: s.Log}
	if indexes.CacheBytes, err = spi.ParseSize(s.indexCache); err != nil || indexes.CacheBytes <= 0 {
		return fmt.Errorf("--index-cache %s: want a size such as 1GiB", s.indexCache)
	}
	if s.Indexes, err = index.Open(cmd.Context(), indexes); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Indexes.Close()) }()
	s.SQL = o
	if o.TimeZone == "" {
		s.Zone = door.Zone(o.Lake)
	}
	if s.Zone != nil && door.Asks() == nil { // with --login, only the clients have tokens to ask with
		if _, err := door.Zone(o.Lake)(cmd.Context(), ""); errors.As(err, new(*people.ZoneConflict)) {
			return err // any other error may pass
		}
	}
	s.Who, s.Resolve, s.Sinks = door.Asks(), door.Tells(), door.Sinks(cmd)
	s.Audit = audit.New(o.Lake, clock.Wall(), s.Log)
	defer s.Audit.Close()
	return serveProtocols(cmd, door, s)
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
		text, err := charset.Decode("statements", []byte(args[0]))
		return string(text), err
	}
	var all []string
	for _, name := range files {
		b, err := charset.ReadFile(name)
		if err != nil {
			return "", err
		}
		all = append(all, string(b))
	}
	if len(files) == 0 {
		b, err := io.ReadAll(in)
		if err == nil {
			b, err = charset.Decode("standard input", b)
		}
		if err != nil {
			return "", err
		}
		all = append(all, string(b))
	}
	return strings.Join(all, ";\n"), nil
}
