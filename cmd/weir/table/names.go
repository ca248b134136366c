package table

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/clock"
)

// AcceptNames lets the first argument of cmd, a path or a URL, also be the name of a table in the lake.
func AcceptNames(cmd *cobra.Command) {
	target.AddLakeFlags(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		t := target.Find(cmd, ".")
		if !inLake(cmd, t, args[0]) {
			err := run(cmd, append([]string{catalog.Reach(t.KnownLake(), args[0])}, args[1:]...))
			if root, table, ok := t.LakeAround(args[0]); ok && err == nil {
				record(cmd, root, table)
			}
			return err
		}
		return t.WithLake(cmd.Context(), func(root string) error {
			at, err := locate(cmd, root, args[0])
			if err == nil {
				err = run(cmd, append([]string{at}, args[1:]...))
			}
			if err == nil {
				record(cmd, root, args[0])
			}
			return err
		})
	}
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
