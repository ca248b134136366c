package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
)

// The verbs of weir catalog that look into tables or change them say a statement of SQL's: so the same
// rights, errors and history count, whoever asks.

// A saying is such a verb.
type saying struct {
	output cli.Format
	own    []string // flags that are for the statement
}

// command makes a verb of one that returns its statement.
func (s *saying) command(cmd *cobra.Command, statement func(cmd *cobra.Command, args []string) (string, error)) *cobra.Command {
	cmd.Flags().VisitAll(func(f *pflag.Flag) { s.own = append(s.own, f.Name) })
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		text, err := statement(cmd, args)
		if err != nil {
			return err
		}
		var pass []string
		cmd.Flags().Visit(func(f *pflag.Flag) {
			if !slices.Contains(s.own, f.Name) {
				pass = append(pass, "--"+f.Name+"="+f.Value.String())
			}
		})
		return process.RunSQL(cmd, append(process.InDuckDB(pass), "--", text))
	}
	// What variables say weir sql reads by itself, so that no token stands among its arguments.
	target.AddLakeFlags(cmd)
	cli.AddFormat(cmd, &s.output)
	return cmd
}

// nameArgument is what the verbs take.
const nameArgument = "DATABASE | DATABASE.TABLE"

// named writes a name as a statement takes it. One without a point is a database's.
func named(name string) (text string, isTable bool) {
	parts := strings.Split(name, ".")
	for i, p := range parts {
		parts[i] = catalog.Quoted(p)
	}
	return strings.Join(parts, "."), len(parts) > 1
}

func quotedText(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// catalog opens that of the lake.
func (s *saying) catalog(cmd *cobra.Command) (c *catalog.Catalog, err error) {
	err = target.Find(cmd, ".").WithLake(cmd.Context(), func(root string) (err error) {
		c, err = catalog.Open(cmd.Context(), root, clock.Wall())
		return err
	})
	return c, err
}

// misspelt refuses the name of a new table whose database is not there and is called nearly like one that is.
func (s *saying) misspelt(cmd *cobra.Command, name string) error {
	database, _, _ := strings.Cut(name, ".")
	c, err := s.catalog(cmd)
	if err != nil {
		return err
	}
	all, err := c.Databases(cmd.Context())
	if err != nil || slices.ContainsFunc(all, func(d string) bool { return strings.EqualFold(d, database) }) {
		return err
	}
	if near := dataflow.Nearest(database, all); near != "" {
		return fmt.Errorf("there is no database %s: did you mean %s? weir catalog create %[1]s makes it", database, near)
	}
	return nil
}

// kindOf returns what has a name, as the statements that change it call that.
func (s *saying) kindOf(cmd *cobra.Command, name string) (string, error) {
	at := strings.LastIndexByte(name, '.')
	if at < 0 {
		return "DATABASE", nil
	}
	c, err := s.catalog(cmd)
	if err != nil {
		return "", err
	}
	if e, err := c.Table(cmd.Context(), name[:at], name[at+1:]); err == nil && e.View != nil {
		return "VIEW", nil
	}
	return "TABLE", nil // SQL says what is wrong with it
}

func createCommand() *cobra.Command {
	var s saying
	var by, properties []string
	var at, comment, query, view string
	var lenient, replace bool
	cmd := &cobra.Command{
		Use: "create " + nameArgument + " [COLUMNS]", Short: "Create a database, a table or a view", Args: cobra.RangeArgs(1, 2),
		Long: `Creates a database if the name has no dot, and otherwise a table or a view. A table is defined by
its columns, by a query (--as), or by the location of an existing Delta table.`,
		Example: `  weir catalog create silver
  weir catalog create silver.orders "id bigint, day date, price decimal(12,2)" --partitioned-by day
  weir catalog create silver.theirs --location s3://bucket/orders
  weir catalog create gold.days --view "select day, sum(price) as total from silver.orders group by day"`,
	}
	f := cmd.Flags()
	f.StringSliceVar(&by, "partitioned-by", nil, "partition columns of the table")
	f.StringVar(&at, "location", "", "folder or URL of an external table, which is outside the lake")
	f.StringVar(&comment, "comment", "", "description of the table")
	f.StringArrayVar(&properties, "property", nil, "table property as KEY=VALUE; may be repeated")
	f.StringVar(&query, "as", "", "query whose result fills the new table")
	f.StringVar(&view, "view", "", "create a view with this query")
	f.BoolVar(&lenient, "if-not-exists", false, "do nothing if the name already exists")
	f.BoolVar(&replace, "replace", false, "replace an existing table or view")
	return s.command(cmd, func(cmd *cobra.Command, args []string) (string, error) {
		name, isTable := named(args[0])
		text, what := "CREATE ", "DATABASE "
		if isTable {
			if err := s.misspelt(cmd, args[0]); err != nil {
				return "", err
			}
			what = "TABLE "
		} else if len(args) > 1 || cmd.Flags().Changed("as") || cmd.Flags().Changed("view") || at != "" {
			return "", fmt.Errorf("%s is the name of a database, which has neither columns nor a place: a table is called DATABASE.TABLE, and default.%[1]s lies in the lake itself", args[0])
		}
		if view != "" {
			what = "VIEW "
		}
		if replace {
			text += "OR REPLACE "
		}
		if text += what; lenient {
			text += "IF NOT EXISTS "
		}
		text += name
		if len(args) > 1 {
			text += " (" + args[1] + "\n)"
		}
		if len(by) > 0 {
			for i := range by {
				by[i] = catalog.Quoted(by[i])
			}
			text += " PARTITIONED BY (" + strings.Join(by, ", ") + ")"
		}
		if comment != "" {
			text += " COMMENT " + quotedText(comment)
		}
		if at != "" {
			text += " LOCATION " + quotedText(at)
		}
		if len(properties) > 0 {
			pairs := map[string]string{}
			if err := cli.ParsePairs("--property", properties, pairs); err != nil {
				return "", err
			}
			for i, key := range slices.Sorted(maps.Keys(pairs)) {
				text += map[bool]string{true: " TBLPROPERTIES (", false: ", "}[i == 0] + quotedText(key) + " = " + quotedText(pairs[key])
			}
			text += ")"
		}
		if query += view; query != "" {
			text += " AS " + query
		}
		return text, nil
	})
}

func showCommand() *cobra.Command {
	var s saying
	cmd := &cobra.Command{
		Use: "show [" + nameArgument + "]", Short: "List databases or tables, or print a table's CREATE statement", Args: cobra.MaximumNArgs(1),
		Long: `Without an argument, lists the databases. With a database, lists its tables. With a table, prints
the statement that creates it.`,
		Example: `  weir catalog show
  weir catalog show silver
  weir catalog show silver.orders`,
	}
	return s.command(cmd, func(_ *cobra.Command, args []string) (string, error) {
		if len(args) == 0 {
			return "SHOW DATABASES", nil
		}
		name, isTable := named(args[0])
		if isTable {
			return "SHOW CREATE TABLE " + name, nil
		}
		return "SHOW TABLES IN " + name, nil
	})
}

func describeCommand() *cobra.Command {
	var s saying
	cmd := &cobra.Command{
		Use: "describe " + nameArgument, Short: "Describe a table or a database", Args: cobra.ExactArgs(1),
		Long: `Shows the columns and the location of a table, or the owner and the privileges of a database.`,
		Example: `  weir catalog describe silver.orders
  weir catalog describe silver`,
	}
	return s.command(cmd, func(_ *cobra.Command, args []string) (string, error) {
		name, isTable := named(args[0])
		if isTable {
			return "DESCRIBE TABLE EXTENDED " + name, nil
		}
		return "DESCRIBE DATABASE " + name, nil
	})
}

func alterCommand() *cobra.Command {
	var s saying
	cmd := &cobra.Command{
		Use: "alter " + nameArgument + " CHANGE", Short: "Change a table, a view or the owner of a database", Args: cobra.MinimumNArgs(2),
		Long: `Applies CHANGE, which is what follows the name in ALTER TABLE, ALTER VIEW or ALTER DATABASE in SQL.`,
		Example: `  weir catalog alter silver.orders "add columns (shelf int comment 'from the left')"
  weir catalog alter silver.orders rename to silver.old_orders
  weir catalog alter silver.orders "set tblproperties ('delta.columnMapping.mode' = 'name')"
  weir catalog alter silver owner to anna`,
	}
	return s.command(cmd, func(cmd *cobra.Command, args []string) (string, error) {
		name, _ := named(args[0])
		what, err := s.kindOf(cmd, args[0])
		return "ALTER " + what + " " + name + " " + strings.Join(args[1:], " "), err
	})
}

func dropCommand() *cobra.Command {
	var s saying
	var lenient, all bool
	cmd := &cobra.Command{
		Use: "drop " + nameArgument, Short: "Drop a table, a view or a database", Args: cobra.ExactArgs(1),
		Long: `Removes a name from the catalog. The files of a table in the lake move to the lake's _trash folder.
The files of an external table stay where they are.`,
		Example: `  weir catalog drop silver.orders
  weir catalog drop silver --cascade`,
	}
	cmd.Flags().BoolVar(&lenient, "if-exists", false, "do nothing if the name does not exist")
	cmd.Flags().BoolVar(&all, "cascade", false, "also drop the tables and views of the database")
	return s.command(cmd, func(cmd *cobra.Command, args []string) (string, error) {
		name, isTable := named(args[0])
		if all && isTable {
			return "", fmt.Errorf("--cascade is for databases, and %s is in one: leave it out", args[0])
		}
		what, err := s.kindOf(cmd, args[0])
		if lenient {
			what += " IF EXISTS"
		}
		if all {
			name += " CASCADE"
		}
		return "DROP " + what + " " + name, err
	})
}

func historyCommand() *cobra.Command {
	var s saying
	most := cli.Count(20)
	cmd := &cobra.Command{
		Use: "history DATABASE.TABLE", Short: "List the versions of a table", Args: cobra.ExactArgs(1),
		Long:    `Lists the newest versions of a table, with the operation that created each one.`,
		Example: `  weir catalog history silver.orders`,
	}
	cmd.Flags().Var(&most, "limit", "maximum number of versions to show")
	return s.command(cmd, func(_ *cobra.Command, args []string) (string, error) {
		name, isTable := named(args[0])
		if !isTable {
			name = "default." + name
		}
		return fmt.Sprintf("DESCRIBE HISTORY %s LIMIT %d", name, int64(most)), nil
	})
}
