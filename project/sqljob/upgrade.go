package sqljob

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
)

// This file joins a stored job to the planner in package change, which sees only plans.

// An Upgrade is how a new version of a job takes over from the previous one.
type Upgrade struct {
	Job *Job // that runs; nil if the upgrade is refused
	change.Outcome
}

// After is Upgrade for inputs that can be replayed.
func (j *Job) After(previous *Job, force bool) (Upgrade, error) {
	return j.Upgrade(previous, change.Facts{Force: force})
}

// Upgrade returns how the job takes over from a previous version. If the text is the same, the previous plan stays,
// unless an input has changed. With an error, the Upgrade still has the changes and the fates of the nodes.
func (j *Job) Upgrade(previous *Job, facts change.Facts) (Upgrade, error) {
	facts.SameText = j.sameText(previous) && (facts.Tables == nil || !j.Outgrows(previous))
	return j.takeOver(j.header, previous, facts)
}

// Rebuild is like Upgrade, but computes some outputs again from the start of their inputs, even if their queries have
// not changed. j may be previous itself. If that has done this rebuild with the same text, it stays.
func (j *Job) Rebuild(previous *Job, id string, outputs []string, facts change.Facts) (Upgrade, error) {
	if previous.RebuildID == id && j.sameText(previous) {
		return j.After(previous, facts.Force)
	}
	h := j.header
	h.RebuildID, facts.Rebuild = id, outputs
	return j.takeOver(h, previous, facts)
}

// Published returns the job in which the rebuilt views have replaced the old ones.
func (j *Job) Published() (*Job, error) {
	u, err := j.takeOver(j.header, j, change.Facts{CaughtUp: true})
	return u.Job, err
}

// WithoutOld returns the job in which the old queries of some staged views no longer run. Their rows stay.
func (j *Job) WithoutOld(views []string) (*Job, error) {
	u, err := j.takeOver(j.header, j, change.Facts{Failing: true, Broken: views})
	return u.Job, err
}

// takeOver plans the step from a previous job to the text of j, and stores the result with the header h.
func (j *Job) takeOver(h header, previous *Job, facts change.Facts) (Upgrade, error) {
	facts.Connectors = previous.connectors
	d := change.Observe(j.versionWith(j.ownPlan()), previous.versionWith(previous.plan), facts)
	u, err := Upgrade{Outcome: d.Outcome}, d.Err
	switch {
	case err != nil:
	case d.Plan == nil:
		u.Job = previous
	default:
		h.Generation, h.Partial, h.TTLToggled = d.Generation, d.Partial, d.TTLToggled
		h.Readers, h.JoinOrders, h.Released, h.LookupLogs = d.Readers, d.JoinOrders, d.Released, d.LookupLogs
		h.Retired, h.StartedAfter, h.Abandoned = previous.allFunctions(), previous.StartedAfter, false
		u.Job, err = store(previous.connectors, h, withBalanced(d.Plan, previous.plan.IsBalanced), d.Target)
	}
	return u, err
}

// versionWith returns what the planner needs to know of the job, with one of its plans.
func (h *header) versionWith(p *plan.Plan) *change.Version {
	return &change.Version{
		Name: h.Name, SQL: h.SQL, MicroBatches: h.MicroBatches, Aliases: h.Aliases, Plan: p,
		Past: change.Past{
			Generation: h.Generation, Partial: h.Partial, TTLToggled: h.TTLToggled,
			Readers: h.Readers, JoinOrders: h.JoinOrders, Released: h.Released, LookupLogs: h.LookupLogs,
		},
	}
}

func (h *header) sameText(other *Job) bool {
	return h.SQL == other.SQL && h.Language == other.Language && h.Used.Equal(other.Used) &&
		maps.Equal(h.Routines, other.Routines) && maps.Equal(h.Params, other.Params) && !other.Abandoned &&
		h.TimeTravel == other.TimeTravel
}

// ownPlan returns the plan of the job's text.
func (j *Job) ownPlan() *plan.Plan {
	if j.target != nil {
		return j.target
	}
	return j.plan
}

// Alone returns the job with the plan of its text only, whose scans are those that Facts.Inputs is asked about.
func (j *Job) Alone() (*Job, error) {
	if j.target == nil && j.Readers == nil {
		return j, nil
	}
	h := j.header
	h.Readers, h.JoinOrders = nil, nil
	return store(j.connectors, h, j.ownPlan())
}

// WithLookupLogs returns a job that starts without state, with a log for each lookup that can keep one. It is j if
// there is none.
func WithLookupLogs(j *Job) (*Job, error) {
	h := j.header
	h.LookupLogs = change.LookupLogs{}.WithNew(j.plan, nil)
	if len(h.LookupLogs) == 0 || j.Replay != nil {
		return j, nil
	}
	return store(j.connectors, h, j.plan, j.target)
}

// TableReads returns how the job's plan reads Delta tables.
func (j *Job) TableReads() []change.TableRead { return change.TableReads(j.plan) }

// NeedsHistory reports whether an output of the job depends on more than the current rows of a source.
func (j *Job) NeedsHistory(source string) bool {
	return slices.ContainsFunc(j.running().Nodes, func(n *plan.Node) bool {
		return n.Name == source && change.IsScan(n) && change.NeedsHistory(j.running(), n)
	})
}

// Restoring returns the job with the names that its state has in the graph of a checkpoint whose stored plan is not at
// hand.
func (j *Job) Restoring(g *dataflow.Graph, force bool) (*Job, error) {
	d := change.Restore(j.plan, g, force)
	if d.Err != nil {
		return nil, d.Err
	}
	h := j.header
	h.Generation, h.TTLToggled = max(h.Generation, d.Generation), d.TTLToggled
	h.Readers, h.JoinOrders, h.LookupLogs = d.Readers, d.JoinOrders, nil
	return store(j.connectors, h, balancedAsIn(g, d.Plan), d.Target)
}

// Outgrows reports whether the job needs something of its tables that a previous plan of the same text does not read,
// or has other columns. That is so if the tables have changed, as below a SELECT *.
func (j *Job) Outgrows(previous *Job) bool {
	return change.Outgrows(j.plan, previous.plan)
}

// Abandon returns the job without its staged outputs. The next upgrade plans them again, even from the same text. It
// returns nil if no output would be left, or if a staged one has the only copy of older state.
func (j *Job) Abandon() (*Job, error) {
	h := j.header
	kept, released := change.Abandon(j.plan, j.Released)
	if kept == nil {
		return nil, nil
	}
	h.Abandoned, h.Released = true, released
	return store(j.connectors, h, kept, j.target)
}
