package table

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/clock"
)

// AcceptNames lets the first argument of cmd, a path or a URL, also be the name of a table in the lake. If there is no
// such table, it may be the job that writes one.
func AcceptNames(cmd *cobra.Command) {
	target.AddLakeFlags(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, t, name := cmd.Context(), target.Find(cmd, "."), args[0]
		isMissing := false
		runAt := func(at string) error {
			err := run(cmd, append([]string{at}, args[1:]...))
			if errors.Is(err, deltalake.ErrNotFound) { // which may also be about one file of the table
				_, cause := Open(ctx, at)
				isMissing = errors.Is(cause, deltalake.ErrNotFound)
			}
			return err
		}
		failure := withTable(cmd, t, name, inLake(cmd, t, name), runAt)
		if !isMissing {
			return failure
		}
		tables := t.TablesOfJob(ctx, name)
		for i, table := range tables {
			if !driver.IsName(table) { // on the command line, it would be a path
				tables[i] = catalog.Default + "." + table
			}
		}
		switch {
		case len(tables) == 0:
			return failure
		case len(tables) > 1:
			return fmt.Errorf("the job %s writes several tables: name one of %s", name, strings.Join(tables, ", "))
		case !isHarmless(cmd):
			return fmt.Errorf("nothing was changed, because %s is a job: name its table %s instead", name, tables[0])
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "using the table %s, which the job %s writes\n", tables[0], name)
		return withTable(cmd, t, tables[0], true, runAt)
	}
}

// withTable calls run with the location of a table, and adds what it has removed to the audit log.
func withTable(cmd *cobra.Command, t *target.Target, name string, isInLake bool, run func(at string) error) error {
	if !isInLake {
		err := run(catalog.Reach(t.KnownLake(), name))
		if root, table, ok := t.LakeAround(name); ok && err == nil {
			record(cmd, root, table)
		}
		return err
	}
	return t.WithLake(cmd.Context(), func(root string) error {
		at, err := locate(cmd, root, name)
		if err == nil {
			err = run(at)
		}
		if err == nil {
			record(cmd, root, name)
		}
		return err
	})
}

// isHarmless reports whether a command leaves the rows, the definition and the history of a table as they are. Other
// commands do not take a job: "orders" may be a slip for silver.orders, while that job writes bronze.orders.
func isHarmless(cmd *cobra.Command) bool {
	switch f := cmd.Flags(); cmd.Name() {
	case "delta", "optimize":
		return true
	case "fsck", "properties":
		return !f.Changed("repair") && !f.Changed("set") && !f.Changed("unset")
	}
	return cmd.GroupID == readGroup
}

// inLake reports whether an argument is relative to the lake. Without a flag that says so, only a name such as
// gold.carts is, and only if no folder here has that name.
func inLake(cmd *cobra.Command, t *target.Target, arg string) bool {
	if strings.Contains(arg, "://") || filepath.IsAbs(arg) || strings.HasPrefix(arg, ".") {
		return false
	}
	if f := cmd.Flags(); f.Changed("lake") || f.Changed("env") || f.Changed("job-manager") {
		return true
	}
	st, err := os.Stat(arg)
	return driver.IsName(arg) && (err != nil || !st.IsDir()) && t.HasLake()
}

// locate returns the folder or the URL of a table of the lake. The catalog knows those that are stored elsewhere.
func locate(cmd *cobra.Command, root, name string) (string, error) {
	ctx := cmd.Context()
	if database, table, ok := strings.Cut(name, "."); ok && driver.IsName(name) {
		names, err := catalog.Open(ctx, root, clock.Wall())
		if err != nil {
			return "", err
		}
		switch e, err := names.Table(ctx, database, table); {
		case errors.Is(err, catalog.ErrNotFound):
		case err != nil:
			return "", err
		case e.View != nil:
			return "", errors.New(name + " is a view, which has no files: query it with weir sql")
		default:
			return catalog.Reach(root, e.Location), nil
		}
	}
	return driver.Find(ctx, cloud.Open, name, root)
}
