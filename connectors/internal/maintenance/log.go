package maintenance

import (
	"context"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// A Log writes the Delta checkpoints of a table that was opened with DeferUpkeep, and deletes its expired log files.
type Log struct {
	s          *Scheduler
	table      *deltalake.Table
	oldest     func() int64
	checkpoint *Task
	cleaning   *Task
}

// AddLog adds the tasks of a log. oldest, which may be nil, returns a version that must stay readable, in addition to
// those that readers need.
func (s *Scheduler) AddLog(name string, table *deltalake.Table, oldest func() int64) *Log {
	l := &Log{s: s, table: table, oldest: oldest}
	l.checkpoint = s.Add(Work{Name: "Delta checkpoint", Table: name, Run: l.writeCheckpoint, FinishOnClose: true})
	l.cleaning = s.Add(Work{Name: "log cleaning", Table: name, Run: l.clean, Spacing: time.Hour, FinishOnClose: true})
	return l
}

// Committed schedules what a commit has made due.
func (l *Log) Committed() {
	if l.table.UpkeepDue() {
		l.checkpoint.Schedule(0)
	}
}

func (l *Log) writeCheckpoint(ctx context.Context) (time.Duration, error) {
	err := l.table.Upkeep(ctx)
	if err == nil {
		l.cleaning.Schedule(0)
	}
	return Done, err
}

func (l *Log) clean(ctx context.Context) (time.Duration, error) {
	now, blocked := l.s.clock.Now(), false
	more, err := l.table.ExpireLog(ctx, func(ctx context.Context, version int64) (int64, error) {
		if err := l.s.CheckOwner(); err != nil {
			return 0, err
		}
		if l.oldest != nil {
			version = min(version, l.oldest())
		}
		unread, err := FirstUnread(ctx, l.table.Store(), version+1, now)
		blocked = unread <= version
		return unread - 1, err
	})
	s := l.table.Latest()
	switch left := s.Timestamp().Add(s.LogRetention()).Sub(now); {
	case more:
		return 0, err
	case left >= 0: // a table that stays idle is cleaned once more, when all its commits have expired
		return left + time.Hour, err
	case blocked:
		return 24 * time.Hour, err
	}
	return Done, err
}
