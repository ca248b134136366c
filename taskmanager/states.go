package taskmanager

import (
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream/spi"
)

// This file matches the states that a job's code declares with those that its pipeline has recorded, and builds their
// codecs. It is the counterpart of Flink's serializer compatibility check on restore. It also keeps the list of an
// attempt's open stores.
//
// Invariants:
//   - A state is identified by its operator and name, and keeps its numeric id across versions of the job.
//   - The kind and the key type of a state never change. Its value type may evolve if it can read every recorded
//     schema.
//   - An incompatible job fails with a RefusedError before any store is opened, and is not restarted.

// A stateTable holds the ids and codecs of a job's states, and the open stores. After groupByChain it is safe for
// concurrent use.
type stateTable struct {
	infos  []dataflow.StateInfo // of the pipeline, with the schemas that this job version adds
	codecs map[stateName]stateCodecs
	chains map[dataflow.OperatorID][]dataflow.StateInfo // infos by chain; those of removed operators are under ""

	mu     sync.Mutex
	stores map[string]*state.Store // by FilesDir
}

type stateName struct {
	op   dataflow.OperatorID
	name string
}

type stateCodecs struct {
	id         dataflow.StateID
	key, value spi.Codec
}

// An adaptable job changes how it runs to match states that an older version created.
type adaptable interface {
	ForStates(infos []dataflow.StateInfo) (spi.Job, error)
}

// forStates returns the job as it must run on the recorded states.
func forStates(job spi.Job, infos []dataflow.StateInfo) (spi.Job, error) {
	if a, ok := job.(adaptable); ok {
		return a.ForStates(infos)
	}
	return job, nil
}

// compileStates builds the codecs of a job, given the states that its pipeline has recorded. It refuses types that
// cannot read what older versions wrote.
func compileStates(job spi.Job, infos []dataflow.StateInfo) (*stateTable, error) {
	t := &stateTable{infos: slices.Clone(infos), codecs: map[stateName]stateCodecs{}, stores: map[string]*state.Store{}}
	position, values := map[stateName]int{}, map[valueFormat]valueCodec{}
	for i, s := range slices.Backward(infos) { // backward, so that the first entry of a name wins
		position[stateName{s.Operator, s.Name}] = i
	}
	for _, op := range job.Graph().Operators {
		for _, st := range job.States(op.Name) {
			i, ok := position[stateName{op.Name, st.Name}]
			if !ok {
				return nil, &RefusedError{fmt.Errorf("operator %q has a state %q that was not in the plan it was submitted with: build the pack again", op.Name, st.Name)}
			}
			c, err := compileState(&t.infos[i], st, values)
			if err != nil {
				return nil, &RefusedError{fmt.Errorf("state %q of operator %q: %w", st.Name, op.Name, err)}
			}
			t.codecs[stateName{op.Name, st.Name}] = c
		}
	}
	return t, nil
}

// A valueFormat is the key under which value codecs are cached. The many states of an SQL job share few formats.
type valueFormat struct {
	typ     reflect.Type
	schemas string
}

type valueCodec struct {
	codec   spi.Codec
	schemas []string
}

// compileState builds the codecs of one state, and updates info with its current schemas.
func compileState(info *dataflow.StateInfo, st spi.StateType, values map[valueFormat]valueCodec) (stateCodecs, error) {
	c := stateCodecs{id: info.ID}
	if st.Kind != info.Kind || st.Panes != info.Panes {
		return c, fmt.Errorf("it is a %s now and was a %s", st.Kind, info.Kind)
	}
	if st.Key != nil {
		k, err := codec.Of(st.Key)
		if err != nil {
			return c, err
		}
		if info.Key != "" && info.Key != k.Schema() {
			return c, fmt.Errorf("its key is %s now and was %s: keys cannot change", k.Schema(), info.Key)
		}
		info.Key, c.key = k.Schema(), k
	}
	if st.Value != nil {
		format := valueFormat{st.Value, strings.Join(info.Schemas, "\x00")}
		if _, ok := values[format]; !ok {
			v, schemas, err := codec.NewStateCodec(st.Value, info.Schemas)
			if err != nil {
				return c, err
			}
			values[format] = valueCodec{v, schemas}
		}
		info.Schemas, c.value = slices.Clone(values[format].schemas), values[format].codec
	}
	return c, nil
}

// groupByChain groups the states by the operator chains of a plan.
func (t *stateTable) groupByChain(plan *dataflow.PlanIndex) {
	t.chains = map[dataflow.OperatorID][]dataflow.StateInfo{}
	for _, s := range t.infos {
		var id dataflow.OperatorID
		c := plan.Chain(s.Operator)
		if c != nil {
			id = c.ID
		}
		t.chains[id] = append(t.chains[id], s)
	}
}

// ofChain returns the states that the stores of a chain may hold: its own, and those of removed operators.
func (t *stateTable) ofChain(id dataflow.OperatorID) []dataflow.StateInfo {
	return slices.Concat(t.chains[id], t.chains[""])
}

func (t *stateTable) lookup(op dataflow.OperatorID, name string) (dataflow.StateID, spi.Codec, spi.Codec, error) {
	c, ok := t.codecs[stateName{op, name}]
	if !ok {
		return 0, nil, nil, fmt.Errorf("operator %q, state %q: %w", op, name, errNoStates)
	}
	return c.id, c.key, c.value, nil
}

func (t *stateTable) addStore(s *state.Store) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stores[s.FilesDir()] = s
}

func (t *stateTable) removeStore(s *state.Store) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stores[s.FilesDir()] == s { // a newer store may have taken the folder
		delete(t.stores, s.FilesDir())
	}
}

// markUploaded tells the store that owns a local file where the file now is in the checkpoint store.
func (t *stateTable) markUploaded(local string, p checkpoint.Place) {
	t.mu.Lock()
	s := t.stores[filepath.Dir(local)]
	t.mu.Unlock()
	if s != nil {
		s.Uploaded(local, p.Object, p.Offset)
	}
}

func (t *stateTable) openStores() []*state.Store {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.stores))
}
