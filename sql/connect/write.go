package connect

import (
	"errors"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
)

// save is DataFrameWriter.save.
func (r *request) save(m *wire.Write) error { return errors.ErrUnsupported }

// writeDelta writes rows to a Delta table in one commit, with the mode, the partitions and the options of m.
func (r *request) writeDelta(table syntax.Name, rows *frames.Frame, m *wire.Write) error {
	return errors.ErrUnsupported
}
