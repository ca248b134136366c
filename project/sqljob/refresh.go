package sqljob

import (
	"fmt"
	"regexp"
	"time"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/schedule"
)

// A Refresh is how a view with a SCHEDULE is kept up to date.
type Refresh struct {
	View      string
	Statement string // for weir sql; it creates the view if there is none
	DAG       schedule.DAG
}

var notInDAGName = regexp.MustCompile(`[^A-Za-z0-9_.-]`)

// Refreshes returns those of the views of a compiled file, for a pipeline of some name.
func (j *Job) Refreshes(pipeline string) (all []Refresh, err error) {
	for _, v := range j.Compiled.Views {
		s := v.Syntax.Schedule
		if s == nil {
			continue
		}
		text := func(s string) *syntax.Literal { return &syntax.Literal{Kind: syntax.String, Value: s} }
		statement := &syntax.RefreshView{View: syntax.NewName(v.Syntax.View.Parts()...), Job: text(pipeline), Definition: text(v.Script)}
		r := Refresh{View: v.Name, Statement: syntax.Print(statement, syntax.DuckDB)}
		const file = "refresh.sql"
		r.DAG = schedule.DAG{
			Name: "refresh." + notInDAGName.ReplaceAllString(v.Name, "_"), Description: fmt.Sprintf("Refreshes the view %s of %s.", v.Name, pipeline),
			Files: map[string]string{file: r.Statement},
			// The first run may come before the job has made the views that this one reads.
			Tasks: []schedule.Task{{Name: "refresh", Retries: 3, Process: &schedule.Process{Command: []string{"weir", "task", "sql", file}}}},
		}
		if err := python.Give(&r.DAG, r.DAG.Tasks[0].Process, v.Functions); err != nil {
			return nil, err
		}
		if r.DAG.Schedule, err = scheduleOf(s); err == nil {
			_, err = r.DAG.Schedule.Times()
		}
		if err != nil {
			at := (&syntax.Error{Pos: s.From}).In(j.SQL)
			return nil, fmt.Errorf("%s:%d:%d: %w", j.path, at.Line, at.Column, err)
		}
		all = append(all, r)
	}
	return all, nil
}

var scheduleUnits = map[string]time.Duration{"SECOND": time.Second, "MINUTE": time.Minute, "HOUR": time.Hour, "DAY": 24 * time.Hour, "WEEK": 7 * 24 * time.Hour}

func scheduleOf(s *syntax.Schedule) (out schedule.Schedule, err error) {
	if s.Zone != nil {
		out.Zone = s.Zone.Value
	}
	switch unit := scheduleUnits[s.Unit]; {
	case s.Cron != nil:
		out.When = s.Cron.Value
	case unit == 0 || s.Every > int64(366*24*time.Hour/unit):
		err = fmt.Errorf("EVERY takes seconds, minutes, hours, days or weeks, up to a year: for %d %sS, write CRON '0 0 1 * *' or the like", s.Every, s.Unit)
	default:
		out.When = "every " + (time.Duration(s.Every) * unit).String()
	}
	return out, err
}
