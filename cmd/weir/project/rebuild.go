package project

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/deploy"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/rebuild/drive"
)

func rebuildCommand(c *client.Conn) *cobra.Command {
	var dry, yes bool
	var loseHistory []string
	var since string
	cmd := &cobra.Command{
		Use: "rebuild DATASET | JOB ...", Short: "Recompute tables of a project and all that depend on them",
		Args: cobra.MinimumNArgs(1),
		Long: `Computes some tables again from the start of their inputs, with the code that the cluster runs, and then
their dependents. Each is computed beside the old table, and replaces its rows in one commit.

The command checks all steps before it changes anything. It refuses if an input no longer reaches back far
enough, or if an output is neither a Delta table nor a sink with a key. If it is interrupted, the same command
finishes the rebuild.

With --since, a table keeps its older rows, and only the records from that time on are read again. A flow or an
INSERT must append to the table from Kafka, without state, and a column must have the records' timestamps.`,
		Example: `  weir rebuild silver.orders --dry-run
  weir rebuild silver.orders --yes
  weir rebuild bronze.orders --since 2026-01-31T12:00:00Z`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, driver := cmd.Context(), deploy.RebuildDriver(c, loseHistory)
			from, err := parseSince(since)
			if err != nil {
				return err
			}
			target, err := driver.Find(ctx, args)
			if err != nil {
				return err
			}
			target.Since = from
			plan, err := driver.Plan(ctx, target)
			if err != nil {
				return err
			}
			var tables []string
			for _, s := range plan.Steps {
				tables = append(tables, s.Tables...)
			}
			warnOfUnneededConsent(cmd, loseHistory, tables)
			describe := func(w io.Writer) { fmt.Fprintln(w, strings.Join(plan.Description(), "\n")) }
			if dry {
				return c.Print(plan, describe)
			}
			describe(cmd.ErrOrStderr())
			if !yes && !plan.Resumed && !cli.Consents(cmd) {
				return errors.New("nothing was changed, because the plan replaces the rows of tables: read it, and give --yes to carry it out")
			}
			if err := driver.Begin(ctx, plan); err != nil {
				return err
			}
			if err := driver.Finish(ctx, plan); err != nil {
				return err
			}
			return c.Print(plan, func(w io.Writer) { printRebuilt(w, plan) })
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show and check the plan, and change nothing")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask before replacing the rows of the tables")
	cmd.Flags().StringVar(&since, "since", "",
		"replace only the rows from this time on, such as 2026-01-31T12:00:00Z, a day in UTC, or an age such as 2d")
	deploy.AddLoseHistory(cmd, &loseHistory)
	return cmd
}

// parseSince returns the time of --since, which is zero without that flag.
func parseSince(text string) (time.Time, error) {
	age, err := duration.Parse(text)
	if err == nil && age > 0 {
		return clock.Wall().Now().Add(-age), nil
	}
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly} {
		at, err := time.Parse(layout, text)
		if text == "" || err == nil && at.Unix() > 0 {
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("--since %s is not a time: write 2026-01-31T12:00:00Z, 2026-01-31 or 2d", text)
}

// warnOfUnneededConsent warns of the names in --lose-history that are not among the tables which may lose any.
func warnOfUnneededConsent(cmd *cobra.Command, named, tables []string) {
	for _, name := range named {
		if !slices.ContainsFunc(tables, func(table string) bool { return lineage.Table(table) == lineage.Table(name) }) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: --lose-history %s names no table that the plan rebuilds\n", name)
		}
	}
}

func printRebuilt(w io.Writer, p *drive.Plan) {
	var rebuilt, pending []string
	for _, s := range p.Steps {
		if s.Done {
			rebuilt = append(rebuilt, s.Tables...)
		} else {
			pending = append(pending, s.Tables...)
		}
	}
	if rebuilt != nil {
		fmt.Fprintf(w, "rebuilt %s\n", strings.Join(rebuilt, ", "))
	}
	if pending != nil {
		fmt.Fprintf(w, "not rebuilt until the next run: %s\n", strings.Join(pending, ", "))
	}
}
