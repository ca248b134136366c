// Package trends keeps the figures of a cluster's pipelines for 24 hours.
//
// A Recorder has all points in memory: one for every 10 seconds of the last two hours, and one for every two minutes of
// the whole day.
//
// Concurrency: a Recorder may be used from any goroutine. Durability: Save writes to the checkpoint store, as
// docs/internals/format/trends.md describes. Points that it has not written are lost with the process.
package trends

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// The figures of a Point. Their order is part of the stored format.
const (
	RowsIn        = iota // per second
	RowsOut              // per second
	Lag                  // in records
	WatermarkLag         // in seconds
	Load                 // from 0 to 1
	Backpressured        // from 0 to 1
	StateBytes
	Checkpoint // its duration in seconds
	Restarts   // since the point before
	figures
)

// A Point has the figures of a pipeline at one time. One that is not known is NaN.
type Point struct {
	At      int64 // in seconds since 1970
	Figures [figures]float32
}

// NewPoint returns a point with no known figure.
func NewPoint(at time.Time) Point {
	p := Point{At: at.Unix()}
	for i := range p.Figures {
		p.Figures[i] = float32(math.NaN())
	}
	return p
}

func known(figure float32) bool { return !math.IsNaN(float64(figure)) }

// Interval is the time between two samples.
const Interval = 10 * time.Second

// A resolution says, in seconds, how far apart points are and how long they are kept. An object has those of one span.
type resolution struct{ step, span, kept int64 }

// The indexes of resolutions.
const (
	fine = iota
	coarse
)

var resolutions = [...]resolution{
	fine:   {step: int64(Interval / time.Second), span: 600, kept: 2 * 3600},
	coarse: {step: 120, span: 2 * 3600, kept: 24 * 3600},
}

func floor(t, step int64) int64 { return t - t%step }

// oldest returns the start of the first span that still has points to keep.
func (r resolution) oldest(now int64) int64 { return floor(now-r.kept, r.span) }

// A series is points of one resolution, oldest first.
type series []Point

func (s series) search(at int64) (int, bool) {
	return slices.BinarySearchFunc(s, at, func(p Point, at int64) int { return cmp.Compare(p.At, at) })
}

// with returns the series with a point, in place of one of the same time.
func (s series) with(p Point) series {
	i, found := s.search(p.At)
	if !found {
		return slices.Insert(s, i, p)
	}
	s[i] = p
	return s
}

// within returns the points from a time on, for some seconds.
func (s series) within(from, length int64) series {
	first, _ := s.search(from)
	end, _ := s.search(from + length)
	return s[first:end]
}

// summary returns the sum of the restarts and the means of the other figures.
func (s series) summary(at int64) Point {
	out := NewPoint(time.Unix(at, 0))
	for i := range out.Figures {
		var sum, n float64
		for _, p := range s {
			if known(p.Figures[i]) {
				sum, n = sum+float64(p.Figures[i]), n+1
			}
		}
		if i == Restarts {
			n = min(n, 1)
		}
		if n > 0 {
			out.Figures[i] = float32(sum / n)
		}
	}
	return out
}
