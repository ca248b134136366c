package sql

import (
	"context"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/internal/verify"
	"github.com/weirstream/weir/sql/viewaudit"
	"github.com/weirstream/weir/sql/viewdiff"
)

// Verify recomputes a version of a materialized view from the inputs that it reflects, and gives the first rows that
// differ to out. A negative version is the newest.
func (s *Session) Verify(ctx context.Context, name string, version int64, out Output) (Verification, error) {
	return s.verify(ctx, name, version, false, out)
}

func (s *Session) verify(
	ctx context.Context, name string, version int64, wasNewest bool, out Output,
) (v Verification, err error) {
	err = s.noted(ctx, "weir verify "+name, out, func(ctx context.Context, out Output) (err error) {
		defer s.python.begin(ctx)()
		v, err = s.checker.Verify(ctx, name, version, wasNewest, out)
		if err == nil && !v.Superseded {
			v.Coverage = s.describer.CoverageOf(ctx, stmt.InLake(external.TableName(name).Parts()))
		}
		return err
	})
	return v, err
}

// VerifyAll verifies materialized views, each after those that it reads, and reports each outcome. Without names, it
// takes all views of the lake that jobs maintain. It checks the newest version of each view, and the earlier ones that
// the last views were computed from. A view for which Verify fails is reported as Unverifiable.
func (s *Session) VerifyAll(ctx context.Context, names []string, out Output, report func(Verification) error) error {
	var all []verify.TableVersion
	err := s.noted(ctx, "weir verify", out, func(ctx context.Context, _ Output) (err error) {
		all, err = s.checker.Plan(ctx, names)
		return err
	})
	if err != nil {
		return err
	}
	for i, at := range all {
		isLast := i == len(all)-1 || all[i+1].Name != at.Name // of the versions of its view
		v, err := s.verify(ctx, at.Name, at.Version, isLast, out)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			v = Verification{Verdict: Unverifiable, Name: at.Name, Version: at.Version, Reason: err.Error()}
		}
		if err := report(v); err != nil {
			return err
		}
	}
	return nil
}

// Diff says how a change of views would change their rows.
func (s *Session) Diff(ctx context.Context, views []viewdiff.View) (all []viewdiff.Result, err error) {
	err = s.unrecorded(ctx, func() { all = s.checker.Diff(ctx, views) })
	return all, err
}

// Audit compares some keys of a view with its query.
func (s *Session) Audit(ctx context.Context, req viewaudit.Request) (result viewaudit.Result, err error) {
	err = s.unrecorded(ctx, func() { result = s.checker.Audit(ctx, req) })
	return result, err
}

// unrecorded runs work that writes nothing, not even to the history of statements.
func (s *Session) unrecorded(ctx context.Context, work func()) error {
	if err := s.start(ctx); err != nil {
		return err
	}
	s.began = clock.Wall().Now()
	s.lake.Begin()
	s.declared.begin()
	return Unbroken(func() error {
		defer s.python.begin(ctx)()
		work()
		return context.Cause(ctx)
	})
}
