// Package ledger decides which view of a project is audited when, and what an outcome changes.
//
// Invariants:
//   - After an audit that took t, a project rests until t is the budget's share of the time since that audit began.
//   - Each range of a view begins where the last one that passed has ended, so the ranges cover all keys.
//   - A view that has not changed since all its keys passed is never due.
//
// Concurrency: it does no I/O and reads no clock, and a Ledger is never modified.
//
// Durability: a Ledger is stored as JSON, as docs/internals/format/project.md describes.
package ledger

import (
	"cmp"
	"time"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/viewaudit"
)

// Format is the Version of the ledgers that this package makes.
const Format = 1

const (
	// leastTook is the time that a shorter audit counts for, because it still costs processes and requests.
	leastTook = time.Second
	// aimedTime is how long the part of an audit should take that its range decides.
	aimedTime = 30 * time.Second
	// firstRetry is the first wait after which an unchanged view is audited again if it has not passed. Each further
	// wait is as long as all before it.
	firstRetry = time.Minute

	firstSize = viewaudit.Buckets / 16
	leastSize = viewaudit.Buckets / 256
)

// A View is what the leader knows of one without asking a store.
type View struct {
	Name, Job string
	Code      string // identifies its job and the job's plan
	Version   int64  // the newest that its job has reported to this leader, or -1
}

// A Report is the answer of the process of an audit.
type Report struct {
	Rows  viewaudit.Result
	State model.AuditCheck
	Build string        // of the view, as the checkpoint has it; empty if that was not read
	Took  time.Duration `json:"-"`
}

// A Ledger has the audits of one project.
type Ledger struct {
	Version int              `json:"version"`
	Ended   time.Time        `json:"ended"` // of the last audit, or when the leader found none
	Took    time.Duration    `json:"took_ns"`
	Views   map[string]Entry `json:"views"`
}

// An Entry is the last audit of a view, and what the next one needs to know.
type Entry struct {
	model.ViewAudit
	Code  string          `json:"code"`
	Seen  int64           `json:"seen"` // the newest version that was known when it began, or that it compared
	Build string          `json:"build,omitempty"`
	Next  viewaudit.Range `json:"next"`
	// Since is when the audits of the unchanged view began, and FailedAt when a difference was first found.
	Since    time.Time `json:"since"`
	FailedAt time.Time `json:"failed_at,omitzero"`
}

// Failed reports whether the view has an open difference.
func (e Entry) Failed() bool {
	return e.Rows.Outcome == model.AuditFailed || e.State.Outcome == model.AuditFailed
}

// Outdated reports whether a view has changed since the audit.
func (e Entry) Outdated(v View) bool { return e.Code != v.Code || v.Version > e.Seen }

// due reports whether another audit could say something new. The zero entry is due.
func (e Entry) due(v View, now time.Time) bool {
	settled := func(c model.AuditCheck) bool { return c.Outcome == model.AuditPassed || c.Unsupported }
	switch {
	case e.Rows.Unsupported && e.State.Unsupported:
		return e.Code != v.Code
	case e.Outdated(v), e.Rows.Outcome == model.AuditPassed && e.Covered < 1:
		return true
	case settled(e.Rows) && settled(e.State):
		return false
	}
	return now.Sub(e.At) >= max(e.At.Sub(e.Since), firstRetry)
}

// Rests reports whether an audit that began now would exceed a budget.
func (l *Ledger) Rests(budget float64, now time.Time) bool {
	return now.Sub(l.Ended).Seconds() < max(l.Took, leastTook).Seconds()*(1/budget-1)
}

// Next returns the view that is due and has waited longest, and its keys. random is a bucket, for a first audit.
func (l *Ledger) Next(views []View, now time.Time, random int) (chosen View, keys viewaudit.Range, found bool) {
	for _, v := range views {
		e := l.Views[v.Name]
		if e.due(v, now) && (!found || e.At.Before(l.Views[chosen.Name].At)) {
			chosen, found = v, true
		}
	}
	return chosen, cmp.Or(l.Views[chosen.Name].Next, viewaudit.Range{From: random, Size: firstSize}), found
}

// After returns the ledger with the report of an audit of v, and without the views that are gone.
func (l *Ledger) After(views []View, v View, r Report, began, ended time.Time) *Ledger {
	next := &Ledger{Version: Format, Ended: ended, Took: ended.Sub(began), Views: map[string]Entry{}}
	for _, other := range views {
		if e, ok := l.Views[other.Name]; ok {
			next.Views[other.Name] = e
		}
	}
	next.Views[v.Name] = l.Views[v.Name].after(v, r, ended)
	return next
}

func (was Entry) after(v View, r Report, now time.Time) Entry {
	e := Entry{
		ViewAudit: model.ViewAudit{At: now, Version: r.Rows.Version, Rows: r.Rows.AuditCheck, State: r.State},
		Code:      v.Code, Seen: max(v.Version, r.Rows.Version), Build: cmp.Or(r.Rows.Build, r.Build, was.Build),
		Next: r.Rows.Keys, Since: now,
	}
	if v.Version = e.Seen; !was.Outdated(v) {
		e.Since, e.Covered = was.Since, was.Covered
	}
	if e.Rows.Outcome != model.AuditNotChecked {
		e.Share = float64(r.Rows.Keys.Size) / viewaudit.Buckets
	}
	if e.Rows.Outcome == model.AuditPassed {
		e.Covered, e.Next.From = min(e.Covered+e.Share, 1), (e.Next.From+e.Next.Size)%viewaudit.Buckets
	}
	// Reading the inputs and the state takes as long for any range. Where that dominates, a range may take as long
	// again, or small ranges would only repeat the reading.
	if r.Rows.Scaled > 0 {
		aim := max(aimedTime, r.Took-r.Rows.Scaled)
		size := float64(e.Next.Size) * aim.Seconds() / r.Rows.Scaled.Seconds()
		e.Next.Size = int(min(max(size, leastSize), viewaudit.Buckets))
	}
	// Only a pass or a rebuild ends a difference.
	if e.Build == was.Build && e.Rows.Outcome == model.AuditNotChecked && was.Rows.Outcome == model.AuditFailed {
		e.Rows, e.Version, e.Share = was.Rows, was.Version, was.Share
	}
	if e.Build == was.Build && e.State.Outcome == model.AuditNotChecked && was.State.Outcome == model.AuditFailed {
		e.State = was.State
	}
	if e.Rows.Outcome == model.AuditFailed { // it was found among all keys
		e.Covered, e.Next.Size = 0, viewaudit.Buckets
	}
	if e.Failed() {
		e.FailedAt = cmp.Or(was.FailedAt, now)
	}
	return e
}
