package jobmanager

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/stream/spi"
)

// This file detects a job's conditions: health problems that last, although the job does not fail. The job manager
// derives them from the counters in the task managers' reports, and shows them in the job's status.
//
//	RetractionsDropped  an operator has dropped updates or deletes of rows that are not in its state
//	Blocked             an external system does not answer, or commits fail
//	RecordsRejected     an operator rejects every record
//	Behind              a source has more left to read than it read in the last window
//
// Each condition has an onset, the time since which it has held without a break. Conditions that derive from counters
// are shown only after they have lasted for a while, so that a burst or a late report raises no false alarm. All of
// this is in the leader's memory, and a new leader starts over.

// ConditionKinds returns all kinds, causes before their likely effects.
func ConditionKinds() []ConditionKind {
	return []ConditionKind{RetractionsDropped, Blocked, RecordsRejected, Behind, SubmitterUnknown}
}

// markConditions sets InTrouble for the conditions that Info.Trouble already describes.
func markConditions(i *Info) {
	for n, c := range i.Conditions {
		sameOrigin := i.Hints.OfSources
		if c.Operator == "" {
			sameOrigin = i.Hints.OfCommits
		}
		i.Conditions[n].InTrouble = i.Hints.OfConditions || c.Kind == Blocked && sameOrigin
	}
}

func describeConditions(all []Condition) string {
	var texts []string
	for _, c := range all {
		texts = append(texts, c.Text)
	}
	return strings.Join(texts, "; ")
}

const (
	// confirmAfter gives all task managers time to report before a sum of counters is trusted.
	confirmAfter = 3 * time.Second

	// An operator rejects everything after rejectedStreak records in a row, or rejectedFirst if it has never accepted
	// one. One accepted record per rejectedSlack rejected ones does not end a streak, because a report may span its
	// beginning.
	rejectedStreak, rejectedFirst, rejectedSlack = 10, 3, 20

	// A source is behind if it had a backlog throughout a window, and has more left than it read in that window. The
	// short window is for a backlog of largeLag records or more.
	shortWindow, longWindow = 10 * time.Second, time.Minute
	largeLag                = 1000

	// ConditionsKnownAfter is how long after Info.Observed every condition of a job has been detected.
	ConditionsKnownAfter = longWindow + shortWindow
)

// A conditionMonitor derives the conditions of one job. It does no I/O, and the lock of its statusView guards it.
type conditionMonitor struct {
	began     time.Time
	operators map[dataflow.OperatorID]*operatorHistory
	commits   onset
}

// An onset is the time since which something has been true, or zero while it is false.
type onset struct{ time.Time }

func (o *onset) set(holds bool, now time.Time) {
	if !holds {
		o.Time = time.Time{}
	} else if o.IsZero() {
		o.Time = now
	}
}

func (o onset) lasted(d time.Duration, now time.Time) bool {
	return !o.IsZero() && now.Sub(o.Time) >= d
}

// An operatorHistory is what the reports of an operator's subtasks add up to, over all attempts.
type operatorHistory struct {
	gauges
	rejections rejections
	backlog    backlog
	committed  dataflow.Epoch // the newest committed epoch at the last report

	droppingRetractions, blocked, rejecting, behind onset
}

// gauges are the sums over the newest reports of an operator's subtasks.
type gauges struct {
	lag, unmatched, early int64  // unmatched and early count retractions
	buffered              int64  // the part of lag that is spi.BufferedRecords
	externalWait          string // the external system that it waits for
	aligning, lagKnown    bool   // aligning: paused by watermark alignment
	awaitsRound           bool
}

// recordCounts are the records that an operator has processed, and those that it has rejected.
type recordCounts struct{ processed, rejected int64 }

func recordCountsOf(r *control.OperatorReport) recordCounts {
	f := recordCounts{r.In, r.Counts[spi.RejectedRecords] + r.Counts["unparsed_records_total"]}
	_, calls := r.Counts["calls_started_total"]
	// An operator with asynchronous calls has processed a record only when its call has finished.
	if calls {
		f.processed = r.Counts["calls_finished_total"]
	}
	// A constraint may keep or drop the rows that violate it, and may count them only at the next checkpoint.
	_, isConstraint := r.Counts["expectation_violations_total"]
	if isConstraint {
		f.rejected = max(f.rejected, r.In-r.Out)
	}
	return f
}

// recordCountsBetween returns what each operator has done between the last two reports of a node.
func recordCountsBetween(r nodeReports) map[dataflow.OperatorID]recordCounts {
	type subtask struct {
		operator dataflow.OperatorID
		index    int
	}
	before := make(map[subtask]recordCounts, len(r.before.Operators))
	sums := make(map[dataflow.OperatorID]recordCounts, len(r.now.Operators))
	for _, o := range r.before.Operators {
		before[subtask{o.Operator, o.Subtask.Index}] = recordCountsOf(&o)
	}
	for _, o := range r.now.Operators {
		now, was, sum := recordCountsOf(&o), before[subtask{o.Operator, o.Subtask.Index}], sums[o.Operator]
		if now.processed < was.processed || now.rejected < was.rejected { // its region has restarted
			was = recordCounts{}
		}
		sum.processed += now.processed - was.processed
		sum.rejected += now.rejected - was.rejected
		sums[o.Operator] = sum
	}
	return sums
}

func addGauges(sums map[dataflow.OperatorID]gauges, r control.Report) {
	for _, o := range r.Operators {
		g := sums[o.Operator]
		g.awaitsRound = g.awaitsRound || r.AwaitsRound(&o)
		g.lag += max(o.Lag, 0)
		g.buffered += o.Tallies[spi.BufferedRecords]
		g.lagKnown = g.lagKnown || o.Lag >= 0
		g.unmatched += o.Counts[spi.UnmatchedRetractions]
		g.early += o.Counts[spi.EarlyRetractions]
		g.externalWait, g.aligning = cmp.Or(g.externalWait, o.Outside), g.aligning || o.Early
		sums[o.Operator] = g
	}
}

// updateConditions updates the conditions of a job after a node has reported.
func (v *statusView) updateConditions(g *dataflow.Graph, node string, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	m := &v.monitor
	if m.operators == nil {
		m.began, m.operators = now, map[dataflow.OperatorID]*operatorHistory{}
	}
	m.commits.set(v.commitTrouble, now)
	var committed dataflow.Epoch
	for _, s := range v.stats {
		if s.Status == "finished" {
			committed = max(committed, s.Epoch)
		}
	}
	flows, sums := recordCountsBetween(v.reports[node]), map[dataflow.OperatorID]gauges{}
	for _, node := range slices.Sorted(maps.Keys(v.reports)) {
		addGauges(sums, v.reports[node].now)
	}
	for i := range g.Operators {
		op := &g.Operators[i]
		f, reported := flows[op.Name]
		if !reported {
			continue
		}
		if m.operators[op.Name] == nil {
			m.operators[op.Name] = &operatorHistory{}
		}
		h := m.operators[op.Name]
		h.rejecting.set(h.rejections.add(op.Kind, f, committed > h.committed), now)
		h.committed = committed
		h.update(op, sums[op.Name], f, now)
	}
}

// noteSkippedCheckpoint takes Coordinator.IdleAsOf. A checkpoint that an idle job skips counts as a commit, or else the
// last rows of a sink would never count as accepted. v.mu is held.
func (v *statusView) noteSkippedCheckpoint(asOf, now time.Time) {
	if asOf.After(v.idleAsOf) {
		for _, h := range v.monitor.operators {
			h.rejecting.set(h.rejections.add(dataflow.KindSink, recordCounts{}, true), now)
		}
	}
	v.idleAsOf = asOf
}

func (h *operatorHistory) update(op *dataflow.Operator, g gauges, f recordCounts, now time.Time) {
	// An early retraction is one whose row has arrived after it. While their number grows, the rows of the other
	// unmatched retractions may still be on their way too.
	h.droppingRetractions.set(g.unmatched > g.early && g.early <= h.early, now)
	h.blocked.set(g.externalWait != "", now)
	h.gauges = g
	if op.Kind != dataflow.KindSource || op.Connector == nil {
		return
	}
	lag := model.LagInRecords(op.Connector, max(0, g.lag-g.buffered))
	if g.aligning || op.Connector.Kind == "gen" { // it waits on purpose, or generates its records on demand
		lag = 0
	}
	if g.awaitsRound { // it has caught up with what it may read
		h.backlog.nonEmpty, h.backlog.large = onset{}, onset{}
	}
	h.behind.set(h.backlog.add(lag, f.processed+f.rejected, now), now)
}

// conditions returns the job's present conditions, in the order of ConditionKinds. v.mu is held.
func (v *statusView) conditions(g *dataflow.Graph, running bool, now time.Time) (all []Condition) {
	if running && v.commitTrouble && !v.monitor.commits.IsZero() {
		all = append(all, Condition{Kind: Blocked, Since: v.monitor.commits.UTC(), Text: v.trouble})
	}
	for _, op := range g.Operators {
		h := v.monitor.operators[op.Name]
		if h == nil {
			continue
		}
		add := func(kind ConditionKind, since onset, after time.Duration, count int64, text string) {
			if since.lasted(after, now) {
				all = append(all, Condition{
					Kind: kind, Operator: op.Name, Since: since.UTC(), Text: string(op.Name) + text, Count: count,
				})
			}
		}
		add(RetractionsDropped, h.droppingRetractions, confirmAfter, h.unmatched-h.early,
			" has dropped updates or deletes of rows that are not in its state, as happens after a state TTL")
		add(RecordsRejected, h.rejecting, confirmAfter, h.rejections.streak, " rejects every record")
		if running {
			add(Blocked, h.blocked, 0, 0, ": "+h.externalWait)
			add(Behind, h.behind, 0, h.lag, " is far behind its input"+h.backlog.progress(now))
		}
	}
	return sortConditions(all)
}

func sortConditions(all []Condition) []Condition {
	kinds := ConditionKinds()
	slices.SortStableFunc(all, func(a, b Condition) int {
		return slices.Index(kinds, a.Kind) - slices.Index(kinds, b.Kind)
	})
	return all
}

// rejections counts the records that an operator has rejected since it last accepted one.
type rejections struct {
	streak     int64
	accepted   bool // it has accepted a record at some time
	rejectsAll bool // the last result of add

	// A sink may reject a row as late as its commit, so its rows count as accepted only two checkpoints later.
	unconfirmed   int64 // rows that are neither rejected nor accepted
	confirmedNext int64 // those of them that are accepted at the next commit
}

// add takes the counts since the last report, and whether a checkpoint was committed since. It reports whether the
// operator rejects everything.
func (r *rejections) add(kind dataflow.OpKind, f recordCounts, committed bool) bool {
	accepted := f.processed - f.rejected
	switch kind {
	case dataflow.KindSource: // it does not count a rejected record as processed
		accepted = f.processed
	case dataflow.KindSink:
		r.unconfirmed, r.confirmedNext, accepted = max(0, r.unconfirmed+accepted), max(0, r.confirmedNext-f.rejected), 0
		if committed {
			accepted = r.confirmedNext
			r.unconfirmed -= accepted
			r.confirmedNext = r.unconfirmed
		}
	case dataflow.KindOp:
	}
	r.streak += f.rejected
	if accepted*rejectedSlack > f.rejected {
		r.streak, r.accepted = 0, true
	}
	long := r.streak >= rejectedStreak || r.streak >= rejectedFirst && !r.accepted
	// The condition does not begin while a sink has many rows that may yet be accepted.
	r.rejectsAll = long && (r.rejectsAll || r.unconfirmed*rejectedSlack <= r.streak)
	return r.rejectsAll
}

// A backlog is the recent history of a source's lag.
type backlog struct {
	lag, read       int64
	peak            int64 // the largest lag
	height          int64 // the largest lag of the present backlog
	nonEmpty, large onset
	samples         []readSample // one per second, for the last longWindow
}

type readSample struct {
	at        time.Time
	read, lag int64
}

// add notes the lag and the records read since the last call, and reports whether the source is behind.
func (b *backlog) add(lag, read int64, now time.Time) bool {
	b.read += max(read, b.lag-lag) // a source may read more than it emits
	b.lag, b.peak = lag, max(b.peak, lag)
	b.nonEmpty.set(lag > 0, now)
	b.large.set(lag >= largeLag, now)
	b.samples = slices.DeleteFunc(b.samples, func(p readSample) bool { return now.Sub(p.at) > longWindow })
	n := len(b.samples)
	if n == 0 || now.Sub(b.samples[n-1].at) >= time.Second {
		b.samples = append(b.samples, readSample{now, b.read, lag})
	}
	behind := b.exceeds(b.large, shortWindow, now) || b.exceeds(b.nonEmpty, longWindow, now)
	if !behind { // an earlier backlog must not count as the progress of the next one
		b.height = b.top().lag
	}
	b.height = max(b.height, lag)
	return behind
}

// exceeds reports whether a backlog has lasted for a window, and is larger than what the source read in that window.
func (b *backlog) exceeds(since onset, window time.Duration, now time.Time) bool {
	first := slices.IndexFunc(b.samples, func(p readSample) bool { return now.Sub(p.at) <= window })
	return since.lasted(window, now) && b.lag > b.read-b.samples[first].read
}
