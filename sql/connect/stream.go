package connect

import (
	"errors"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// streamOptions is what the life of a query decides about its job.
type streamOptions struct {
	name string // of the pipeline
	// staging is the Delta table that gets the output of foreachBatch and of the formats console and memory.
	staging string
}

// A streamJob is a stream as an SQL job.
type streamJob struct {
	script string         // the same for the same plan, in any session
	fields []column.Field // of the output
}

// readStream is spark.readStream.
func (r *request) readStream(m *wire.Read) (*frames.Source, error) { return nil, errors.ErrUnsupported }

// planStream writes the job of writeStream.start, and submits nothing.
func (r *request) planStream(m *wire.WriteStream, o streamOptions) (*streamJob, error) {
	return nil, errors.ErrUnsupported
}

// checkStreamSetting refuses a setting below spark.sql.streaming that would change results. A nil value resets it.
func checkStreamSetting(key string, value *string) error { return errors.ErrUnsupported }
