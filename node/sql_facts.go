package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
)

// facts returns what the planner needs to know to upgrade the pipeline of a submission to the job next. before is its
// graph so far, and from the checkpoint that it would restore, or nil.
func (j sqlJobs) facts(
	ctx context.Context, s *jobmanager.Submission, next *sqljob.Job, before *dataflow.Graph, from *checkpoint.Manifest,
) sqljob.Facts {
	broken := j.c.brokenViews(s.Pipeline, from)
	return sqljob.Facts{
		Failing:     broken != nil,
		Broken:      broken,
		Inputs:      (&rereads{c: j.c, from: from}).examiner(ctx, *s, next),
		Force:       s.SkipState,
		LoseHistory: s.LoseHistory,
		Tables:      s.Inputs,
		Stuck:       j.stuckSources(ctx, s, from),
		Resnapshot:  s.Resnapshot,
		VersionRead: versionsRead(from),
		MayReplace:  func(sink string) bool { return j.c.mayReplace(ctx, *s, before, sink) },
		Planned:     s.Ways,
		SameTable:   j.c.datasets.SameTable,
		OlderNodes:  !j.c.versions.Allows(ctx, control.Changes),
		Shows:       func(sink string) (bool, error) { return j.shows(ctx, *s, from, dataflow.OperatorID(sink)) },
		Lost: func(scan sqljob.Reread) string {
			old := *s
			old.Graph = *before
			in, err := (&rereads{c: j.c, from: from}).examineForOutput(ctx, &old, scan)
			if err != nil { // an input that is no longer needed may well have been deleted
				return "it cannot be read any more"
			}
			return in.Missing
		},
		HasOwnHistory: func(view string) bool {
			return j.c.hasOwnHistory(ctx, s, before, view)
		},
		Ends: func(scan string) bool {
			op := before.Operator(dataflow.OperatorID(scan))
			return op != nil && spec.Ends(j.c.datasets.Source(op.Connector.Kind), *op.Connector)
		},
	}
}

// shows is sqljob.Facts.Shows.
func (j sqlJobs) shows(
	ctx context.Context, s jobmanager.Submission, from *checkpoint.Manifest, sink dataflow.OperatorID,
) (bool, error) {
	views, ok := j.c.opts.connectors().SinkDrivers()[view.Kind].(interface {
		Shows(context.Context, spi.Env, []byte) (bool, error)
	})
	if !ok || from == nil {
		return false, nil
	}
	s.Graph = from.Plan.Graph
	for _, part := range from.Parts {
		state := part.Operators[sink].Writer
		if state != nil && part.Subtask.Index == 0 {
			env, err := j.c.datasets.Env(&s, sink)
			if err == nil {
				ok, err = views.Shows(ctx, env, state)
			}
			return ok && err == nil, j.c.opts.Secrets.HideError(err)
		}
	}
	return false, nil
}

// examiner returns sqljob.Facts.Inputs for the scans of a job. It examines a scan once, however many outputs read it,
// and only if the submitter may run the job.
func (r *rereads) examiner(
	ctx context.Context, s jobmanager.Submission, job *sqljob.Job,
) func([]sqljob.Reread) ([]sqljob.Input, error) {
	describe := sync.OnceValue(func() error {
		alone, err := job.Alone()
		if err == nil {
			err = r.c.withPlan(ctx, &s, alone)
		}
		if err != nil {
			return err
		}
		return r.c.Access.MayTouch(ctx, &s)
	})
	answers := map[sqljob.Reread]func() (sqljob.Input, error){}
	return func(scans []sqljob.Reread) ([]sqljob.Input, error) {
		if err := describe(); err != nil {
			return nil, err
		}
		inputs := make([]sqljob.Input, len(scans))
		var checks datasets.Checks
		for i, scan := range scans {
			scan.Output = ""
			if answers[scan] == nil {
				answers[scan] = sync.OnceValues(func() (sqljob.Input, error) { return r.examineForOutput(ctx, &s, scan) })
			}
			checks.Add(func() (err error) {
				if inputs[i], err = answers[scan](); err != nil {
					return fmt.Errorf("%s: %w; try again when it can be reached", scan.Table, err)
				}
				return nil
			})
		}
		return inputs, r.c.opts.Secrets.HideError(checks.Run())
	}
}

// examineForOutput is examine, for which only the records count that the old version of the output has read.
func (r *rereads) examineForOutput(
	ctx context.Context, s *jobmanager.Submission, scan sqljob.Reread,
) (sqljob.Input, error) {
	in, err := r.examine(ctx, s, scan)
	if err != nil || in.Missing == "" || scan.Replaces == "" {
		return in, err
	}
	scan.Twin = scan.Replaces
	gap, _ := errors.AsType[spec.HistoryGap](r.checkScan(ctx, s, scan))
	if !gap.Unread {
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

// examine finds out what a new reader of a scan would get.
func (r *rereads) examine(ctx context.Context, s *jobmanager.Submission, scan sqljob.Reread) (sqljob.Input, error) {
	var in sqljob.Input
	env, err := r.c.datasets.Env(s, dataflow.OperatorID(scan.Scan))
	if err != nil {
		return in, err
	}
	source := r.c.datasets.Source(env.Connector.Kind)
	if database, ok := source.(spec.ChangeCapturer); ok && scan.Twin != "" &&
		r.c.versions.Allows(ctx, control.Changes) {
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
		in.Missing = r.c.opts.Secrets.HideError(errors.New(in.Missing)).Error()
	}
	if sizer, ok := source.(inputSizer); ok && err == nil {
		size, _ := sizer.InputSize(ctx, env) // an input that is new to the job need not exist yet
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
