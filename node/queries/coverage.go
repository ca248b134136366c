package queries

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// This file gives each sink that writes a table of the lake its coverage, in an option of the job's graph. The sink
// stores it in the table with its next commit. A checkpoint has the graph, so restoring one also restores the coverage.
//
// Invariant: a sink is declared exact only if it starts from inputs without a gap, or if the planner says so. Any other
// sink keeps what the previous graph has for it, and without that its coverage is unknown.

// coverageBySink returns what a graph, which may be nil, declares for its sinks.
func coverageBySink(g *dataflow.Graph) map[string]coverage.Record {
	all := map[string]coverage.Record{}
	for _, op := range cmp.Or(g, new(dataflow.Graph)).Operators {
		if op.Connector != nil && op.Connector.Options[coverage.Option] != "" {
			all[string(op.Name)] = coverage.Parse(op.Connector.Options[coverage.Option])
		}
	}
	return all
}

// A coverer declares the coverage of the sinks of one submission.
type coverer struct {
	q      *Planner
	s      *jobmanager.Submission
	plan   *plan.Plan
	before *dataflow.Graph // whose state the job takes over, or nil
	known  map[string]coverage.Record
	// previous is the plan of that graph if the job is a flow. The planner has compared the plans of an SQL job.
	previous *plan.Plan
	isFlow   bool
	started  map[dataflow.OperatorID]coverage.Record // the results of examineStart
}

// Cover declares the coverage of the sinks of a submission, whose graph must be final. restore is the savepoint of its
// request. Go jobs, replays of dead letters and the streams of Spark clients have none.
func (q *Planner) Cover(ctx context.Context, s *jobmanager.Submission, restore string) error {
	if s.Options.Lease != 0 {
		return nil
	}
	c := &coverer{q: q, s: s, started: map[dataflow.OperatorID]coverage.Record{}}
	var err error
	if c.plan, c.isFlow = q.planOf(ctx, s.PackHash, s.Params); c.plan == nil {
		return nil
	}
	if c.before, err = q.graphBefore(ctx, s, restore); err != nil {
		return err
	}
	last := q.Jobs.Last(s.Pipeline)
	if c.isFlow && c.before != nil && last != nil && restore == "" {
		// The last job may have failed before its first checkpoint. Its exceptions include those of the checkpoint.
		c.previous, _ = q.planOf(ctx, last.PackHash, last.Params)
		c.before = &last.Graph
	}
	c.known = coverageBySink(c.before)
	s.Graph.Operators, s.Exceptions = slices.Clone(s.Graph.Operators), map[string][]coverage.Exception{}
	for i, op := range s.Graph.Operators {
		n := nodeOf(c.plan, op.Name)
		if datasets.TableOf(&op) == "" || n == nil || len(n.Inputs) == 0 {
			continue
		}
		r := c.recordOf(ctx, &op, n)
		// Nothing has compared such state with the query. A view refuses that of another query by its fingerprint.
		if len(s.State) > 0 || restore != "" && s.Nodes == nil && op.Connector.Kind != view.Kind {
			r.Unknown = "its job was started from state that another plan may have written"
		}
		c.add(&r, &op, c.ofMove(&op)...)
		if c.takesOver(&op) {
			c.add(&r, &op, change.LookedUpAgain(n)...)
		}
		c.add(&r, &op, change.SkippedCommits(n, r)...)
		r.Origin = c.originOf(&op, restore)
		// The plan's reason comes first, because weir verify can end that of an earlier release.
		r.Inputs, r.Unknown = change.InputsOf(n), cmp.Or(change.WhyUnprovable(c.plan, n), c.skips(&op), r.Unknown)
		connector := *op.Connector
		connector.Options = maps.Clone(connector.Options)
		connector.Options[coverage.Option] = r.String()
		s.Graph.Operators[i].Connector = &connector
	}
	return nil
}

// planOf returns the plan of the SQL job or the flow in a pack, or nil for any other pack or one that cannot be opened.
func (q *Planner) planOf(ctx context.Context, sum string, params map[string]string) (_ *plan.Plan, isFlow bool) {
	d, _ := q.definition(ctx, sum)
	if d == nil || d.Code() != d.Pipeline() {
		return nil, false
	}
	p, _ := d.Plan(params)
	_, isSQL := d.(*sqljob.Job)
	return p, !isSQL
}

// nodeOf returns the node of a plan, which may be nil, that has the name of an operator, or nil.
func nodeOf(p *plan.Plan, name dataflow.OperatorID) *plan.Node {
	for _, n := range cmp.Or(p, new(plan.Plan)).Nodes {
		if n.Name == string(name) {
			return n
		}
	}
	for _, n := range cmp.Or(p, new(plan.Plan)).Nodes { // the idle sink of a staged INSERT has no node of its own
		if plan.SwitchOf(n).Sink == string(name) {
			return n
		}
	}
	return nil
}

// recordOf returns the coverage of a sink without its lineage.
func (c *coverer) recordOf(ctx context.Context, op *dataflow.Operator, n *plan.Node) coverage.Record {
	r, known := c.known[string(op.Name)]
	if !known {
		r = coverage.Parse("")
	}
	name := optimize.BaseName(string(op.Name))
	if op.Connector.Kind == view.Kind {
		name = op.Connector.Options[view.TableOption]
	}
	// While another sink or a staged INSERT computes the new rows, this one still has the old ones.
	superseded := !sqljob.IsStaged(op) && slices.Contains(sqljob.Rebuilding(&c.s.Graph), view.WithoutQuery(name))
	i := slices.IndexFunc(c.s.Changes, func(o model.OutputChange) bool { return o.Name == name && o.Coverage != nil })
	switch {
	case c.before == nil && i < 0:
		return c.startedRecord(ctx, op)
	case c.isFlow:
		c.compareFlows(&r, op, n)
	case i >= 0:
		planned := c.s.Changes[i]
		next := coverage.Record{Exceptions: c.dated(planned.Coverage.Exceptions), Unknown: planned.Coverage.Unknown}
		if !superseded || planned.Way == model.WayContinue || planned.Carries != "" {
			return next
		}
		if op.Connector.Kind != view.Kind { // a view's successor is a sink of its own
			r.Next = &next
		}
	case c.s.Abandoned != "":
		r.Next = nil
	case r.Next != nil && !superseded:
		return *r.Next
	}
	return r
}

// A skipper is a source driver that can be told to go on when records are gone which it has not read.
type skipper interface {
	MaySkip(spi.Env) (why string)
}

// skips returns why a sink may miss records without an error, or "".
func (c *coverer) skips(sink *dataflow.Operator) string {
	for _, name := range sourcesOf(&c.s.Graph, sink) {
		env, err := c.q.Datasets.Env(c.s, dataflow.OperatorID(name))
		source, ok := c.q.Datasets.Source(env.Connector.Kind).(skipper)
		if err == nil && ok && source.MaySkip(env) != "" {
			return "its source " + optimize.BaseName(name) + " may have missed records: " + source.MaySkip(env)
		}
	}
	return ""
}

// originOf returns the coverage.Record.Origin of a sink.
func (c *coverer) originOf(op *dataflow.Operator, restore string) []string {
	sources, table := sourcesOf(&c.s.Graph, op), datasets.TableOf(op)
	partial, _ := driver.ReplacesSince(op.Connector)
	switch {
	case op.Connector.Kind == view.Kind, restore != "", len(c.s.State) > 0:
	case c.before != nil:
		if slices.Equal(c.known[string(op.Name)].Origin, sources) && slices.ContainsFunc(
			c.q.Datasets.WritersOf(c.before, table), func(was *dataflow.Operator) bool { return was.Name == op.Name }) {
			return sources
		}
	case isReplacing(op) && partial == "":
		return sources
	case c.q.Jobs.Numbering(c.s.Pipeline).Epoch == 0 && c.q.Datasets.ValueFor(c.s.Moved, table) == "":
		return sources
	}
	return nil
}

// sourcesOf returns the sorted names of the sources from which a sink gets rows.
func sourcesOf(g *dataflow.Graph, sink *dataflow.Operator) (names []string) {
	for name := range g.Upstream(sink.Name) {
		if op := g.Operator(name); op.Kind == dataflow.KindSource && op.Connector != nil {
			names = append(names, string(name))
		}
	}
	slices.Sort(names)
	return names
}

// takesOver reports whether a sink computes a table again in a way that the planner does not see as a rebuild: its job
// starts from scratch, or its table comes from another job.
func (c *coverer) takesOver(op *dataflow.Operator) bool {
	table := datasets.TableOf(op)
	moved := func(o model.OutputChange) bool {
		return o.Before == nil && o.ReplacesRows && c.q.Datasets.SameTable(o.Name, table)
	}
	return slices.ContainsFunc(c.s.Changes, moved) || isReplacing(op) && c.q.Datasets.ValueFor(c.s.Moved, table) != "" ||
		c.before == nil && c.q.Datasets.WritersOf(c.lastGraph(), table) != nil
}

// ofMove returns the exception of a sink that writes on in the table of another job, whose state it does not have.
func (c *coverer) ofMove(op *dataflow.Operator) []coverage.Exception {
	writer := c.q.Datasets.ValueFor(c.s.Moved, datasets.TableOf(op))
	resumes := c.before != nil && c.before.Operator(op.Name) != nil
	replaces := slices.ContainsFunc(c.s.Changes, func(o model.OutputChange) bool { // a preview's graph does not show it
		return o.ReplacesRows && o.Name == optimize.BaseName(string(op.Name))
	})
	if writer == "" || op.Connector.Kind == view.Kind || isReplacing(op) || replaces || resumes {
		return nil
	}
	why := "the rows that the job " + writer + " has written stay until weir rebuild, also those of deleted keys"
	return []coverage.Exception{{Cause: coverage.Continued, Reason: why}}
}

// lastGraph returns the graph of the pipeline's last job. It is empty if the pipeline has never taken a checkpoint.
func (c *coverer) lastGraph() *dataflow.Graph {
	last := c.q.Jobs.Last(c.s.Pipeline)
	if last == nil || c.q.Jobs.Numbering(c.s.Pipeline).Epoch == 0 {
		return new(dataflow.Graph)
	}
	return &last.Graph
}

// dated returns exceptions in which the new ones have the epoch of this change.
func (c *coverer) dated(all []coverage.Exception) []coverage.Exception {
	all = slices.Clone(all)
	for i := range all {
		// The first epoch is 1, so the job's next one is never 0.
		all[i].Epoch = cmp.Or(all[i].Epoch, uint64(c.q.Jobs.Numbering(c.s.Pipeline).Epoch)+1)
	}
	return all
}

// add gives a sink new exceptions that the planner has not reported.
func (c *coverer) add(r *coverage.Record, op *dataflow.Operator, some ...coverage.Exception) {
	for _, e := range c.dated(some) {
		r.Add(e)
		c.s.Exceptions[datasets.TableOf(op)] = append(c.s.Exceptions[datasets.TableOf(op)], e)
	}
}

// compareFlows adds what a changed flow makes of the coverage of a sink. The flow goes on at its positions.
func (c *coverer) compareFlows(r *coverage.Record, op *dataflow.Operator, n *plan.Node) {
	was := nodeOf(c.previous, op.Name)
	switch old := c.before.Operator(op.Name); {
	case old == nil || !c.q.Datasets.SameTable(datasets.TableOf(old), datasets.TableOf(op)):
		*r = coverage.Record{}
		c.add(r, op, coverage.Exception{Cause: coverage.MissingInput, Reason: "it was added to a flow that was running"})
	case was == nil || len(was.Inputs) == 0:
		r.Unknown = cmp.Or(r.Unknown, "its earlier rows are those of a restored checkpoint, or of another kind of job")
	default:
		c.add(r, op, change.Appending(was, n)...)
		c.add(r, op, change.RejectedBefore(c.previous, was, n)...)
	}
}

// startedRecord returns the coverage of a sink whose job starts without state.
func (c *coverer) startedRecord(ctx context.Context, op *dataflow.Operator) (r coverage.Record) {
	column, since := driver.ReplacesSince(op.Connector)
	if column != "" { // this includes all exceptions that the older rows have had
		const why = "weir rebuild --since has left the older rows as they were"
		c.add(&r, op, coverage.Exception{Cause: coverage.PartialRebuild, Since: since, Reason: why})
		return r
	}
	table, before := datasets.TableOf(op), c.lastGraph()
	if op.Connector.Kind != view.Kind && !isReplacing(op) && c.q.Datasets.WritersOf(before, table) != nil {
		const why = "its job has started from scratch, and the rows that it had written stay"
		c.add(&r, op, coverage.Exception{Cause: coverage.Continued, Reason: why})
	}
	upstream := c.s.Graph.Upstream(op.Name)
	for _, source := range c.s.Graph.Operators {
		if source.Kind != dataflow.KindSource || source.Connector == nil || !upstream[source.Name] {
			continue
		}
		own, known := c.started[source.Name]
		if !known {
			own = c.examineStart(ctx, source, before)
			c.started[source.Name] = own
		}
		r.Unknown = cmp.Or(r.Unknown, own.Unknown)
		c.add(&r, op, own.Exceptions...)
	}
	return r
}

// examineWithin limits the wait for an input. A job may start while its broker is away, and its coverage is then unknown.
const examineWithin = 5 * time.Second

// examineStart returns what a source that starts at the beginning of its input means for the coverage of its outputs.
// before is the graph of the pipeline's last job.
func (c *coverer) examineStart(ctx context.Context, source dataflow.Operator, before *dataflow.Graph) (r coverage.Record) {
	ctx, cancel := context.WithTimeout(ctx, examineWithin)
	defer cancel()
	twin, n := c.q.previousSourceOf(source, before), nodeOf(c.plan, source.Name)
	scan := change.Reread{Scan: string(source.Name), Table: optimize.BaseName(string(source.Name)), Twin: twin, Replaces: twin}
	scan.ByKey = n != nil && change.IsScan(n) && !change.NeedsHistory(c.plan, n)
	_, captures := c.q.Datasets.Source(source.Connector.Kind).(spec.ChangeCapturer)
	// An input that was never read is what it has now. Only a topic can tell that it had more.
	if captures && scan.ByKey || twin == "" && !c.q.readsTopics(source) {
		return r
	}
	in, err := (&Rereads{q: c.q}).examine(ctx, c.s, scan)
	e := coverage.Exception{Cause: coverage.MissingInput, Reason: scan.Table + " is incomplete: " + cmp.Or(in.Missing, in.Unread)}
	if captures {
		e.Cause = coverage.CDCHistory
	}
	switch {
	case err != nil || in.Unexamined:
		r.Unknown = scan.Table + " could not be examined when its job started"
	case in.Missing != "" || in.Unread != "":
		r.Exceptions = append(r.Exceptions, e)
	}
	return r
}

func (q *Planner) readsTopics(source dataflow.Operator) bool {
	return slices.ContainsFunc(q.Datasets.Connectors().Datasets(source), func(d spec.Dataset) bool {
		return d.Kind == spec.Topic || d.Kind == spec.TopicPattern
	})
}
