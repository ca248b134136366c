package frames

import (
	"errors"

	"github.com/weirstream/weir/sql/connect/wire"
)

// withWatermark has no effect on a batch.
func (d *dataset) withWatermark(m *wire.WithWatermark) {
	d.scope().lookup(m.EventTime, nil)
	if d.streaming {
		check(errors.ErrUnsupported)
	}
}

func (d *dataset) deduplicateStream(keys []named, withinWatermark bool) { check(errors.ErrUnsupported) }
