package udf

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/internal/arrowcol"
)

// encode returns a batch as an Arrow IPC stream.
func encode(b *column.Batch) ([]byte, error) {
	return arrowcol.Encode(arrowcol.SparkRecord(b))
}

// decode returns the one column of an Arrow IPC stream, which the worker has given the type and the length.
func decode(stream []byte, t *column.Type, rows int) (*column.Vector, error) {
	r, err := ipc.NewReader(bytes.NewReader(stream))
	if err != nil {
		return nil, fmt.Errorf("the result of a Python function is damaged: %w", err)
	}
	defer r.Release()
	if !r.Next() || r.RecordBatch().NumCols() != 1 || r.RecordBatch().NumRows() != int64(rows) || !arrow.TypeEqual(r.Schema().Field(0).Type, arrowcol.Type(t)) {
		return nil, errors.Join(fmt.Errorf("the result of a Python function is not %d values of type %s", rows, t), r.Err())
	}
	return arrowcol.ToVector(r.RecordBatch().Column(0), t), nil
}
