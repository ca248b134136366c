package jobmanager

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets a user skip one input record, named by its source, split and offset, such as a record that makes the
// job fail on every restart. The skip is appended to the Raft log while the job is suspended (records.go), and the
// sources of the following attempts get it with their deployment.
//
// Invariants:
//   - A skip is accepted only if the checkpoint that the job restores has not passed the record. Otherwise it would
//     have no effect.
//   - A skip stays active until a completed checkpoint has passed the record, so it survives any restart before that.

// Skip records that a source of a job must skip a record, and restarts the job if it is live. by names the user.
func (r Records) Skip(ctx context.Context, name string, req SkipRequest, by string) (SkipAnswer, error) {
	j, err := r.findJob(name)
	if err != nil {
		return SkipAnswer{}, err
	}
	if req.Offset == nil {
		return SkipAnswer{}, fmt.Errorf("name the offset of the record to skip in split %q", req.Split)
	}
	live := r.m.Live(j.Pipeline)
	if live != nil && live.ID != j.ID {
		return SkipAnswer{}, fmt.Errorf("job %s is over, and its pipeline now runs as %s: name that job", j.ID, live.ID)
	}
	if j.Phase == fsm.Cancelling {
		return SkipAnswer{}, fmt.Errorf("job %s is being canceled: run the command again when it has ended", j.ID)
	}
	skip := dataflow.Skip{Source: req.Source, Offset: *req.Offset}
	driver, err := r.skipper(j, req.Source)
	if err != nil {
		return SkipAnswer{}, err
	}
	if skip.Split, err = r.findSplit(ctx, j, driver, req); err != nil {
		return SkipAnswer{}, err
	}
	if req.Cancel && !slices.Contains(r.m.machine.pipeline(j.Pipeline).Skipping(), skip) {
		return SkipAnswer{}, fmt.Errorf("%s is not waiting to be skipped: weir history %s shows the skips", skip, j.Pipeline)
	}
	c := fsm.Command{Skip: &fsm.SetSkip{Job: j.ID, Skip: skip, By: by, Cancel: req.Cancel}}
	err = r.appendWhileSuspended(ctx, j, c, func(from *checkpoint.Manifest) error {
		passed, err := driver.Passed(positionIn(from, skip), skip.Offset)
		if err == nil && passed {
			err = fmt.Errorf("%s was already passed: checkpoint %d starts after it, so the job will not read it again", skip, from.Epoch)
		}
		if !req.Cancel {
			c.Skip.Overrides = []dataflow.Override{overrideOf(skip, &j.Plan.Graph, driver, from)}
		}
		return err
	})
	now := r.m.machine.job(j.ID)
	return SkipAnswer{Skip: skip, Job: j.ID, Restarts: j.Phase != fsm.Suspended && now != nil && !now.Phase.Terminal()}, err
}

// overrideOf returns the override that keeps a skip in effect whenever the input is read again. It excepts the sinks of
// the sources that have already passed the record in the checkpoint from, which may be nil.
func overrideOf(skip dataflow.Skip, g *dataflow.Graph, driver spi.Skipper, from *checkpoint.Manifest) dataflow.Override {
	o := dataflow.Override{Skip: skip, Input: g.Operator(skip.Source).InputID()}
	for _, skip.Source = range g.Overridden(o) {
		if passed, err := driver.Passed(positionIn(from, skip), skip.Offset); passed && err == nil {
			o.Except = append(o.Except, g.SinksAfter(skip.Source)...)
		}
	}
	return o
}

// skipper returns the driver of a source whose records have offsets.
func (r Records) skipper(j *fsm.Job, source dataflow.OperatorID) (spi.Skipper, error) {
	op := j.Plan.Graph.Operator(source)
	if op == nil || op.Kind != dataflow.KindSource {
		var sources []string
		for _, op := range j.Plan.Graph.Operators {
			if op.Kind == dataflow.KindSource {
				sources = append(sources, string(op.Name))
			}
		}
		return nil, fmt.Errorf("job %s has no source %q: its sources are %s", j.ID, source, quoteSome(sources))
	}
	if driver, ok := r.runtime.Source(op.Connector.Kind).(spi.Skipper); ok && !op.Connector.Own {
		return driver, nil
	}
	return nil, fmt.Errorf("source %q is of kind %s, whose records cannot be skipped by an offset: only kafka and files sources can skip; let the job send bad records to a dead-letter queue", source, op.Connector.Kind)
}

// findSplit returns the id of the split that a request names. It asks the source too, because a job that fails on
// the first record of a split may have no checkpoint that lists the split.
func (r Records) findSplit(ctx context.Context, j *fsm.Job, driver spi.Skipper, req SkipRequest) (string, error) {
	from, err := r.restorePoint(ctx, j.ID)
	if err != nil {
		return "", err
	}
	var known []string
	for _, st := range splitsIn(from, req.Source) {
		known = append(known, st.Split)
	}
	for _, s := range r.m.machine.pipeline(j.Pipeline).Skipping() {
		if s.Source == req.Source {
			known = append(known, s.Split)
		}
	}
	if slices.Contains(known, req.Split) {
		return req.Split, nil
	}
	settings, err := r.runtime.Settings(j.Settings)
	if err != nil {
		return "", err
	}
	listed, err := driver.ListSplits(ctx, spi.Env{Pipeline: j.Pipeline, Operator: req.Source, Parallelism: 1, Connector: *j.Plan.Graph.Operator(req.Source).Connector, Settings: settings, Log: r.m.opts.Log})
	if err != nil {
		return "", fmt.Errorf("no checkpoint has a split %q of source %q, and the job manager cannot list its splits: %w", req.Split, req.Source, err)
	}
	known = append(known, listed...)
	slices.Sort(known)
	known = slices.Compact(known)
	if slices.Contains(known, req.Split) {
		return req.Split, nil
	}
	// A user may name a file by the end of its path.
	unlike := func(id string) bool { return !strings.HasSuffix(id, "/"+req.Split) }
	like := slices.DeleteFunc(slices.Clone(known), unlike)
	switch len(like) {
	case 0:
		return "", fmt.Errorf("source %q has no split %q: its splits are %s", req.Source, req.Split, quoteSome(known))
	case 1:
		return like[0], nil
	default:
		return "", fmt.Errorf("source %q has several splits like %q: name one of %s",
			req.Source, req.Split, quoteSome(like))
	}
}

// quoteSome lists names for a message.
func quoteSome(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%q and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprintf("%q", names)
}

// splitsIn returns the positions of a source in a checkpoint, which may be nil.
func splitsIn(m *checkpoint.Manifest, source dataflow.OperatorID) (all []dataflow.SplitState) {
	if m == nil {
		return nil
	}
	for i := range m.Parts {
		all = append(all, m.Parts[i].Operators[source].Splits...)
	}
	return all
}

func positionIn(m *checkpoint.Manifest, s dataflow.Skip) dataflow.SplitState {
	for _, st := range splitsIn(m, s.Source) {
		if st.Split == s.Split {
			return st
		}
	}
	return dataflow.SplitState{Split: s.Split}
}

// retireSkips ends the skips that a job's checkpoint has passed, in the background. It retries for as long as that
// checkpoint is the newest, because an idle or finished job takes no later one.
func (r Records) retireSkips(id dataflow.JobID, p dataflow.Pipeline, ref checkpoint.Ref) {
	m := r.m
	skips := m.machine.pipeline(p).Skipping()
	if len(skips) == 0 || r.runtime == nil {
		return
	}
	m.wg.Go(func() {
		var at *checkpoint.Manifest
		isNewest := func(error) bool {
			now := m.machine.pipeline(p)
			return now != nil && now.Latest() != nil && now.Latest().Epoch == ref.Epoch
		}
		err := retry.Policy{First: time.Second, Max: time.Minute}.Do(m.ctx, m.opts.Clock, isNewest, func() (err error) {
			at, err = m.objects().Load(m.ctx, ref)
			return err
		})
		if err != nil {
			return
		}
		for _, s := range skips {
			driver, err := r.skipper(&fsm.Job{Plan: at.Plan}, s.Source)
			if err != nil {
				continue // this version of the job does not have the source
			}
			if passed, err := driver.Passed(positionIn(at, s), s.Offset); err == nil && passed {
				m.append(m.ctx, fsm.Command{Skip: &fsm.SetSkip{Job: id, Skip: s, Passed: true}})
			}
		}
	})
}
