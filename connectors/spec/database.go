package spec

import (
	"context"
	"reflect"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// A Reacher is a driver that can tell whether its outside system is there. An apply asks before it changes anything.
type Reacher interface {
	// Reach returns why the connector could not work now. It changes nothing, and env has no row type.
	Reach(ctx context.Context, env spi.Env) error
}

// SnapshotOption is a stored option of a ChangeCapturer. The source discards a position that was not taken with the
// same value, and starts with a new snapshot.
const SnapshotOption = "snapshot_id"

// A ChangeCapturer is a source driver for change data capture. Its methods change nothing.
type ChangeCapturer interface {
	// Columns returns the columns that the source's tables have now, by the names that the source gives them.
	Columns(ctx context.Context, env spi.Env) (map[string]*column.Schema, error)
	// CheckPosition returns a HistoryGap if the source cannot continue at the position of the source before it.
	CheckPosition(ctx context.Context, env, before spi.Env, read []dataflow.SplitState) error
	// CheckSnapshot returns a HistoryGap if a second reader cannot take its own snapshot and follow the log.
	CheckSnapshot(ctx context.Context, env spi.Env) error
}

// A Capture tells a ChangeCapturer of one table how a query reads it. It travels in a hook, so that it also reaches the
// jobs of earlier releases, and changes no stored graph.
type Capture struct {
	// Columns are read by name. The table gets a new snapshot when one of them is renamed, dropped or retyped.
	Columns []string
	// ByKey says that the query reads the table's current rows, so the table must have those columns.
	ByKey bool
	// Truncates says that the query applies a truncation. A new snapshot then replaces its rows, as in a mirror.
	Truncates bool
}

const captureHook = "capture"

// Hook returns the hook for a source with rows of a type.
func (c Capture) Hook(elem reflect.Type) spi.Hook {
	hook, _ := valueHook(captureHook, elem, c) // plain data cannot fail
	return hook
}

// CaptureOf returns the Capture of a source, which is zero unless an SQL job reads it.
func CaptureOf(env spi.Env) (c Capture, err error) {
	err = readValueHook(env, captureHook, &c)
	return c, err
}
