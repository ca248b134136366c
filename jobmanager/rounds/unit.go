package rounds

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/progress"
)

// This file has the rules by which one unit chooses and finishes rounds (docs/rfc/20270101-rounds.md). A unit is a
// shared input table, or some materialized views of one job that advance together. A round names one version of each
// table, such that no view mixes two versions of a table upstream.
//
//   - A round is ready for a unit when all the unit's inputs have finished it.
//   - A checkpoint takes the newest ready round that none of the unit's sources has passed. Sources never go back.
//   - The unit finishes a round when its committed result has exactly the round's versions as inputs.
//
// Units may skip rounds, so two inputs of a unit might never finish the same one. A unit with several inputs therefore
// pins a round, and no unit upstream of it takes a later round before it has finished the pinned one.

// A unit is some views of one job that advance together, or a shared table, any version of which may enter a round.
type unit struct {
	table  string           // of a shared table
	newest progress.Version // of a shared table

	job     dataflow.JobID
	state   *jobState // nil for a shared table
	sources []source  // those that are governed
	outputs []View    // those that a governed source reads

	group      *group
	inputs     []*unit
	upstream   []*unit // all units upstream of it
	downstream []*unit // all units downstream of it

	finished *round   // the newest round that it has finished
	taken    []*round // the rounds of its last checkpoints, whose results may still arrive
	pin      *round   // the round that the units upstream must not skip
}

type source struct{ name, table string }

func inputsOf(u *unit) []*unit { return u.inputs }

// A round has the table versions of the units that have finished it. An entry never changes.
type round struct {
	number   int
	versions map[string]progress.Target
	finished map[*unit]bool
}

func (r *round) after(other *round) bool { return other == nil || r.number > other.number }

// isReady reports whether a round has all inputs of u.
func (u *unit) isReady(r *round) bool {
	return !slices.ContainsFunc(u.inputs, func(in *unit) bool { return !r.finished[in] })
}

// resultsFor returns the versions with which u can finish a round now, or false if it cannot.
func (u *unit) resultsFor(r *round) (map[string]progress.Target, bool) {
	if u.state == nil {
		return map[string]progress.Target{u.table: {Version: u.newest}}, u.newest.Table != ""
	}
	if !u.isReady(r) {
		return nil, false
	}
	all := map[string]progress.Target{}
	for _, v := range u.outputs {
		result, ok := u.state.results[v.Sink]
		// All views of the unit must have a result of the same checkpoint.
		if !ok || result.Epoch != u.state.results[u.outputs[0].Sink].Epoch {
			return nil, false
		}
		// reflects collects the version of each table upstream that the view corresponds to.
		reflects := map[string]int64{}
		for id, versions := range result.Reflects {
			if versions.Min == versions.Max {
				reflects[id] = versions.Max
			}
		}
		for _, s := range u.sources {
			_, reads := v.Sources[s.name]
			if !reads {
				continue
			}
			have, want := result.Inputs[s.name], r.versions[s.table]
			if have != want.Version {
				if u.state.final && !have.Includes(want.Version) { // a job that cannot resume will never get there
					continue
				}
				return nil, false
			}
			reflects[want.Table] = want.Number
			for id, number := range want.Reflects {
				reflects[id] = max(reflects[id], number)
			}
		}
		version := progress.Version{Table: result.Table, Number: result.Version}
		all[v.Table] = progress.Target{Version: version, Reflects: reflects}
	}
	return all, true
}

// newestSeen returns the newest version that a running reader downstream of u knows of the table with an id.
func (u *unit) newestSeen(table string) (newest int64) {
	for _, reader := range u.downstream {
		for _, gate := range reader.state.gates {
			if gate.Limit.Table == table {
				newest = max(newest, gate.Newest)
			}
		}
	}
	return newest
}

// hasPassed reports whether the position or the target of a source of u is known to be beyond its version in a round.
func (u *unit) hasPassed(r *round) bool {
	return slices.ContainsFunc(u.sources, func(s source) bool {
		want, known := r.versions[s.table]
		at := u.state.position(s.name)
		return known && !(want.Includes(at) && want.Includes(u.state.targets[s.name].Version))
	})
}

// hasTargetsOf reports whether the targets of u are those of a round.
func (u *unit) hasTargetsOf(r *round) bool {
	return u.isReady(r) && !slices.ContainsFunc(u.sources, func(s source) bool {
		return u.state.targets[s.name].Version != r.versions[s.table].Version
	})
}

// allGated reports whether all sources of u are known to wait for targets.
func (u *unit) allGated() bool {
	return !slices.ContainsFunc(u.sources, func(s source) bool { return u.state.gates[s.name] == progress.Gate{} })
}

// nextRound returns the round for the next checkpoint of u, or nil if that is to repeat its targets.
func (u *unit) nextRound() *round {
	if !u.allGated() {
		return nil
	}
	return u.newestReady(u.downstream)
}

// newestReady returns the newest round that u can take without skipping a round that one of readers has pinned, or nil.
func (u *unit) newestReady(readers []*unit) *round {
	for _, r := range slices.Backward(u.group.rounds) {
		skipsPin := func(reader *unit) bool { return reader.pin != nil && !reader.pin.finished[u] && r.after(reader.pin) }
		if u.isReady(r) && !u.hasPassed(r) && !slices.ContainsFunc(readers, skipsPin) {
			return r
		}
	}
	return nil
}

// canAwait reports whether a round is not ready for u yet, and can still become so.
func (u *unit) canAwait(r *round) bool {
	return !u.isReady(r) && !slices.ContainsFunc(u.upstream, func(f *unit) bool {
		return !r.finished[f] && (!r.after(f.finished) || f.hasPassed(r))
	})
}

// movePin releases a pin that is no longer needed. It then pins the newest round that u can wait for without wasting
// the work that upstream units have done for the pinned one.
func (u *unit) movePin() {
	wanted := len(u.inputs) > 1 && u.state.running
	if u.pin != nil && !(wanted && u.canAwait(u.pin)) {
		u.pin = nil
	}
	for _, r := range slices.Backward(u.group.rounds) {
		if !wanted || r == u.pin || u.isReady(r) {
			return
		}
		wasted := func(f *unit) bool {
			return !r.finished[f] && (u.pin.finished[f] || len(f.sources) > 0 && f.hasTargetsOf(u.pin))
		}
		if u.canAwait(r) && (u.pin == nil || !slices.ContainsFunc(u.upstream, wasted)) {
			u.pin = r
			return
		}
	}
}
