package lifecycle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/connect/wire"
)

// These are Spark's defaults.
const (
	progressKept      = 100
	idleProgressEvery = 10 * time.Second
	progressTime      = "2006-01-02T15:04:05.000Z"
)

// countsLag is how long a job takes to report the rows that it has read.
const countsLag = 2 * time.Second

// A meter has what the progress entries so far account for.
type meter struct {
	rows    []int64 // of each source
	since   time.Duration
	epoch   dataflow.Epoch
	batches int64 // of a query that is not staged

	// uncounted is the last returned batch while it waits for the count of its input. It may be nil.
	uncounted *returnedBatch
	// readSince is when the job was first seen with rows that no entry has, or 0. The checkpoints after readEpoch
	// began later.
	readSince time.Duration
	readEpoch dataflow.Epoch
}

type returnedBatch struct {
	id, rows int64
	at       time.Duration
}

// reportBatch adds the entry of the last returned batch. Unless forced, it waits a little for its input to be counted,
// because scripts take an entry without input for the end of their data.
func (s *supervisor) reportBatch(force bool) {
	b := s.meter.uncounted
	if _, read := s.newRows(); b != nil && (force || read > 0 || now()-b.at >= countsLag) {
		s.meter.uncounted = nil
		s.reportProgress(b.id, b.rows)
	}
}

// inputCommitted reports whether the rows that were seen first since the last entry are committed.
func (s *supervisor) inputCommitted() bool {
	m := &s.meter
	if m.readSince == 0 {
		m.readSince, m.readEpoch = now(), s.committed+1
	}
	if !s.staged() && s.committed > m.epoch { // no batch will claim them
		return true
	}
	return s.committed > m.readEpoch || s.info.Idle() && now()-m.readSince >= s.Interval+countsLag
}

// newRows returns how many rows each source has read since the last entry.
func (s *supervisor) newRows() (each []int64, sum int64) {
	each = make([]int64, len(s.Sources))
	if s.meter.rows == nil {
		s.meter.rows = slices.Clone(each)
	}
	sources, reported := sourcesOf(&s.info)
	if !reported {
		return each, 0
	}
	for _, o := range sources {
		var n int
		if _, err := fmt.Sscanf(string(o.Operator), "source_%d", &n); err == nil && n >= 1 && n <= len(each) {
			each[n-1] += o.Out
		}
	}
	for i := range each {
		s.meter.rows[i] = min(s.meter.rows[i], each[i]) // a new leader counts from 0
		each[i] -= s.meter.rows[i]
		sum += each[i]
	}
	return each, sum
}

// reportInput adds an entry for committed input that no batch will report, or for an idle query.
func (s *supervisor) reportInput(caughtUp bool) {
	s.reportBatch(caughtUp)
	if len(s.queue.waiting) > 0 || s.meter.uncounted != nil || s.committed <= s.info.After {
		return
	}
	id, written := s.meter.batches, int64(-1) // unknown, as for most of Spark's sinks
	if s.staged() {
		id, written = s.queue.next.batch, 0
	}
	switch _, read := s.newRows(); {
	case read > 0 && (caughtUp || s.inputCommitted()):
		s.meter.batches++
		s.reportProgress(id, written)
	case read == 0 && (caughtUp && s.meter.epoch == 0 || now()-s.meter.since >= max(idleProgressEvery, s.Interval)):
		s.reportProgress(id, 0)
	}
}

func (s *supervisor) reportProgress(batch, written int64) {
	type object = map[string]any
	elapsed := max(now()-s.meter.since, time.Millisecond)
	withRows := func(n int64, o object) object {
		rate := float64(n) / elapsed.Seconds()
		o["numInputRows"], o["inputRowsPerSecond"], o["processedRowsPerSecond"] = n, rate, rate
		return o
	}
	each, sum := s.newRows()
	sources := []object{}
	for i, n := range each {
		s.meter.rows[i] += n
		sources = append(sources, withRows(n, object{
			"description": s.Sources[i], "startOffset": nil, "endOffset": nil, "latestOffset": nil,
		}))
	}
	entry := withRows(sum, object{
		"id": s.Location.ID, "runId": s.Location.RunID, "name": nil, "batchId": batch,
		"timestamp":     clock.Wall().Now().Add(-elapsed).UTC().Format(progressTime),
		"batchDuration": elapsed.Milliseconds(), "durationMs": object{"triggerExecution": elapsed.Milliseconds()},
		"sources": sources, "sink": object{"description": s.Sink, "numOutputRows": written}, "stateOperators": []object{},
	})
	if s.Name != "" {
		entry["name"] = s.Name
	}
	if s.Watermarked {
		entry["eventTime"] = object{"watermark": time.UnixMicro(max(0, s.info.Watermark)).UTC().Format(progressTime)}
	}
	s.meter.since, s.meter.epoch, s.meter.readSince = now(), s.committed, 0
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.progress = append(s.mu.progress[max(0, len(s.mu.progress)+1-progressKept):], string(encode(entry)))
}

// reportStatus also logs why the job does not advance, because a script rarely asks. failure may be nil.
func (s *supervisor) reportStatus(failure error) {
	s.reportInput(false)
	job := &s.info
	sources, _ := sourcesOf(job)
	_, uncommitted := s.newRows()
	busy := s.goal != nil || len(s.queue.waiting) > 0 || uncommitted > 0 ||
		slices.ContainsFunc(sources, func(o model.OperatorInfo) bool { return o.Lag > 0 })
	trouble, message := job.Trouble, "Waiting for data to arrive"
	switch {
	case failure != nil:
		trouble = failure.Error()
	case job.Phase == model.Restarting:
		trouble = "the job restarts: " + job.Reason
	case job.Phase == model.Suspended && s.queue.full():
		message = "Paused until the waiting batches have been processed"
	case job.Phase != model.Running:
		message = cmp.Or(job.Progress, job.Reason, "Initializing sources")
	case busy:
		message = "Processing new data"
	}
	if trouble != "" && s.trouble == "" && s.ctx.Err() == nil && !job.Phase.Terminal() {
		s.Log.Warn("the stream is held up", "job", s.job, "reason", trouble)
	}
	s.trouble = trouble
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.status = wire.QueryStatus{
		StatusMessage: cmp.Or(trouble, message), IsDataAvailable: busy, IsTriggerActive: busy, IsActive: true,
	}
}
