package sqljob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/regex"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// Earlier releases evaluated a condition on now() once for each row. Following the clock rebuilds such a view and
// removes rows from it, so its file keeps that frozen filter until it has streaming.TimeFiltersSetting. The definition
// in the view's table tells. A pack may have been built without the lake, so the job manager asks again.
//
// A new file without the setting also gets frozen filters if it cannot run otherwise, because those releases ran it.

var namesClock = regex.Lazy(`(?i)\b(now|current_\w+|curdate|localtimestamp|unix_timestamp|today|yesterday|tomorrow)\b`)

// compileTimeFilters is compileVersions with the time filters that suit the file's existing views and their readers.
func compileTimeFilters(path, sql string, o Options) (chosen *streaming.Job, other *plan.Plan, err error) {
	next, other, err := compileVersions(path, sql, o)
	if err == nil && (!followsClock(next.Plan) || next.Settings[streaming.TimeFiltersSetting] != "") {
		return next, other, nil
	}
	o.timeFilters = streaming.OnArrival
	old, oldOther, oldErr := compileVersions(path, sql, o)
	existing := map[streaming.TimeFilters]bool{}
	for _, v := range cmp.Or(next, old, new(streaming.Job)).Views {
		if v.TimeFilters != "" {
			mode, _ := existingTimeFilters(v.Name, o) // KeepingFrozenFilters reports a lake that cannot be read
			existing[mode] = true
		}
	}
	if oldErr == nil && len(existing) > 0 && !existing[streaming.Continuous] {
		if why := whyFrozen(next, err, old, o); why != nil {
			warnOfFreezing(old, why.In(sql))
			return old, oldOther, nil
		}
	}
	if existing[streaming.OnArrival] {
		return old, oldOther, oldErr
	}
	if err == nil && oldErr == nil {
		warnOfFollowing(next, sql)
	}
	return next, other, err
}

// warnOfFollowing names the first time filter of each view, which earlier releases evaluated only once for each row.
func warnOfFollowing(j *streaming.Job, sql string) {
	file := parseFile(sql)
	for _, v := range j.Views {
		if v.TimeFilters != streaming.Continuous {
			continue
		}
		pos, filter := v.Syntax.From, "a condition on the current time"
		x := file.timeFilterIn(v.Syntax.Span)
		if x != nil {
			pos, filter = x.Pos().From, file.quote(x)
		}
		warnAt(j, sql, pos, "%s follows the clock, so rows leave %s as time passes, where releases up to 0.3.0 "+
			"tested each row once: SET '%s' to '%s' or '%s' to choose",
			filter, v.Name, streaming.TimeFiltersSetting, streaming.Continuous, streaming.OnArrival)
	}
}

// timeFilterIn returns the first comparison with the current time in a statement, or nil.
func (f parsedFile) timeFilterIn(statement syntax.Span) (found syntax.Node) {
	f.walk(func(n syntax.Node) {
		op, compares := n.(*syntax.Binary)
		compares = compares && strings.ContainsAny(op.Op, "<=>")
		_, between := n.(*syntax.Between)
		at := n.Pos()
		if found == nil && (compares || between) && at.From >= statement.From && at.To <= statement.To &&
			namesClock().MatchString(f.text[at.From:at.To]) {
			found = n
		}
	})
	return found
}

// warnOfFreezing replaces the notes of a job's frozen views, whose advice would not work, by one with the reason.
func warnOfFreezing(j *streaming.Job, why *syntax.Error) {
	var views []string
	for _, v := range j.Views {
		if v.TimeFilters != "" {
			isNote := func(e *syntax.Error) bool { return e.Message == streaming.FrozenFilterNote(v.Name) }
			j.Warnings, views = slices.DeleteFunc(j.Warnings, isNote), append(views, v.Name)
		}
	}
	why.Code = streaming.Ignored
	why.Message = fmt.Sprintf("old rows never leave %s: the time filters of this file are frozen, as with "+
		"SET '%s' = '%s', because %s", strings.Join(views, ", "), streaming.TimeFiltersSetting, streaming.OnArrival,
		why.Message)
	j.Warnings = append(j.Warnings, why)
}

// whyFrozen returns what keeps a file from following the clock, or nil. next and err are the outcome of compiling it
// so, and old is the file with frozen filters.
func whyFrozen(next *streaming.Job, err error, old *streaming.Job, o Options) *syntax.Error {
	if refusal, ok := errors.AsType[*syntax.Error](err); ok {
		return &syntax.Error{Pos: refusal.Pos, Message: "'continuous' would refuse this: " + refusal.Message}
	}
	if o.olderNodes {
		return &syntax.Error{Message: "a node of the cluster runs an older weir: upgrade it"}
	}
	if err != nil || o.AppendReader == nil {
		return nil
	}
	for i, v := range old.Views {
		if reader := o.AppendReader(v.Name); reader != "" && v.Node != nil && v.Node.Mode != next.Views[i].Node.Mode {
			return &syntax.Error{Pos: v.Syntax.From, Message: fmt.Sprintf("%s needs the rows of %s to be only added: "+
				"let it take updates and deletes too, or make %[2]s a streaming table", reader, v.Name)}
		}
	}
	return nil
}

func followsClock(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Nodes, func(n *plan.Node) bool {
		_, ok := n.Op.(plan.During)
		return ok
	})
}

// FollowsClock reports whether rows of the job's views change as time passes.
func (j *Job) FollowsClock() bool { return followsClock(j.plan) }

// ClockedViews returns those views.
func (j *Job) ClockedViews() (views []string) {
	if !j.FollowsClock() {
		return nil
	}
	for _, o := range change.OutputsOf(j.plan) {
		if o.View && followsClock(change.Only(j.plan, o.Node)) {
			views = append(views, o.Table)
		}
	}
	return views
}

// StoppedClockNote tells the owner of one of the ClockedViews that it stands still when its job has finished.
func StoppedClockNote(view string) string {
	return "old rows no longer leave " + view + " once its job has read all input and finished: " +
		"give the view a SCHEDULE, or store the input in a table and define the view on that in another file"
}

// stoppedClockWarnings has that note for a job that will finish.
func (j *Job) stoppedClockWarnings() (all []*syntax.Error) {
	clocked := j.ClockedViews()
	if clocked == nil || slices.ContainsFunc(j.plan.Nodes, j.isEndless) {
		return nil
	}
	for _, v := range j.Compiled.Views {
		if slices.Contains(clocked, v.Name) {
			e := syntax.Error{Pos: v.Syntax.From, Message: StoppedClockNote(v.Name)}
			all = append(all, e.In(j.SQL))
		}
	}
	return all
}

// existingTimeFilters returns those of a view in the lake, or "" if there is no such view or it has none.
func existingTimeFilters(view string, o Options) (streaming.TimeFilters, error) {
	t, err := o.Existing.Table(view)
	if err != nil || t == nil {
		return "", err
	}
	if !mayBeFrozen(t.Definition) {
		return streaming.TimeFiltersOf(t.Definition), nil
	}
	stored, err := streaming.Compile(view, t.Definition, streaming.Options{
		Connectors: o.Connectors, Lake: o.Existing, Library: o.Library,
		Version: streaming.VersionOf(t.Definition), TimeFilters: streaming.OnArrival,
	})
	if err != nil || slices.ContainsFunc(stored.Views, func(v *streaming.View) bool { return v.TimeFilters != "" }) {
		return streaming.OnArrival, nil // in doubt, it needs consent
	}
	return "", nil
}

// KeepingFrozenFilters plans a job that follows the clock again, with the lake, if one of its views has a frozen filter
// or the cluster has older nodes. Then it follows the clock only with consent, or if it has no other plan.
func (j *Job) KeepingFrozenFilters(ctx context.Context, lake Lake, olderNodes bool) (*Job, error) {
	if j.Generation > 0 || j.Replay != nil { // the job manager has made those plans itself
		return j, nil
	}
	tables := TablesOf(ctx, j.connectors.LakeStores(), lake)
	o := Options{Connectors: j.connectors, Existing: tables, Library: j.Used.Library()}
	for _, view := range j.ClockedViews() {
		switch mode, err := existingTimeFilters(view, o); {
		case err != nil:
			return nil, err
		case mode == streaming.OnArrival || olderNodes:
			return j.planAgain(ctx, j.Params, lake, olderNodes)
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
		d, _ := change.DeclarationOf(&op)
		return mayBeFrozen(d.Definition)
	})
}

// FrozenViews returns the materialized views of the stored plan that keep a frozen filter for want of consent.
func (j *Job) FrozenViews() (views []string) {
	var candidates []change.Output
	streamingTables := map[string]*plan.Node{} // by their statements
	for _, o := range change.OutputsOf(j.plan) {
		op, _ := o.Op.(plan.Materialize)
		if o.Staged || !mayBeFrozen(op.Definition) {
			continue
		}
		if statement := streamingTableOf(op.Definition); statement != "" {
			streamingTables[statement] = o.Node
		} else {
			candidates = append(candidates, o)
		}
	}
	for _, o := range candidates {
		var read []*plan.Node // the filters of a streaming table are meant to test each row once
		for statement, n := range streamingTables {
			if strings.Contains(o.Op.(plan.Materialize).Definition, statement) {
				read = append(read, change.Only(j.plan, n).Nodes...)
			}
		}
		if optimize.NewClockUses(func(n *plan.Node) bool { return slices.Contains(read, n) }).Filters(o.Node) != nil {
			views = append(views, o.Table)
		}
	}
	return views
}

// streamingTableOf returns the last statement of a definition from STREAMING TABLE on, or "" for a materialized view.
func streamingTableOf(definition string) (statement string) {
	var before syntax.Token
	for t := range syntax.Tokens(definition, syntax.Spark) {
		switch {
		case before.Is("STREAMING") && t.Is("TABLE"):
			statement = definition[before.From:]
		case before.Is("MATERIALIZED") && t.Is("VIEW"):
			statement = ""
		}
		before = t
	}
	return statement
}
