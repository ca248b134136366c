package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
)

// A Cluster carries out the steps of one erasure. Each method can be repeated, and may change the step and the record.
type Cluster interface {
	// Do carries out any step but a state step.
	Do(context.Context, *api.ErasureStep) error
	// CatchUp waits until the job of a state step has read the deletes in its inputs.
	CatchUp(context.Context, *api.ErasureStep) error
	// Hold suspends the job with all its output committed, and sets the step's epoch.
	Hold(context.Context, *api.ErasureStep) error
	// Resume starts the held job without the people's state. Resumed reports whether that has happened.
	Resume(context.Context, *api.ErasureStep) error
	Resumed(context.Context, *api.ErasureStep) (bool, error)
	// Release lets the job run with the state that it has.
	Release(job string)
	// Live reports whether the job has not ended.
	Live(job string) bool
	// Search looks for the people everywhere, once all steps are done, and sets the result in the record.
	Search(context.Context) error
}

// A Driver takes the steps of an erasure that are not done. All fields are required.
type Driver struct {
	Cluster Cluster
	Lake    deltalake.Store
	Record  *erasure.Record
	People  erasure.Matcher // whom no stored error may name
	Hide    func(error) error
	Now     func() time.Time
}

var (
	errUnsaved = errors.New("the record of the erasure was not saved")
	errHeld    = errors.New("the job stays suspended, and the step is retried")
)

// Holds reports whether a step keeps its job from running, because its views may no longer fit its state.
func Holds(s api.ErasureStep) bool {
	return s.Action == model.EraseState && !s.Began.IsZero() && s.Done.IsZero()
}

// Active reports whether a leader must drive an erasure without being asked.
func Active(r *erasure.Record) bool {
	return r.Finished.IsZero() && (r.Error == "" || slices.ContainsFunc(r.Steps, Holds))
}

// Run returns nil when each step is done, is blocked, or waits for a blocked one. After an error, the caller must load
// the record and call Run again.
func (d Driver) Run(ctx context.Context) error {
	r, first := d.Record, ""
	for i := range r.Steps {
		s := &r.Steps[i]
		if !s.Done.IsZero() || slices.ContainsFunc(s.After, func(k int) bool { return r.Steps[k].Done.IsZero() }) {
			continue
		}
		var err error
		if s.Blocked = ""; s.Action == model.EraseState {
			err = d.eraseJob(ctx, i)
		} else {
			err = d.do(ctx, s)
		}
		switch {
		case err == nil:
			continue
		case ctx.Err() != nil || errors.Is(err, errUnsaved):
			return errors.New(d.redact(err))
		case errors.Is(err, errHeld):
			r.Error = subject(*s) + ": " + d.redact(err)
			return errors.Join(errors.New(r.Error), d.save(ctx))
		}
		if s.Blocked = d.redact(err); first == "" {
			first = subject(*s) + ": " + s.Blocked
		}
	}
	if r.Error = first; first == "" {
		if err := d.Cluster.Search(ctx); err != nil {
			return errors.New(d.redact(err))
		}
		r.Finished, r.Needles = d.Now(), nil // every source loads the record, and none needs those
	}
	for i, s := range r.Steps {
		if first != "" && (s.Dataset == QueryHistory || s.Dataset == JobLogs) { // they may name the people again
			r.Steps[i].Done = time.Time{}
		}
	}
	return d.save(ctx)
}

func (d Driver) save(ctx context.Context) error {
	if err := d.Record.Save(ctx, d.Lake); err != nil {
		return fmt.Errorf("%w: %w", errUnsaved, err)
	}
	return nil
}

// mark saves the present time in a field of a step. That fences an earlier leader.
func (d Driver) mark(ctx context.Context, at *time.Time) error {
	*at = d.Now()
	return d.save(ctx)
}

func (d Driver) do(ctx context.Context, s *api.ErasureStep) error {
	if err := d.mark(ctx, &s.Began); err != nil {
		return err
	}
	if err := d.Cluster.Do(ctx, s); err != nil {
		return err
	}
	return d.mark(ctx, &s.Done)
}

// eraseJob takes a state step, together with the steps for the job's sinks and views.
func (d Driver) eraseJob(ctx context.Context, at int) error {
	s := &d.Record.Steps[at]
	var outputs []*api.ErasureStep
	for _, action := range []model.ErasureAction{model.EraseSink, model.EraseRows} { // a sink may be down
		for i, o := range d.Record.Steps {
			if o.Job == s.Job && o.Action == action {
				outputs = append(outputs, &d.Record.Steps[i])
			}
		}
	}
	if s.Began.IsZero() {
		if err := d.Cluster.CatchUp(ctx, s); err != nil {
			return err
		}
	}
	resuming, err := d.whileHeld(ctx, s, outputs)
	edited := func(o *api.ErasureStep) bool { return o.Action == model.EraseRows && !o.Began.IsZero() }
	switch {
	case err == nil:
		d.Record.Error, s.Done = "", d.Now()
	case ctx.Err() != nil || errors.Is(err, errUnsaved):
		return err
	case (resuming || slices.ContainsFunc(outputs, edited)) && d.Cluster.Live(s.Job):
		return fmt.Errorf("%w; %w", err, errHeld)
	default:
		for _, o := range append(outputs, s) {
			o.Began, o.Done, o.Epoch = time.Time{}, time.Time{}, 0
		}
	}
	if err := d.save(ctx); err != nil {
		return err
	}
	d.Cluster.Release(s.Job)
	return err
}

// whileHeld also reports whether the job may have its new state.
func (d Driver) whileHeld(ctx context.Context, s *api.ErasureStep, outputs []*api.ErasureStep) (bool, error) {
	if s.Epoch != 0 {
		if resumed, err := d.Cluster.Resumed(ctx, s); resumed || err != nil {
			return true, err
		}
	}
	if s.Began.IsZero() {
		s.Began = d.Now()
	}
	if err := d.save(ctx); err != nil {
		return false, err
	}
	epoch := s.Epoch
	if err := d.Cluster.Hold(ctx, s); err != nil {
		return false, err
	}
	for _, o := range outputs {
		if s.Epoch != epoch { // the job has run since
			o.Done = time.Time{}
		}
	}
	if err := d.save(ctx); err != nil {
		return false, err
	}
	for _, o := range outputs {
		if !o.Done.IsZero() {
			continue
		}
		if err := d.do(ctx, o); err != nil {
			return false, fmt.Errorf("%s: %w", o.Dataset, err)
		}
	}
	return true, d.Cluster.Resume(ctx, s)
}

// redact returns the text of an error without secrets and erased values. It may quote a row or a partition's folder.
func (d Driver) redact(err error) string {
	words := strings.Split(d.Hide(err).Error(), " ")
	for i, word := range words {
		if d.People.Mentions([]byte(word)) {
			words[i] = erasure.Placeholder
		}
	}
	if text := strings.Join(words, " "); !d.People.Mentions([]byte(text)) {
		return text
	}
	return "it failed with an error that names an erased person: see weir status"
}
