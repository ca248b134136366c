// Package trends keeps the figures of a cluster's pipelines for 24 hours.
//
// A Recorder has all points in memory: one for every 10 seconds of the last two hours, and one for every two minutes of
// the whole day.
//
// Concurrency: a Recorder may be used from any goroutine. Durability: Save writes to the checkpoint store, as
// described below. Points that it has not written are lost with the process.
//
// # Stored format
//
// The leading job manager samples every job that has not ended, and keeps the figures of each pipeline in the
// checkpoint store. One object has the points of all pipelines for a span of time:
//
//		trends/CLUSTER/v1-10s-1798614000.gz
//
//	  - CLUSTER: The id of the cluster in journals. A cluster reads only its own folder.
//	  - v1: The version of this format. Objects of other versions are neither read nor replaced.
//	  - 10s: The time between two points.
//	  - 1798614000: The start of the span, in seconds since 1970. It is a multiple of the span's length.
//
// Points of 10s have spans of 10 minutes. Such an object is written every minute, or when its span is over if all jobs
// are idle, and when the leader shuts down. It is deleted 2 hours after the span. Points of 120s have spans of 2 hours.
// Such an object is written when its span is over, and deleted 24 hours later.
//
// A point of 120s has the sum of the restarts and the means of the other figures of the 10s points that it covers. A
// new leader reads all objects before it writes one. It skips a damaged object with a warning. Any object below trends/
// that was last written more than 27 hours ago is deleted, also one of another cluster or version.
//
// Nothing else refers to these objects, so they can be deleted at any time. A recovered cluster has a new id, and its
// trends start empty.
//
// # Content
//
// An object is compressed with gzip. It has one entry for each pipeline, in the order of their names:
//
//   - Unsigned varint: The length of the name in bytes.
//   - That many bytes: The name of the pipeline.
//   - 1 byte: N, the number of points.
//   - N bytes: The time of each point, in steps after the start of the span.
//   - 9 × N × 4 bytes: For each figure, its N values as little-endian 32-bit floats. NaN means that it is not known.
//
// The figures are, in this order: rows in per second, rows out per second, lag in records, watermark lag in seconds,
// load, backpressure, bytes of state, the duration of the newest checkpoint in seconds, and restarts since the point
// before.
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
