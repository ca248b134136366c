package queries

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// This file gathers the facts from which package change decides how to upgrade an SQL job: which views fail, how far
// the sources have read, and what a new reader of each input would get. Those that need I/O are found by an observer,
// and only if the decision depends on them. Nothing here changes the running job.
//
// Invariant: an input of the new version is examined only after the submitter's grants for that version are checked.

// facts returns what the planner needs to know to upgrade a pipeline to the job next. before is the pipeline's current
// graph, and from is the checkpoint that the submission would restore, or nil.
func (q *Planner) facts(
	ctx context.Context, s *jobmanager.Submission, next *sqljob.Job, before *dataflow.Graph, from *checkpoint.Manifest,
) change.Facts {
	broken, rereads := q.brokenViews(s.Pipeline, from), &Rereads{q: q, from: from}
	observer := change.Observer{
		Input:         rereads.inputExaminer(ctx, *s, next),
		Stuck:         q.stuckSources(ctx, s, from),
		MayReplace:    func(sink string) bool { return q.mayReplace(ctx, *s, before, sink) },
		HasOwnHistory: func(view string) bool { return q.hasOwnHistory(ctx, s, before, view) },
		LostVersion:   func(l change.LoggedLookup) string { return q.lostVersion(ctx, from, l) },
		Shows: func(sink string) (bool, error) {
			return q.tableShowsSink(ctx, *s, from, dataflow.OperatorID(sink))
		},
		Lost: func(scan change.Reread) string {
			old := *s
			old.Graph = *before
			in, err := rereads.examineForOutput(ctx, &old, scan)
			if err != nil { // an input that is no longer needed may well have been deleted
				return "it cannot be read any more"
			}
			return in.Missing
		},
	}
	return change.Facts{
		Observer:    observer,
		Failing:     broken != nil,
		Broken:      broken,
		Force:       s.SkipState,
		LoseHistory: s.LoseHistory,
		Tables:      s.Inputs,
		Resnapshot:  s.Resnapshot,
		VersionRead: versionsRead(from),
		Planned:     s.Ways,
		SameTable:   q.Datasets.SameTable,
		Coverage:    coverageBySink(before),
		Ends: func(scan string) bool {
			op := before.Operator(dataflow.OperatorID(scan))
			return op != nil && spec.Ends(q.Datasets.Source(op.Connector.Kind), *op.Connector)
		},
	}
}

// tableShowsSink implements change.Observer.Shows. It reports whether the table of a view has the rows of this sink, and
// not those of an earlier build.
func (q *Planner) tableShowsSink(
	ctx context.Context, s jobmanager.Submission, from *checkpoint.Manifest, sink dataflow.OperatorID,
) (bool, error) {
	views, ok := q.Datasets.Connectors().SinkDrivers()[view.Kind].(interface {
		Shows(context.Context, spi.Env, []byte) (bool, error)
	})
	if !ok || from == nil {
		return false, nil
	}
	s.Graph = from.Plan.Graph
	for _, part := range from.Parts {
		state := part.Operators[sink].Writer
		if state != nil && part.Subtask.Index == 0 {
			env, err := q.Datasets.Env(&s, sink)
			if err == nil {
				ok, err = views.Shows(ctx, env, state)
			}
			return ok && err == nil, q.Secrets.HideError(err)
		}
	}
	return false, nil
}

// inputExaminer returns the function for change.Observer.Input. That function examines a scan only if the submitter may
// run the job.
func (r *Rereads) inputExaminer(
	ctx context.Context, s jobmanager.Submission, job *sqljob.Job,
) func(change.Reread) (change.Input, error) {
	authorize := sync.OnceValue(func() error {
		alone, err := job.Alone()
		if err != nil {
			return err
		}
		return r.q.authorizePlan(ctx, &s, alone)
	})
	return func(scan change.Reread) (change.Input, error) {
		if err := authorize(); err != nil {
			return change.Input{}, err
		}
		in, err := r.examineForOutput(ctx, &s, scan)
		if err != nil {
			err = fmt.Errorf("%s: %w; try again when it can be reached", scan.Table, err)
		}
		return in, r.q.Secrets.HideError(err)
	}
}

// examineForOutput is like examine, but counts records as missing only if the old version of the output has read them.
// Records that were gone before it started are reported in Input.Unread instead.
func (r *Rereads) examineForOutput(
	ctx context.Context, s *jobmanager.Submission, scan change.Reread,
) (change.Input, error) {
	in, err := r.examine(ctx, s, scan)
	if err != nil || in.Missing == "" || scan.Replaces == "" {
		return in, err
	}
	scan.Twin = scan.Replaces
	if !isUnread(r.checkScan(ctx, s, scan)) {
		return in, nil
	}
	lost, err := r.lostHistory(ctx, s, scan)
	if lost == "" {
		in.Missing, in.Unread = "", in.Missing
	}
	return in, err
}

// An inputSizer is a source driver that can tell how much a new reader has to read.
type inputSizer interface {
	InputSize(ctx context.Context, env spi.Env) (spec.InputSize, error)
}

// examine returns what a new reader of a scan would get: the size of the input, and which records it would miss.
func (r *Rereads) examine(ctx context.Context, s *jobmanager.Submission, scan change.Reread) (change.Input, error) {
	var in change.Input
	env, err := r.q.Datasets.Env(s, dataflow.OperatorID(scan.Scan))
	if err != nil {
		return in, err
	}
	source := r.q.Datasets.Source(env.Connector.Kind)
	if database, ok := source.(spec.ChangeCapturer); ok && scan.Twin != "" {
		return examineSnapshot(ctx, s, database, env, scan)
	}
	err = r.checkScan(ctx, s, scan)
	if gap, ok := errors.AsType[spec.HistoryGap](err); ok {
		in.Missing, in.Exclusive, err = gap.Cause, !rereadable(source, env.Connector), nil
	} else if err == nil {
		if in.Missing, err = r.lostHistory(ctx, s, scan); in.Missing != "" {
			in.Missing = "a new reader would not get " + in.Missing
		}
	}
	if in.Missing != "" {
		in.Missing = r.q.Secrets.HideError(errors.New(in.Missing)).Error()
	}
	if sizer, ok := source.(inputSizer); ok && err == nil {
		size, failure := sizer.InputSize(ctx, env) // an input that is new to the job need not exist yet
		in.Unexamined = failure != nil && r.q.readsTopics(*s.Graph.Operator(env.Operator))
		in.Records, in.Bytes, in.Files, in.AtEnd = size.Records, size.Bytes, size.Files, size.AtEnd
		if size.Expired {
			in.Unread = "retention has deleted its oldest records"
		}
	}
	return in, err
}

func rereadable(source any, c dataflow.Connector) bool {
	again, ok := source.(spi.Rereadable)
	return ok && again.Rereadable(c)
}

// examineSnapshot is examine for a change data capture source, whose new reader starts with a snapshot. A snapshot is
// as good as a replay if the query depends only on the newest row of each key.
func examineSnapshot(
	ctx context.Context, s *jobmanager.Submission, source spec.ChangeCapturer, env spi.Env, scan change.Reread,
) (in change.Input, err error) {
	if !slices.Contains(s.Resnapshot, scan.Table) { // with a resnapshot, the new reader replaces the old one
		err = source.CheckSnapshot(ctx, env)
	}
	if gap, ok := errors.AsType[spec.HistoryGap](err); ok {
		in.Missing, in.Exclusive, err = gap.Cause, true, nil
	} else if !scan.ByKey {
		in.Missing, in.Snapshot = "a new snapshot has only the current version of each row", true
	}
	return in, err
}
