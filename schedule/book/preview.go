package book

import (
	"encoding/json"
	"strings"
)

// Preview returns what the log would answer to a Clear or a Mark of a run, and changes nothing. It applies the
// command to a copy of the run, so the two cannot disagree.
func (b *Book) Preview(run string, c Command) (any, error) {
	var state []byte
	var err error
	b.Look(func(s *State) { state, err = json.Marshal(s.only(run)) })
	if err != nil {
		return nil, err
	}
	trial := New()
	if err := trial.Restore(state); err != nil {
		return nil, err
	}
	entry, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	var own Command // applying it changes the run that it restores
	if err := json.Unmarshal(entry, &own); err != nil {
		return nil, err
	}
	return trial.s.do(own, 0)
}

// only returns a state that shares one run and its DAG with s.
func (s *State) only(run string) *State {
	part := new(State)
	part.reset()
	part.Version = s.Version
	name, _, _ := strings.Cut(run, "/")
	if d := s.DAGs[name]; d != nil {
		part.DAGs[name], part.Definitions[d.Definition] = d, s.Definitions[d.Definition]
	}
	if r := s.Runs[run]; r != nil {
		part.Runs[run], part.Definitions[r.Definition] = r, s.Definitions[r.Definition]
	}
	return part
}
