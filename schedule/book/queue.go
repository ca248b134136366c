package book

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/schedule"
)

// LiveOf returns the runs of a DAG that have not ended, the one that began first first.
func (s *State) LiveOf(dag string) []*Run {
	live := slices.DeleteFunc(slices.Collect(maps.Values(s.of[dag])), func(r *Run) bool { return r.Phase.Over() })
	slices.SortFunc(live, beganFirst)
	return live
}

// DueOf is LiveOf without the runs that wait for their time.
func (s *State) DueOf(dag string) []*Run {
	return slices.DeleteFunc(s.LiveOf(dag), func(r *Run) bool { return r.NotBefore != 0 })
}

// admit lets queued runs of a DAG start as far as its max_active_runs allows. Backfills have a
// limit of their own, and do not count.
func (s *State) admit(dag string, at int64) {
	d := s.DAGs[dag]
	if d == nil || !s.Upgraded() {
		return
	}
	live := s.DueOf(dag)
	free := max(1, s.Definitions[d.Definition].MaxActive)
	var waits *Run // the newest active run that may wait for an earlier one
	activate := func(r *Run) {
		r.Queued = false
		if def := s.Definitions[r.Definition]; r.Admitted == 0 && (def.SDK != nil || def.Timeout > 0) {
			r.Admitted = at
		}
		if r.Kind != Backfills {
			free--
		}
		if (waits == nil || r.End > waits.End) && looksBack(s.Definitions[r.Definition]) {
			waits = r
		}
	}
	for _, r := range live {
		if !r.Queued {
			activate(r)
		}
	}
	// A run that an active one may wait for is not queued behind it: neither would ever end.
	for _, r := range live {
		if r.Queued && (free > 0 || r.Kind == Backfills) {
			activate(r)
		}
	}
	for _, r := range live {
		if r.Queued && waits != nil && r.End < waits.End {
			activate(r)
		}
	}
}

// looksBack reports whether a task of a DAG waits for an earlier run of the same DAG.
func looksBack(def *schedule.DAG) bool {
	return slices.ContainsFunc(def.Tasks, func(t schedule.Task) bool {
		return t.Past || t.WaitForDownstream || t.Wait != nil && t.Wait.DAG == def.Name
	})
}
