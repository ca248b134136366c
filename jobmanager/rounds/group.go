package rounds

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/progress"
)

// This file advances the rounds of one group of connected units (docs/rfc/20270101-rounds.md). A unit is a shared input
// table, or some materialized views of one job that advance together. A round is a consistent cut through the group:
//
//	round 4:  table t at version 17,  view a at version 9 (from t@17),  view c not finished yet
//
// A unit finishes a round when it has committed exactly the round's versions of its inputs. Its own tables then enter
// the round. A new round begins when a unit has a newer version than it has in the newest round.
//
// Invariants:
//   - A round has at most one version of each table, and that entry never changes.
//   - Each unit finishes rounds in increasing order, but may skip some.
//   - Only a few rounds per unit are kept, however long a job is stopped.

// A group is the units that are connected through their tables, with their rounds.
type group struct {
	units  []*unit  // each after those that it reads
	rounds []*round // oldest first; never empty
}

// groupsOf divides units into connected groups. The units must be sorted upstream first.
func groupsOf(units []*unit) (groups []*group) {
	sets := unionFind[*unit]{}
	for _, u := range units {
		u.upstream, _ = postorder(u.inputs, inputsOf)
		for _, f := range u.upstream {
			f.downstream = append(f.downstream, u)
			sets.union(f, u)
		}
	}
	for _, u := range units {
		root := sets.find(u)
		if root.group == nil {
			root.group = &group{rounds: []*round{newRound(1)}}
			groups = append(groups, root.group)
		}
		u.group = root.group
		u.group.units = append(u.group.units, u)
	}
	return groups
}

// signature returns a text that is equal for groups of the same units, so that a group can survive a change of the
// graph.
func (g *group) signature() string {
	var lines []string
	for _, u := range g.units {
		for _, s := range u.sources {
			lines = append(lines, fmt.Sprintln(u.job, u.sources[0], s))
		}
		for _, v := range u.outputs {
			lines = append(lines, fmt.Sprintln(u.job, u.sources, u.outputs[0].Sink, v))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

func (g *group) newest() *round { return g.rounds[len(g.rounds)-1] }

func newRound(number int) *round {
	return &round{number, map[string]progress.Target{}, map[*unit]bool{}}
}

// advance brings the rounds up to date with what the jobs have reported.
func (g *group) advance() {
	g.findNewestVersions()
	if slices.ContainsFunc(g.units, g.needsNewRound) {
		g.rounds = append(g.rounds, newRound(g.newest().number+1))
	}
	// The units are sorted upstream first, so one pass carries a round through the whole group.
	for _, u := range g.units {
		for _, r := range g.rounds {
			if !r.after(u.finished) {
				continue
			}
			if versions, ok := u.resultsFor(r); ok {
				maps.Copy(r.versions, versions)
				r.finished[u], u.finished = true, r
			}
		}
		g.restoreRound(u)
		u.movePin()
	}
	g.dropUnused()
}

// restoreRound adds the round at which the unit of a stopped job stands, if its shared tables had moved on before this
// group was created, as after a leader change. Readers that are further behind can then still catch up with it.
func (g *group) restoreRound(u *unit) {
	if u.finished != nil || u.state == nil || u.state.running || u.outputs == nil {
		return
	}
	r := newRound(g.rounds[0].number - 1)
	for _, shared := range g.units {
		if shared.state == nil && shared.newest.Table != "" {
			r.versions[shared.table], r.finished[shared] = progress.Target{Version: shared.newest}, true
		}
	}
	for _, s := range u.sources {
		r.versions[s.table] = progress.Target{Version: u.state.position(s.name)}
	}
	unknown := func(s source) bool { return r.versions[s.table].Table == "" }
	if versions, ok := u.resultsFor(r); ok && !slices.ContainsFunc(u.sources, unknown) {
		maps.Copy(r.versions, versions)
		r.finished[u], u.finished = true, r
		g.rounds = slices.Insert(g.rounds, 0, r)
	}
}

// findNewestVersions updates the newest version of each shared table from what its readers report. Only a running
// reader can tell that a table was replaced.
func (g *group) findNewestVersions() {
	for _, u := range g.units {
		for _, s := range u.sources {
			i := slices.IndexFunc(u.inputs, func(in *unit) bool { return in.table == s.table })
			if i < 0 {
				continue
			}
			seen := u.state.position(s.name)
			gate, runs := u.state.gates[s.name]
			seen.Number = max(seen.Number, gate.Newest)
			shared := u.inputs[i]
			if seen.Includes(shared.newest) || runs && seen.Table != shared.newest.Table {
				shared.newest = seen
			}
		}
	}
}

// needsNewRound reports whether u would now finish the newest round with other versions than it has.
func (g *group) needsNewRound(u *unit) bool {
	r := g.newest()
	if !r.finished[u] {
		return false
	}
	versions, _ := u.resultsFor(r)
	for table, now := range versions {
		if now.Version != r.versions[table].Version {
			return true
		}
	}
	return false
}

// dropUnused keeps only the newest round, and those that a unit has last finished, pinned or taken, or could take next.
func (g *group) dropUnused() {
	used := map[*round]bool{g.newest(): true}
	for _, u := range g.units {
		u.taken = slices.DeleteFunc(u.taken, func(r *round) bool { return !r.after(u.finished) })
		used[u.finished], used[u.pin] = true, true
		for _, r := range u.taken {
			used[r] = true
		}
		for _, r := range slices.Backward(g.rounds) {
			if u.isReady(r) {
				used[r] = true
				break
			}
		}
	}
	g.rounds = slices.DeleteFunc(g.rounds, func(r *round) bool { return !used[r] })
}
