package driver

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// A reshapable is a writer of record.Rows whose columns can change between two rows.
type reshapable interface {
	spi.Writer
	spi.Idler
	// reshape says that the rows that follow have a schema, and go to files of spec. The columns with which the writer
	// was opened keep their positions. After an error the writer must be closed.
	reshape(schema *deltalake.Schema, spec *deltalake.FileSpec) error
}

// bind prepares the writer for rows with some columns, and returns those that go into files.
func (w *writer) bind(cols []rowtype.Column, spec *deltalake.FileSpec) *deltalake.Schema {
	w.guards, w.rules, w.fillers = guardsOf(cols, spec.Schema().Fields), newRuleCheck(w.env, cols, spec), nil
	bring := &deltalake.Schema{}
	for _, f := range spec.DataSchema().Fields {
		if c := columnFor(cols, f.Name); c != nil {
			bring.Fields = append(bring.Fields, f)
			w.fillers = append(w.fillers, compile(c, f.Type))
		}
	}
	return bring
}

// reshape closes the open files, which are committed with the others of their epoch.
func (w *writer) reshape(schema *deltalake.Schema, spec *deltalake.FileSpec) error {
	if bad := mismatches(spec.Schema().Fields, schema.Fields, ""); bad != nil {
		return fmt.Errorf("it was changed while the job ran: %s", strings.Join(bad, "; "))
	}
	if !column.StructOf(spec.PartitionFields()...).Equal(column.StructOf(w.filer.snap.FileSpec().PartitionFields()...)) {
		return errors.New("its partition columns were changed while the job ran")
	}
	if w.split == nil {
		w.flush(command{part: w.whole, seal: true})
	} else {
		w.spill(math.MaxInt64, command{seal: true})
		w.split.mixed = nil
	}
	w.filer.send(command{seal: true, spec: spec, answer: func(r filed, _ error) { // the filer keeps its error
		w.held = w.held.with(r.adds, r.terms)
	}})
	bring := w.bind(rowtype.RowColumns(schema), spec)
	w.filer.mu.Lock()
	defer w.filer.mu.Unlock()
	w.filer.bring, w.filer.free = bring, nil
	return nil
}

// reshape also gives the new columns to the rows that wait for the barrier.
func (w *keyedWriter) reshape(schema *deltalake.Schema, spec *deltalake.FileSpec) error {
	done := map[*deltalake.Batch]*deltalake.Batch{nil: nil}
	for i := range w.changed {
		row := &w.changed[i].row
		if _, ok := done[row.Batch]; !ok {
			all, err := extended(&deltalake.Vector{Type: row.Batch.Schema.Struct(), Len: row.Batch.Len, Children: row.Batch.Columns}, schema.Struct())
			if err != nil {
				return err
			}
			done[row.Batch] = &deltalake.Batch{Schema: schema, Len: all.Len, Columns: all.Children}
		}
		row.Batch = done[row.Batch]
	}
	return errors.Join(w.writer.reshape(schema, spec), w.second.reshape(schema, spec))
}

// extended returns the values of v in a wider type, whose structs may have further fields at their ends.
func extended(v *deltalake.Vector, t *deltalake.Type) (_ *deltalake.Vector, err error) {
	if v.Type.Equal(t) {
		return v, nil
	}
	if t.Primitive() && column.Widens(v.Type, t) {
		return column.Caster{}.Column(v, t, "")
	}
	kept := len(v.Type.Fields)
	sameName := func(a, b deltalake.Field) bool { return a.Name == b.Name }
	if t.Primitive() || v.Type.Kind != t.Kind || kept > len(t.Fields) || !slices.EqualFunc(v.Type.Fields, t.Fields[:kept], sameName) {
		return nil, errors.New("columns were removed or changed while the job ran")
	}
	out := *v
	out.Type, out.Children = t, deltalake.NewVector(t).Children
	for i, empty := range out.Children {
		if i >= len(v.Children) {
			empty.AppendNulls(v.Len)
			continue
		}
		out.Children[i], err = extended(v.Children[i], empty.Type)
		if err != nil {
			return nil, err
		}
	}
	return &out, nil
}
