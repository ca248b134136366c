package health

import (
	"slices"
	"time"
)

// This file has the rule that the volume is unusual. It judges each hour when that is over:
//
//	low   far fewer rows than the median of the same hour on the same weekday
//	high  far more rows than the same hour had on any other day
//
// A signal takes several such hours in a row, so that a change to summer time raises none, and several checkpoints, so
// that one large or late delivery raises none. A holiday is a night that does not end, so a run of low hours never
// begins after an hour without rows. An unusual hour is never a reference for later ones.

const (
	day, week = 24, 7 * 24 // hours
	keptHours = 4*week + 1

	lowFactor, highFactor, floodFactor = 10, 2, 5
	oddHours                           = 2
	oddCheckpoints                     = 48 // with rows: the missing ones of low hours, or those of high hours
)

func hourOf(t time.Time) int64    { return t.Unix() / 3600 }
func timeOf(hour int64) time.Time { return time.Unix(hour*3600, 0).UTC() }

type hour struct {
	At          int64 `json:"at"` // hours since 1970
	Rows        int64 `json:"rows,omitempty"`
	Checkpoints int32 `json:"checkpoints,omitempty"` // with rows
	Partial     bool  `json:"partial,omitempty"`     // the job did not run all the time, or was behind
	Odd         bool  `json:"odd,omitempty"`         // it was unusual, or is from before a new normal
}

type volume struct {
	Hours []hour `json:"hours"` // without gaps; the last is not over
	Run   oddRun `json:"run,omitzero"`
}

// An oddRun is some unusual hours in a row.
type oddRun struct {
	Since       int64   `json:"since"`
	High        bool    `json:"high,omitempty"`
	Hours       int     `json:"hours"`
	Checkpoints int32   `json:"checkpoints"`
	Rows        float64 `json:"rows"`            // in an hour, on average
	Usual       float64 `json:"usual"`           // likewise
	Night       bool    `json:"night,omitempty"` // the last hour was no part of it
	Open        bool    `json:"open,omitempty"`
}

// Advance says that the job has been running up to a time. It judges the hours that are over.
func (w *Watch) Advance(now time.Time) { w.Volume.advance(hourOf(now), false) }

// Interrupt says that the job may not have been running since the last call, so those hours are not judged.
func (w *Watch) Interrupt(now time.Time) { w.Volume.advance(hourOf(now), true) }

func (v *volume) advance(now int64, interrupted bool) {
	if len(v.Hours) == 0 || v.Hours[len(v.Hours)-1].At < now-keptHours {
		v.Hours = []hour{{At: now, Partial: true}}
	}
	for {
		last := &v.Hours[len(v.Hours)-1]
		last.Partial = last.Partial || interrupted
		if last.At >= now {
			return
		}
		v.judge(last)
		v.Hours = append(v.Hours[max(0, len(v.Hours)-keptHours+1):], hour{At: last.At + 1})
	}
}

func (v *volume) add(in Window) {
	h := &v.Hours[len(v.Hours)-1]
	h.Rows, h.Partial = h.Rows+in.Rows, h.Partial || in.Behind
	if in.Rows > 0 {
		h.Checkpoints++
	}
}

// references returns the normal hours that lie a multiple of some hours before the last, by their rows.
func (v *volume) references(every int) (all []hour) {
	for i := len(v.Hours) - 1 - every; i >= 0; i -= every {
		if h := v.Hours[i]; !h.Partial && !h.Odd {
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b hour) int { return int(a.Rows - b.Rows) })
	return all
}

func (v *volume) hasBaseline() bool { return len(v.references(week)) > 0 }

// judge judges the last hour.
func (v *volume) judge(h *hour) {
	weekdays, days := v.references(week), v.references(day)
	if h.Partial || len(weekdays) == 0 {
		if h.Odd = v.Run.Open; !v.Run.Open {
			v.Run = oddRun{}
		}
		return
	}
	usual := weekdays[(len(weekdays)-1)/2]
	// The mean of all hours keeps the first rows at a time of day that had none from being a flood.
	most := max(days[len(days)-1].Rows, v.meanRows())
	low, high := h.Rows*lowFactor < usual.Rows, h.Rows > highFactor*most
	// Hours vary a lot, so a run goes on as long as it is unusual as a whole.
	if r := v.Run; r.Hours > 0 && usual.Rows > 0 {
		rows, usuals := r.Rows*float64(r.Hours)+float64(h.Rows), r.Usual*float64(r.Hours)+float64(usual.Rows)
		low = low || !r.High && rows*lowFactor < usuals
		high = high || r.High && h.Rows > usual.Rows && rows > floodFactor*usuals
	}
	h.Odd = low || high
	if v.Run.Open {
		// An hour that is usually empty says nothing about a recovery, nor does an empty one about the end of a flood.
		recovered := h.Rows*lowFactor/2 >= usual.Rows && usual.Rows > 0
		if v.Run.High {
			recovered = h.Rows > 0 && h.Rows <= usual.Rows*highFactor
		}
		if h.Odd = !recovered; recovered {
			v.Run = oddRun{}
		}
		return
	}
	// A night neither ends a run nor adds to it, and neither does the holiday that may follow.
	stillClosed := h.Rows == 0 && v.Hours[len(v.Hours)-2].Rows == 0 && (v.Run.Hours == 0 || v.Run.Night)
	if v.Run.Night = usual.Rows == 0 && !high || stillClosed; v.Run.Night {
		return
	}
	if !h.Odd || v.Run.High != high {
		v.Run = oddRun{}
	}
	if h.Odd {
		v.Run.add(*h, usual, high)
	}
}

func (v *volume) meanRows() int64 {
	var rows, hours int64
	for _, h := range v.Hours[:len(v.Hours)-1] {
		if !h.Partial && !h.Odd {
			rows, hours = rows+h.Rows, hours+1
		}
	}
	return rows / max(hours, 1)
}

func (r *oddRun) add(h, usual hour, high bool) {
	if r.Hours == 0 {
		r.Since, r.High = h.At, high
	}
	r.Hours++
	r.Rows += (float64(h.Rows) - r.Rows) / float64(r.Hours)
	r.Usual += (float64(usual.Rows) - r.Usual) / float64(r.Hours)
	if high {
		r.Checkpoints += h.Checkpoints
	} else {
		r.Checkpoints += usual.Checkpoints
	}
	r.Open = r.Hours >= oddHours && r.Checkpoints >= oddCheckpoints
}

// accept makes the hours of the open run the only references.
func (v *volume) accept() {
	for i := range v.Hours {
		v.Hours[i].Odd = v.Run.Open && v.Hours[i].At < v.Run.Since || !v.Run.Open && v.Hours[i].Odd
	}
	v.Run = oddRun{}
}
