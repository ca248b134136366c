package change

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// An insert decides about the INSERTs into one table. The rows of a sink that appends cannot be taken back, so a changed
// query continues where the old one is. inserts_keyed.go has the ways of a sink with a key.
type insert struct {
	*planner
	now Output

	// These are its outputs in the previous plan. old is visible, or else staged.
	visible, staged, old *Output
	recalling            []Output // that can run on

	keysStay bool // some that only an old query has written
}

// placeInsert is place for an INSERT.
func (p *planner) placeInsert(o Output, was []Output) {
	in := &insert{planner: p, now: o}
	for i := range was {
		switch {
		case plan.SwitchOf(was[i].Node).Phase == plan.Recalling:
			if in.fitsInputs(was[i]) && !slices.Contains(p.facts.Broken, was[i].Name) {
				in.recalling = append(in.recalling, was[i])
			}
		case was[i].Staged:
			in.staged = &was[i]
		default:
			in.visible = &was[i]
		}
	}
	in.old = cmp.Or(in.visible, in.staged)
	p.begin(&o, in.old)
	switch {
	case in.old == nil:
		p.create(o)
	case in.isUnchanged(in.staged):
		p.take(model.WayKeep, "an earlier change is still computing it")
		in.keepStaged()
		in.old = in.staged // whose coverage it keeps
	case in.isUnchanged(in.visible):
		p.take(model.WayKeep, "its rows do not change")
		in.keepVisible()
	case in.canSwitch():
		in.changeKeyed()
	case in.obstacle(*in.old) != "":
		in.startAgain(in.obstacle(*in.old))
	default:
		in.changeAppending()
	}
	if way := p.change.Way; way == model.WayRebuild || way == model.WayLoseHistory {
		p.noteRewrites(Only(p.next, o.Node).Nodes)
	}
	// A sink that appends cannot take back its old rows, and one with a key may not know all its old keys.
	replaces := in.old == nil || p.change.ReplacesRows || isKeyed(o) && !in.keysStay
	p.cover(o, in.old, replaces)
}

// isKeyed reports whether an INSERT applies changes by a key.
func isKeyed(o Output) bool {
	_, keyed := o.Inputs[0].Op.(plan.Upserts)
	return keyed
}

func isSwitching(o Output) bool { return plan.SwitchOf(o.Node).Phase != plan.Switched }

// queryOf returns the node with the rows of an output, before they are matched by the key of a sink.
func queryOf(o Output) *plan.Node {
	if isKeyed(o) {
		return o.Inputs[0].Inputs[0]
	}
	return o.Inputs[0]
}

// hasSteps reports whether the job manager can take the job through the phases of a plan.Switch.
func (in *insert) hasSteps() bool {
	endless := func(n *plan.Node) bool { return IsScan(n) && !in.facts.Ends(in.previous.readerOf(n.Name)) }
	return in.facts.Ends == nil || slices.ContainsFunc(in.previous.Plan.Nodes, endless)
}

func (in *insert) canSwitch() bool { return isKeyed(in.now) && in.hasSteps() }

// obstacle returns why the INSERT cannot go on at the positions of an old version, or "".
func (in *insert) obstacle(was Output) string {
	if _, again := in.again[in.now.Table]; again {
		return "a rebuild was requested"
	}
	return in.whyStuck(was)
}

func (in *insert) whyStuck(was Output) string {
	if table := in.replacedInput([]Output{was}); table != "" {
		return cannotFollow(table)
	}
	if in.cannotRestore(was) {
		return "adding or removing the TTL changes the state of its joins or keys"
	}
	return ""
}

// cannotRestore also covers the state of an Upserts, whose rows have a time only if there is a TTL.
func (in *insert) cannotRestore(was Output) bool {
	hasState := isKeyed(was) && (queryOf(was).Mode != plan.Append || isSwitching(was))
	return hasState && in.togglesTTL() || in.planner.cannotRestore(was)
}

// hasSameQuery reports whether an old version, which may be nil, can run on with the rows of the new one.
func (in *insert) hasSameQuery(was *Output) bool {
	if was == nil || in.obstacle(*was) != "" || in.lostColumnBelow(in.trimmed(*was)) != "" {
		return false
	}
	if in.canSwitch() && in.mustReparse(in.now, *was) {
		return false
	}
	return in.sameRows(in.now, *was) || plan.SwitchOf(was.Node).Fingerprint == in.meanings[in.now.Node].All
}

func (in *insert) isUnchanged(was *Output) bool {
	return in.hasSameQuery(was) && (!in.canSwitch() || in.targetOf(in.now).hasRowsOf(in.targetOf(*was)))
}

// nextGeneration returns the generation of the nodes that the upgrade adds.
func (p *planner) nextGeneration() int {
	p.Generation = max(p.Generation, p.previous.Generation+1)
	return p.previous.Generation + 1
}

// sinkName returns the name of the sink's operator, by which it knows what it has committed.
func (in *insert) sinkName() string {
	now := in.targetOf(in.now)
	for _, was := range []*Output{in.visible, in.staged} {
		if was == nil || was.Table != in.now.Table {
			continue
		}
		if old := in.targetOf(*was); now.samePlace(old) || !in.canSwitch() && now.Sink.Name == old.Sink.Name {
			return cmp.Or(plan.SwitchOf(was.Node).Sink, was.Name)
		}
	}
	if in.stored[in.now.Table] == nil && in.old.Table != in.now.Table {
		return in.now.Table
	}
	return optimize.InGeneration(in.now.Table, in.nextGeneration())
}

// finish gives a placement of the new version its name and its switch.
func (in *insert) finish(at placement, s plan.Switch) placement {
	op := in.now.Op.(plan.Write)
	op.Switch, s.Sink = nil, in.sinkName()
	if s.Phase != plan.Switched || s.Continued != nil {
		op.Switch = &s
	}
	at.name, at.op = s.Sink, op
	if !s.Phase.Writes() {
		at.name = optimize.InGeneration(in.now.Table, s.ID) + " staged"
	}
	return at
}

// keepWith places the nodes of an old version with a switch.
func (in *insert) keepWith(was Output, s plan.Switch) {
	in.keep(in.now, was, false)
	at := &in.outputs[len(in.outputs)-1]
	if s.Phase != plan.Switched && at.nameOf(at.input) != was.Inputs[0].Name { // it has state only during a switch
		at.input, at.stored = in.trimmed(was), true
	}
	*at = in.finish(*at, s)
}

func (in *insert) keepVisible() {
	s := plan.SwitchOf(in.visible.Node)
	if in.facts.CaughtUp {
		s.Phase, s.Former = plan.Switched, nil
	}
	if !in.targetOf(in.now).samePlace(in.targetOf(*in.visible)) {
		in.take(model.WayContinue, "its target has changed")
		in.noteTarget()
	}
	in.keepWith(*in.visible, s)
}

func (in *insert) noteTarget() {
	if !in.targetOf(in.now).samePlace(in.targetOf(*in.old)) {
		in.note("it has another target, which gets only the rows from now on")
	}
}

// mayLoseHistory reports whether --lose-history names the INSERT's table, or the table that this stands for.
func (in *insert) mayLoseHistory() bool {
	names := append([]string{in.now.Table}, in.targetOf(in.now).Sink.Options["table"]...)
	return slices.ContainsFunc(names, func(name string) bool { return in.facts.names(in.facts.LoseHistory, name) })
}

// readAgain returns the placement of the new version on sources of its own, and records that way.
func (in *insert) readAgain(why string, r replay, replaces bool) placement {
	in.take(model.WayRebuild, why)
	in.change.Reads = r.reads
	switch {
	case r.exclusive:
		in.refuse("INSERT INTO %s must read its inputs again, because %s, but %s", in.now.Table, why, r.gap)
	case r.gap != "" && replaces:
		in.take(model.WayLoseHistory, why+", and "+r.gap)
		in.change.Loses = append(in.change.Loses, "the rows of the records that are gone, because "+r.gap)
		if !in.mayLoseHistory() {
			in.refuse("%s must be computed again, because %s: accept the loss of the older rows with --lose-history %[1]s",
				in.now.Table, in.change.Why)
		}
	}
	return placed(in.now, cmp.Or(in.again[in.now.Table], in.nextGeneration()), false)
}

// startAgain places an INSERT without a key that reads its inputs from their start. Only a Delta table can replace the
// rows that it has. Its sink then gets a new name, under which nothing was committed.
func (in *insert) startAgain(why string) {
	now := in.targetOf(in.now)
	replaces := now.Sink.Name == delta.Kind && now.samePlace(in.targetOf(*in.old)) && !in.cannotRestore(*in.old) &&
		in.hasSteps() && in.ask(Question{Kind: MayReplace, Name: in.old.Name}).Yes
	at := in.finish(in.readAgain(why, in.replayOf(in.now), replaces), plan.Switch{})
	if replaces {
		at.name, in.change.ReplacesRows = optimize.InGeneration(in.now.Table, at.generation), true
		in.note("its old rows are not updated until they are replaced")
	} else {
		in.refuseUnlessForced("INSERT INTO %s would read and write all rows again, because %s", in.now.Table, why)
		table := in.replacedInput([]Output{*in.old})
		if table != "" && !strings.HasPrefix(table, snapshotMark) {
			in.note("to write only the new rows, read %s with the hint /*+ OPTIONS('%s' = 'KEY') */, where KEY lists "+
				"the columns that identify a row", table, spec.NewRowsOption)
		}
	}
	in.outputs, in.started[at.name] = append(in.outputs, at), why
}

// changeAppending places a changed INSERT whose old rows stay.
func (in *insert) changeAppending() {
	table, was := in.now.Table, *in.old
	now, before := Only(in.next, in.now.Node).Nodes, Only(in.previous.Plan, was.Node).Nodes
	if !slices.ContainsFunc(now, func(n *plan.Node) bool { return IsScan(n) && scanAmong(before, n) != nil }) {
		if r := in.replayOf(in.now); !r.exclusive {
			in.refuseUnlessForced("INSERT INTO %s reads other inputs now, from their start, so it may write rows twice", table)
			at := in.finish(in.readAgain("it reads other inputs", r, false), plan.Switch{})
			in.outputs, in.started[at.name] = append(in.outputs, at), "INSERT INTO "+table+" reads other inputs"
			return
		}
	}
	in.take(model.WayContinue, "the rows that an INSERT has written stay")
	in.noteTarget()
	for _, n := range before {
		if IsScan(n) && scanAmong(now, n) == nil {
			in.refuseUnlessForced("INSERT INTO %s no longer reads %s, so its position there would be dropped",
				table, optimize.BaseName(n.Name))
		}
	}
	if in.now.Mode != plan.Append || was.Mode != plan.Append {
		in.refuseUnlessForced("the changed INSERT INTO %s updates rows, and those of the old query would stay in the table", table)
	}
	at := in.finish(placed(in.now, generationOf(was), false), plan.Switch{})
	switch unfit, losses, drops := in.compareState(at, now, before); {
	case unfit == "" && losses == nil:
	case in.hasSteps() && (unfit != "" || drops && in.now.Mode == plan.Append): // which may save the state
		in.continueAsView(func(now Output, old *Output) {
			c := in.newContinuation(now, old, in.replayOf(in.now))
			c.place(c.onward(now.Inputs[0]), carriesRows, c.carriedColumns())
		})
		return
	case unfit != "":
		in.refuse("INSERT INTO %s cannot continue, because the table %s has another source, time column or column type: "+
			"give that table another name", table, unfit)
	default:
		in.refuseUnlessForced("in the changed INSERT INTO %s, %s", table, strings.Join(slices.Compact(losses), ", and "))
	}
	in.outputs = append(in.outputs, at)
}

// compareState returns a table whose position a placement would not keep, and what becomes of the other state.
func (in *insert) compareState(at placement, now, before []*plan.Node) (unfit string, losses []string, drops bool) {
	for _, n := range now {
		stored := in.stored[at.nameOf(n)]
		switch {
		case !IsScan(n):
			if stored == nil && n.State().Keeps != "" {
				losses = append(losses, "the state of "+operatorOf(n)+" would start empty")
			}
		case stored == nil && scanAmong(before, n) != nil,
			stored != nil && (in.meanings[stored].Rows != in.meanings[n].Rows || !sameTypes(stored, n) && in.hasViews()):
			unfit = optimize.BaseName(n.Name)
		}
	}
	for _, n := range before {
		if keepsRows(n) && !slices.ContainsFunc(now, func(kept *plan.Node) bool { return at.nameOf(kept) == n.Name }) {
			losses, drops = append(losses, "the old state of "+operatorOf(n)+" would be dropped"), true
		}
	}
	return unfit, losses, drops
}

// asView returns the query of an INSERT as a view.
func (in *insert) asView(o Output) *Output {
	query, s := queryOf(o), plan.SwitchOf(o.Node)
	n := *query
	n.Name, n.Op, n.Inputs = o.Name, plan.Materialize{Table: o.Table, Continued: s.Continued}, []*plan.Node{query}
	if isKeyed(o) {
		n.Key = o.Inputs[0].Key
	}
	return &Output{Node: &n, Table: o.Table, View: true}
}

// continueAsView lets place continue the query as that of a view, and then puts the sink in the place of the view.
func (in *insert) continueAsView(place func(now Output, old *Output)) {
	placed := len(in.outputs)
	place(*in.asView(in.now), in.asView(*in.old))
	if len(in.outputs) == placed {
		return // it was refused
	}
	at := in.outputs[0]
	view := at.op.(plan.Materialize)
	s := plan.Switch{
		Phase: plan.Inheriting, ID: in.nextGeneration(), Continued: view.Continued, Fingerprint: in.meanings[in.now.Node].All,
	}
	if isKeyed(in.now) {
		upserts := *in.now.Inputs[0]
		upserts.Name = optimize.InGeneration("upserts_"+optimize.Hash(in.now.Table)[:optimize.ShortHash], s.ID)
		upserts.Inputs, at.input = []*plan.Node{at.input}, &upserts
		in.continueKeys(&s, view.Carry.Columns != nil)
	}
	delete(in.continued, at.name)
	in.outputs[0] = in.finish(at, s)
	in.continued[in.outputs[0].name], in.change.ReplacesRows = true, false
}

// hasViews reports whether the previous plan has a view, which may go on reading a table with its old types.
func (p *planPair) hasViews() bool {
	return slices.ContainsFunc(OutputsOf(p.previous.Plan), func(o Output) bool { return o.View })
}

// sameTypes reports whether the columns that two nodes have in common have the same types.
func sameTypes(a, b *plan.Node) bool {
	for _, f := range a.Schema.Fields {
		if i := b.Schema.Index(f.Name); i >= 0 && !b.Schema.Fields[i].Type.Equal(f.Type) {
			return false
		}
	}
	return true
}
