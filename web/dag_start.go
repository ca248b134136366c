package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

var (
	// confKey matches the keys that a run may add to an Airflow DAG's parameters. None can refer to a secret.
	confKey = regexp.MustCompile(`^[\pL\pN_.-]+$`)

	// validRunID leaves the length to its caller, because a counted repetition takes 10 MB to compile.
	validRunID = regexp.MustCompile(`^[\pL\pN_.~:+-]+$`)
	// reservedRunID matches the ids that the scheduler may give to later runs.
	reservedRunID = regexp.MustCompile(`^(scheduled|backfill|asset_triggered)__|^(manual|asset)-\d+$`)
)

func (a dagAPI) startRun(r *http.Request, q api.RunRequest) (api.RunRef, error) {
	ctx, dag := r.Context(), r.PathValue("dag")
	if err := checkRunRequest(&q); err != nil {
		return api.RunRef{}, api.Wrap(api.InvalidRequest, err)
	}
	var begin *book.Begin
	err := a.look(dag, func(s *book.State, d *book.DAG) (err error) {
		begin, err = manualRun(s.Definitions[d.Definition], q)
		return err
	})
	if err != nil {
		return api.RunRef{}, err
	}
	if ref, err := a.reuseRun(ctx, dag, q); ref.Run != "" || err != nil {
		return ref, err
	}
	if reservedRunID.MatchString(q.RunID) {
		return api.RunRef{}, api.Errorf(api.InvalidRequest, "the run id %s is reserved for the scheduler: choose another", q.RunID)
	}
	id, err := a.c.Scheduler.StartRun(ctx, begin)
	if errors.As(err, new(book.Refusal)) { // another request may have been faster
		if ref, err := a.reuseRun(ctx, dag, q); ref.Run != "" || err != nil {
			return ref, err
		}
	}
	return api.RunRef{Run: id}, err
}

// checkRunRequest refuses a request that no DAG could take, and normalizes its times and its conf.
func checkRunRequest(q *api.RunRequest) (err error) {
	for _, t := range []*time.Time{&q.LogicalDate, &q.RunAfter} {
		*t = t.UTC().Truncate(time.Microsecond)
		if !t.IsZero() && (t.Year() < 1000 || t.Year() > 9000) {
			return fmt.Errorf("the time %s is out of range: want a year from 1000 to 9000", t)
		}
	}
	switch dated := !q.LogicalDate.IsZero(); {
	case dated && q.NoLogicalDate, q.Day != "" && (dated || q.NoLogicalDate):
		return errors.New("give only one of a day, a logical date and no logical date")
	case q.RunID != "" && (!validRunID.MatchString(q.RunID) || utf8.RuneCountInString(q.RunID) > 250):
		return fmt.Errorf("run id %.300q: use up to 250 letters, digits and characters of _.~:+-", q.RunID)
	case q.Reset && q.RunID == "" && !dated:
		return errors.New("reset needs the run id or the logical date of the run")
	}
	if q.Conf, err = dagdef.PlainObject(q.Conf, schedule.MaxConf); err != nil {
		return fmt.Errorf("conf: %w", err)
	}
	return nil
}

// manualRun returns the command that starts the run of a request.
func manualRun(def *schedule.DAG, q api.RunRequest) (*book.Begin, error) {
	if def.SDK == nil && q.Conf != nil {
		var texts map[string]string
		if json.Unmarshal(q.Conf, &texts) != nil {
			return nil, api.Errorf(api.InvalidRequest, "the Airflow package does not run %s, so the values of conf must be strings", def.Name)
		}
		maps.Copy(texts, q.Parameters)
		q.Parameters, q.Conf = texts, nil
	}
	if err := checkRunParameters(def, q.Parameters); err != nil {
		return nil, err
	}
	start := q.LogicalDate
	if start.IsZero() {
		start = clock.Wall().Now()
	}
	b := &book.Begin{DAG: def.Name, Kind: book.Manual, Parameters: q.Parameters, Start: start.UnixMicro(), End: start.UnixMicro()}
	if q.Day != "" {
		if err := setDay(b, def, q); err != nil {
			return nil, err
		}
	}
	if q.Conf != nil || q.RunID != "" || q.NoLogicalDate || !q.LogicalDate.IsZero() || !q.RunAfter.IsZero() {
		b.Trigger = &book.Trigger{RunID: q.RunID, LogicalDate: q.LogicalDate, NoLogicalDate: q.NoLogicalDate, RunAfter: q.RunAfter, Conf: q.Conf}
	}
	return b, nil
}

// setDay gives a manual run the interval of its day. A day runs once, whether a user, the schedule or a backfill
// starts it, unless the request asks for a rerun.
func setDay(b *book.Begin, def *schedule.DAG, q api.RunRequest) error {
	times, err := def.Schedule.Times()
	if err != nil {
		return err
	}
	start, end, scheduled, err := times.OfDay(q.Day)
	if err != nil {
		return api.Wrap(api.InvalidRequest, err)
	}
	if (def.SDK != nil || q.RunID != "" || !q.RunAfter.IsZero()) && (start.Year() < 1000 || end.Year() > 9000) {
		return api.Errorf(api.InvalidRequest, "the day %s is out of range: want a year from 1000 to 9000", q.Day)
	}
	b.Start, b.End = start.UnixMicro(), end.UnixMicro()
	switch {
	case scheduled == dagdef.OneRun && !end.After(clock.Wall().Now()):
		b.OfSchedule, b.Rerun = true, q.Rerun
	case q.Rerun:
	case scheduled == dagdef.OneRun:
		return api.Errorf(api.Refused, "the schedule of %s runs the day %s at %s, when its interval has ended: "+
			"wait for that run, or start an additional one with --rerun", def.Name, q.Day, end.Format(time.RFC3339))
	case scheduled == dagdef.SeveralRuns:
		return api.Errorf(api.Refused, "the schedule of %s has several runs on %s: weir dag backfill %[1]s --from %[2]s "+
			"starts those that are missing, and --rerun starts an additional run for the whole day", def.Name, q.Day)
	}
	return nil
}

func checkRunParameters(def *schedule.DAG, parameters map[string]string) error {
	for name, text := range parameters {
		if strings.HasPrefix(text, "secret:") || strings.HasPrefix(text, "env:") {
			return fmt.Errorf("parameter %s: a run names no secrets: the DAG does", name)
		}
		switch _, declared := def.Parameters[name]; {
		case declared:
		case !def.Airflow && def.SDK == nil:
			return fmt.Errorf("%s has no parameter %q: give it a default, parameters: {%s: ...}", def.Name, name, name)
		case !confKey.MatchString(name):
			return api.Errorf(api.InvalidRequest, "parameter %.200q: use only letters, digits, _, - and dots in a key of dag_run.conf", name)
		}
	}
	return nil
}

// reuseRun looks for a run with the run id or the logical date of a request. It resets that run or reports a conflict,
// and returns nothing if there is none.
func (a dagAPI) reuseRun(ctx context.Context, dag string, q api.RunRequest) (_ api.RunRef, err error) {
	var same api.Instances
	if q.RunID != "" {
		same, err = runHistory(a).search(ctx, dag, api.InstanceQuery{RunIDs: []string{q.RunID}, Limit: 1})
	}
	if err == nil && len(same.Runs) == 0 && !q.LogicalDate.IsZero() {
		same, err = runHistory(a).search(ctx, dag, api.InstanceQuery{LogicalDates: []time.Time{q.LogicalDate}, Limit: 1})
	}
	if err != nil || len(same.Runs) == 0 {
		return api.RunRef{}, err
	}
	id := same.Runs[0].Run.ID
	if !q.Reset || q.RunID != "" && q.RunID != same.Runs[0].Run.AirflowID {
		return api.RunRef{}, api.Errorf(api.Conflict, "run %s of %s has this run id or logical date already: choose another, or repeat that run with weir dag clear", id, dag)
	}
	c := book.Clear{Reset: true}
	err = runHistory(a).findRun(ctx, dag, id, func(_ *book.State, run *book.Run, restore *book.Restore) error {
		c.Run, c.Restore = run.Key(), restore
		return nil
	})
	if err == nil {
		_, err = a.c.Scheduler.ClearRun(ctx, dag, c, false)
	}
	return api.RunRef{Run: id}, err
}
