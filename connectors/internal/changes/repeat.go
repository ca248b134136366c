package changes

import (
	"context"
	"errors"
	"time"

	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/internal/clock"
)

// repeat reads all rows again after each interval. The position is the start of the last complete run, so a restored
// job neither repeats that run nor starts the next one early.
func (r *Reader) repeat(ctx context.Context) error {
	for {
		if err := r.awaitRun(ctx); err != nil {
			return err
		}
		var began int64
		if err := r.again(ctx, func(ctx context.Context) error {
			began = r.Clock.Now().UnixMicro()
			return r.readAll(ctx)
		}); err != nil {
			return err
		}
		r.torn = false
		if err := r.ranAt(began); err != nil {
			return err
		}
	}
}

func (r *Reader) ranAt(micros int64) error {
	r.At.Ran = &micros
	return r.Put(Piece{Next: r.At})
}

// awaitRun waits until the next run is due. An interval begins with a run, and a cron schedule with a wait.
func (r *Reader) awaitRun(ctx context.Context) error {
	if r.At.Ran == nil {
		if r.Schedule == nil {
			return nil
		}
		if err := r.ranAt(r.Clock.Now().UnixMicro()); err != nil {
			return err
		}
	}
	r.Dry()
	last := time.UnixMicro(*r.At.Ran)
	due := last.Add(r.Repeat)
	if r.Schedule != nil {
		due = r.Schedule.Next(last)
	}
	for r.Clock.Now().Before(due) { // the clock may be set back meanwhile
		if err := clock.Sleep(ctx, r.Clock, due.Sub(r.Clock.Now())); err != nil {
			return err
		}
	}
	return nil
}

func readSchedule(options map[string]string) (*cron.Schedule, error) {
	schedule, err := cron.Read(options, "every", "repeat")
	if schedule != nil && options["query"] == "" && options["growing"] == "" {
		return nil, errors.New("cron schedules a query or the polls of an incremental column: set query or growing")
	}
	return schedule, err
}
