package health

import (
	"math"
	"time"
)

// This file has the rule that a partition is silent. Its evidence is how unlikely it is that none of the records since
// went to the partition, given its share of the earlier ones. That assumes independent records, which keys and sticky
// partitioners do not give. So a window counts for a limited number of records, and the silence must also be much
// longer than every earlier one. While no partition gets records, nothing is known and nothing changes.

const (
	silentWindows   = 6  // in which the others got records
	windowRecords   = 50 // the most that a window counts for
	silenceEvidence = 14
	silenceFactor   = 1.25 // times the records of the longest earlier silence
)

type partition struct {
	Base mean `json:"base"` // its share of the records; Windows counts those in which it had some

	// The present silence.
	Since   time.Time `json:"since,omitzero"`
	Run     mean      `json:"run,omitzero"`
	Missed  int64     `json:"missed,omitempty"`  // the records that the others got
	Longest float64   `json:"longest,omitempty"` // the weight of the longest silence that was normal

	Open     bool `json:"open,omitempty"`
	Accepted bool `json:"accepted,omitempty"` // the present silence is normal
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
	weight := float64(min(all, windowRecords))
	if own > 0 {
		if !p.Open {
			p.Longest = max(p.Longest, p.Run.Weight)
		}
		if !p.Open && !p.Accepted && !behind {
			window := mean{Bad: weight * float64(own) / float64(all), Weight: weight + p.Run.Weight, Windows: 1}
			p.Base = p.Base.then(window, baselineDecay)
		}
		*p = partition{Base: p.Base, Longest: p.Longest}
		return
	}
	if p.Run.Windows == 0 {
		p.Since = at
	}
	p.Run, p.Missed = p.Run.then(mean{Weight: weight, Windows: 1}, 1), p.Missed+all
	unlikely := -p.Run.Weight*math.Log1p(-p.Base.share()) > silenceEvidence
	long := p.Run.Windows >= silentWindows && p.Run.Weight > silenceFactor*p.Longest
	p.Open = p.Base.Windows >= BaselineWindows && unlikely && long && !p.Accepted
}
