package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

// The source of a query takes the progress records of its table's writers along with their rows.
//
// The goroutine that reads ahead folds each record into an upstream, and attaches that to all pieces of the commit.
// So the source's watermark is set from the first row of a commit on, and no row can move it further. It takes effect
// only after the last row, because Supply holds event time back within a commit and within the first snapshot.

// recentCommits is how many commits are searched for the writers of a first snapshot, unless it is that of a view.
const recentCommits = 32

// An upstream is what the commits up to some version say about the progress of their writers. Its maps never change.
type upstream struct {
	progress.Writers
	Reflects progress.Versions `json:"reflects,omitempty"` // of the newest record
	Build    string            `json:"build,omitempty"`    // of a view whose watermark is followed
	Ended    int64             `json:"ended,omitempty"`    // the version with which that view has finished
	Timeout  int64             `json:"timeout,omitempty"`  // the longest idle timeout of the followed writers
}

// A position is what a checkpoint has of a split. Only that of the log has an upstream and columns.
type position struct {
	place
	upstream
	Columns readColumns `json:"columns,omitempty"`
}

// A tracker is the part of a reader that knows the progress of the table's writers.
type tracker struct {
	column *progress.Column // nil if the source follows no watermark
	runner spi.Steerable    // likewise

	queued upstream // as of the last piece that was queued; it belongs to the goroutine that reads ahead
	taken  upstream // as of the last piece that was handed out; reader.mu guards it

	// timeouts says that the writers that reported last have idle timeouts. The source's own would only mistake a slow
	// or stopped writer for an idle one. reader.mu guards it.
	timeouts bool
}

// logPositionIn returns the restored position of the log, which is zero for a job without state.
func logPositionIn(restored []dataflow.SplitState) (p position, err error) {
	if i := slices.IndexFunc(restored, func(s dataflow.SplitState) bool { return s.Split == commits }); i >= 0 {
		err = json.Unmarshal(restored[i].Position, &p)
	}
	return p, err
}

// openTracker is called when the reader has its places.
func (r *reader) openTracker(restored upstream) error {
	column, err := spec.TimeColumnOf(r.env)
	if err != nil {
		return err
	}
	t, latest := &r.tracker, r.table.Latest()
	if runner, ok := r.gen.(spi.Steerable); ok && column != nil && !failpoint.Off(failpoint.TableWatermarks) {
		column.Table = latest.Metadata().ID
		t.column, t.runner = column, runner
	}
	if r.log == nil {
		return nil
	}
	t.queued = restored
	if reflects := t.queued.Reflects; latest.Protocol().IsView() && latest.Version() == r.log.Version-1 {
		err = r.trackSnapshot(latest) // older checkpoints have no upstream
		if reflects != nil {
			t.queued.Reflects = reflects
		}
	}
	t.taken = t.queued
	return err
}

func (r *reader) tracks() bool { return r.cfg.follow != "" || r.tracker.column != nil }

// trackSnapshot is called before the rows of a whole version are queued.
func (r *reader) trackSnapshot(s *deltalake.Snapshot) error {
	t := &r.tracker
	if !r.tracks() {
		return nil
	}
	if !s.Protocol().IsView() {
		return r.trackRecentCommits(s.Version())
	}
	record, err := view.RecordOf(s)
	if record != nil {
		r.trackView(s.Version(), record)
	} else if t.column != nil && s.NumFiles() == 0 { // its job may take long for the first result
		t.queued.Followed = map[string]progress.Writer{"": {Watermark: progress.None}}
	}
	return err
}

func (r *reader) trackRecentCommits(last int64) error {
	if r.tracker.column == nil {
		return nil
	}
	for next := max(0, last-recentCommits+1); next <= last; {
		c, err := r.table.NewFollower(next).Read(r.ctx, last)
		if cleaned, ok := errors.AsType[*deltalake.VersionError](err); ok && cleaned.Gone {
			next++
			continue
		}
		for ; err == nil && next < c.End; next++ {
			err = r.trackCommit(c, next)
		}
		if err != nil || c.Newest {
			return err
		}
	}
	return nil
}

// trackCommit is called before the rows of a commit are queued.
func (r *reader) trackCommit(c *deltalake.Commits, version int64) error {
	if !r.tracks() {
		return nil
	}
	if text, ok := c.Domain(version, view.Domain); ok {
		record, err := view.ParseRecord(text, version)
		if err == nil {
			r.trackView(version, record)
		}
		return err
	}
	info := c.Info(version)
	added, _ := c.Added(version, deltalake.AppendsOnly) // that refuses nothing
	commit := progress.Commit{Version: version, Millis: info.Timestamp, Rows: len(added) > 0}
	var note progressNote
	if info.EngineInfo == "weir" && json.Unmarshal([]byte(info.UserMetadata), &note) == nil {
		commit.Writer, commit.Record = progress.WriterName(note.Pipeline, note.Sink), note.Progress
	}
	r.tracker.add(commit)
	return nil
}

func (t *tracker) add(c progress.Commit) {
	if c.Record != nil {
		t.queued.Reflects = c.Record.Reflects
	}
	if t.column != nil {
		t.queued.Writers = t.queued.After(*t.column, c)
	}
	if t.column != nil && t.column.Follows(c.Record) {
		if len(t.queued.Followed) == 1 && !c.Record.Ended { // or else it may be that of another writer
			t.queued.Timeout = 0
		}
		t.queued.Timeout = max(t.queued.Timeout, c.Record.LongestTimeout)
	}
}

func (r *reader) trackView(version int64, record *view.Record) {
	t := &r.tracker
	t.add(progress.Commit{Version: version, Record: &record.Progress})
	if t.column == nil || !r.cfg.stopsAtChanges() { // such a source reads on after a rebuild
		return
	}
	follows := t.column.Follows(&record.Progress)
	if follows || t.queued.Build != "" {
		t.queued.Build = record.Build
	}
	noWindows := t.column.Alone && record.Changed == 0 // so the job can wait for another run of the view
	if follows && record.Ended && t.queued.Ended == 0 && !noWindows {
		t.queued.Ended = version
	}
}

// takeUpstream is called before a piece is handed out. r.mu is held.
//
// A rebuild usually stops the source because it removes rows, but the watermark also advances while a view is empty.
// The source continues only if the view is still empty, and its watermark has not gone back.
func (r *reader) takeUpstream(p *piece) error {
	was := &r.tracker.taken
	rebuilt := was.Build != "" && p.upstream.Build != was.Build && r.gen.Mark(0) != dataflow.MinTime
	if rebuilt && p.rows == nil && r.tracker.column != nil {
		watermark, _, follows := p.upstream.Watermark(*r.tracker.column, p.next.Version-1, nil)
		rebuilt = !follows || watermark < r.gen.Mark(0)
	}
	resumed := was.Ended != 0 && p.rows != nil && p.at.Version > was.Ended
	if rebuilt || resumed {
		return fmt.Errorf("%s: the view %q was rebuilt or restored, and its new rows would be late for the watermark that "+
			"this job has followed: start the job with weir run --fresh%s: %w",
			readWho, r.cfg.path, spec.FreshLoses, spi.ErrStop)
	}
	*was = p.upstream
	return nil
}

// steer gives the source the watermark of the table's writers. It is called at the end of each Poll. r.mu is held.
func (r *reader) steer() {
	t := &r.tracker
	if t.column == nil {
		return
	}
	if r.log != nil && t.taken.Ended != 0 && !r.cfg.once {
		t.runner.Steer(spi.Steering{On: true, Watermark: spi.FinalWatermark, NoTimeout: true})
		return
	}
	var version int64
	var reports []progress.Report
	if r.log != nil {
		version, reports = r.log.Version-1, r.watch.Reports()
	}
	if len(reports) > 0 {
		t.timeouts = !slices.ContainsFunc(reports, func(r progress.Report) bool { return !r.Timeouts })
	}
	watermark, idle, follows := t.taken.Watermark(*t.column, version, reports)
	to := spi.Steering{On: follows, Watermark: watermark, Idle: idle && r.coming == 0, NoTimeout: t.timeouts}
	to.Writers, to.WriterTimeout = len(reports), t.taken.Timeout
	for i := range reports {
		to.WriterTimeout = max(to.WriterTimeout, reports[i].LongestTimeout)
	}
	t.runner.Steer(to)
}
