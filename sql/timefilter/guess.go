package timefilter

import (
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// guessSteps is how many steps of a search look at the guess and beside it. They find a change that is at most a
// millisecond away, where bisection takes 43.
const guessSteps = 3

const millisPerDay = 24 * 60 * 60 * 1000

// A guess expects a test such as ts > now() - INTERVAL 30 DAYS to change at a fixed distance from its column. It only
// chooses where a search looks first, so a wrong guess costs time and changes no result.
type guess struct {
	column   int
	distance int64 // in milliseconds
}

// guessFor measures the distance with one row. It returns nil unless the test reads one column, a timestamp or a date.
func guessFor(t *test, in *column.Schema) *guess {
	const sampleDay = 20_000
	for c, f := range in.Fields {
		if len(t.reads) != 2 || !t.reads[strings.ToLower(f.Name)] { // the other one is the clock
			continue
		}
		sample := column.NewBatch(in)
		sample.Len = 1
		switch f.Type.Kind {
		case column.KindDate:
			sample.Columns[c].AppendInt(sampleDay)
		case column.KindTimestamp, column.KindTimestampNTZ:
			sample.Columns[c].AppendLong(sampleDay * millisPerDay * 1000)
		default:
			return nil
		}
		if _, changes, err := t.bisect(sample, []span{{to: horizon}}); err == nil && len(changes) == 1 {
			return &guess{c, changes[0].to - sampleDay*millisPerDay}
		}
	}
	return nil
}

// at returns the millisecond at which the test is expected to change for a row.
func (g *guess) at(rows *column.Batch, row int) int64 {
	v := rows.Columns[g.column]
	if v.Type.Kind == column.KindDate {
		return int64(v.Ints[row])*millisPerDay + g.distance
	}
	return v.Longs[row]/1000 + g.distance
}
