package driver

import (
	"context"
	"errors"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// CheckHistory returns why a new reader would miss rows that an earlier one has read, or nil. A start at a version
// that was cleaned up is refused when the reader is opened.
func (Source) CheckHistory(_ context.Context, env spi.Env, _ []dataflow.SplitState) error {
	if env.Connector.Options["start"] == "now" {
		return errors.New("its start is now, so a new reader skips the rows that were read: start at the beginning, at a version or at a time")
	}
	return nil
}
