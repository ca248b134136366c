package change

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// A Version is what the planner knows of one version of a job.
type Version struct {
	Name, SQL string
	// MicroBatches says that the text sets an output mode of Structured Streaming.
	MicroBatches bool
	// Aliases has the name in the plan of each scan whose table was renamed, by the name that the text gives it.
	Aliases map[string]string
	Plan    *plan.Plan
	Past
}

// A Past is what the earlier changes of a job have left beside its plan. docs/internals/format/sql-job.md has the fields.
type Past struct {
	Generation int
	Partial    []string
	TTLToggled bool
	Readers    map[string]string
	JoinOrders JoinOrders
	Released   []string
	LookupLogs LookupLogs
}

// readerOf returns the name of the source operator of a scan.
func (job *Version) readerOf(scan string) string { return cmp.Or(job.Readers[scan], scan) }

// A Decision is the plan with which a new version of a job takes over from the previous one.
//
// An output whose query has not changed keeps its nodes. A changed or added view gets nodes of a new generation, whose
// scans start at the beginning. Its sink is staged, and the old view runs on until Facts.CaughtUp removes it.
type Decision struct {
	// Open has the questions that the facts do not answer. If there are any, nothing else counts.
	Open []Question
	// Err has all reasons to refuse the change. The Outcome then still has the changes and the fates.
	Err error

	// Plan runs next. It is nil if the previous plan stays. Target is the plan of the new text if that differs, or nil.
	Plan, Target *plan.Plan
	Past
	Outcome
}

// An Outcome says what a Decision does.
type Outcome struct {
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

// placed returns the placement of an output of a new plan in a generation. The sink of an INSERT keeps its name, by
// which it knows what it has committed.
func placed(o Output, generation int, staged bool) placement {
	p := placement{name: o.Name, op: o.Op, pos: o.Pos, input: o.Inputs[0], generation: generation}
	if view, ok := o.Op.(plan.Materialize); ok {
		view.Staged, view.FormerKey = staged, nil
		p.name, p.op = inGeneration(o.Name, generation), view
	}
	return p
}

// Decide returns how the next version of a job takes over from the previous one. Equal arguments give equal results.
func Decide(next, previous *Version, facts Facts) Decision {
	p := newPlanner(next, previous, facts)
	d := p.decide()
	d.Open = p.open
	return d
}

// A planPair is two versions of a job with the facts. It answers questions about them, and decides nothing. Its Version
// is the next one, with the Past of the previous one.
type planPair struct {
	Version
	next     *plan.Plan
	previous *Version
	facts    Facts
	open     []Question
	stuck    map[string]string // as stuckScans returns them

	meanings map[*plan.Node]optimize.Meaning // of the nodes of both plans
	values   map[*plan.Node]optimize.Meaning // likewise, whatever their columns are called
	stored   map[string]*plan.Node           // of the previous plan, by name
}

// A planReport collects what users are told about the outputs: their ways, losses, exceptions and refusals.
type planReport struct {
	*planPair
	refusals []error
	changes  []*model.OutputChange
	change   *model.OutputChange // of the output that is being placed
	carried  *carried            // likewise, if it continues with other nodes
	// looksUpAgain says that its old records pass a lookup a second time.
	looksUpAgain bool
	lookups      lookupProof
}

// A planner chooses the way of each output, and places its nodes in the plan that will run.
type planner struct {
	*planReport
	Past // of that plan
	// again has the views that are computed again although their queries have not changed, each with its new generation.
	again map[string]int

	outputs   []placement
	started   map[string]string     // the outputs that start from the beginning, with the reason
	derived   map[string]bool       // the outputs that are computed from retained state
	continued map[string]bool       // the outputs that go on at the old positions
	inherits  map[string]*plan.Node // see withInherits
	retired   map[*plan.Node]bool
}

func newPlanner(next, previous *Version, facts Facts) *planner {
	pair := &planPair{Version: *next, next: next.Plan, previous: new(*previous), facts: facts, stored: map[string]*plan.Node{}}
	pair.Past = previous.Past
	p := &planner{
		planReport: &planReport{planPair: pair}, Past: previous.Past, started: map[string]string{},
		retired: map[*plan.Node]bool{}, continued: map[string]bool{}, derived: map[string]bool{},
	}
	p.LookupLogs = LookupLogs{}
	maps.Copy(p.LookupLogs, previous.LookupLogs)
	p.previous.Plan, p.inherits = WithoutInherits(previous.Plan)
	for _, n := range p.previous.Plan.Nodes {
		p.stored[n.Name] = n
	}
	return p
}

func (p *planner) decide() (d Decision) {
	if p.stuck, d.Err = p.stuckScans(); d.Err != nil {
		return d
	}
	if p.facts.SameText && len(p.stuck) == 0 && p.facts.lostColumn(p.previous.Plan, p.next) == "" {
		d.Fates = ReusedFates(p.previous.Plan)
		return d
	}
	both := slices.Concat(p.next.Nodes, p.previous.Plan.Nodes)
	p.meanings, p.values = optimize.Meanings(both), optimize.Values(both)
	if d.Err = p.planRebuilds(); d.Err != nil {
		return d
	}
	p.placeAll()
	return p.assemble()
}

// placeAll chooses the way of each output of either plan.
func (p *planner) placeAll() {
	old := OutputsOf(p.previous.Plan)
	for _, o := range OutputsOf(p.next) {
		isSame := func(was Output) bool { return p.succeeds(o, was) }
		p.place(o, slices.DeleteFunc(slices.Clone(old), func(was Output) bool { return !isSame(was) }))
		old = slices.DeleteFunc(old, isSame)
	}
	for _, removed := range old {
		isVisible := func(o Output) bool { return o.Table == removed.Table && !o.Staged }
		if !removed.Staged || plan.SwitchOf(removed.Node).ID != 0 && !slices.ContainsFunc(old, isVisible) {
			p.remove(removed)
		}
	}
	p.isolate()
	p.shareReaders()
}

// assemble joins the placed outputs into the plan that runs.
func (p *planner) assemble() (d Decision) {
	logical, err := layOut(p.next, p.previous.Plan, p.outputs, p.newOptions())
	if err == nil {
		p.releaseSlots(logical)
		p.checkDroppedOrders(logical)
		p.keepGroupIDs(logical)
	}
	if d.Changes = p.records(); err != nil {
		d.Err = errors.Join(append(p.refusals, err)...)
		return d
	}
	d.Fates, p.Partial = p.fates(logical), p.partialState(logical)
	d.Drops = len(p.continued) > 0 || slices.ContainsFunc(d.Fates, func(f Fate) bool { return f.Fate == Dropped })
	d.Drops = d.Drops || slices.ContainsFunc(OutputsOf(p.previous.Plan), isSwitching)
	d.Drops = d.Drops || p.togglesTTL() && p.next.TTL == 0 // the timers of the expiry
	for _, o := range OutputsOf(logical) {
		if p.started[o.Name] != "" && (o.View || p.again == nil) { // only a rebuild of views is checked afterwards
			d.Rereads = append(d.Rereads, p.rereads(logical, o)...)
		}
		if p.continued[o.Name] || ContinuationOf(&o) != nil || isSwitching(o) {
			d.Target = p.next
		}
		if o.Staged && o.View {
			d.Target, d.Replaced = p.next, append(d.Replaced, o.Table)
		}
	}
	for _, c := range d.Changes {
		if c.Carries != "" && c.ReplacesRows {
			d.Replaced = append(d.Replaced, c.Name)
		}
	}
	p.LookupLogs = p.LookupLogs.WithNew(logical, p.stored)
	logical = withInherits(logical, p.inherits)
	p.keepLayoutOfKeys(logical)
	d.Plan, d.Past, d.Err = logical, p.Past, errors.Join(p.refusals...)
	return d
}

// retire places an old view, which runs on until the staged one replaces it.
func (p *planner) retire(old Output) {
	at := placement{name: old.Name, op: old.Op, input: old.Inputs[0], stored: true, retired: true}
	p.outputs = append(p.outputs, at)
	p.retired[old.Node] = true
}

// generationOf returns the generation of the nodes below an output.
func generationOf(o Output) int { return optimize.GenerationOf(o.Inputs[0].Name) }

// hasStateOf reports whether the nodes of an output can take the place of those of its old version.
func (p *planPair) hasStateOf(o, was Output) bool {
	generation, before := generationOf(was), Only(p.previous.Plan, was.Node).Nodes
	seeding := !p.facts.CaughtUp && slices.ContainsFunc(before, isSeed)
	foreign := slices.ContainsFunc(Only(p.next, o.Inputs[0]).Nodes, func(n *plan.Node) bool {
		return n.State().Keeps != "" && !slices.Contains(before, p.stored[inGeneration(n.Name, generation)])
	})
	return !seeding && !foreign
}

// trimmed returns the input of an old output without what only other outputs needed.
func (p *planPair) trimmed(was Output) *plan.Node {
	n, err := optimize.Trim(was.Inputs[0], p.facts.CaughtUp)
	if err != nil {
		return was.Inputs[0] // which has the same rows
	}
	return n
}

// keep places an output whose rows have not changed. Its nodes may have, if it shares them with one that has: then it
// runs on with those of the previous plan.
func (p *planner) keep(o, was Output, staged bool) {
	at := placed(o, generationOf(was), staged)
	at.name = was.Name
	if !p.hasStateOf(o, was) || was.HasGroupIDs() && GroupsOf(o.Node) == "" {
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
func (p *planner) start(o Output, why string) {
	at := placed(o, p.nextGeneration(), true)
	p.outputs, p.started[at.name] = append(p.outputs, at), why
}

// twinAmong returns the scan among some nodes that has the rows of another scan, or nil.
func (p *planPair) twinAmong(nodes []*plan.Node, scan *plan.Node) *plan.Node {
	for _, n := range nodes {
		if IsScan(n) && p.meanings[n].Rows == p.meanings[scan].Rows {
			return n
		}
	}
	return nil
}

// newOptions returns for each scan of the previous plan that of the new one which has its rows.
func (p *planner) newOptions() map[*plan.Node]plan.Scan {
	options := map[*plan.Node]plan.Scan{}
	for _, n := range p.previous.Plan.Nodes {
		if now := p.twinAmong(p.next.Nodes, n); IsScan(n) && now != nil {
			options[n] = now.Op.(plan.Scan)
		}
	}
	for _, at := range p.outputs { // their trimmed copies
		for _, n := range Only(p.next, at.input).Nodes {
			if op, ok := options[p.stored[n.Name]]; ok && at.stored {
				options[n] = op
			}
		}
	}
	return options
}

// rereads returns the scans of an output of a plan.
func (p *planPair) rereads(logical *plan.Plan, o Output) (all []Reread) {
	own := Only(logical, o.Node)
	for _, n := range own.Nodes {
		if !IsScan(n) {
			continue
		}
		r := Reread{Scan: n.Name, Table: optimize.BaseName(n.Name), Output: o.Table}
		r.Replaces, r.ByKey = p.replacedScan(o, n), !NeedsHistory(own, n)
		for _, was := range slices.Backward(p.previous.Plan.Nodes) {
			if op, ok := was.Op.(plan.Scan); ok && optimize.SameInput(op, n.Op.(plan.Scan)) {
				r.Twin = was.Name
			}
		}
		r.Twin, r.Replaces = p.previous.readerOf(r.Twin), p.previous.readerOf(r.Replaces)
		all = append(all, r)
	}
	return all
}

// replacedScan returns the scan with the same input, or else the same name, below the old version of an output.
func (p *planPair) replacedScan(o Output, scan *plan.Node) (name string) {
	now := scan.Op.(plan.Scan)
	for _, old := range OutputsOf(p.previous.Plan) {
		if old.Staged || !p.succeeds(o, old) {
			continue
		}
		for _, n := range Only(p.previous.Plan, old.Node).Nodes {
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
