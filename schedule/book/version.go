package book

// Version is the newest version of the state and its rules. A state starts at version 1 and changes
// its rules only with an Upgrade in the log, so older entries replay exactly as they were applied.
//
// Version 2 records the intervals that ran, keeps ended runs until they are archived, gives DAGs and
// runs an instance number, queues runs beyond max_active_runs, and fails runs with unfinished work.
const Version = 2

// Upgrade moves the state to Version. It does nothing if the state is there already.
type Upgrade struct {
	// Ran has, by DAG, the intervals of the runs that version 1 has forgotten. The leader computes
	// them, because that needs the rules of time zones.
	Ran map[string]Intervals `json:"ran,omitempty"`
}

// Upgraded reports whether the state follows the rules of Version.
func (s *State) Upgraded() bool { return s.Version >= Version }

// MayHaveForgotten reports whether version 1 may have dropped runs of a DAG.
func (s *State) MayHaveForgotten(dag string) bool {
	return len(s.of[dag]) >= keptRuns || len(s.Runs) >= keptAll
}

func (s *State) upgrade(c *Upgrade) {
	if s.Upgraded() {
		return
	}
	s.Version = Version
	for name, d := range s.DAGs {
		for _, span := range c.Ran[name] {
			d.Ran = d.Ran.with(span[0], span[1])
		}
		for _, r := range s.Of(name) {
			d.record(r)
			if r.Phase == Succeeded {
				d.Succeeded = max(d.Succeeded, r.Ended)
			}
		}
	}
}

// newInstance returns a number that no other DAG or run has had. It follows the clock, so that it
// also differs from those of an earlier cluster on the same lake.
func (s *State) newInstance(at int64) int64 {
	if !s.Upgraded() {
		return 0
	}
	s.Instance = max(s.Instance+1, at)
	return s.Instance
}
