package statetable

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// A batch of an export ends at so many rows, or bytes of stored state.
const (
	batchRows  = 4096
	batchBytes = 4 << 20
)

var errTableExists = errors.New("the table exists already: name a new one")

// Export writes the state of an operator to a new Delta table, in one commit. It reads the state twice: first to
// choose the types of the columns, and then to write them. It holds one batch of rows at a time.
func Export(ctx context.Context, from *checkpoint.Source, name dataflow.OperatorID, to deltalake.Store) (*api.StateExport, error) {
	s, err := openSource(from, name)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if _, err := deltalake.Open(ctx, to, deltalake.TableOptions{}); !errors.Is(err, deltalake.ErrNotFound) {
		return nil, cmp.Or(err, errTableExists)
	}
	if err := s.inferExpiry(ctx, dataflow.KeyGroups{To: s.keyGroups}); err != nil {
		return nil, err
	}
	done := &api.StateExport{Checkpoint: checkpointOf(from.Manifest), Operator: name}
	shape := formOf(s.row, nil)
	err = s.scanAll(ctx, func(row []any, _ int) error {
		done.Rows++
		return shape.observe(row)
	})
	if err != nil {
		return nil, err
	}
	options, err := s.tableOptions(ctx, shape)
	if err != nil {
		return nil, err
	}
	_, err = deltalake.CreateFrom(ctx, to, options, s.batches(ctx, shape, options.Schema), deltalake.WriteOptions{})
	return done, err
}

func (s *source) scanAll(ctx context.Context, each func(row []any, size int) error) error {
	err := s.broadcastRow(each)
	for g := 0; err == nil && g < s.keyGroups; g++ {
		err = s.scan(ctx, g, nil, each)
	}
	return err
}

func (s *source) tableOptions(ctx context.Context, shape *form) (deltalake.CreateOptions, error) {
	p, err := s.progress(ctx)
	if err != nil {
		return deltalake.CreateOptions{}, err
	}
	text, err := json.Marshal(p)
	m := s.manifest
	origin, originErr := json.Marshal(originAt(m))
	return deltalake.CreateOptions{
		Schema:      column.NewSchema(shape.columnType().Fields...),
		Description: fmt.Sprintf("The state of operator %q at %s %d of pipeline %s", s.def.Name, m.Kind, m.Epoch, m.Pipeline),
		Properties:  map[string]string{progressProperty: string(text), originProperty: string(origin)},
	}, cmp.Or(err, originErr)
}

func (s *source) batches(ctx context.Context, shape *form, schema *column.Schema) iter.Seq2[*column.Batch, error] {
	return func(yield func(*column.Batch, error) bool) {
		errStopped := errors.New("the table takes no more rows")
		batch, held := column.NewBatch(schema), 0
		err := s.scanAll(ctx, func(row []any, size int) error {
			for i, v := range row {
				shape.parts[i].append(batch.Columns[i], v)
			}
			if batch.Len, held = batch.Len+1, held+size; batch.Len < batchRows && held < batchBytes {
				return nil
			}
			if !yield(batch, nil) {
				return errStopped
			}
			batch, held = column.NewBatch(schema), 0
			return nil
		})
		if err == nil && batch.Len > 0 {
			yield(batch, nil)
		} else if err != nil && !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	}
}
