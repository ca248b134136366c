package health

import (
	"math"
	"slices"
	"time"
)

// This file has the rule that a share has jumped. Rows are not independent trials, because one order or one faulty
// device makes hundreds that are alike. So the trial is the window: it is high if its share is far above the baseline.
//
// A CUSUM test adds up the log-likelihood ratio of "most windows are high" against "they are high as often as before".
// A run begins with a high window, and ends when that evidence is back at zero. Only then does it join the baseline.

const (
	// BaselineWindows is how many windows a baseline needs.
	BaselineWindows = 10
	// These are the weights that a window keeps with each later one.
	baselineDecay, recentDecay = 0.9995, 0.7

	// A window is high above jumpOdds times the odds of the baseline, and at least jumpLeast above it.
	jumpOdds, jumpLeast = 5, 0.05
	// A window with fewRows is half a trial, and one that follows closely on another at least leastSpacing of one.
	fewRows, leastSpacing = 1.5, 0.25
	// High windows are taken to be at least leastOften of all, and as if the baseline had assumedHigh more of them.
	leastOften, assumedHigh = 0.005, 3
	// After a jump, a window that is not high is taken to be missed times as likely as before.
	missed = 0.1
	// A run with leastEvidence is a signal, until less than recovered of the recent windows are high.
	leastEvidence, optionalEvidence, recovered = 12, 14, 0.1

	// Without a baseline, an expectation is broken once manyRows and manyShare of all rows have violated it.
	manyRows, manyShare = 20, 0.1
)

// weightOf returns how much of a trial a window is. One with a few rows is often high by chance.
func weightOf(rows int64) float64 {
	n := float64(rows)
	return n * n / (n*n + fewRows*fewRows)
}

// A pace knows how far apart the windows of a dataset usually are.
type pace struct {
	Last time.Time `json:"last"`
	Gaps mean      `json:"gaps"` // of the logarithms of the seconds, so that nights hardly count
}

// add returns how much of a trial a window is, given its time. Windows that follow each other much faster than usual
// tend to have one origin, such as a clerk who enters a pile of corrections.
func (p *pace) add(at time.Time) float64 {
	gap, first := max(at.Sub(p.Last).Seconds(), 1), p.Last.IsZero()
	if p.Last = at; first {
		return 1
	}
	p.Gaps = p.Gaps.then(mean{Bad: math.Log(gap), Weight: 1, Windows: 1}, baselineDecay)
	return min(1, max(leastSpacing, gap/math.Exp(p.Gaps.share())))
}

// A mean sums the weights of some windows. Bad has each weight times the share of its window.
type mean struct {
	Bad     float64 `json:"bad,omitempty"`
	Weight  float64 `json:"weight"`
	Windows int     `json:"windows"`
	// By the size of the windows: the weight of the high ones, and that of all.
	High [sizes]float64 `json:"high,omitzero"`
	Of   [sizes]float64 `json:"of,omitzero"`
}

// Small windows are high more often than large ones, so each is compared with those of its own size.
const sizes, smallRows, mediumRows = 3, 4, 16

func sizeOf(rows int64) int {
	switch {
	case rows < smallRows:
		return 0
	case rows < mediumRows:
		return 1
	}
	return 2
}

// trial returns the mean of one window that is not high.
func trial(share float64, rows int64, weight float64) mean {
	m := mean{Bad: weight * share, Weight: weight, Windows: 1}
	m.Of[sizeOf(rows)] = weight
	return m
}

func (m mean) share() float64 { return m.Bad / max(m.Weight, math.SmallestNonzeroFloat64) }

// then returns the mean with later windows, each of which makes the earlier ones weigh less.
func (m mean) then(later mean, decay float64) mean {
	kept := math.Pow(decay, float64(later.Windows))
	m.Bad, m.Weight, m.Windows = m.Bad*kept+later.Bad, m.Weight*kept+later.Weight, m.Windows+later.Windows
	for i := range sizes {
		m.High[i], m.Of[i] = m.High[i]*kept+later.High[i], m.Of[i]*kept+later.Of[i]
	}
	return m
}

// A share watches one check.
type share struct {
	Base     mean      `json:"base"`
	Run      mean      `json:"run,omitzero"` // the windows since Since, which are not part of Base
	Recent   mean      `json:"recent,omitzero"`
	Since    time.Time `json:"since,omitzero"`
	Evidence float64   `json:"evidence,omitempty"`
	Open     bool      `json:"open,omitempty"`

	First Count `json:"first,omitzero"` // of an expectation without a baseline
	Owed  int64 `json:"owed,omitempty"` // bad rows that were counted in a window without rows

	History [][2]int64 `json:"history,omitempty"` // an hour and its bad rows
}

func (s *share) add(at time.Time, kind Kind, c Count, rows int64, weight float64) {
	// An operator may hold a row back, and judge it only at the next checkpoint.
	if c.Total <= 0 {
		s.Owed += c.Bad
		return
	}
	c.Bad, s.Owed = min(c.Bad+s.Owed, c.Total), 0
	now, usual := float64(c.Bad)/float64(c.Total), s.Base.share()
	window, size := trial(now, rows, weight), sizeOf(rows)
	if kind == Expectation && s.First.Total >= 0 && s.addFirst(at, c, window) {
		return
	}
	if s.Base.Windows < BaselineWindows {
		s.Base = s.Base.then(window, 1)
		return
	}
	high := now > max(usual+jumpLeast, jumpOdds*usual/(1+(jumpOdds-1)*usual))
	// Only a rare field can appear, and only one that most records have can vanish.
	high = high && (kind != FieldAppeared || usual < jumpLeast) && (kind != FieldVanished || usual < 0.5)
	if high {
		window.High[size] = weight
	}
	if s.Run.Windows == 0 {
		s.Since = at
	}
	s.Run, s.Recent = s.Run.then(window, 1), s.Recent.then(window, recentDecay)
	// A short baseline may have missed the bursts, so some high windows are assumed. They fade as it grows.
	often := max(leastOften, (s.Base.High[size]+assumedHigh)/(s.Base.Of[size]+assumedHigh+1))
	if s.Open {
		if s.Recent.High[0]+s.Recent.High[1]+s.Recent.High[2] < s.Recent.Weight*recovered {
			s.Open, s.Run, s.Evidence = false, mean{}, 0
		}
		return
	}
	if high {
		s.Evidence += weight * math.Log((1-(1-often)*missed)/often)
	} else {
		s.Evidence += weight * math.Log(missed)
	}
	// An optional value is also missing in long runs.
	optional := (kind == FieldVanished || kind == Nulls) && usual > jumpLeast
	s.Open = s.Evidence > optionalEvidence || s.Evidence > leastEvidence && !optional
	if s.Evidence <= 0 {
		s.Base, s.Run, s.Evidence = s.Base.then(s.Run, baselineDecay), mean{}, 0
	}
}

// addFirst takes a window of an expectation that has no baseline. It reports false if the baseline is complete instead.
// A First with a negative total marks that.
func (s *share) addFirst(at time.Time, c Count, window mean) bool {
	if s.Base.Windows >= BaselineWindows && float64(s.First.Total) >= manyRows/manyShare {
		s.First = Count{Total: -1}
		return false
	}
	if s.First.Bad == 0 {
		s.Since = at
	}
	s.First, s.Base = Count{s.First.Bad + c.Bad, s.First.Total + c.Total}, s.Base.then(window, 1)
	if s.First.Bad >= manyRows && float64(s.First.Bad) >= manyShare*float64(s.First.Total) {
		s.Open, s.Run, s.Base, s.First = true, s.Base, mean{Windows: BaselineWindows}, Count{Total: -1}
		s.Recent = mean{High: [sizes]float64{1}, Weight: 1}
	}
	return true
}

func (s *share) accept() {
	if s.Open {
		s.Base = mean{Bad: s.Run.Bad, Weight: s.Run.Weight, Of: s.Run.Of, Windows: max(s.Run.Windows, BaselineWindows)}
		s.Open, s.Run, s.Evidence = false, mean{}, 0
	}
}

// record adds bad rows to the history, and forgets the hours that are too old.
func (s *share) record(hour, bad int64) {
	s.History = slices.DeleteFunc(s.History, func(point [2]int64) bool { return point[0] <= hour-keptHours })
	last := len(s.History) - 1
	if last >= 0 && s.History[last][0] == hour {
		s.History[last][1] += bad
	} else if bad > 0 {
		s.History = append(s.History, [2]int64{hour, bad})
	}
}
