package change

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// place decides about an output of the new plan. was are the outputs of the previous plan for the same table: at most
// one that is visible, and one that is staged.
func (p *planner) place(o Output, was []Output) {
	if !o.View {
		p.placeInsert(o, was)
		return
	}
	var visible, same *Output
	for i := range was {
		if !was[i].Staged {
			visible = &was[i]
		}
		if p.sameRows(o, was[i]) && !p.mustReparse(o, was[i]) && (same == nil || was[i].Staged) {
			same = &was[i]
		}
	}
	p.begin(&o, visible)
	edited := ""
	if same == nil && visible != nil && p.change.Before.SQL != p.change.After.SQL {
		edited = "the query of " + o.Table + " has changed; "
	}
	generation, again := p.again[o.Table]
	switch replaced := p.replacedInput(was); {
	case slices.ContainsFunc(was, p.cannotRestore):
		p.recompute(o, visible, "adding or removing the TTL changes the state of the joins of "+o.Table, false)
	case again:
		p.take(model.WayRebuild, "a rebuild was requested")
		p.rebuild(o, generation, visible)
	case replaced != "":
		p.recompute(o, visible, edited+cannotFollow(replaced), false)
	case p.unfitInput(was) != "" && (same == nil || p.lostColumnBelow(p.trimmed(*same)) != ""):
		p.recompute(o, visible, edited+p.unfitInput(was), false)
	case same != nil && same.Staged && !p.facts.CaughtUp:
		p.take(model.WayKeep, "an earlier change is still computing it")
		p.keep(o, *same, true)
		p.runBeside(visible)
	case same != nil:
		p.take(model.WayKeep, "its rows do not change")
		p.keep(o, *same, false)
	case visible == nil && len(was) > 0 && p.hasSeed(was[0]) && p.derive(o, &was[0], false):
		visible = &was[0] // it has the only old state
	case visible == nil:
		p.create(o)
	case p.sameRows(o, *visible):
		p.recompute(o, visible, compareInputs(o.Node, visible.Node).rows, true)
	case p.sameStatement(o, *visible):
		p.recompute(o, visible, "an input, parameter, function or setting of "+o.Table+" has changed", true)
	default:
		p.recompute(o, visible, "the query of "+o.Table+" has changed", true)
	}
	if p.change.Way == model.WayKeep {
		visible = same
	}
	p.inheritLogs(o, visible)
	if way := p.change.Way; way == model.WayRebuild || way == model.WayLoseHistory {
		p.noteRewrites(Only(p.next, o.Node).Nodes)
		if p.facts.Erases && visible != nil {
			p.noteCorrections(*visible)
		}
	}
	if way := p.change.Way; visible != nil && (way == model.WayRebuild || way == model.WayDerive) {
		p.noteLeftInputs(o, *visible)
	}
	p.cover(o, visible, true)
}

// sameRows reports whether an output has the rows of an old one, whose nodes can run on.
func (p *planPair) sameRows(o, was Output) bool {
	if p.meanings[was.Node].All == p.meanings[o.Node].All && p.hasStateOf(o, was) {
		return true
	}
	same := p.meanings[was.Node].All == p.meanings[o.Node].All || p.values[was.Node].All == p.values[o.Node].All
	if c := ContinuationOf(&was); c != nil && o.View { // its nodes may have more columns than its text
		same = same || was.Op.(plan.Materialize).Fingerprint == o.Op.(plan.Materialize).Fingerprint
	}
	return same && (p.facts.CaughtUp || !o.View || !p.readsStaleColumn(p.trimmed(was)))
}

// create places an output that the previous version does not have.
func (p *planner) create(o Output) {
	derivable := !o.View || !p.ask(Question{Kind: HasOwnHistory, Name: o.Table}).Yes
	if o.View && derivable && p.derive(o, nil, false) {
		return
	}
	r := p.replayOf(o)
	if r.gap != "" && derivable && p.derive(o, nil, true) {
		return
	}
	if r.exclusive {
		p.take(model.WayContinue, "it is new, and "+r.gap)
		p.continueOutput(o, nil, r)
		return
	}
	p.take(model.WayCreate, "it is new")
	p.change.Reads = r.reads
	if why := cmp.Or(r.gap, r.unread); why != "" {
		p.note("it starts with the records that there are, because %s", why)
	}
	p.start(o, o.Table+" is new")
}

// recompute places a view whose rows must be computed again. usable says that the nodes of the old view can run on.
func (p *planner) recompute(o Output, old *Output, why string, usable bool) {
	named := p.facts.names(p.facts.LoseHistory, o.Table)
	if p.MicroBatches && old != nil && !named {
		p.continueBatches(o, old, why, usable)
		return
	}
	if usable && !named && p.derive(o, old, false) {
		return
	}
	r := p.replayOf(o)
	r.rememberGap(old)
	p.addRemovedFlows(&r, o, old)
	noPosition := p.whyNoPosition(o, old, r)
	switch {
	case usable && !named && old != nil && !p.mustReplay(o, old.Node) && p.deriveFromRows(o, old, r):
		return
	case r.gap == "" && r.atEnd != "" && old != nil && len(p.scansNotIn(*old, o)) > 0:
		// The rows of the input that it leaves would go, and nothing would take their place.
		p.take(model.WayLoseHistory, why+", and its new input "+r.atEnd+" starts at its end")
		p.change.Loses = append(p.change.Loses, "its old rows are deleted, and it gets none of the records that "+
			r.atEnd+" has now")
		if !named {
			p.refuse("%s would lose its rows, because %s: let that input start at its beginning, or accept the loss "+
				"with --lose-history %[1]s", o.Table, p.change.Why)
			return
		}
		p.notePin(o)
	case r.gap == "" && p.lostBySwitch(o, old) != "":
		lost := p.lostBySwitch(o, old)
		p.take(model.WayLoseHistory, why+", and "+lost)
		p.change.Loses = append(p.change.Loses, "its old rows are deleted, also for its readers, and "+lost)
		if !named {
			p.refuse("%s would lose rows for good, because %s: keep reading that input too, write the new result under "+
				"another name, or accept the loss with --lose-history %[1]s", o.Table, p.change.Why)
			return
		}
		p.notePin(o)
	case r.gap == "" && r.atEnd != "": // an input that it has read before would have a gap
		p.take(model.WayRebuild, why+", and its new input "+r.atEnd+" starts at its end")
		p.note("its old rows are replaced, and it gets none of the records that %s has now: "+
			"to include them, let that input start at its beginning", r.atEnd)
	case r.gap == "" && r.unread != "":
		p.take(model.WayRebuild, why+", and its inputs still have all that it has read")
	case r.gap == "":
		p.take(model.WayRebuild, why+", and its inputs can be replayed in full")
	case !r.exclusive && named:
		p.take(model.WayLoseHistory, why+", and --lose-history names it")
		p.change.Loses = append(p.change.Loses, "the rows of the records that are gone are deleted, also for its readers, "+
			"because "+r.gap)
		p.notePin(o)
	case usable && p.derive(o, old, true):
		return
	case noPosition != "", old != nil && p.replacedInput([]Output{*old}) != "": // it has no position to continue at
		p.take(model.WayLoseHistory, cmp.Or(noPosition, why)+", and "+r.gap)
		p.refuse("%s must be computed again, because %s: accept the loss of the older rows with --lose-history %[1]s",
			o.Table, p.change.Why)
		return
	default:
		p.take(model.WayContinue, why+", and "+r.gap)
		p.continueOutput(o, old, r)
		return
	}
	p.change.Reads = r.reads
	p.start(o, why)
	if usable {
		p.runBeside(old)
	}
}

// take records the way of the output that is being placed. The last call counts.
func (p *planReport) take(way model.Way, why string) { p.change.Way, p.change.Why = way, why }

// note records a consequence for the output that is being placed, which needs no consent.
func (p *planReport) note(format string, args ...any) {
	p.change.Notes = append(p.change.Notes, fmt.Sprintf(format, args...))
}

// refuseUnlessForced records a loss of the output that is being placed, which needs consent.
func (p *planReport) refuseUnlessForced(format string, args ...any) {
	loss := fmt.Sprintf(format, args...)
	if p.change.Loses = append(p.change.Loses, loss); !p.facts.Force {
		p.refuse("%s: --allow-non-restored-state accepts that", loss)
	}
}

func (p *planReport) refuse(format string, args ...any) {
	p.refusals = append(p.refusals, fmt.Errorf(format, args...))
}

// sameStatement reports whether an output's own statement is known, and was not edited.
func (p *planPair) sameStatement(now, was Output) bool {
	text := statementAt(p.SQL, now.Pos)
	return text != "" && text == statementAt(p.previous.SQL, was.Pos)
}

// succeeds reports whether an output of the new plan is a version of one of the previous plan.
func (p *planPair) succeeds(o, was Output) bool {
	return was.View == o.View && was.Table == o.Table || p.isRenamedSink(o, was)
}

// remove decides about a visible output of the previous plan that has no successor.
func (p *planner) remove(was Output) {
	p.begin(nil, &was)
	p.take(model.WayRemove, "the job no longer writes it")
	p.refuseUnlessForced("the job no longer writes %s, so its state would be dropped", was.Table)
}
