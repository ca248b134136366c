package changes

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
)

// idleLimit is how long a Querier keeps an unused session. A step has no moment at which to close them.
const idleLimit = 10 * time.Second

// A BoundSession is a Session that can send parameters apart from their statement. A nil parameter is null.
type BoundSession interface {
	Session
	QueryWith(ctx context.Context, sql string, parameters [][]byte, fields func([]Column), row func(values [][]byte) error) error
}

// QueryFunc is the type of Querier.Query.
type QueryFunc = func(ctx context.Context, sql string, parameters [][]byte, rows func(*column.Batch) error) error

// A Querier runs the statements of a flow's query step. It is safe for concurrent use.
type Querier struct {
	Server   Server           // whose sessions are BoundSessions
	Invalid  error            // why the connection's settings are unusable, or nil
	ReadOnly string           // the statement that forbids writes in a session
	Unfit    func(error) bool // whether a value is at fault

	mu   sync.Mutex // guards idle
	idle []*idleSession
}

type idleSession struct {
	Session
	timer clock.Timer
}

type parameterError struct{ error }

// BadParameter tells the step that only this row fails.
func (parameterError) BadParameter() {}

// Query runs a statement and passes on its rows.
func (q *Querier) Query(ctx context.Context, sql string, parameters [][]byte, emit func(*column.Batch) error) error {
	s, err := q.acquire(ctx)
	if err != nil {
		return err
	}
	table, rows := &Table{Name: "query"}, Rows{Plain: true}
	flush := func() error {
		for _, batch := range rows.Take() {
			if err := emit(batch); err != nil {
				return err
			}
		}
		return nil
	}
	var values []Value
	err = s.(BoundSession).QueryWith(ctx, sql, parameters, func(columns []Column) { table.Columns = columns }, func(texts [][]byte) error {
		if values == nil {
			if err := distinctNames(table.Columns); err != nil {
				return err
			}
		}
		values = values[:0]
		for _, text := range texts {
			values = append(values, Value{Text: text})
		}
		if err := rows.Add(table, Insert, Moment{}, values); err != nil || !rows.Full() {
			return err
		}
		return flush()
	})
	if err != nil && !q.Unfit(err) {
		s.Close()
		return err
	}
	q.release(s)
	if err != nil {
		return parameterError{err}
	}
	return flush()
}

func distinctNames(columns []Column) error {
	seen := make(map[string]bool, len(columns))
	for _, c := range columns {
		if seen[c.Name] {
			return fmt.Errorf("the query has two columns named %s: rename one with AS", c.Name)
		}
		seen[c.Name] = true
	}
	return nil
}

func (q *Querier) acquire(ctx context.Context) (Session, error) {
	if q.Invalid != nil {
		return nil, q.Invalid
	}
	if s := q.take(nil); s != nil {
		return s, nil
	}
	s, err := q.Server.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := one(ctx, s, q.ReadOnly); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// take removes an idle session, or with nil the newest. It returns nil if that is not there.
func (q *Querier) take(wanted *idleSession) Session {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := len(q.idle) - 1
	if wanted != nil {
		i = slices.Index(q.idle, wanted)
	}
	if i < 0 {
		return nil
	}
	found := q.idle[i]
	found.timer.Stop()
	q.idle = slices.Delete(q.idle, i, i+1)
	return found.Session
}

func (q *Querier) release(s Session) {
	q.mu.Lock()
	defer q.mu.Unlock()
	idle := &idleSession{Session: s}
	idle.timer = clock.Wall().AfterFunc(idleLimit, func() {
		if q.take(idle) != nil {
			s.Close()
		}
	})
	q.idle = append(q.idle, idle)
}
