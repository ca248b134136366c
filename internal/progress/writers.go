package progress

import (
	"fmt"
	"hash/fnv"
	"maps"
	"time"
)

// A Column is the event time of a reader, where that is a column of its table. Times are in microseconds.
type Column struct {
	Name  string // as in Times.Lags
	Shift int64  // the event time is the column's value plus at least this
	Delay int64  // that the reader declares for its watermark
	Table string // the id of the table
	Alone bool   // the job has no other source
}

// Follows reports whether the watermark of a record, which may be nil, bounds the column. It does not if the writer
// depends on the table itself, because each would wait for the other.
func (c Column) Follows(r *Record) bool {
	if r == nil {
		return false
	}
	_, bounded := r.Lags[c.Name]
	_, cycle := r.Reflects[c.Table]
	return bounded && !cycle
}

// watermark returns the reader's watermark for a record that it follows. A table keeps the rows that were late for its
// writer, so a reader with a longer delay than the writer's waits that much longer.
func (c Column) watermark(r *Record) int64 {
	if r.Watermark == nil || *r.Watermark == EndOfTime { // the last rows may follow until Record.Ended
		return None
	}
	return *r.Watermark - r.Lags[c.Name] + c.Shift - max(0, c.Delay-r.Delay)
}

// A Commit is what a reader needs to know of a version.
type Commit struct {
	Version int64
	Millis  int64   // its time
	Writer  string  // see WriterName; empty if it names none
	Record  *Record // nil if it has none
	Rows    bool    // it adds rows
}

// WriterName returns the name of a sink among the writers of a table. It is empty for the one writer of a view.
func WriterName(job, sink string) string {
	if sink == "" {
		return ""
	}
	return job + "/" + sink
}

// Writers is what the commits up to some version say about the writers whose watermarks a reader follows.
type Writers struct {
	Followed map[string]Writer `json:"writers,omitempty"`
	Others   bool              `json:"others,omitempty"` // the newest rows came from none of them
}

// A Writer is the newest commit of one writer.
type Writer struct {
	Watermark int64 `json:"watermark"` // for the reader
	Version   int64 `json:"version"`
	Millis    int64 `json:"millis"`
}

// forgetAfter is how long others may add rows before a reader stops waiting for a writer that does not run. The log
// does not say whether a job was stopped for a while, or was renamed or removed.
const forgetAfter = time.Hour

// After returns the writers as of the next commit. It does not change w.
func (w Writers) After(c Column, commit Commit) Writers {
	if commit.Record == nil && !commit.Rows {
		return w
	}
	next := Writers{Followed: map[string]Writer{}}
	for name, was := range w.Followed {
		if name != commit.Writer && commit.Millis-was.Millis <= forgetAfter.Milliseconds() {
			next.Followed[name] = was
		}
	}
	if c.Follows(commit.Record) && !commit.Record.Ended {
		next.Followed[commit.Writer] = Writer{c.watermark(commit.Record), commit.Version, commit.Millis}
	} else {
		next.Others = true
	}
	return next
}

// Watermark returns the watermark of a reader that has all rows up to a version, given the reports of the writers that
// run. As in a job, that is the lowest of the writers that are not idle, or the highest if all are. Only a running
// writer can be idle. If follows is false, the reader derives its watermark from the rows.
func (w Writers) Watermark(c Column, version int64, reports []Report) (watermark int64, idle, follows bool) {
	active, high := map[string]Writer{}, None
	maps.Copy(active, w.Followed)
	for i := range reports {
		r := &reports[i]
		name, followed := WriterName(r.Job, r.Sink), c.Follows(&r.Record)
		switch last, known := active[name]; {
		case r.Version > version: // the reader lacks some of its rows
			if followed && !known {
				active[name] = Writer{Watermark: None}
			}
		case known && r.Version < last.Version: // the commit is newer
		case !followed || r.Ended:
			delete(active, name)
		case r.Idle:
			delete(active, name)
			high, idle = max(high, c.watermark(&r.Record)), true
		default:
			active[name] = Writer{Watermark: c.watermark(&r.Record)}
		}
	}
	if len(active) == 0 {
		idle = idle && !w.Others
		return high, idle, idle
	}
	watermark = EndOfTime
	for _, writer := range active {
		watermark = min(watermark, writer.Watermark)
	}
	return watermark, false, true
}

// Digest identifies what some reports, in any order, mean to Writers.Watermark. It is 0 for none.
func Digest(reports []Report) (sum uint64) {
	for _, r := range reports {
		h := fnv.New64a()
		fmt.Fprintln(h, r.Job, r.Sink)
		if r.Lags != nil {
			fmt.Fprintln(h, r.Version, r.Idle, r.Ended, r.Times)
			if r.Watermark != nil {
				fmt.Fprintln(h, *r.Watermark)
			}
		}
		sum += h.Sum64()
	}
	return sum
}
