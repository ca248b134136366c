package autoscale

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
)

// This file measures the load of a job for the autoscaler. A meter sums the periodic reports of one subtask over a
// window, and measureJob combines all meters into the rates, the backlog and the busiest subtask of the job.
//
// Each report is weighted by the time since the subtask's previous one, so irregular reports do not bias the average.
// The arrival rate is not reported: it is the rows read plus the growth of the sources' lag.
//
// A window yields no measurement if a subtask has never reported or an external system was down, because it would then
// say nothing about the job's capacity.

// A meter sums the reports of one subtask over a window.
type meter struct {
	chain    *dataflow.Chain
	source   *dataflow.Connector // nil unless the chain starts with a source
	scalable bool                // an operator of the chain has the default parallelism

	last sample
	sums
}

// A sample is what a subtask has reported at one time.
type sample struct {
	at        time.Time // by the clock of its node
	rows, lag int64     // of a source: rows read in total, and rows waiting
	lagKnown  bool
	load      float64 // the share of its time in which it could not take more rows
	hotShare  float64 // the share of its rows that have its most frequent key
	splits    int
}

// sums are the totals of the current window.
type sums struct {
	seconds      float64
	loaded       float64   // seconds in which the subtask could not have taken more rows
	waited       float64   // those of them in which it waited for an external system
	occupied     []float64 // seconds, by operator of the chain
	rows, growth int64     // rows read, and rows by which the lag has grown
	minLag       int64     // the lowest lag: unlike a burst, a backlog lasts for the whole window
	blocked      bool      // an external system was down
}

func (m *meter) resetWindow() {
	m.sums = sums{minLag: m.last.lag, occupied: make([]float64, len(m.chain.Operators))}
}

// add takes the reports of the subtask's operators, in the order of its chain. The first call only sets the baseline.
func (m *meter) add(at time.Time, operators []control.OperatorReport) {
	head, was := &operators[0], m.last
	seconds := max(0, at.Sub(was.at).Seconds())
	if was.at.IsZero() {
		seconds = 0
	}
	var working, waiting float64
	for i, o := range operators {
		// The operators of a chain work one after the other, but wait for external systems at the same time.
		working, waiting = working+o.Working, max(waiting, o.Saturated)
		m.occupied[i] += seconds * (o.Working + o.Saturated)
		m.blocked = m.blocked || o.Outside != ""
	}
	now := sample{at: at, load: min(1, max(head.Busy, working)+waiting), hotShare: head.HotShare, splits: head.Splits}
	if m.source != nil {
		now.rows, now.lag, now.lagKnown = head.Out, model.LagInRecords(m.source, max(0, head.Lag)), head.Lag >= 0
	}
	m.last, m.minLag = now, min(m.minLag, now.lag)
	if seconds == 0 {
		return
	}
	m.seconds += seconds
	m.loaded += seconds * now.load
	m.waited += seconds * waiting
	m.rows += max(0, now.rows-was.rows)
	if was.lagKnown && now.lagKnown {
		m.growth += now.lag - was.lag
	}
}

// load returns the share of the window in which the subtask was occupied. An idle subtask may not have reported in the
// window, and its last report then counts.
func (m *meter) load() float64 {
	if m.seconds == 0 {
		return m.last.load
	}
	return m.loaded / m.seconds
}

// slowestOperator returns the operator that took most of the subtask's time.
func (m *meter) slowestOperator() dataflow.OperatorID {
	return m.chain.Operators[slices.Index(m.occupied, slices.Max(m.occupied))]
}

// A jobLoad describes a whole job in one window. Rates are rows per second, summed over all sources.
type jobLoad struct {
	readRate, arrivalRate float64
	lag                   float64
	lagKnown              bool
	behind                bool // it had a backlog throughout
	busiest               *meter
	furthestBehind        *meter
	partitions            map[*dataflow.Chain]int // of the chains that read Kafka
}

// measureJob combines the meters. It reports false if they say nothing about the load.
func measureJob(meters []*meter, window time.Duration) (r jobLoad, ok bool) {
	r = jobLoad{busiest: meters[0], furthestBehind: meters[0], partitions: map[*dataflow.Chain]int{}}
	var minLag float64
	for _, m := range meters {
		if m.last.at.IsZero() || m.blocked {
			return r, false
		}
		if m.seconds > 0 {
			r.readRate += float64(m.rows) / m.seconds
			r.arrivalRate += float64(max(0, m.rows+m.growth)) / m.seconds
		}
		minLag += float64(m.minLag)
		r.lag += float64(m.last.lag)
		r.lagKnown = r.lagKnown || m.last.lagKnown
		if m.load() > r.busiest.load() {
			r.busiest = m
		}
		if m.minLag > r.furthestBehind.minLag {
			r.furthestBehind = m
		}
		if m.source != nil && m.source.Kind == "kafka" { // the splits of other sources come and go
			r.partitions[m.chain] += m.last.splits
		}
	}
	// A backlog counts if it never fell below a tenth of what the job reads in a window. A small one counts only if the
	// job is busy.
	r.behind = minLag > r.readRate*window.Seconds()/10 && (minLag >= smallLag || r.busiest.load() >= halfLoad)
	return r, true
}
