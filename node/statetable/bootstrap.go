package statetable

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/state"
)

// Bootstrapped is the kind of a manifest that has nothing but state from tables. It is never an epoch of a pipeline.
const Bootstrapped checkpoint.Kind = "bootstrap"

// BootstrapOptions describes a job that starts with state from tables.
type BootstrapOptions struct {
	Pipeline  dataflow.Pipeline
	Graph     dataflow.Graph       // with the schemas of its states
	KeyGroups int                  // 0: as the tables were exported, or else the default
	States    []dataflow.StateInfo // that the pipeline has numbered so far
	Epoch     dataflow.Epoch       // the last one that the pipeline has opened

	Base   *checkpoint.Source // has everything else that the job starts with; nil: there is nothing else
	Tables map[dataflow.OperatorID]*deltalake.Snapshot

	Dir         string // exists, for temporary files
	BufferBytes int    // of rows that are sorted in memory; as state.Sorter has it
}

// A Bootstrap makes the checkpoint that such a job starts from.
type Bootstrap struct {
	// Manifest is the checkpoint without the rows from the tables.
	Manifest *checkpoint.Manifest

	opts  BootstrapOptions
	loads []*load
}

// A load is the state that one operator gets.
type load struct {
	*operator
	table    *deltalake.Snapshot
	exported *progress // as the table records it; nil if it does not
	inBase   bool      // the base checkpoint has the operator, and so its progress
}

// NewBootstrap checks the columns of the tables against the job. It reads no rows.
func NewBootstrap(opts BootstrapOptions) (*Bootstrap, error) {
	b := &Bootstrap{opts: opts}
	names := slices.Sorted(maps.Keys(opts.Tables))
	for _, name := range names {
		l := &load{table: opts.Tables[name]}
		if text, ok := l.table.Metadata().Configuration[progressProperty]; ok {
			if err := json.Unmarshal([]byte(text), &l.exported); err != nil || l.exported == nil {
				return nil, fmt.Errorf("the table for operator %q has a damaged property %s", name, progressProperty)
			}
			b.opts.KeyGroups = cmp.Or(b.opts.KeyGroups, l.exported.KeyGroups)
		}
		b.loads = append(b.loads, l)
	}
	if err := b.begin(); err != nil {
		return nil, err
	}
	for i, name := range names {
		def, err := findOperator(&opts.Graph, name)
		if err != nil {
			return nil, err
		}
		if err := b.replace(b.loads[i], def); err != nil {
			return nil, fmt.Errorf("the table for operator %q: %w", name, err)
		}
	}
	return b, nil
}

// begin makes a Manifest that can be changed without touching that of the base.
func (b *Bootstrap) begin() error {
	if b.opts.Base == nil {
		plan, err := dataflow.MakePlan(b.opts.Graph, 1, b.opts.KeyGroups)
		// As for a job that starts from scratch, sinks may hold output of all earlier epochs.
		b.Manifest = &checkpoint.Manifest{Version: checkpoint.ManifestVersion, Pipeline: b.opts.Pipeline, Epoch: max(b.opts.Epoch, 1), Kind: Bootstrapped, Plan: plan}
		return err
	}
	m := *b.opts.Base.Manifest
	m.Plan.Graph.Operators, m.States, m.Parts = slices.Clone(m.Plan.Graph.Operators), slices.Clone(m.States), slices.Clone(m.Parts)
	for i := range m.Parts {
		m.Parts[i] = m.Parts[i].Clone()
	}
	b.Manifest = &m
	return nil
}

// replace gives the Manifest the job's definition of an operator, with empty state.
func (b *Bootstrap) replace(l *load, def *dataflow.Operator) (err error) {
	m := b.Manifest
	if def.Layout == nil {
		return errors.New("the job does not describe its state: build it again")
	}
	was := m.Plan.Graph.Operator(def.Name)
	l.inBase = was != nil && b.opts.Base != nil
	switch {
	case l.inBase && (!keepsState(was) || was.Window != def.Window):
		return errors.New("the checkpoint has another kind of operator under this name: rename the operator")
	case was != nil:
		*was = *def
	default:
		m.Plan.Graph.Operators = append(m.Plan.Graph.Operators, *def)
	}
	if err := b.number(def); err != nil {
		return err
	}
	if l.operator, err = operatorOf(m, def.Name); err != nil {
		return err
	}
	if err := l.check(); err != nil {
		return err
	}
	for i := range m.Parts {
		if st, ran := m.Parts[i].Operators[def.Name]; ran {
			st.Layout = 0 // the table may have been exported from an earlier one
			m.Parts[i].Operators[def.Name] = st
			m.Parts[i].Files = nil // a keyed operator is the only one in its chain that has rows
		}
	}
	if !l.inBase {
		st := dataflow.OpState{Watermark: dataflow.MinTime}
		if p := l.exported; p != nil {
			st.Watermark, st.Target = p.Watermark, p.Target
		}
		m.Parts = append(m.Parts, dataflow.Part{
			Subtask: dataflow.SubtaskID{Chain: def.Name}, Groups: dataflow.KeyGroups{To: l.keyGroups},
			Operators: map[dataflow.OperatorID]dataflow.OpState{def.Name: st},
		})
	}
	return nil
}

// number lists the states of an operator in the Manifest. A state keeps the numbers that the pipeline has given to
// it and to its schemas.
func (b *Bootstrap) number(def *dataflow.Operator) error {
	m := b.Manifest
	for _, declared := range def.States {
		info := declared
		info.Operator = def.Name
		listed, known := indexOfState(m.States, def.Name, declared.Name), indexOfState(b.opts.States, def.Name, declared.Name)
		switch {
		case known >= 0:
			info = b.opts.States[known]
		case listed >= 0:
			info.ID = m.States[listed].ID
		default:
			for _, other := range slices.Concat(m.States, b.opts.States) {
				info.ID = max(info.ID, other.ID)
			}
			info.ID++
		}
		for _, schema := range declared.Schemas {
			if !slices.Contains(info.Schemas, schema) {
				info.Schemas = append(slices.Clone(info.Schemas), schema)
			}
		}
		if info.Kind != declared.Kind || len(info.Schemas) > codec.MaxSchemas {
			return fmt.Errorf("the pipeline has had a state %q that this one cannot continue: run the job under a new --name", declared.Name)
		}
		if listed >= 0 {
			m.States[listed] = info
		} else {
			m.States = append(m.States, info)
		}
	}
	return nil
}

// check refuses a table that does not fit the operator.
func (l *load) check() error {
	columns := l.table.Schema().Fields
	if err := checkFields(l.row, columns); err != nil {
		return fmt.Errorf("column %w", err)
	}
	hasState := func(st *namedState) bool {
		return st.role != roleInternal && l.table.Schema().Index(columnName(l.row.fields[st.column].name)) >= 0
	}
	p := l.exported
	switch {
	case l.find(hasState) == nil:
		return errors.New("it has no column with state: weir state list shows the names and types")
	case p != nil && p.Window != l.def.Window:
		return fmt.Errorf("it was exported from the windows %q, and the operator has %q", p.Window, l.def.Window)
	case p != nil && !l.inBase && len(p.Fired) > 0 && p.KeyGroups != l.keyGroups:
		return fmt.Errorf("it has sliding windows of %d key groups, and the job has %d: run it with --max-parallelism %d", p.KeyGroups, l.keyGroups, p.KeyGroups)
	}
	return nil
}

// Copy writes the files of the checkpoint below a folder, and returns its manifest.
func (b *Bootstrap) Copy(ctx context.Context, to checkpoint.Objects, folder string) (*checkpoint.Manifest, error) {
	rest := checkpoint.Source{Manifest: b.Manifest}
	if b.opts.Base != nil {
		rest.Objects = b.opts.Base.Objects
	}
	m, err := rest.CopyFiles(ctx, to, folder)
	if err != nil {
		return nil, err
	}
	for i, l := range b.loads {
		if err := b.fill(ctx, m, l, to.Store, fmt.Sprintf("%s/table-%d", folder, i)); err != nil {
			return nil, fmt.Errorf("the table for operator %q: %w", l.def.Name, err)
		}
	}
	return m, nil
}

// fill writes the rows of a table to objects with a prefix, and lists them in the operator's parts of m.
func (b *Bootstrap) fill(ctx context.Context, m *checkpoint.Manifest, l *load, to objstore.Store, prefix string) (err error) {
	dir, err := os.MkdirTemp(b.opts.Dir, "table-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	w := &writer{operator: l.operator, sorter: &state.Sorter{Dir: dir, Epoch: m.Epoch, BufferBytes: b.opts.BufferBytes}, timerNames: map[string]bool{}}
	files, err := b.sort(ctx, l, w)
	if err != nil {
		return w.explain(err)
	}
	for _, part := range m.Parts {
		if st, ran := part.Operators[l.def.Name]; ran && l.broadcast() != nil && part.Subtask.Index == 0 {
			st.Extra = w.extra
			part.Operators[l.def.Name] = st
		}
	}
	return addFiles(ctx, m, l.def.Name, files, to, prefix)
}

// addFiles uploads files to objects with a prefix, and lists them in the parts of m that ran an operator.
func addFiles(
	ctx context.Context, m *checkpoint.Manifest, name dataflow.OperatorID, files []dataflow.FileRef,
	to objstore.Store, prefix string,
) error {
	for i := range files {
		files[i].Object = fmt.Sprintf("%s-%06d.data", prefix, i)
		if err := upload(ctx, to, files[i]); err != nil {
			return err
		}
		files[i].Local = ""
	}
	for i := range m.Parts {
		part := &m.Parts[i]
		if _, ran := part.Operators[name]; !ran {
			continue
		}
		for _, f := range files {
			if f.Groups = f.Groups.Intersect(part.Groups); f.Groups.Len() > 0 {
				part.Files = append(part.Files, f)
			}
		}
	}
	return nil
}

func (b *Bootstrap) sort(ctx context.Context, l *load, w *writer) ([]dataflow.FileRef, error) {
	p, err := b.progressOf(ctx, l)
	if err == nil && p != nil {
		err = w.writeProgress(p)
	}
	if err != nil {
		return nil, err
	}
	for batch, err := range l.table.Scan(ctx, deltalake.ScanOptions{BatchRows: batchRows, Parallelism: 1}) {
		if err == nil {
			err = w.writeBatch(batch)
		}
		if err != nil {
			return nil, err
		}
	}
	return w.sorter.Finish(ctx, func(key []byte) bool {
		_, id := dataflow.RowGroup(key)
		return id != markerState
	})
}

// progressOf returns the progress that goes with the positions of the job's sources.
func (b *Bootstrap) progressOf(ctx context.Context, l *load) (*progress, error) {
	if !l.inBase || l.groupState() == nil {
		return l.exported, nil
	}
	base, err := openSource(b.opts.Base, l.def.Name)
	if err != nil {
		return nil, err
	}
	defer base.close()
	return base.progress(ctx)
}

func (w *writer) writeBatch(batch *column.Batch) error {
	rows := &column.Vector{Type: batch.Schema.Struct(), Len: batch.Len, Children: batch.Columns}
	for i := range batch.Len {
		given := cell(rows, i).(map[string]any)
		row, err := coerce(w.row, given)
		if err == nil {
			err = w.write(row.([]any))
		}
		if !errors.As(err, new(*pathError)) && err != nil {
			return err
		}
		if err != nil {
			t := w.key.valueType()
			if key, unreadable := coerce(t, given["key"]); unreadable == nil {
				return fmt.Errorf("in the row of key %s, column %w", appendJSON(nil, t, key), err)
			}
			return fmt.Errorf("column %w", err)
		}
	}
	return nil
}

func upload(ctx context.Context, to objstore.Store, f dataflow.FileRef) error {
	return objstore.Backoff{}.Rewrite(ctx, func() error {
		file, err := os.Open(f.Local)
		if err != nil {
			return err
		}
		return errors.Join(to.Put(ctx, f.Object, file, f.Length), file.Close())
	})
}
