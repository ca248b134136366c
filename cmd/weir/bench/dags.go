package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// dagFigures are what the benchmark of schedules prints.
type dagFigures struct {
	DAGs    int     `json:"dags"`
	Waiting int     `json:"waiting_runs"`
	Runs    int     `json:"runs"`
	Seconds float64 `json:"seconds"`             // for all runs of five tasks
	Half    float64 `json:"next_task_ms_median"` // from a task's end to the start of the next
	Most    float64 `json:"next_task_ms_p99"`
	Idle    float64 `json:"idle_cpu_percent"`
}

func dagsCommand() *cobra.Command {
	var f dagFigures
	var format cli.Format
	cmd := &cobra.Command{
		Use: "dags", Short: "Measure the scheduler's latency with many DAGs and waiting runs", Args: cobra.NoArgs,
		Long: `Fills a cluster with DAGs that are due once a year and with waiting runs. It then runs DAGs of five
empty tasks, and prints the delay between the end of one task and the start of the next.`,
		Example: `  weir bench dags --dags 1000 --waiting 100`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := benchDAGs(cmd.Context(), &f); err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), f, func(w io.Writer) {
				fmt.Fprintf(w, "beside %d DAGs and %d runs that wait:\n  %d runs of five tasks in %.2f s\n  the next task begins %.1f ms after the one before, 99 of 100 within %.1f ms\n  idle: %.1f %% of a core\n",
					f.DAGs, f.Waiting, f.Runs, f.Seconds, f.Half, f.Most, f.Idle)
			})
		},
	}
	cmd.Flags().IntVar(&f.DAGs, "dags", 10_000, "number of DAGs in the cluster")
	cmd.Flags().IntVar(&f.Waiting, "waiting", 1000, "number of runs that wait during the measurement")
	cmd.Flags().IntVar(&f.Runs, "runs", 20, "number of runs to measure")
	cli.AddFormat(cmd, &format)
	return cmd
}

func benchDAGs(ctx context.Context, f *dagFigures) (err error) {
	dir, err := os.MkdirTemp("", "weir-dags-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	c, err := node.Start(ctx, node.Options{Dir: dir})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var all []book.Command
	flush := func() error {
		_, err := c.Schedules().DoAll(all)
		all = all[:0]
		return err
	}
	yearly := time.Now().AddDate(1, 0, 0).UnixMicro()
	for i := range f.DAGs {
		d := schedule.DAG{Name: fmt.Sprint("idle-", i), Schedule: schedule.Schedule{When: "@yearly"}, Tasks: []schedule.Task{{Name: "a", Process: &schedule.Process{Command: []string{"true"}}}}}
		if all = append(all, book.Command{Submit: &book.Submit{DAG: d, Next: yearly}}); len(all) == 1000 {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	wait := schedule.DAG{Name: "wait", MaxActive: f.Waiting, Tasks: []schedule.Task{{Name: "a", Wait: &schedule.Wait{For: 24 * time.Hour}}}}
	five := schedule.DAG{Name: "five", MaxActive: f.Runs}
	for i := range 5 {
		t := schedule.Task{Name: fmt.Sprint("t", i), Process: &schedule.Process{Command: []string{"true"}}}
		if i > 0 {
			t.After = []string{fmt.Sprint("t", i-1)}
		}
		five.Tasks = append(five.Tasks, t)
	}
	all = append(all, book.Command{Submit: &book.Submit{DAG: wait}}, book.Command{Submit: &book.Submit{DAG: five}})
	for range f.Waiting {
		all = append(all, book.Command{Begin: &book.Begin{DAG: "wait", Kind: book.Manual}})
	}
	if err := flush(); err != nil {
		return err
	}
	began := time.Now()
	for range f.Runs {
		all = append(all, book.Command{Begin: &book.Begin{DAG: "five", Kind: book.Manual}})
	}
	if err := flush(); err != nil {
		return err
	}
	for over := 0; over < f.Runs; {
		if err := clock.Sleep(ctx, clock.Wall(), 5*time.Millisecond); err != nil {
			return err
		}
		over = 0
		c.Book().Look(func(s *book.State) {
			for _, r := range s.Of("five") {
				if r.Phase.Over() {
					over++
				}
			}
		})
	}
	f.Seconds = time.Since(began).Seconds()
	var gaps []float64
	c.Book().Look(func(s *book.State) {
		for _, r := range s.Of("five") {
			for i := 1; i < 5; i++ {
				before, next := r.Tasks[fmt.Sprint("t", i-1)].Tries, r.Tasks[fmt.Sprint("t", i)].Tries
				gaps = append(gaps, float64(next[0].Began-before[0].Ended)/1000)
			}
		}
	})
	slices.SortFunc(gaps, cmp.Compare)
	f.Half, f.Most = gaps[len(gaps)/2], gaps[len(gaps)*99/100]
	perSecond, err := bench.CPU(func() error { return clock.Sleep(ctx, clock.Wall(), 10*time.Second) })
	f.Idle = perSecond / 10
	return err
}
