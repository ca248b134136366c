// Package table is weir table: a subcommand a file, each over one table of package
// deltalake.
//
// Concurrency and durability are the table's: a command is one call of it, and what it
// printed as done is committed.
package table

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/table/meter"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
)

// flags are shared by the subcommands of weir table.
type flags struct {
	output    cli.Format
	version   int64 // -1 is the newest
	timestamp string
	where     string
	columns   []string
	limit     int
	rowIDs    bool
	meter     *meter.Meter // of the table that open opened
}

// readGroup is the section of the help whose commands change nothing.
const readGroup = "Read"

// Command is weir table.
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Read, change and maintain Delta Lake tables",
		Long: `Works on a table of the lake, such as gold.carts, or on the Delta table at a path or a URI (file://,
s3://, gs://, az://, abfss:// or hdfs://). It needs no cluster. The commands that read also take
the name of the job that writes the table.

Conditions (--where, --on) are Spark SQL expressions. They cannot read the clock or random
values. Write strings and times in single quotes, names with spaces or dots in
backticks, and binary values as X'00FF'.`,
		Example: `  weir table create lake/orders --columns 'id long not null, day date' --partition-by day
  weir table append lake/orders --from rows.parquet
  weir table show lake/orders --where "day = '2026-01-31'" --limit 5
  weir table history gold.carts --env prod`,
	}
	cli.Group(cmd, readGroup, infoCommand(), schemaCommand(), filesCommand(), historyCommand(), diffCommand(),
		showCommand(), exportCommand(), cdfCommand(), followCommand())
	cli.Group(cmd, "Change", createCommand(), convertCommand(), appendCommand(), deleteCommand(), mergeCommand(), restoreCommand(), alterCommand(), propertiesCommand())
	cli.Group(cmd, "Maintain", optimizeCommand(), vacuumCommand(), checkpointCommand(), fsckCommand())
	for _, c := range cmd.Commands() {
		c.PreRunE = func(cmd *cobra.Command, _ []string) error { return checkFlags(cmd) } // before anything is changed
		AcceptNames(c)
	}
	return cmd
}

// Open opens the table at a path or a URI.
func Open(ctx context.Context, uri string) (*deltalake.Table, error) {
	return new(flags).open(ctx, uri)
}

// counted opens a table's store, which f.meter counts.
func (f *flags) counted(ctx context.Context, uri string) error {
	store, err := openStore(ctx, uri)
	if err == nil {
		f.meter = meter.New(store)
	}
	return err
}

// open opens a table whose store f.meter counts.
func (f *flags) open(ctx context.Context, uri string) (*deltalake.Table, error) {
	if err := f.counted(ctx, uri); err != nil {
		return nil, err
	}
	t, err := deltalake.Open(ctx, f.meter, deltalake.TableOptions{})
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", cli.WithoutOptions(uri), err)
	}
	return t, nil
}

// snapshot opens the version that the flags ask for; only the newest needs the newest to
// be readable.
func (f *flags) snapshot(ctx context.Context, uri string) (*deltalake.Snapshot, error) {
	read := func(store deltalake.Store) (*deltalake.Snapshot, error) {
		return deltalake.ReadVersion(ctx, store, f.version, deltalake.TableOptions{})
	}
	switch {
	case f.timestamp != "":
		at, err := parseMoment(f.timestamp)
		if err != nil {
			return nil, err
		}
		read = func(store deltalake.Store) (*deltalake.Snapshot, error) {
			return deltalake.ReadTime(ctx, store, at, deltalake.TableOptions{})
		}
	case f.version < 0:
		t, err := f.open(ctx, uri)
		if err != nil {
			return nil, err
		}
		return t.Latest(), nil
	}
	if err := f.counted(ctx, uri); err != nil {
		return nil, err
	}
	s, err := read(f.meter)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", cli.WithoutOptions(uri), err)
	}
	return s, nil
}

// parseMoment reads --timestamp; without a zone it is UTC.
func parseMoment(text string) (time.Time, error) {
	whole := strings.Replace(strings.TrimSpace(text), " ", "T", 1)
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", "2006-01-02T15:04Z07:00", "2006-01-02T15:04", "2006-01-02",
		"2006-01-02T15:04:05.999999999Z0700"} {
		if t, err := time.Parse(layout, whole); err == nil {
			return t, nil
		}
	}
	if ms, err := strconv.ParseInt(whole, 10, 64); err == nil && len(whole) >= 12 {
		return time.UnixMilli(ms), nil
	}
	return time.Time{}, fmt.Errorf("%q is not a time such as 2026-01-31T12:00:00Z (or milliseconds since 1970)", text)
}

// scan turns the flags into what to read.
func (f *flags) scan(schema *deltalake.Schema) (deltalake.ScanOptions, error) {
	o := deltalake.ScanOptions{RowIDs: f.rowIDs}
	if len(f.columns) > 0 {
		o.Columns = f.columns
	}
	var err error
	o.Filter, err = f.condition(schema)
	return o, err
}

// condition is what --where says, nil for all rows.
func (f *flags) condition(schema *deltalake.Schema) (*deltalake.Expr, error) {
	if f.where == "" {
		return nil, nil
	}
	return dialect.Condition(f.where, schema)
}

// checkFlags refuses what no subcommand has a meaning for: numbers below 0, but for
// the default that stands for none, and two ways to say one thing.
func checkFlags(cmd *cobra.Command) error {
	var err error
	cmd.Flags().Visit(func(fl *pflag.Flag) {
		switch fl.Value.Type() {
		case "int", "int64", "float64":
			if strings.HasPrefix(fl.Value.String(), "-") && fl.Value.String() != fl.DefValue && err == nil {
				err = fmt.Errorf("--%s %s is negative", fl.Name, fl.Value)
			}
		}
	})
	for _, two := range [][2]string{{"version", "timestamp"}, {"all", "where"}} {
		a, b := cmd.Flags().Lookup(two[0]), cmd.Flags().Lookup(two[1])
		if err == nil && a != nil && b != nil && a.Changed && b.Changed {
			err = fmt.Errorf("give --%s or --%s, not both", two[0], two[1])
		}
	}
	return err
}

func (f *flags) addVersion(cmd *cobra.Command) {
	cmd.Flags().Int64Var(&f.version, "version", -1, "table version to use; -1 is the newest")
	cmd.Flags().StringVar(&f.timestamp, "timestamp", "", "use the newest version committed at or before this time, such as 2026-01-31T12:00:00Z")
}

func (f *flags) addScan(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.where, "where", "", "condition that rows must satisfy")
	cmd.Flags().StringSliceVar(&f.columns, "columns", nil, "columns to read (default all)")
}

// print writes v as JSON when asked for, else calls text.
func (f *flags) print(w io.Writer, v any, text func() error) error {
	if f.output == "json" {
		enc := json.NewEncoder(w)
		enc.SetEscapeHTML(false)
		return enc.Encode(v)
	}
	return text()
}

// say writes v as JSON when asked for, else the text.
func (f *flags) say(w io.Writer, v any, text string) error {
	return f.print(w, v, func() error {
		_, err := fmt.Fprintln(w, text)
		return err
	})
}

// read builds a command over one version of a table.
func read(use, short string, f *flags, run func(cmd *cobra.Command, s *deltalake.Snapshot) error) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := f.snapshot(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return run(cmd, s)
		},
	}
	cli.AddFormat(cmd, &f.output)
	f.addVersion(cmd)
	return cmd
}

// change builds a command over one table that prints a result.
func change(use, short string, f *flags, run func(ctx context.Context, t *deltalake.Table) (any, string, error)) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := f.open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var v any
			var text string
			err = f.meter.During(cmd.ErrOrStderr(), cmd.Name(), func() (err error) { v, text, err = run(cmd.Context(), t); return err })
			if err != nil {
				return fmt.Errorf("table %s: %w", cli.WithoutOptions(args[0]), err)
			}
			return f.say(cmd.OutOrStdout(), v, text)
		},
	}
	cli.AddFormat(cmd, &f.output)
	return cmd
}

// measured is the result of a change that has Metrics.
func measured(m *deltalake.Metrics, err error) (any, string, error) {
	if err != nil {
		return nil, "", err
	}
	if !m.Committed {
		return m, fmt.Sprintf("nothing to do at version %d", m.Version), nil
	}
	return m, fmt.Sprintf("version %d: %d rows deleted, %d updated, %d inserted; %d files added, %d removed", m.Version, m.RowsDeleted, m.RowsUpdated,
		m.RowsInserted, m.FilesAdded, m.FilesRemoved), nil
}
