package spec

import (
	"context"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A TableWriter is a sink driver whose table records the checkpoints that wrote it. That tells a recovery whether the
// checkpoint store is older than the table. The env of its methods has no row type.
type TableWriter interface {
	// Written returns the newest checkpoint of the sink's pipeline that the table has, and the newest that has changed
	// its rows. Both are 0 if there is none. It fails if the table does not exist.
	Written(ctx context.Context, env spi.Env) (newest, changed dataflow.Epoch, err error)
	// Origins tells where the rows of the table come from, for a job that has the state of a checkpoint.
	Origins(ctx context.Context, env spi.Env, state dataflow.Epoch) (Origins, error)
}

// Origins tells whether a table can be computed again, or be taken back to a checkpoint, without losing rows.
type Origins struct {
	// Foreign is why the table may have rows or changes that the sink would not write again, or "".
	Foreign string
	// Version is the last one before the sink's commits after the checkpoint. It is nil if that is unknown, or if
	// others have changed rows since.
	Version *int64
}
