package join

import (
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
)

// This file replays the state of a regular or range join, which Weir calls seeding (stream.Seed). When a new version of
// a job adds an operator behind an existing join, that operator first receives the join's current result, or the stored
// rows of one input, as insertions.
//
// Seeding only reads state. It does not test the residual condition: AddRegular puts a filter behind it for that.

// Seed emits the pairs of an inner join if part is empty, and otherwise the rows of the side that part names.
func (j *joiner) Seed(keys joinKeys, part string) error {
	j.begin(keys)
	out, side := seedOutput{keys: keys, sides: j.sides[:], batch: column.NewBatch(j.out)}, 0
	if part != "" {
		side = slices.Index([]string{plan.SeedLeft, plan.SeedRight}, part)
		out.sides, out.batch = j.sides[side:side+1], column.NewBatch(j.sides[side].schema)
	}
	for i := 0; i < keys.Len() && out.err == nil; i++ {
		key := keys.Read(i)
		for entry, row := range j.storedRows(key, side) {
			switch {
			case part != "":
				out.add(row)
			case j.sides[0].bounds != nil:
				j.eachOverlap(1, &key.Sides[1].Stored, j.sides[0].spanOf(entry), func(_ int64, _ int, right []byte) {
					for range j.sides[1].copiesOf(right) {
						out.add(row, j.sides[1].row(right))
					}
				})
			default:
				for _, right := range j.storedRows(key, 1) {
					out.add(row, right)
				}
			}
		}
	}
	out.flush()
	return out.err
}

// storedRows yields the rows of one side of the current key with their entries, once for each copy.
func (j *joiner) storedRows(key *joinState, side int) iter.Seq2[[]byte, column.Packed] {
	s := &j.sides[side]
	return func(yield func([]byte, column.Packed) bool) {
		j.forests[side].EntriesFrom(&key.Sides[side].Stored, btree.RootPage, key.Sides[side].Stored.Height, nil,
			func(_ int64, _ int, entry []byte) bool {
				for range s.copiesOf(entry) {
					if !yield(entry, s.row(entry)) {
						return false
					}
				}
				return true
			})
	}
}

// A seedOutput collects the results of a seed into batches.
type seedOutput struct {
	keys  joinKeys
	sides []storedSide // the inputs that contribute a row to each result
	batch *column.Batch
	bytes int
	err   error
}

func (o *seedOutput) add(rows ...column.Packed) {
	columns := o.batch.Columns
	for i := 0; i < len(rows) && o.err == nil; i++ {
		n := len(o.sides[i].schema.Fields)
		o.err = o.sides[i].layout.Unpack(columns[:n], rows[i])
		columns, o.bytes = columns[n:], o.bytes+len(rows[i])
	}
	o.batch.Len++
	if o.batch.Len == operator.OutputRows || o.bytes > operator.HeldBytes {
		o.flush()
	}
}

func (o *seedOutput) flush() {
	if o.err == nil {
		operator.EmitInserts(o.keys, o.batch, o.batch.Len)
	}
	o.batch, o.bytes = column.NewBatch(o.batch.Schema), 0
}
