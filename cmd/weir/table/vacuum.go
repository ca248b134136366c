package table

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func vacuumCommand() *cobra.Command {
	var f flags
	var o deltalake.VacuumOptions
	var hours float64
	cmd := change("vacuum TABLE", "Delete data files that are no longer needed", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		if hours >= 0 {
			o.Retention, o.None = time.Duration(hours*float64(time.Hour)), hours == 0
		}
		r, err := t.Vacuum(ctx, o)
		if err != nil {
			return nil, "", err
		}
		verb := "deleted"
		if o.DryRun {
			verb = "would be deleted"
		}
		text := fmt.Sprintf("%d files of %d bytes %s", len(r.Files), r.Bytes, verb)
		if o.DryRun {
			text = strings.Join(append(r.Files, text), "\n")
		}
		return map[string]any{"files": append([]string{}, r.Files...), "bytes": r.Bytes, "dryRun": o.DryRun}, text, nil
	})
	cmd.Flags().Float64Var(&hours, "retention-hours", -1, "keep files that were removed within this many hours; -1 uses the table's retention period")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "list the files that would be deleted, and delete nothing")
	cmd.Flags().BoolVar(&o.Lite, "lite", false, "delete only files that the log records as removed")
	cmd.Flags().BoolVar(&o.Force, "force", false, "allow a retention period shorter than the table's")
	cmd.Long = `Deletes the files that no version within the retention period refers to. Versions that need those
files can no longer be read.`
	cmd.Example = `  weir table vacuum lake/orders --dry-run
  weir table vacuum lake/orders --retention-hours 720`
	return cmd
}
