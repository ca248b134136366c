// Package health decides from counts whether the data of a dataset looks wrong. docs/guides/watch.md is the manual.
//
// A Watch gets one Window of counts for each checkpoint, and applies three rules:
//
//	share.go      a share has jumped: of nulls, violations, fields, and late, rescued or dead records
//	partition.go  a partition is silent while others flow
//	volume.go     the rows of some hours are far from those of the same hours on other days
//
// Each rule that holds is a Signal, and Merge makes one finding of the signals that have one cause. The package does no
// I/O and reads no clock, so a year of data can be replayed through it.
//
// Invariant: what a rule sees while it holds never enters its baseline. A signal ends only when the data recovers or
// when it is accepted.
//
// Concurrency: a Watch is not safe for concurrent use. Durability: its owner stores it as JSON, which
// package node/findings describes.
//
// # Thresholds
//
//   - A share has jumped when several checkpoints have five times the usual odds, and 5 points more. That takes 3 to 10
//     in a steady stream, and more in a bursty one.
//   - A partition is silent when it is empty in at least 6 checkpoints, which earlier ones make less likely than one in
//     a million, and no normal silence was as long.
//   - The volume is odd when two or more hours, which have or lack 48 checkpoints, get a tenth of the weekday's median
//     or twice the most of any day.
package health

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// A Kind says what is checked.
type Kind string

// The kinds of checks.
const (
	FieldVanished   Kind = "field_vanished"
	PartitionSilent Kind = "partition_silent"
	Nulls           Kind = "nulls"
	DeadRecords     Kind = "dead_records"
	FieldAppeared   Kind = "field_appeared"
	RescuedRecords  Kind = "rescued_records"
	Expectation     Kind = "expectation_broken"
	Volume          Kind = "volume"
	LateRecords     Kind = "late_records"
)

// A Check is a kind with the name of its column, field, expectation or partition, if it has one.
type Check string

// Of returns the check of this kind for a name.
func (k Kind) Of(name string) Check { return Check(string(k) + "/" + name) }

// Split undoes Kind.Of.
func (c Check) Split() (Kind, string) {
	kind, name, _ := strings.Cut(string(c), "/")
	return Kind(kind), name
}

// A Count says that Bad of Total rows were null, late or the like.
type Count struct {
	Bad   int64 `json:"bad"`
	Total int64 `json:"total"`
}

// A Window has what a job has read from or written to a dataset between two checkpoints.
type Window struct {
	Rows       int64
	Shares     map[Check]Count
	Partitions map[string]int64 // the records of each; those without any may be missing
	Sampled    int64            // the records whose fields were looked at
	Fields     map[string]int64 // how many of those had each field
	// Behind says that the job did not read the records as they came, so they say nothing about volume or silence.
	Behind bool
}

// MaxFields is how many field names of a dataset are watched.
const MaxFields = 250

// A Watch has the baselines, the open signals and the history of one dataset. The zero value has seen nothing.
type Watch struct {
	Shares     map[Check]*share      `json:"shares,omitempty"`
	Partitions map[string]*partition `json:"partitions,omitempty"`
	Sampled    mean                  `json:"sampled,omitzero"` // the windows with samples, as the baseline of a new field
	Pace       pace                  `json:"pace,omitzero"`
	Volume     volume                `json:"volume"`
}

// Add takes the window that ended at a time.
func (w *Watch) Add(at time.Time, in Window) {
	if w.Shares == nil {
		w.Shares = map[Check]*share{}
	}
	w.Advance(at)
	w.Volume.add(in)
	spacing := w.Pace.add(at)
	for check, count := range in.Shares {
		kind, _ := check.Split()
		s := w.share(check)
		s.add(at, kind, count, count.Total, spacing*weightOf(count.Total))
		if kind == Nulls || kind == Expectation {
			s.record(hourOf(at), count.Bad)
		}
	}
	w.addFields(at, in, spacing*weightOf(in.Rows))
	w.addPartitions(at, in)
}

func (w *Watch) share(check Check) *share {
	if w.Shares[check] == nil {
		w.Shares[check] = new(share)
	}
	return w.Shares[check]
}

// addFields watches two shares of each field: the records that have it, and those that lack it.
func (w *Watch) addFields(at time.Time, in Window, weight float64) {
	if in.Sampled == 0 {
		return
	}
	names := w.names(FieldAppeared)
	for _, name := range slices.Sorted(maps.Keys(in.Fields)) {
		if w.Shares[FieldAppeared.Of(name)] == nil && in.Fields[name] > 0 && len(names) < MaxFields {
			w.Shares[FieldAppeared.Of(name)], names = &share{Base: w.Sampled}, append(names, name)
		}
	}
	for _, name := range names {
		present := in.Fields[name]
		appeared, vanished := w.share(FieldAppeared.Of(name)), w.share(FieldVanished.Of(name))
		// Neither may learn as normal what is a fault to the other, or the repair would be a signal.
		if !vanished.Open {
			appeared.add(at, FieldAppeared, Count{present, in.Sampled}, in.Rows, weight)
		}
		if !vanished.Open && appeared.Base.share() < jumpLeast {
			*vanished = share{}
		} else {
			vanished.add(at, FieldVanished, Count{in.Sampled - present, in.Sampled}, in.Rows, weight)
		}
	}
	w.Sampled = w.Sampled.then(trial(0, in.Rows, weight), baselineDecay)
}

// names returns the names that have a share of some kind, in order.
func (w *Watch) names(of Kind) (names []string) {
	for check := range w.Shares {
		kind, name := check.Split()
		if kind == of {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Keep forgets the columns or the expectations that a dataset no longer has.
func (w *Watch) Keep(kind Kind, has func(name string) bool) {
	for _, name := range w.names(kind) {
		if !has(name) {
			delete(w.Shares, kind.Of(name))
		}
	}
}

// A Signal is a check that fails.
type Signal struct {
	Check Check
	Since time.Time
	// Now and Usual are shares from 0 to 1, or for Volume the rows of an hour. For a silent partition, Now has the records
	// that the others have got since, and Usual its share of all records.
	Now, Usual float64
	FromStart  bool // an expectation has never held
	// Gap is the usual time between the windows of the dataset, and so how exact Since is.
	Gap time.Duration

	// The caller sets these.
	Job     string
	Dataset string
	Columns []string // those that it is about; for an expectation, those that it reads
}

// Signals returns the checks that fail, in order.
func (w *Watch) Signals() (all []Signal) {
	for check, s := range w.Shares {
		if s.Open {
			fromStart := s.Base.Weight == 0
			all = append(all, Signal{Check: check, Since: s.Since, Now: s.Run.share(), Usual: s.Base.share(), FromStart: fromStart})
		}
	}
	for name, p := range w.Partitions {
		if p.Open {
			all = append(all, Signal{Check: PartitionSilent.Of(name), Since: p.Since, Now: float64(p.Missed), Usual: p.Base.share()})
		}
	}
	if run := w.Volume.Run; run.Open {
		all = append(all, Signal{Check: Volume.Of(""), Since: timeOf(run.Since), Now: run.Rows, Usual: run.Usual})
	}
	for i := range all {
		all[i].Gap = time.Duration(math.Exp(w.Pace.Gaps.share()) * float64(time.Second))
	}
	slices.SortFunc(all, func(a, b Signal) int { return strings.Compare(string(a.Check), string(b.Check)) })
	return all
}

// Accept makes what a signal has seen the new normal.
func (w *Watch) Accept(check Check) {
	switch kind, name := check.Split(); {
	case kind == Volume:
		w.Volume.accept()
	case kind == PartitionSilent && w.Partitions[name] != nil:
		w.Partitions[name].Open, w.Partitions[name].Accepted = false, true
	case w.Shares[check] != nil:
		w.Shares[check].accept()
	}
	// Otherwise the return of a field whose absence is normal now would go unnoticed.
	kind, name := check.Split()
	if opposite := w.Shares[FieldAppeared.Of(name)]; kind == FieldVanished && opposite != nil {
		opposite.Base = w.Shares[check].Base
		opposite.Base.Bad = opposite.Base.Weight - opposite.Base.Bad
	}
}

// Learning reports which rules cannot be applied yet, because they lack a baseline.
func (w *Watch) Learning() (shares, volume bool) {
	shares = len(w.Shares) == 0
	for check, s := range w.Shares {
		kind, _ := check.Split()
		// A rare field has its own baseline late, and an expectation needs none.
		shares = shares || s.Base.Windows < BaselineWindows && kind != FieldVanished && kind != Expectation
	}
	return shares, !w.Volume.hasBaseline()
}

// Count returns how many columns, fields or expectations have a check of some kind.
func (w *Watch) Count(kind Kind) int { return len(w.names(kind)) }

// History returns the hours that are kept, and for each of them the rows, as the check of Volume, the nulls of the columns
// that have had any, and the violations of each expectation. A count is nil if nothing is known of its hour.
func (w *Watch) History() (hours []time.Time, counts map[Check][]*int64) {
	all, rows := w.Volume.Hours, Volume.Of("")
	counts = map[Check][]*int64{rows: make([]*int64, len(all))}
	for i, h := range all {
		if hours = append(hours, timeOf(h.At)); h.Rows > 0 || !h.Partial {
			counts[rows][i] = &h.Rows
		}
	}
	for check, s := range w.Shares {
		kind, _ := check.Split()
		if len(s.History) == 0 && kind != Expectation || len(all) == 0 {
			continue
		}
		counts[check] = make([]*int64, len(all))
		for i, n := range counts[rows] {
			if n != nil {
				counts[check][i] = new(int64)
			}
		}
		for _, point := range s.History {
			if i := point[0] - all[0].At; i >= 0 && i < int64(len(all)) {
				counts[check][i] = &point[1]
			}
		}
	}
	return hours, counts
}
