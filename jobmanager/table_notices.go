package jobmanager

import (
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/chain"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file connects the job manager with package chain, which notifies a job when another job has committed to a Delta
// table that it reads, and tracks the end-to-end lag of such chains of jobs. After each step of a job, a hook passes
// the job's table reports and backlogs to the shared board. It sends the board's notices to the task managers, and asks
// the job for an early checkpoint when it has read all announced commits.
//
// Notices are only hints: readers also poll, and lost notices are repeated. They are sent while the board's lock is
// held, so those of a table stay in order. Reports of an old attempt, or of a node that the job has left, are ignored.

// A chainBoard is the chain.Board that all drivers share. Its lock is taken before that of a statusView.
type chainBoard struct {
	sync.Mutex
	*chain.Board
}

// pending returns, by source, the time since which a job has had uncommitted input. It is nil unless the job is the one
// that has run last in its pipeline.
func (b *chainBoard) pending(name dataflow.Pipeline, id dataflow.JobID) map[dataflow.OperatorID]time.Time {
	b.Lock()
	defer b.Unlock()
	p := b.Pipeline(name)
	if p.Job == id {
		return p.Pending()
	}
	return nil
}

func (b *chainBoard) keep(names map[dataflow.Pipeline]bool) {
	b.Lock()
	defer b.Unlock()
	b.Keep(names)
}

// A chainHook keeps the board up to date with one job. It is confined to the goroutine of the job's driver.
type chainHook struct {
	d         *driver
	attempt   dataflow.Attempt // the one that the board has as running, or 0
	committed time.Time
	read      map[dataflow.OperatorID]int64 // records by source, as far as the board knows
}

// afterStep is called after the job has handled an event, or with nil when its driver exits.
func (e *chainHook) afterStep(ev job.Event, now time.Time) {
	d := e.d
	var attempt dataflow.Attempt
	if ev != nil && d.Runs() && !d.Over() {
		attempt = d.Attempt()
	}
	msg, _ := ev.(job.Message)
	_, reports := msg.Message.(control.Report)
	_, changes := msg.Message.(control.TablesChanged)
	committed := d.Coordinator().CommittedAsOf()
	// Most events change nothing here, and must not take the lock that all jobs share.
	if attempt == e.attempt && (attempt == 0 || !reports && !changes && !committed.After(e.committed)) {
		return
	}
	d.m.chains.Lock()
	defer d.m.chains.Unlock()
	p := d.m.chains.Pipeline(d.pipeline)
	if committed.After(e.committed) {
		e.committed = committed
		p.Committed(committed)
	}
	if attempt != e.attempt {
		if e.attempt != 0 {
			e.d.m.sendNotices(p.End(now))
		}
		e.attempt = attempt
		if attempt == 0 {
			return
		}
		p.Begin(d.id, d.Graph(), d.Interval())
	}
	if (reports || changes) && msg.Target().Attempt == attempt && e.runsOn(msg.Target().Node) {
		switch m := msg.Message.(type) {
		case control.TablesChanged:
			e.update(p, now, m.To, &m.Tables, false)
		case control.Report:
			e.d.m.sendNotices(p.RunsOn(e.runsOn))
			e.update(p, now, m.To, m.Tables, true)
			e.reportBacklogs(p, now)
		}
	}
}

func (e *chainHook) runsOn(node string) bool {
	return slices.ContainsFunc(e.d.Placed(), func(p job.Placement) bool { return p.Node == node })
}

func (e *chainHook) update(p *chain.Pipeline, now time.Time, from control.To, tables *control.Tables, all bool) {
	if tables == nil {
		return
	}
	notices, due := p.Update(now, from, *tables, all)
	e.d.m.sendNotices(notices)
	if due {
		e.d.inbox.Put(job.InputRead{})
	}
}

// Announce notifies the readers of a table of a commit that no job has made. table is its key, as in control.Tables.
func (m *Manager) Announce(table string, version int64) {
	m.chains.Lock()
	defer m.chains.Unlock()
	m.sendNotices(m.chains.Announce(table, version))
}

// WrittenVersion returns the version of its table that a sink has last reported to this leader, or -1.
func (m *Manager) WrittenVersion(name dataflow.Pipeline, sink dataflow.OperatorID) int64 {
	m.chains.Lock()
	defer m.chains.Unlock()
	return m.chains.Pipeline(name).Written(sink)
}

// sendNotices sends notices, unless this job manager is closing.
func (m *Manager) sendNotices(notices []control.Notice) {
	for _, n := range notices {
		if m.ctx.Err() == nil {
			m.sendToNode(n)
		}
	}
}

// reportBacklogs passes on what the job's conditionMonitor knows about the backlogs of its sources.
func (e *chainHook) reportBacklogs(p *chain.Pipeline, now time.Time) {
	v, g := e.d.status, e.d.Graph()
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range g.Operators {
		op := &g.Operators[i]
		h := v.monitor.operators[op.Name]
		if op.Kind != dataflow.KindSource || h == nil {
			continue
		}
		read, waiting := h.backlog.read-e.read[op.Name], h.backlog.lag
		e.read[op.Name] = h.backlog.read
		if op.Connector.Options["rows"] == "static" { // it also emits rows that only carry the time
			read = 0
		}
		if !h.lagKnown {
			waiting = -1
		}
		p.Observe(now, op.Name, read, waiting)
	}
}
