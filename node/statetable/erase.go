package statetable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/identity"
	"github.com/weirstream/weir/state"
)

// An Eraser copies a checkpoint without the keys of some people, and without superseded rows and tombstones. Its errors
// quote no key. It is not safe for concurrent use.
type Eraser struct {
	From   *checkpoint.Source
	States []identity.State
	Erased func(identity, value string) bool
	Dir    string // exists, for temporary files
	// ResetBounds is that of sql/exec, whose tests import this package.
	ResetBounds func(_ StoredTrees, root []byte, height int) ([]byte, error)

	// Copy sets these.
	Dropped int64             // keys
	Left    map[string]string // by operator, why it may still have data of the people

	found map[string]map[string]bool // by operator, the people's keys, and whether they have state
}

// A storedRow is a row of keyed state as it lies in a file.
type storedRow struct {
	*state.Rows
	info  dataflow.StateInfo
	key   []byte // of the operator
	keyed bool   // false for the progress of a key group
}

func (e *Eraser) each(ctx context.Context, operator dataflow.OperatorID, visit func(storedRow) error) error {
	m := e.From.Manifest
	infos := map[dataflow.StateID]dataflow.StateInfo{}
	for _, info := range m.States {
		infos[info.ID] = info
	}
	snapshot := snapshotOf(e.From, operator)
	defer snapshot.Close()
	for g := range m.Plan.KeyGroups {
		rows, err := snapshot.Scan(ctx, dataflow.AppendRowPrefix(nil, g, 0), dataflow.AppendRowPrefix(nil, g+1, 0))
		if err != nil {
			return err
		}
		for err == nil && rows.Next() {
			_, id := dataflow.RowGroup(rows.Key)
			info, listed := infos[id]
			if !listed { // no job can read it any more
				continue
			}
			at, ok := dataflow.ParseRowKey(rows.Key, info.Panes)
			r := reader{rest: at.Key}
			if info.Kind == dataflow.MapState || info.Kind == dataflow.ListState {
				at.Key = r.sized()
			}
			if !ok || r.err != nil {
				err = errDamaged
				break
			}
			err = cmp.Or(ctx.Err(), visit(storedRow{rows, info, at.Key, info.Kind != dataflow.GroupState}))
		}
		if err := errors.Join(err, rows.Close()); err != nil {
			return fmt.Errorf("the state of %q: %w", operator, err)
		}
	}
	return nil
}

// Keys returns the people's keys in an operator, as they are stored.
func (e *Eraser) Keys(ctx context.Context, operator string) ([]string, error) {
	err := e.find(ctx)
	return slices.Sorted(maps.Keys(e.found[operator])), err
}

func (e *Eraser) find(ctx context.Context) error {
	e.found, e.Left = map[string]map[string]bool{}, map[string]string{}
	for _, s := range e.States {
		if len(s.Parts) == 0 {
			e.found[s.Operator] = e.found[s.KeysOf]
			continue
		}
		o, err := operatorOf(e.From.Manifest, dataflow.OperatorID(s.Operator))
		if err == nil {
			err = o.showSQLKeys()
		}
		if err != nil {
			return err
		}
		keys := map[string]bool{}
		err = e.each(ctx, o.def.Name, func(row storedRow) error {
			values, err := e.valuesOf(o, s, row)
			for _, p := range s.Parts {
				if p.Index < len(values) && e.Erased(p.Identity, values[p.Index]) {
					keys[string(row.key)] = keys[string(row.key)] || row.info.Kind != dataflow.TimerIndex
				}
			}
			return err
		})
		if err != nil {
			return err
		}
		e.found[s.Operator] = keys
	}
	return nil
}

// valuesOf returns the texts that the parts of s refer to, or nil if the row has none. That of a null is empty.
func (e *Eraser) valuesOf(o *operator, s identity.State, row storedRow) (values []string, _ error) {
	switch {
	case s.Row != nil && row.info.Name == "row":
		return packedValues(o.state("row"), s, row.Value)
	case s.Row != nil, !row.keyed:
		return nil, nil
	}
	key, err := o.key.decode(row.key)
	_, isSQL := o.key.(sqlKey)
	switch nullInJoin := isSQL && len(row.key) > 0 && row.key[0] > 1; { // no sort key begins so
	case err != nil && !nullInJoin:
		e.Left[s.Operator] = "some of its keys cannot be decoded"
	case err != nil && len(o.key.valueType().fields) > 1:
		e.Left[s.Operator] = "it has rows with a null in their join key, which are not stored by person"
	}
	parts, _ := key.([]any)
	for _, v := range parts {
		if pair, untyped := v.([]any); untyped && len(pair) == 2 && pair[0] != scalarKinds[column.NullScalar] {
			v = pair[1]
		}
		values = append(values, textOf(toScalar(normalize(v))))
	}
	return values, nil
}

func textOf(s column.Scalar) string {
	if s.Kind == column.NullScalar {
		return ""
	}
	return s.Text()
}

func packedValues(st *namedState, s identity.State, stored []byte) ([]string, error) {
	r := reader{rest: stored}
	if st.expiring {
		r.word(8)
	} else {
		r.timers()
	}
	v, err := st.decode(r.rest)
	packed := toScalar(v).Str
	if err != nil || packed == "" {
		return nil, err
	}
	columns := column.NewBatch(s.Row).Columns
	if err := column.NewLayout(s.Row).Unpack(columns, column.Packed(packed)); err != nil {
		return nil, err
	}
	values := make([]string, len(columns))
	for _, p := range s.Parts {
		values[p.Index] = textOf(column.ScalarAt(columns[p.Index], 0))
	}
	return values, nil
}

// Copy writes the files of the new checkpoint below a folder, and returns its manifest.
func (e *Eraser) Copy(ctx context.Context, to checkpoint.Objects, folder string) (*checkpoint.Manifest, error) {
	if err := e.find(ctx); err != nil {
		return nil, err
	}
	m := *e.From.Manifest
	m.Parts, e.Dropped = slices.Clone(m.Parts), 0
	for i := range m.Parts {
		m.Parts[i].Files = nil
		for name, st := range m.Parts[i].Operators {
			if len(st.Loose) > 0 {
				e.Left[string(name)] = "it had rows that waited for a call, and emits them after the erasure"
			}
		}
	}
	for i, op := range m.Plan.Graph.Operators {
		if !keepsState(&op) { // a keyed operator is the only one in its chain that has rows
			continue
		}
		if err := e.copyOperator(ctx, &m, op.Name, to, fmt.Sprintf("%s/erased-%d", folder, i)); err != nil {
			return nil, err
		}
	}
	return &m, nil
}

func (e *Eraser) copyOperator(
	ctx context.Context, m *checkpoint.Manifest, name dataflow.OperatorID, to checkpoint.Objects, prefix string,
) (err error) {
	dir, err := os.MkdirTemp(e.Dir, "erase-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	var s identity.State
	if i := slices.IndexFunc(e.States, func(s identity.State) bool { return s.Operator == string(name) }); i >= 0 {
		s = e.States[i]
	}
	edited, err := e.resetTrees(ctx, s)
	if err != nil {
		return err
	}
	sorter, dropped := &state.Sorter{Dir: dir, Epoch: m.Epoch}, map[string]bool{}
	err = e.each(ctx, name, func(row storedRow) error {
		hasState, theirs := e.found[s.Operator][string(row.key)]
		switch {
		case theirs && row.keyed && (s.Drop || !hasState): // the index of timers outlives a key
			dropped[string(row.key)] = true
			return nil
		case theirs:
			e.Left[s.Operator] = "it still has keys of the people, whose rows were not retracted or have come again"
		}
		if value, ok := edited[string(row.Key)]; ok {
			return sorter.Add(row.Key, value)
		}
		return sorter.Add(row.Key, row.Value)
	})
	if err != nil {
		return err
	}
	e.Dropped += int64(len(dropped))
	files, err := sorter.Finish(ctx, func([]byte) bool { return true })
	if err != nil {
		return err
	}
	return addFiles(ctx, m, name, files, to.Store, prefix)
}
