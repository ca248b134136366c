package health

import (
	"math"
	"time"
)

// This file has the rule that a partition is silent. Its evidence is how unlikely it is that the partition was empty in
// all windows since its last record, given how often it was empty in earlier windows of the same sizes. A sticky
// partitioner makes empty windows come in runs, so the silence must also be longer than every earlier one. While no
// partition gets records, nothing is known and nothing changes.

const (
	silentWindows   = 6 // in which the others got records
	silenceEvidence = 14
	silenceFactor   = 1.25 // times the evidence of the longest earlier silence
	assumedEmpty    = 2    // windows, which fade as the baseline grows
)

type partition struct {
	Base    mean `json:"base"`             // its share of the records; a window is high if it was empty
	Longest mean `json:"longest,omitzero"` // the least likely silence that was normal

	// The present silence.
	Run      mean      `json:"run,omitzero"`
	Since    time.Time `json:"since,omitzero"`
	Missed   int64     `json:"missed,omitempty"` // the records that the others got
	Open     bool      `json:"open,omitempty"`
	Accepted bool      `json:"accepted,omitempty"` // it is normal
}

func (w *Watch) addPartitions(at time.Time, in Window) {
	var all int64
	for name, n := range in.Partitions {
		if w.Partitions == nil {
			w.Partitions = map[string]*partition{}
		}
		if all += n; n > 0 && w.Partitions[name] == nil {
			w.Partitions[name] = new(partition)
		}
	}
	for name, p := range w.Partitions {
		// A job that catches up reads one partition after the other.
		if own := in.Partitions[name]; own > 0 || all > 0 && !in.Behind {
			p.add(at, own, all, in.Behind)
		}
	}
}

func (p *partition) add(at time.Time, own, all int64, behind bool) {
	window := trial(float64(own)/float64(all), all, 1)
	if own > 0 {
		if !p.Open && p.evidence(p.Run) > p.evidence(p.Longest) {
			p.Longest = p.Run
		}
		if !p.Open && !p.Accepted && !behind {
			p.Base = p.Base.then(p.Run, baselineDecay).then(window, baselineDecay)
		}
		*p = partition{Base: p.Base, Longest: p.Longest}
		return
	}
	if p.Run.Windows == 0 {
		p.Since = at
	}
	window.High = window.Of
	p.Run, p.Missed = p.Run.then(window, 1), p.Missed+all
	unlikely := p.evidence(p.Run) > max(silenceEvidence, silenceFactor*p.evidence(p.Longest))
	p.Open = p.Base.Windows >= BaselineWindows && p.Run.Windows >= silentWindows && unlikely && !p.Accepted
}

// evidence returns the negative logarithm of the probability of a silence.
func (p *partition) evidence(silence mean) (nats float64) {
	for size, windows := range silence.Of {
		nats -= windows * math.Log((p.Base.High[size]+assumedEmpty)/(p.Base.Of[size]+assumedEmpty+1))
	}
	return nats
}
