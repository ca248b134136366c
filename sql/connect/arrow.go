package connect

import (
	"cmp"
	"crypto/sha256"
	"iter"
	"slices"
	"strconv"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/arrowcol"
)

// responseBytes is the size beyond which a batch is sent in parts.
const responseBytes = 8 << 20

// sendRows sends each batch as an Arrow stream. The first response also has the schema with Spark's types.
func sendRows(
	schema *column.Schema, rows iter.Seq2[*column.Batch, error], send func(wire.ExecutePlanResponse) error,
) error {
	described, offset := frames.DataType(schema.Struct()), int64(0)
	for b, err := range rows {
		if err != nil {
			return err
		}
		record := arrowcol.SparkRecord(b)
		parts := min(b.Bytes()/responseBytes+1, max(record.NumRows(), 1))
		for i := range parts {
			part := record.NewSlice(i*record.NumRows()/parts, (i+1)*record.NumRows()/parts)
			data, err := arrowcol.Encode(part)
			if err != nil {
				return err
			}
			batch := &wire.ArrowBatch{RowCount: part.NumRows(), Data: data, StartOffset: new(offset)}
			if err := send(wire.ExecutePlanResponse{Schema: described, ArrowBatch: batch}); err != nil {
				return err
			}
			described, offset = nil, offset+part.NumRows()
		}
	}
	return nil
}

// localRelation returns a relation that contains some rows, for a client to keep.
func localRelation(b *column.Batch) (*wire.Relation, error) {
	schema, err := b.Schema.MarshalJSON()
	if err != nil {
		return nil, err
	}
	data, err := arrowcol.Encode(arrowcol.SparkRecord(b))
	return &wire.Relation{LocalRelation: &wire.LocalRelation{Data: data, Schema: string(schema)}}, err
}

// local is createDataFrame. The client sends the rows with every plan, and the session stores them once.
func (r *request) local(m *wire.LocalRelation) (*frames.Source, error) {
	key := sha256.Sum256(wire.Marshal(m))
	if r.locals[key] == nil {
		schema, batches, err := decodeLocal(m)
		if err != nil {
			return nil, err
		}
		rows, drop, err := r.keep(schema, deltalake.Batches(batches...))
		if err != nil || len(schema.Fields) == 0 {
			return rows, err
		}
		locals := r.locals
		locals[key] = rows
		r.lifetimes.objects[namesIn(rows.Table)[0]] = func() {
			drop()
			delete(locals, key)
		}
	}
	return new(*r.locals[key]), nil
}

// keep stores rows until the session ends, or until drop is called during a request.
func (r *request) keep(
	schema *column.Schema, rows iter.Seq2[*column.Batch, error],
) (_ *frames.Source, drop func(), err error) {
	if len(schema.Fields) == 0 {
		return countOnly(rows)
	}
	name := r.newName("rows")
	if drop, err = r.sql.Keep(r.ctx, name, schema, rows); err != nil {
		return nil, nil, err
	}
	return &frames.Source{Table: &syntax.TableName{Name: syntax.NewName(name)}, Columns: schema.Fields}, drop, nil
}

// countOnly is keep for rows without columns.
func countOnly(rows iter.Seq2[*column.Batch, error]) (*frames.Source, func(), error) {
	n := 0
	for b, err := range rows {
		if err != nil {
			return nil, nil, err
		}
		n += b.Len
	}
	count := &syntax.Literal{Kind: syntax.Number, Value: strconv.Itoa(n)}
	numbers := &syntax.Call{Name: syntax.Name{{Name: "range"}}, Args: []syntax.Expr{count}}
	return &frames.Source{Table: &syntax.TableFunc{Call: numbers}, Columns: []column.Field{}}, func() {}, nil
}

func decodeLocal(m *wire.LocalRelation) (schema *column.Schema, batches []*column.Batch, err error) {
	if m.Schema != "" || m.Data == nil {
		declared, err := frames.ParseType(m.Schema)
		if err != nil {
			return nil, nil, err
		}
		if declared.Kind != column.KindStruct || declared.IsVariant() {
			declared = column.StructOf(column.Col("value", declared))
		}
		schema = column.NewSchema(declared.Fields...)
	}
	if m.Data == nil {
		return schema, nil, nil
	}
	sent, batches, err := arrowcol.DecodeSpark(m.Data, 2*maxMessage)
	if err != nil {
		return nil, nil, wire.Errorf(wire.IllegalArgumentException, "", "createDataFrame: %v", err)
	}
	if schema != nil && !sameLayout(schema.Struct(), sent.Struct()) {
		return nil, nil, wire.Errorf(wire.IllegalArgumentException, "",
			"createDataFrame: the rows are %s, and the schema is %s: cast them afterwards", sent.Struct(), schema.Struct())
	}
	return cmp.Or(schema, sent), batches, nil
}

// sameLayout reports whether a vector of one type can be read as one of the other.
func sameLayout(a, b *column.Type) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Kind == b.Kind && a.Scale == b.Scale && a.Precision == b.Precision &&
		sameLayout(a.Key, b.Key) && sameLayout(a.Elem, b.Elem) &&
		slices.EqualFunc(a.Fields, b.Fields, func(a, b column.Field) bool { return sameLayout(a.Type, b.Type) })
}
