package sqljob

import (
	"cmp"
	"context"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// Earlier releases evaluated a condition on now() once for each row. Following the clock rebuilds such a view and
// removes rows from it, so its file keeps that frozen filter until it has streaming.TimeFiltersSetting. The definition
// in the view's table tells. A pack may have been built without the lake, so the job manager asks again.

var namesClock = regex.Lazy(`(?i)\b(now|current_\w+|curdate|localtimestamp|unix_timestamp|today|yesterday|tomorrow)\b`)

// compileTimeFilters is compileVersions with the time filters that the file's existing views have.
func compileTimeFilters(path, sql string, o Options) (chosen *streaming.Job, version1 *plan.Plan, err error) {
	next, version1, err := compileVersions(path, sql, o)
	if err == nil && (!followsClock(next.Plan) || next.Settings[streaming.TimeFiltersSetting] != "") {
		return next, version1, nil
	}
	o.timeFilters = streaming.OnArrival
	old, oldVersion1, oldErr := compileVersions(path, sql, o)
	for _, v := range cmp.Or(next, old, new(streaming.Job)).Views {
		if v.TimeFilters == "" {
			continue
		}
		if frozen, _ := isFrozen(v.Name, o); frozen { // KeepingFrozenFilters reports a lake that cannot be read
			return old, oldVersion1, oldErr
		}
	}
	return next, version1, err
}

func followsClock(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		_, ok := n.Op.(plan.During)
		return ok
	})
}

// FollowsClock reports whether rows of the job's views change as time passes.
func (j *Job) FollowsClock() bool { return followsClock(j.plan) }

// isFrozen reports whether a view exists, and evaluates a condition on the current time only when a row arrives.
func isFrozen(view string, o Options) (bool, error) {
	t, err := o.Existing.Table(view)
	if err != nil || t == nil || !namesClock().MatchString(t.Definition) {
		return false, err
	}
	if mode := streaming.TimeFiltersOf(t.Definition); mode != "" {
		return mode == streaming.OnArrival, nil
	}
	stored, err := streaming.Compile(view, t.Definition, streaming.Options{
		Connectors: o.Connectors, Lake: o.Existing, Library: o.Library,
		Version: streaming.VersionOf(t.Definition), TimeFilters: streaming.OnArrival,
	})
	frozen := func(v *streaming.View) bool { return v.TimeFilters != "" }
	return err != nil || slices.ContainsFunc(stored.Views, frozen), nil // in doubt, it needs consent
}

// KeepingFrozenFilters plans the job again, with the lake, if it would make a view with a frozen filter follow the
// clock. Then it does so only with consent.
func (j *Job) KeepingFrozenFilters(ctx context.Context, lake Lake) (*Job, error) {
	if !j.FollowsClock() || j.Generation > 0 || j.Replay != nil { // the job manager has made those plans itself
		return j, nil
	}
	tables := TablesOf(ctx, j.connectors.LakeStores(), lake)
	o := Options{Connectors: j.connectors, Existing: tables, Library: j.Used.Library()}
	for _, out := range outputsOf(j.plan) {
		if !out.view || !followsClock(only(j.plan, out.Node)) {
			continue
		}
		switch frozen, err := isFrozen(out.table, o); {
		case err != nil:
			return nil, err
		case frozen:
			return j.planAgain(ctx, j.Params, lake)
		}
	}
	return j, nil
}

// mayBeFrozen reports whether a definition has the current time, and does not say what that means.
func mayBeFrozen(definition string) bool {
	return namesClock().MatchString(definition) && streaming.TimeFiltersOf(definition) == ""
}

// MayHaveFrozenViews reports whether FrozenViews is worth opening the job of a graph.
func MayHaveFrozenViews(g *dataflow.Graph) bool {
	return slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		d, _ := declarationOf(&op)
		return mayBeFrozen(d.Definition)
	})
}

// FrozenViews returns the materialized views of the stored plan that keep a frozen filter for want of consent.
func (j *Job) FrozenViews() (views []string) {
	var candidates []output
	onArrival := map[*plan.Node]bool{} // by the definition of a streaming table
	for _, o := range outputsOf(j.plan) {
		op, _ := o.Op.(plan.Materialize)
		switch {
		case o.staged || !mayBeFrozen(op.Definition):
		case endsWithStreamingTable(op.Definition):
			for _, n := range only(j.plan, o.Node).Nodes {
				onArrival[n] = true
			}
		default:
			candidates = append(candidates, o)
		}
	}
	uses := optimize.NewClockUses(func(n *plan.Node) bool { return onArrival[n] })
	for _, o := range candidates {
		if uses.Filters(o.Node) != nil {
			views = append(views, o.table)
		}
	}
	return views
}

func endsWithStreamingTable(definition string) (is bool) {
	var before syntax.Token
	for t := range syntax.Tokens(definition, syntax.Spark) {
		if before.Is("STREAMING") && t.Is("TABLE") || before.Is("MATERIALIZED") && t.Is("VIEW") {
			is = t.Is("TABLE")
		}
		before = t
	}
	return is
}
