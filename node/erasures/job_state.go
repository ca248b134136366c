package erasures

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/identity"
)

// This file erases people from the keyed state of one job, as a step of an erasure (a GDPR deletion):
//
//   - Hold suspends the job at a checkpoint whose output is fully delivered, so that no row of the people is in flight.
//   - Resume replaces that checkpoint with a copy that lacks the people's keys.
//   - Resume then writes an erasedState marker to the lake, and lets the job continue from the copy.
//
// The marker is written after the replacement and before the job continues. So a step that is repeated after a crash
// either finds the marker and only resumes the job, or finds the job still suspended and replaces the checkpoint again.

// A JobEraser does the steps of an erasure that concern one job. Each can be repeated after a crash.
type JobEraser struct{ *Options }

// A blockedError says why a step cannot be done until a user acts. The erasure goes on with other steps.
type blockedError struct{ why string }

func (e blockedError) Error() string { return e.why }

func blockedBy(format string, args ...any) error { return blockedError{fmt.Sprintf(format, args...)} }

// An erasure waits up to jobStartTimeout for a job to run, and up to jobWorkTimeout for it to process the deletes.
const (
	jobStartTimeout = time.Minute
	jobWorkTimeout  = 10 * time.Minute
	jobPollInterval = 200 * time.Millisecond
)

// An erasedState is the marker in the lake that proves that a job's checkpoint was replaced.
type erasedState struct {
	Epoch     dataflow.Epoch    `json:"epoch"`
	Unreached []model.Unreached `json:"unreached,omitempty"`
}

// newestStateStep returns the state step of a pipeline that has begun last, or the zero step.
func newestStateStep(r *erasure.Record, p dataflow.Pipeline) (step model.ErasureStep) {
	for _, s := range r.Steps {
		if s.Action == model.EraseState && s.Job == string(p) && s.Began.After(step.Began) {
			step = s
		}
	}
	return step
}

// erasedStatePath returns the path of the marker. It includes the start time of the step, because one erasure can have
// several state steps for a job.
func erasedStatePath(r *erasure.Record, p dataflow.Pipeline) string {
	began := newestStateStep(r, p).Began.UnixMicro()
	return fmt.Sprintf("%sjobs/%d/%s/%d.json", erasure.Dir, r.ID, url.PathEscape(string(p)), began)
}

// outboxFolder returns the folder of the lake in which the sinks of a pipeline keep rows that are not delivered yet.
func outboxFolder(p dataflow.Pipeline) string { return "_outbox/" + url.PathEscape(string(p)) + "/" }

// openLakeFolder returns the store of a folder of the lake. The folder "" is the lake's root.
func (e JobEraser) openLakeFolder(ctx context.Context, folder string) (deltalake.Store, error) {
	at, err := e.Datasets.Lake()
	if err == nil && folder != "" {
		at, err = driver.Locate(folder, at)
	}
	if err != nil {
		return nil, err
	}
	return urlstore.Open(ctx, at)
}

func errJobStopped(p dataflow.Pipeline) error {
	return blockedBy("the job %s is stopped: start it with weir restore %[1]s", p)
}

// awaitRunning waits until the job of a pipeline runs. It returns a blockedError if the job is stopped or does not
// start.
func (e JobEraser) awaitRunning(ctx context.Context, p dataflow.Pipeline) (*fsm.Job, error) {
	for waited := time.Duration(0); ; waited += jobPollInterval {
		switch j := e.Jobs.Live(p); {
		case j == nil:
			return nil, errJobStopped(p)
		case j.Phase == fsm.Running:
			return j, nil
		case waited > jobStartTimeout:
			return nil, blockedBy("the job %s is %s: weir why %[1]s says what it needs to run", p, j.Phase)
		}
		if err := clock.Sleep(ctx, clock.Wall(), jobPollInterval); err != nil {
			return nil, err
		}
	}
}

// awaitRead triggers checkpoints until a committed one shows that the job has read the given version of each table.
func (e JobEraser) awaitRead(ctx context.Context, p dataflow.Pipeline, versions map[string]int64) error {
	limited, cancel := context.WithTimeout(ctx, jobWorkTimeout)
	defer cancel()
	for pause := time.Duration(0); clock.Sleep(limited, clock.Wall(), pause) == nil; pause += jobPollInterval {
		from, err := e.Jobs.Source(ctx, p, 0)
		if err == nil && e.hasRead(from.Manifest, versions) {
			// A suspended job cannot take another checkpoint, so its last one has to do.
			held := e.Jobs.Live(p)
			if from.Committed || held != nil && held.Phase == fsm.Suspended {
				return nil
			}
		}
		j, err := e.awaitRunning(ctx, p)
		if err != nil {
			return err
		}
		if ref, err := e.Jobs.Checkpoint(limited, j.ID, false); err == nil { // the loop retries a failure
			_ = e.Jobs.AwaitCommit(limited, p, ref.Epoch)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return blockedBy("the job %s has not committed the erasure's deletes within %v: see weir why %[1]s",
		p, jobWorkTimeout)
}

// hasRead reports whether, at a checkpoint, every unfinished source subtask had passed the given version of its table.
func (e JobEraser) hasRead(m *checkpoint.Manifest, versions map[string]int64) bool {
	for _, op := range m.Plan.Graph.Operators {
		for _, d := range lineage.OfOperator(op, e.Datasets.Connectors()) {
			version, wanted := versions[d.String()]
			behind := func(p dataflow.Part) bool { return !p.Finished && !driver.IsPast(p.Operators[op.Name].Splits, version) }
			if wanted && op.Kind == dataflow.KindSource && slices.ContainsFunc(m.Parts, behind) {
				return false
			}
		}
	}
	return true
}

// Hold suspends a job at a checkpoint whose output is all delivered. After a blockedError the job is not held.
func (e JobEraser) Hold(ctx context.Context, p dataflow.Pipeline) (dataflow.Epoch, error) {
	lake, err := e.openLakeFolder(ctx, "")
	j := e.Jobs.Live(p)
	if err == nil && (j == nil || j.Phase != fsm.Suspended) {
		j, err = e.awaitRunning(ctx, p)
	}
	if err == nil {
		err = e.Jobs.Hold(ctx, j.ID)
	}
	if err != nil {
		return 0, err
	}
	// A .note object in the outbox stands for a batch that is queued for a sink.
	queued := false
	for info, err := range lake.List(ctx, outboxFolder(p), "") {
		if err != nil {
			return 0, err
		}
		queued = queued || strings.HasSuffix(info.Path, ".note")
	}
	from, err := e.Jobs.Rewriter(p).AtRest(ctx)
	if queued || errors.Is(err, jobmanager.ErrNotAtRest) {
		// The job has to run to deliver its output.
		e.Jobs.Continue(j.ID)
		if _, err := e.awaitRunning(ctx, p); err != nil {
			return 0, err
		}
		const undelivered = "the job %s has output that is not delivered yet: weir why %[1]s names the sink"
		if queued {
			return 0, blockedBy(undelivered, p)
		}
		// This is not a blockedError, so it is retried: a crash may merely have interrupted the commit.
		return 0, fmt.Errorf(undelivered, p)
	}
	if err != nil {
		return 0, err
	}
	return from.Manifest.Epoch, nil
}

// Resume replaces the checkpoint of a held job with a copy that lacks the people, and continues the job. It returns the
// number of keys that it dropped.
func (e JobEraser) Resume(
	ctx context.Context, p dataflow.Pipeline, l *erasure.Ledger, r *erasure.Record,
) (keys int64, err error) {
	if done, err := e.resumeIfReplaced(ctx, p, r); done || err != nil {
		return 0, err
	}
	lake, err := e.openLakeFolder(ctx, "")
	if err != nil {
		return 0, err
	}
	h, err := e.openHeldJob(ctx, p, l, r)
	if err == nil {
		err = clearOutbox(ctx, lake, p)
	}
	if err != nil {
		return 0, err
	}
	var done erasedState
	edited := jobmanager.Import{Manifest: h.state.From.Manifest, Copy: h.state.Copy}
	done.Epoch, err = e.Jobs.Rewriter(p).Replace(ctx, edited)
	if err == nil {
		done.Unreached, err = e.skipCorrected(ctx, h.job, l.Matcher(r, r.Columns))
	}
	if err != nil {
		return 0, err
	}
	for _, operator := range slices.Sorted(maps.Keys(h.state.Left)) {
		done.Unreached = append(done.Unreached, model.Unreached{
			Kind: "state", Name: string(p) + "/" + operator, Reason: h.state.Left[operator],
			Cure: identity.RebuildCure,
		})
	}
	text, err := json.Marshal(done)
	if err == nil {
		err = lake.PutIfAbsent(ctx, erasedStatePath(r, p), text)
	}
	if err != nil {
		return 0, err
	}
	e.Jobs.Continue(h.job.ID)
	return h.state.Dropped, nil
}

// clearOutbox deletes the abandoned rows in the outbox of a held job, including those of sinks that the job no longer
// has. All output is delivered at that point, so only the rows for a mirror sink may still be needed.
func clearOutbox(ctx context.Context, lake deltalake.Store, p dataflow.Pipeline) error {
	for info, err := range lake.List(ctx, outboxFolder(p), "") {
		mirrored := path.Ext(info.Path) == ".rows" && path.Ext(path.Dir(info.Path)) != ".standby"
		if err == nil && hasOutboxRows(info.Path) && !mirrored {
			err = lake.Delete(ctx, info.Path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func hasOutboxRows(object string) bool {
	return slices.Contains([]string{".json", ".rows", ".refused"}, path.Ext(object))
}

// skipCorrected makes a job skip the people's records that users had corrected by hand. It reports the job as unreached
// if the Raft log, which cannot be edited, may mention the people.
func (e JobEraser) skipCorrected(ctx context.Context, j *fsm.Job, m erasure.Matcher) ([]model.Unreached, error) {
	var letters []string
	logged := slices.ContainsFunc(j.Failures, func(f fsm.Failure) bool { return m.Mentions([]byte(f.Reason)) })
	for _, o := range j.Overrides {
		erased, _ := m.JSON([]byte(o.Record))
		if erased {
			letters = append(letters, o.Letter)
		}
		// An empty record with a dead letter was blanked by an earlier try of this step, before a crash.
		logged = logged || m.Mentions([]byte(o.Record)) || o.Letter != "" && o.Record == ""
	}
	if j.Replay != nil {
		mentions := func(l dataflow.Letter) bool { return m.Mentions([]byte(l.Record)) }
		logged = logged || slices.ContainsFunc(j.Replay.Letters, mentions)
	}
	if letters != nil {
		if err := e.Jobs.Rewriter(j.Pipeline).SkipCorrected(ctx, j.ID, letters); err != nil {
			return nil, err
		}
	}
	if !logged {
		return nil, nil
	}
	const reason = "the Raft log and the job's journal have replayed records or failure messages that may name the people"
	return []model.Unreached{{Kind: "job", Name: string(j.Pipeline), Reason: reason}}, nil
}

// resumeIfReplaced reports whether the newest state step has already replaced the job's checkpoint. If so, it lets the
// job continue.
func (e JobEraser) resumeIfReplaced(ctx context.Context, p dataflow.Pipeline, r *erasure.Record) (bool, error) {
	lake, err := e.openLakeFolder(ctx, "")
	if err == nil {
		_, err = lake.Stat(ctx, erasedStatePath(r, p))
	}
	if errors.Is(err, deltalake.ErrNotFound) {
		return false, nil
	}
	j := e.Jobs.Live(p)
	if err == nil && j != nil {
		e.Jobs.Continue(j.ID)
	}
	return err == nil, err
}
