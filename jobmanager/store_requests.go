package jobmanager

import (
	"context"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/cost"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
)

// This file counts each job's requests to object stores, and extrapolates their monthly cost for the job's status. Task
// managers report their requests, and the job manager counts its own through a context.
//
// The totals cover the time since this job manager became the leader. The cost is based only on the last 10 to 20
// minutes, so it follows the job's present behaviour.

const (
	// costWindow is how often the start of the cost measurement advances. It is one to two windows in the past.
	costWindow = 10 * time.Minute
	// costKnownAfter is the shortest time that is extrapolated to a month.
	costKnownAfter = time.Minute
)

// A requestMeter sums the object-store requests of one job, from this job manager and from all task managers.
type requestMeter struct {
	objstore.Counter

	mu           sync.Mutex
	older, newer requestSample
}

type requestSample struct {
	at            time.Time
	writes, reads int64
}

func (m *requestMeter) add(r control.Report, now time.Time) {
	m.Writes.Add(r.StoreWrites)
	m.Reads.Add(r.StoreReads)
	m.read(now)
}

// read returns the sums and their recent cost. The first call starts the measurement.
func (m *requestMeter) read(now time.Time) model.StoreRequests {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := requestSample{now, m.Writes.Load(), m.Reads.Load()}
	if m.older.at.IsZero() {
		m.older, m.newer = s, s
	} else if now.Sub(m.newer.at) >= costWindow {
		m.older, m.newer = m.newer, s
	}
	sums := model.StoreRequests{Writes: s.writes, Reads: s.reads}
	elapsed := now.Sub(m.older.at)
	if elapsed >= costKnownAfter && s.writes+s.reads > 0 {
		recent := cost.Requests{Writes: float64(s.writes - m.older.writes), Reads: float64(s.reads - m.older.reads)}
		sums.Dollars = new(recent.Monthly(elapsed))
	}
	return sums
}

// countRequests returns a context whose requests count for the job.
func (d *driver) countRequests(ctx context.Context) context.Context {
	return objstore.WithCounter(ctx, &d.status.requests.Counter)
}

// countRequests returns the manager's context, with its requests counting for the live job of a pipeline.
func (m *Manager) countRequests(name dataflow.Pipeline) context.Context {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.mu.drivers {
		if d.pipeline == name {
			return d.countRequests(m.ctx)
		}
	}
	return m.ctx
}
