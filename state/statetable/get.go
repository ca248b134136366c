package statetable

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

// A Checkpoint says which checkpoint was read.
type Checkpoint struct {
	Pipeline dataflow.Pipeline `json:"pipeline"`
	Epoch    dataflow.Epoch    `json:"epoch"`
	Kind     checkpoint.Kind   `json:"kind"`
	Time     time.Time         `json:"time"`
}

func checkpointOf(m *checkpoint.Manifest) Checkpoint {
	return Checkpoint{m.Pipeline, m.Epoch, m.Kind, time.UnixMicro(m.TimeMicros).UTC()}
}

// A Listing describes the keyed state in a checkpoint.
type Listing struct {
	Checkpoint Checkpoint     `json:"checkpoint"`
	Operators  []OperatorInfo `json:"operators"`
}

// OperatorInfo describes the state of one operator.
type OperatorInfo struct {
	Name   dataflow.OperatorID `json:"name"`
	Key    string              `json:"key"` // the type of its keys
	States []StateInfo         `json:"states"`
}

// StateInfo describes one state, which is one column of an export.
type StateInfo struct {
	Name string `json:"name"`
	Kind string `json:"kind"` // value, map, list, window, timers or broadcast
	Type string `json:"type"`
}

// List describes the operators of a checkpoint that have keyed state. It reads nothing but the manifest.
func List(m *checkpoint.Manifest) (*Listing, error) {
	l := &Listing{Checkpoint: checkpointOf(m), Operators: []OperatorInfo{}}
	for i := range m.Plan.Graph.Operators {
		def := &m.Plan.Graph.Operators[i]
		if !keepsState(def) {
			continue
		}
		o, err := operatorOf(m, def.Name)
		if err != nil {
			return nil, err
		}
		info := OperatorInfo{Name: def.Name, Key: o.key.valueType().String()}
		for _, st := range o.states {
			if f := o.row.fields[st.column]; st.role != roleInternal {
				info.States = append(info.States, StateInfo{f.name, string(st.role), f.typ.String()})
			}
		}
		l.Operators = append(l.Operators, info)
	}
	return l, nil
}

// A KeyState is what an operator keeps for one key.
type KeyState struct {
	Checkpoint Checkpoint          `json:"checkpoint"`
	Operator   dataflow.OperatorID `json:"operator"`
	Key        json.RawMessage     `json:"key,omitempty"` // as it was understood
	Found      bool                `json:"found"`
	State      json.RawMessage     `json:"state,omitempty"`   // an object with the states that the key has
	Windows    []json.RawMessage   `json:"windows,omitempty"` // such an object for each pane, instead of State
}

// Get reads the state of one key, which is text as parseKey takes it. It reads only the key's group. Without a key,
// it reads the operator's broadcast state.
func Get(ctx context.Context, from *checkpoint.Source, name dataflow.OperatorID, key *string) (*KeyState, error) {
	s, err := openSource(from, name)
	if err != nil {
		return nil, err
	}
	defer s.close()
	got := &KeyState{Checkpoint: checkpointOf(from.Manifest), Operator: name}
	add := func(row []any, _ int) error {
		row[keyColumn], got.Found = nil, true
		if text := appendJSON(nil, s.row, row); s.windowed {
			got.Windows = append(got.Windows, text)
		} else {
			got.State = text
		}
		return nil
	}
	if key == nil && s.broadcast() == nil {
		return nil, fmt.Errorf("operator %q has no broadcast state: name a key, of the type %s", name, s.key.valueType())
	}
	if key == nil {
		return got, s.broadcastRow(add)
	}
	var encoded []byte
	v, err := parseKey(s.key, *key)
	if err == nil {
		encoded, err = s.key.encode(v)
	}
	if err != nil {
		return nil, fmt.Errorf("the keys of operator %q have the type %s, and this is none: %w", name, s.key.valueType(), err)
	}
	got.Key = json.RawMessage(s.keyText(encoded))
	group := dataflow.GroupOf(hashOf(encoded), s.keyGroups)
	if err := s.inferExpiry(ctx, dataflow.KeyGroups{From: group, To: group + 1}); err != nil {
		return nil, err
	}
	return got, s.scan(ctx, group, append([]byte{}, encoded...), add)
}

// broadcastRow calls each with the row of the broadcast state, if there is any.
func (s *source) broadcastRow(each func(row []any, size int) error) error {
	entries, err := s.broadcastEntries()
	if entries == nil {
		return err
	}
	row := make([]any, len(s.row.fields))
	row[s.broadcast().column] = entries
	return each(row, 0)
}
