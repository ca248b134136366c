package statetable

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
)

func checkpointOf(m *checkpoint.Manifest) api.StateCheckpoint {
	return api.StateCheckpoint{Pipeline: m.Pipeline, Epoch: m.Epoch, Kind: m.Kind, Time: time.UnixMicro(m.TimeMicros).UTC()}
}

// List describes the operators of a checkpoint that have keyed state. It reads nothing but the manifest.
func List(m *checkpoint.Manifest) (*api.StateListing, error) {
	l := &api.StateListing{Checkpoint: checkpointOf(m), Operators: []api.OperatorState{}}
	for i := range m.Plan.Graph.Operators {
		def := &m.Plan.Graph.Operators[i]
		if !keepsState(def) {
			continue
		}
		o, err := operatorOf(m, def.Name)
		if err == nil {
			err = o.showSQLKeys()
		}
		if err != nil {
			return nil, err
		}
		info := api.OperatorState{Name: def.Name, Key: o.key.valueType().String()}
		for _, st := range o.states {
			if f := o.row.fields[st.column]; st.role != roleInternal {
				info.States = append(info.States, api.StateColumn{Name: f.name, Kind: string(st.role), Type: f.typ.String()})
			}
		}
		l.Operators = append(l.Operators, info)
	}
	return l, nil
}

// Get reads the state of one key, which is text as parseKey takes it. It reads only the key's group. Without a key,
// it reads the operator's broadcast state.
func Get(ctx context.Context, from *checkpoint.Source, name dataflow.OperatorID, key *string) (*api.KeyState, error) {
	s, err := openSource(from, name)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if err := s.showSQLKeys(); err != nil {
		return nil, err
	}
	got := &api.KeyState{Checkpoint: checkpointOf(from.Manifest), Operator: name}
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
	err = s.scan(ctx, group, append([]byte{}, encoded...), add)
	isText := len(encoded) > 0 && encoded[0] > 1 // no stored key of columns begins like that
	if err == nil && !got.Found && isText && s.hasOpaqueKeys(&from.Manifest.Plan.Graph) {
		return nil, fmt.Errorf("the keys of operator %q are binary, and the checkpoint names no columns for them: "+
			"weir state export shows them", name)
	}
	return got, err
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
