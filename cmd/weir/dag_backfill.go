package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// newBackfill asks for the runs of past intervals. Without From, it changes the backfill in progress.
type newBackfill struct {
	From   string `json:"from"`
	To     string `json:"to"` // the last day
	AtOnce int    `json:"at_once,omitempty"`
	Paused bool   `json:"paused,omitempty"`
	Rerun  bool   `json:"rerun,omitempty"` // also those that have run
}

// backfillPlan answers a request for a new backfill.
type backfillPlan struct {
	Runs    int `json:"runs,omitempty"`    // that it starts
	Skipped int `json:"skipped,omitempty"` // intervals that have run, and do not run again
}

// mostBackfill is how many intervals a backfill may have.
const mostBackfill = 1_000_000

func (a dagAPI) backfill(r *http.Request) (any, error) {
	var q newBackfill
	if err := decode(r, &q); err != nil {
		return nil, err
	}
	name := r.PathValue("dag")
	var times schedule.Times
	var current *book.Backfill
	var ran book.Intervals
	known := map[string]bool{}
	err := a.look(name, func(s *book.State, d *book.DAG) (err error) {
		if d.Backfill != nil {
			fill := *d.Backfill
			current = &fill
		}
		for _, run := range s.Of(name) {
			known[run.ID] = true
		}
		ran = d.Ran
		times, err = s.Definitions[d.Definition].Schedule.Times()
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case q.AtOnce < 0:
		return nil, fmt.Errorf("a backfill cannot have %d runs at once: want 1 or more", q.AtOnce)
	case q.From == "" && (q.To != "" || q.Rerun || current == nil):
		return nil, fmt.Errorf("give the first day of the backfill of %s with --from", name)
	case q.From == "":
		current.Paused, current.AtOnce = q.Paused, cmp.Or(q.AtOnce, current.AtOnce)
		return a.do(book.Command{Backfill: &book.Fill{DAG: name, Fill: current}})
	case current != nil:
		return nil, fmt.Errorf("a backfill of %s is under way, at %s: wait for it, or end it with weir dag backfill %s --stop", name, book.RunOf(current.Next), name)
	}
	first, last, err := times.Backfill(q.From, cmp.Or(q.To, q.From), time.Now())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	var plan backfillPlan
	times = times.ForBackfill(first)
	for end := first; !end.IsZero() && !end.After(last); end = times.Next(end) {
		start, _ := times.Interval(end)
		if !q.Rerun && (ran.Covers(start.UnixMicro(), end.UnixMicro()) || known[book.RunOf(end.UnixMicro())]) {
			plan.Skipped++
		} else {
			plan.Runs++
		}
		if plan.Runs+plan.Skipped > mostBackfill {
			return nil, fmt.Errorf("a backfill can have %d intervals: split it into shorter ones", mostBackfill)
		}
	}
	if plan.Runs > 0 {
		fill := &book.Backfill{Next: first.UnixMicro(), To: last.UnixMicro() + 1, AtOnce: max(1, q.AtOnce), Paused: q.Paused, Rerun: q.Rerun}
		_, err = a.do(book.Command{Backfill: &book.Fill{DAG: name, Fill: fill}})
	}
	return plan, err
}

func (a dagAPI) noBackfill(r *http.Request) (any, error) {
	return a.do(book.Command{Backfill: &book.Fill{DAG: r.PathValue("dag")}})
}

func (c *client) dagBackfillCommand() *cobra.Command {
	var q newBackfill
	var stop bool
	cmd := &cobra.Command{
		Use: "backfill DAG --from DAY --to DAY", Short: "Create the missing runs of past intervals", Args: cobra.ExactArgs(1),
		Long: `Creates one run for each data interval between two days that has not run yet, oldest first. With
--rerun, the intervals that have run get a new run too, which replaces the old one. For an Airflow
file, the days are the values of ds.

Without --from and --to, the command changes the backfill in progress: --pause pauses it, --stop
ends it, and no flag resumes it. Runs that have already started continue.`,
		Example: `  weir dag backfill nightly --from 2026-01-01 --to 2026-01-31 --at-once 4
  weir dag backfill nightly --from 2026-01-10 --to 2026-01-12 --rerun
  weir dag backfill nightly --stop`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if stop && q.Rerun {
				return errors.New("--stop ends the backfill in progress: give --rerun in a command of its own")
			}
			if stop {
				return c.done(c.call(cmd.Context(), "DELETE", dagPath(args[0], "backfill"), nil, new(struct{})), "the backfill of %s is stopped", args[0])
			}
			if q.To = cmp.Or(q.To, q.From); !cmd.Flags().Changed("at-once") && q.From == "" {
				q.AtOnce = 0
			}
			var plan backfillPlan
			err := c.put(cmd.Context(), "PUT", dagPath(args[0], "backfill"), q, &plan)
			return c.done(err, "%s", plan.describe(args[0], q.Paused))
		},
	}
	f := cmd.Flags()
	f.StringVar(&q.From, "from", "", "first day to backfill")
	f.StringVar(&q.To, "to", "", "last day to backfill (default: the day of --from)")
	f.IntVar(&q.AtOnce, "at-once", 1, "maximum number of concurrent runs")
	f.BoolVar(&q.Rerun, "rerun", false, "also run the intervals that have already run, and replace their runs")
	f.BoolVar(&q.Paused, "pause", false, "pause the backfill, so that it starts no more runs")
	f.BoolVar(&stop, "stop", false, "end the backfill")
	return cmd
}

func (p backfillPlan) describe(dag string, paused bool) string {
	text := fmt.Sprintf("the backfill of %s is under way: weir dag runs %s", dag, dag)
	switch {
	case p.Runs == 0 && p.Skipped > 0:
		return fmt.Sprintf("every interval of these days of %s has already run, so no run starts: add --rerun to run them again", dag)
	case paused:
		text = fmt.Sprintf("the backfill of %s is paused: weir dag backfill %s resumes it", dag, dag)
	}
	if p.Skipped > 0 {
		text += fmt.Sprintf("\nit skips %d of %d intervals, which have already run: --rerun would include them", p.Skipped, p.Skipped+p.Runs)
	}
	return text
}
