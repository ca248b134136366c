package table

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func restoreCommand() *cobra.Command {
	var f flags
	cmd := change("restore TABLE --version N", "Restore a table to an earlier version", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		version := f.version // -1 when not given
		if f.timestamp != "" {
			at, err := parseMoment(f.timestamp)
			if err != nil {
				return nil, "", err
			}
			s, err := t.AtTime(ctx, at)
			if err != nil {
				return nil, "", err
			}
			version = s.Version()
		}
		if version < 0 {
			return nil, "", errors.New("--version or --timestamp says what to restore")
		}
		return measured(t.Restore(ctx, version))
	})
	f.addVersion(cmd)
	cmd.Long = `Makes a new commit that returns the table to the contents of an earlier version. The versions in
between stay in the history.`
	cmd.Example = `  weir table restore lake/orders --version 3
  weir table restore lake/orders --timestamp 2026-01-31T12:00:00Z`
	return cmd
}
