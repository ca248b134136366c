package exec

import (
	"errors"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/stream"
)

// noTime is the event time of a record that has none.
var noTime = scan.NoTime

var errNoTime = errors.New("the record belongs to no window, because its time field is missing or null: drop such records with a where step, or give them a time")

// withTime refuses the rows that have no event time, where the flow can have any.
func (b *opBuilder) withTime(rows Rows) Rows {
	if !b.timeless {
		return rows
	}
	step := b.step
	return b.rejecting(stream.ProcessMany(rows, step+" timed", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if !out.Time().Equal(noTime) {
				out.Emit(r)
			} else if err := b.reject(out, step, text(r), r.From, errNoTime); err != nil {
				return err
			}
		}
		return nil
	}, b.uses()...))
}
