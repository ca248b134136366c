package plantest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
)

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Fact is a row of the tests' inputs. K and V are null if they are negative. At is the event time in seconds.
type Fact struct {
	K, V, At int64
	Change   stream.ChangeKind
}

// Long is the type of most columns.
var Long = column.Of(column.KindLong)

// Schema returns the columns k, v and at, with a prefix.
func Schema(prefix string) *column.Schema {
	return column.NewSchema(column.Col(prefix+"k", Long), column.Col(prefix+"v", Long),
		column.Col(prefix+"at", column.Of(column.KindTimestamp)))
}

// Row returns the fact as a row in a batch of its own.
func (f Fact) Row(s *column.Schema) Row {
	b := column.NewBatch(s)
	b.Len = 1
	for i, x := range []int64{f.K, f.V, f.At * 1e6} {
		if x < 0 {
			b.Columns[i].AppendNull()
		} else {
			b.Columns[i].AppendLong(x)
		}
	}
	if len(b.Columns) > 3 { // a struct of v and k
		pair := b.Columns[3]
		pair.Children[0].AppendLong(f.V)
		pair.Children[1].AppendLong(f.K)
		pair.AppendElements()
	}
	return Row{Batch: b, Change: f.Change}
}

// Gone returns the retraction of a fact.
func Gone(f Fact) Fact {
	f.Change = stream.Delete
	return f
}

// Line returns values as a result of the tests has them. Negative numbers are null, and times are seconds.
func Line(values ...int64) string {
	var texts []string
	for _, v := range values {
		texts = append(texts, fmt.Sprint(max(v, -1)))
	}
	return strings.Join(texts, " ")
}

// LineOf returns the Line of a row.
func LineOf(r Row) string {
	var values []int64
	for i := range r.Batch.Columns {
		switch s := r.Value(i); s.Kind {
		case column.NullScalar:
			values = append(values, -1)
		case column.TimeScalar:
			values = append(values, s.Int/1e6)
		default:
			values = append(values, s.Int)
		}
	}
	return Line(values...)
}

// History returns random changes, and the rows that remain. Times rise, but for two seconds of disorder.
func History(rng *rand.Rand, n int, retracts bool) (changes, remain []Fact) {
	for i := range n {
		if retracts && len(remain) > 0 && rng.IntN(3) == 0 {
			k := rng.IntN(len(remain))
			f := remain[k]
			f.Change = stream.Delete
			changes, remain = append(changes, f), slices.Delete(remain, k, k+1)
			continue
		}
		f := Fact{K: rng.Int64N(4) - 1, V: rng.Int64N(6) - 1, At: 100 + int64(i/3) + rng.Int64N(3)}
		changes, remain = append(changes, f), append(remain, f)
	}
	return changes, remain
}

// Overtake lets some retractions come before their insertions, as those from different splits may. It leaves null keys
// alone, whose rows pass an outer join in the order in which they come.
func Overtake(rng *rand.Rand, changes []Fact) {
	for i, f := range changes {
		if to := rng.IntN(i + 1); f.Change == stream.Delete && f.K >= 0 && rng.IntN(2) == 0 {
			copy(changes[to+1:i+1], changes[to:i])
			changes[to] = f
		}
	}
}

// ManyValues returns changes of one key whose values fill several pages.
func ManyValues(rng *rand.Rand, n int, retracts bool) (changes, remain []Fact) {
	for range n {
		f := Fact{K: 1, V: rng.Int64N(int64(n)), At: 100}
		if changes = append(changes, f); retracts && rng.IntN(2) == 0 {
			changes = append(changes, Gone(f))
		} else {
			remain = append(remain, f)
		}
	}
	rng.Shuffle(len(changes), func(i, j int) { changes[i], changes[j] = changes[j], changes[i] })
	return changes, remain
}
