package sqljob

import (
	"errors"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// An Upgrade is how a new version of a job takes over from the previous one.
//
// An output whose query has not changed keeps its nodes. A changed or added view gets nodes of a new generation, whose
// scans start at the beginning. Its sink is staged, and the old view runs on until Published removes it.
type Upgrade struct {
	Job   *Job // that runs; nil if the upgrade is refused
	Fates []Fate
	// Changes has a record for each output of either version. It is empty if the previous plan stays.
	Changes []model.OutputChange
	// Rereads are the scans that must read again what the previous version has read.
	Rereads []Reread
	// Replaced are the views whose rows will be replaced.
	Replaced []string
	// Drops says that the job no longer has some state, and that this is intended.
	Drops bool
}

// A Reread is a scan that starts at the beginning of a table for an output.
type Reread struct {
	Scan, Table, Output string
	// Twin is a scan of the previous plan that reads the same data, or "" if that is new to the job.
	Twin string
	// Replaces is the corresponding scan of the view whose rows the output replaces, or "" if there is none.
	Replaces string
	// ByKey says that the output depends only on the newest record of each key, so a snapshot is as good as a replay.
	ByKey bool
}

// After is Upgrade for inputs that can be replayed.
func (j *Job) After(previous *Job, force bool) (Upgrade, error) {
	return j.Upgrade(previous, Facts{Force: force})
}

// Upgrade returns how the job takes over from a previous version. If the text is the same, the previous plan stays,
// unless an input has changed. With an error, the Upgrade still has the changes and the fates of the nodes.
func (j *Job) Upgrade(previous *Job, facts Facts) (u Upgrade, err error) {
	next := j.InVersionOf(previous)
	stuck, err := previous.stuckScans(facts)
	if err != nil {
		return u, err
	}
	follows := facts.Tables == nil ||
		facts.lostColumn(previous.plan, next.plan) == "" && !next.Outgrows(previous)
	if next.sameText(previous) && follows && len(stuck) == 0 {
		u = Upgrade{Job: previous, Fates: reusedFates(previous.plan)}
	} else {
		p := newPlanner(next.header, next.ownPlan(), previous, facts)
		p.stuck = stuck
		u, err = p.upgrade()
	}
	if next == j.version1 {
		if o := firstDifference(next.plan, j.plan); o != nil {
			u.Fates = append(u.Fates, Fate{DialectNode, Reused, staysOnVersion1(o)})
		}
	}
	return u, err
}

func (j *Job) sameText(other *Job) bool {
	return j.SQL == other.SQL && j.Language == other.Language && j.Used.Equal(other.Used) &&
		maps.Equal(j.Routines, other.Routines) && maps.Equal(j.Params, other.Params) && !other.Abandoned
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

// Published returns the job in which the rebuilt views have replaced the old ones.
func (j *Job) Published() (*Job, error) {
	p := newPlanner(j.header, j.ownPlan(), j, Facts{})
	p.publish = true
	u, err := p.upgrade()
	return u.Job, err
}

// placed returns the placement of an output of a new plan in a generation. The sink of an INSERT keeps its name, by
// which it knows what it has committed.
func placed(o output, generation int, staged bool) placement {
	p := placement{name: o.Name, op: o.Op, pos: o.Pos, input: o.Inputs[0], generation: generation}
	if view, ok := o.Op.(plan.Materialize); ok {
		view.Staged, view.FormerKey = staged, nil
		p.name, p.op = inGeneration(o.Name, generation), view
	}
	return p
}

// A planner decides an Upgrade. It does no I/O.
type planner struct {
	header
	next     *plan.Plan
	previous *Job
	facts    Facts
	stuck    map[string]string // as stuckScans returns them
	publish  bool              // the staged views have caught up
	// again has the views that are computed again although their queries have not changed, each with its new generation.
	again map[string]int

	meanings map[*plan.Node]optimize.Meaning // of the nodes of both plans
	values   map[*plan.Node]optimize.Meaning // likewise, whatever their columns are called
	stored   map[string]*plan.Node           // of the previous plan, by name

	outputs   []placement
	started   map[string]string     // the outputs that start from the beginning, with the reason
	derived   map[string]bool       // the outputs that are computed from retained state
	continued map[string]bool       // the outputs that go on at the old positions
	inherits  map[string]*plan.Node // see withInherits
	retired   map[*plan.Node]bool
	refusals  []error
	changes   []*model.OutputChange
	change    *model.OutputChange // of the output that is being placed
}

func newPlanner(h header, next *plan.Plan, previous *Job, facts Facts) *planner {
	previous, inherits := previous.withoutInherits()
	p := &planner{
		continued: map[string]bool{}, inherits: inherits,
		header: h, next: next, previous: previous, facts: facts,
		meanings: optimize.Meanings(slices.Concat(next.Nodes, previous.plan.Nodes)),
		stored:   map[string]*plan.Node{}, started: map[string]string{}, retired: map[*plan.Node]bool{},
	}
	p.values, p.derived = optimize.Values(slices.Concat(p.next.Nodes, p.previous.plan.Nodes)), map[string]bool{}
	p.Generation, p.Retired = previous.Generation, previous.allFunctions()
	p.Readers, p.StartedAfter, p.Abandoned = previous.Readers, previous.StartedAfter, false
	p.JoinOrders = previous.JoinOrders
	for _, n := range previous.plan.Nodes {
		p.stored[n.Name] = n
	}
	return p
}

func (p *planner) upgrade() (u Upgrade, err error) {
	old := outputsOf(p.previous.plan)
	for _, o := range outputsOf(p.next) {
		isSame := func(was output) bool { return p.succeeds(o, was) }
		p.place(o, slices.DeleteFunc(slices.Clone(old), func(was output) bool { return !isSame(was) }))
		old = slices.DeleteFunc(old, isSame)
	}
	for _, removed := range old {
		isVisible := func(o output) bool { return o.table == removed.table && !o.staged }
		if !removed.staged || plan.SwitchOf(removed.Node).ID != 0 && !slices.ContainsFunc(old, isVisible) {
			p.remove(removed)
		}
	}
	p.isolate()
	p.shareReaders()
	logical, err := layOut(p.next, p.previous.plan, p.outputs, p.newOptions())
	if err == nil {
		p.releaseSlots(logical)
		p.checkDroppedOrders(logical)
		p.keepGroupIDs(logical)
	}
	if u.Changes = p.records(); err != nil {
		return u, errors.Join(append(p.refusals, err)...)
	}
	u.Fates, p.Partial = p.fates(logical), p.partialState(logical)
	u.Drops = len(p.continued) > 0 || slices.ContainsFunc(u.Fates, func(f Fate) bool { return f.Fate == Dropped })
	u.Drops = u.Drops || slices.ContainsFunc(outputsOf(p.previous.plan), isSwitching)
	u.Drops = u.Drops || p.togglesTTL() && p.next.TTL == 0 // the timers of the expiry
	var target *plan.Plan
	for _, o := range outputsOf(logical) {
		if p.started[o.Name] != "" && (o.view || p.again == nil) { // only a rebuild of views is checked afterwards
			u.Rereads = append(u.Rereads, p.rereads(logical, o)...)
		}
		if p.continued[o.Name] || continuationOf(&o) != nil || isSwitching(o) {
			target = p.next
		}
		if o.staged && o.view {
			target, u.Replaced = p.next, append(u.Replaced, o.table)
		}
	}
	for _, c := range u.Changes {
		if c.Carries != "" && c.ReplacesRows {
			u.Replaced = append(u.Replaced, c.Name)
		}
	}
	logical = withInherits(logical, p.inherits)
	p.keepLayoutOfKeys(logical)
	if err := errors.Join(p.refusals...); err != nil {
		return u, err
	}
	u.Job, err = store(p.previous.connectors, p.header, logical, target)
	return u, err
}

// retire places an old view, which runs on until the staged one replaces it.
func (p *planner) retire(old output) {
	p.outputs = append(p.outputs, placement{name: old.Name, op: old.Op, input: old.Inputs[0], stored: true})
	p.retired[old.Node] = true
}

// generationOf returns the generation of the nodes below an output.
func generationOf(o output) int { return optimize.GenerationOf(o.Inputs[0].Name) }

// missing returns a node below an output of the new plan for which a generation has no state, or nil.
func (p *planner) missing(o output, generation int) *plan.Node {
	for _, n := range only(p.next, o.Inputs[0]).Nodes {
		was := p.stored[inGeneration(n.Name, generation)]
		if n.State().Keeps != "" && (was == nil || p.meanings[was].Rows != p.meanings[n].Rows) {
			return n
		}
	}
	return nil
}

// hasStateOf reports whether the nodes of an output can take the place of those of its old version.
func (p *planner) hasStateOf(o, was output) bool {
	generation, before := generationOf(was), only(p.previous.plan, was.Node).Nodes
	seeding := !p.publish && slices.ContainsFunc(before, isSeed)
	foreign := slices.ContainsFunc(only(p.next, o.Inputs[0]).Nodes, func(n *plan.Node) bool {
		return n.State().Keeps != "" && !slices.Contains(before, p.stored[inGeneration(n.Name, generation)])
	})
	return !seeding && !foreign && p.missing(o, generation) == nil && !p.JoinOrders.hideRowsOf(o.Inputs[0], generation)
}

// trimmed returns the input of an old output without what only other outputs needed.
func (p *planner) trimmed(was output) *plan.Node {
	n, err := optimize.Trim(was.Inputs[0], p.publish)
	if err != nil {
		return was.Inputs[0] // which has the same rows
	}
	return n
}

// keep places an output whose rows have not changed. Its nodes may have, if it shares them with one that has: then it
// runs on with those of the previous plan.
func (p *planner) keep(o, was output, staged bool) {
	at := placed(o, generationOf(was), staged)
	at.name = was.Name
	if !p.hasStateOf(o, was) || was.HasGroupIDs() && groupsOf(o.Node) == "" {
		at.input, at.stored = p.trimmed(was), true
	}
	if view, ok := at.op.(plan.Materialize); ok {
		old := was.Op.(plan.Materialize)
		view.Continued, view.Carry, view.FormerKey = old.Continued, old.Carry, old.FormerKey
		view.Fingerprint = old.Fingerprint // a later version may compute another one
		at.op = view
	}
	p.outputs = append(p.outputs, at)
}

// start places an output that reads its inputs from the beginning.
func (p *planner) start(o output, why string) {
	at := placed(o, p.nextGeneration(), true)
	p.outputs, p.started[at.name] = append(p.outputs, at), why
}

// twinAmong returns the scan among some nodes that has the rows of another scan, or nil.
func (p *planner) twinAmong(nodes []*plan.Node, scan *plan.Node) *plan.Node {
	for _, n := range nodes {
		if isScan(n) && p.meanings[n].Rows == p.meanings[scan].Rows {
			return n
		}
	}
	return nil
}

// newOptions returns for each scan of the previous plan that of the new one which has its rows.
func (p *planner) newOptions() map[*plan.Node]plan.Scan {
	options := map[*plan.Node]plan.Scan{}
	for _, n := range p.previous.plan.Nodes {
		if now := p.twinAmong(p.next.Nodes, n); isScan(n) && now != nil {
			options[n] = now.Op.(plan.Scan)
		}
	}
	for _, at := range p.outputs { // their trimmed copies
		for _, n := range only(p.next, at.input).Nodes {
			if op, ok := options[p.stored[n.Name]]; ok && at.stored {
				options[n] = op
			}
		}
	}
	return options
}

// rereads returns the scans of an output of a plan.
func (p *planner) rereads(logical *plan.Plan, o output) (all []Reread) {
	own := only(logical, o.Node)
	for _, n := range own.Nodes {
		if !isScan(n) {
			continue
		}
		r := Reread{Scan: n.Name, Table: optimize.BaseName(n.Name), Output: o.table}
		r.Replaces, r.ByKey = p.replacedScan(o, n), !needsHistory(own, n)
		for _, was := range slices.Backward(p.previous.plan.Nodes) {
			if op, ok := was.Op.(plan.Scan); ok && optimize.SameInput(op, n.Op.(plan.Scan)) {
				r.Twin = was.Name
			}
		}
		r.Twin, r.Replaces = p.previous.ReaderOf(r.Twin), p.previous.ReaderOf(r.Replaces)
		all = append(all, r)
	}
	return all
}

// replacedScan returns the scan with the same input, or else the same name, below the old version of an output.
func (p *planner) replacedScan(o output, scan *plan.Node) (name string) {
	now := scan.Op.(plan.Scan)
	for _, old := range outputsOf(p.previous.plan) {
		if old.staged || !p.succeeds(o, old) {
			continue
		}
		for _, n := range only(p.previous.plan, old.Node).Nodes {
			switch was, ok := n.Op.(plan.Scan); {
			case !ok || was.Source.Name != now.Source.Name:
			case optimize.BaseName(n.Name) != optimize.BaseName(scan.Name):
				if optimize.SameInput(was, now) {
					name = n.Name
				}
			case optimize.SameInput(was, now):
				return n.Name
			case name == "":
				name = n.Name
			}
		}
	}
	return name
}
