package sqljob

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
)

// place decides about an output of the new plan. was are the outputs of the previous plan for the same table: at most
// one that is visible, and one that is staged.
func (p *planner) place(o output, was []output) {
	if !o.view {
		p.placeInsert(o, was)
		return
	}
	var visible, same *output
	for i := range was {
		if !was[i].staged {
			visible = &was[i]
		}
		if p.sameRows(o, was[i]) && (same == nil || was[i].staged) {
			same = &was[i]
		}
	}
	p.begin(&o, visible)
	edited := ""
	if same == nil && visible != nil && p.change.Before.SQL != p.change.After.SQL {
		edited = "the query of " + o.table + " has changed; "
	}
	generation, again := p.again[o.table]
	switch replaced := p.replacedInput(was); {
	case slices.ContainsFunc(was, p.cannotRestore):
		p.recompute(o, visible, "adding or removing the TTL changes the state of the joins of "+o.table, false)
	case again:
		p.take(model.WayRebuild, "a rebuild was requested")
		p.rebuild(o, generation, visible)
	case replaced != "":
		p.recompute(o, visible, edited+cannotFollow(replaced), false)
	case p.unfitInput(was) != "" && (same == nil || p.lostColumnBelow(p.trimmed(*same)) != ""):
		p.recompute(o, visible, edited+p.unfitInput(was), false)
	case same != nil && same.staged && !p.publish:
		p.take(model.WayKeep, "an earlier change is still computing it")
		p.keep(o, *same, true)
		p.runBeside(visible)
	case same != nil:
		p.take(model.WayKeep, "its rows do not change")
		p.keep(o, *same, false)
	case visible == nil && len(was) > 0 && p.hasSeed(was[0]) && p.derive(o, &was[0], false): // it has the only old state
	case visible == nil:
		p.create(o)
	case p.sameStatement(o, *visible):
		p.recompute(o, visible, "an input, parameter, function or setting of "+o.table+" has changed", true)
	default:
		p.recompute(o, visible, "the query of "+o.table+" has changed", true)
	}
	if way := p.change.Way; way == model.WayRebuild || way == model.WayLoseHistory {
		p.noteRewrites(only(p.next, o.Node).Nodes)
	}
	if way := p.change.Way; visible != nil && (way == model.WayRebuild || way == model.WayDerive) {
		p.noteLeftInputs(o, *visible)
	}
}

// sameRows reports whether an output has the rows of an old one, whose nodes can run on.
func (p *planner) sameRows(o, was output) bool {
	if p.meanings[was.Node].All == p.meanings[o.Node].All && p.hasStateOf(o, was) {
		return true
	}
	same := p.meanings[was.Node].All == p.meanings[o.Node].All || p.values[was.Node].All == p.values[o.Node].All
	if c := continuationOf(&was); c != nil && o.view { // its nodes may have more columns than its text
		same = same || was.Op.(plan.Materialize).Fingerprint == o.Op.(plan.Materialize).Fingerprint
	}
	return same && (p.publish || !o.view || !p.readsStaleColumn(p.trimmed(was)))
}

// create places an output that the previous version does not have.
func (p *planner) create(o output) {
	derivable := !o.view || p.facts.HasOwnHistory == nil || !p.facts.HasOwnHistory(o.table)
	if o.view && derivable && p.derive(o, nil, false) {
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
	p.start(o, o.table+" is new")
}

// recompute places a view whose rows must be computed again. usable says that the nodes of the old view can run on.
func (p *planner) recompute(o output, old *output, why string, usable bool) {
	named := p.facts.names(p.facts.LoseHistory, o.table)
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
	case usable && !named && !p.replaysNewStart(o) && p.deriveFromRows(o, old, r):
		return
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
	case noPosition != "", old != nil && p.replacedInput([]output{*old}) != "": // it has no position to continue at
		p.take(model.WayLoseHistory, cmp.Or(noPosition, why)+", and "+r.gap)
		p.refuse("%s must be computed again, because %s: accept the loss of the older rows with --lose-history %[1]s",
			o.table, p.change.Why)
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
func (p *planner) take(way model.Way, why string) { p.change.Way, p.change.Why = way, why }

// note records a consequence for the output that is being placed, which needs no consent.
func (p *planner) note(format string, args ...any) {
	p.change.Notes = append(p.change.Notes, fmt.Sprintf(format, args...))
}

// except records that the output being placed will differ from its query: in some columns, or without any in its rows.
func (p *planner) except(cause coverage.Cause, columns []string, format string, args ...any) {
	e := coverage.Exception{Cause: cause, Columns: columns, Reason: fmt.Sprintf(format, args...)}
	p.change.Exceptions = append(p.change.Exceptions, e)
}

// refuseUnlessForced records a loss of the output that is being placed, which needs consent.
func (p *planner) refuseUnlessForced(format string, args ...any) {
	loss := fmt.Sprintf(format, args...)
	if p.change.Loses = append(p.change.Loses, loss); !p.facts.Force {
		p.refuse("%s: --allow-non-restored-state accepts that", loss)
	}
}

func (p *planner) refuse(format string, args ...any) {
	p.refusals = append(p.refusals, fmt.Errorf(format, args...))
}

// sameStatement reports whether an output's own statement is known, and was not edited.
func (p *planner) sameStatement(now, was output) bool {
	text := statementAt(p.SQL, now.Pos)
	return text != "" && text == statementAt(p.previous.SQL, was.Pos)
}
