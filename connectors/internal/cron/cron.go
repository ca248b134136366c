// Package cron has the options by which a source runs at the times of a cron expression.
//
// Concurrency: a Schedule is immutable. Durability: none; each source keeps its last run in its position.
package cron

import (
	"errors"
	"fmt"
	"time"
	_ "time/tzdata" // for time_zone on machines without zone files

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/calendar"
)

// The options of a schedule.
var (
	Option = spec.Option{Name: "cron", Doc: "A [cron schedule](README.md#cron-schedules) in place of an interval, such as `0 4 * * MON-FRI`."}
	Zone   = spec.Option{Name: "time_zone", Doc: "The time zone of `cron`, such as `Europe/Berlin`, in place of UTC."}
)

// A Schedule says when a source runs.
type Schedule struct{ calendar.Rule }

// Read returns the schedule in the stored options of a source, or nil. It excludes the options that intervals names.
func Read(options map[string]string, intervals ...string) (*Schedule, error) {
	if options[Option.Name] == "" {
		if options[Zone.Name] != "" {
			return nil, errors.New("time_zone belongs to cron: set that too")
		}
		return nil, nil
	}
	for _, name := range intervals {
		if options[name] != "" {
			return nil, fmt.Errorf("cron and %s exclude each other", name)
		}
	}
	zone, err := time.LoadLocation(options[Zone.Name])
	if err != nil || options[Zone.Name] == "Local" { // which may differ from node to node
		return nil, fmt.Errorf("time_zone is %q: want a name such as Europe/Berlin", options[Zone.Name])
	}
	rule, err := calendar.Parse(options[Option.Name], zone)
	if err != nil {
		return nil, fmt.Errorf("cron: %w", err)
	}
	return &Schedule{rule}, nil
}

// Due returns the time of the run after last. If several times have passed, that is the latest of them.
func (s *Schedule) Due(last, now time.Time) time.Time {
	if next := s.Next(last); !next.Before(now) {
		return next
	}
	return s.Prev(now.Add(1))
}
