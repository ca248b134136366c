package book

import (
	"strconv"

	"github.com/weirstream/weir/schedule"
)

// Archived says that the run history has a copy of an ended run, which the state then forgets.
// It is refused if the run was cleared or replaced since the copy was made.
type Archived struct {
	Run   string `json:"run"` // Key
	Order int    `json:"order"`
}

// Restore is an archived run that returns to the state, because it is cleared or marked.
type Restore struct {
	Run *Run `json:"run"`
	// Instance is that of the DAG to whose history the run belongs.
	Instance int64 `json:"instance,omitempty"`
	// Definition is the run's own, which only a Mark needs.
	Definition *schedule.DAG `json:"definition,omitempty"`
}

// Unique returns a name together with an instance number, as object keys and process keys have it.
// The name of a DAG or a run can be used again after a removal, but this one cannot.
func Unique(name string, instance int64) string {
	if instance == 0 {
		return name
	}
	return name + "~" + strconv.FormatInt(instance, 36)
}

func (s *State) archived(c *Archived) error {
	r, err := s.run(c.Run)
	if err != nil {
		return err
	}
	if !r.Phase.Over() || r.Order != c.Order || r.PendingCallback() != nil {
		return refuse("run %s has changed since it was archived", c.Run)
	}
	s.DAGs[r.DAG].Archived = true
	s.forget(r)
	s.sweep()
	return nil
}

// toChange returns the run that a Clear or a Mark names. An archived one is not added to the state yet.
func (s *State) toChange(key string, archived *Restore) (*Run, error) {
	if archived != nil && s.Runs[key] == nil {
		if d := s.DAGs[archived.Run.DAG]; d != nil && d.Instance == archived.Instance {
			return archived.Run, nil
		}
	}
	return s.run(key)
}
