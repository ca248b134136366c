package record

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// An Origin says where the record was read that became a row.
type Origin struct {
	Source string // its name in the job
	Split  string // partition of a topic, file, address
	Offset int64  // in a topic; the line of a file; the number in an answer

	Sampled bool // people are shown what becomes of it
	// Replayed says that the row comes from a dead letter. Like Incarnation, it does not travel between processes.
	Replayed bool
	// Incarnation tells a topic from a deleted one of the same name, whose offsets were the same. It is 0 unless it is
	// asked for.
	Incarnation uint32
	// Order is the debezium.Order of a change by key, or empty. It does not travel between processes either.
	Order string

	// Of is a record of the sample that went into a window's result, and has the next one there. It does not travel
	// between processes.
	Of *Origin

	// Headers, which may be nil, are those that a driver of rows gives its metadata. Only the scan reads them.
	Headers *[]Header
}

// originFields are the columns that hold the origins of rows between processes, behind the
// others.
var originFields = []column.Field{
	column.Col("*source", column.Of(column.KindString)), column.Col("*split", column.Of(column.KindString)), column.Col("*offset", column.Of(column.KindLong)),
}

// sampledField is the column behind them where rows are sampled.
var sampledField = column.Col("*sampled", column.Of(column.KindBoolean))

// withOrigins adds the origins of rows to the batch that holds them, if they have any.
func withOrigins(b *column.Batch, rows []Row) *column.Batch {
	if !slices.ContainsFunc(rows, func(r Row) bool { return r.From != nil }) {
		return b
	}
	fields := originFields
	if slices.ContainsFunc(rows, func(r Row) bool { return r.From != nil && r.From.Sampled }) {
		fields = append(slices.Clone(fields), sampledField)
	}
	more := column.NewBatch(&column.Schema{Fields: fields})
	for _, r := range rows {
		if r.From == nil {
			for _, c := range more.Columns {
				c.AppendNull()
			}
			continue
		}
		more.Columns[0].AppendString(r.From.Source)
		more.Columns[1].AppendString(r.From.Split)
		more.Columns[2].AppendLong(r.From.Offset)
		if len(fields) > len(originFields) {
			more.Columns[3].AppendBool(r.From.Sampled)
		}
	}
	return &column.Batch{Schema: &column.Schema{Fields: slices.Concat(b.Schema.Fields, fields)}, Len: b.Len, Columns: slices.Concat(b.Columns, more.Columns)}
}

// takeOrigins returns the rows of a batch that withOrigins made.
func takeOrigins(b *column.Batch) []Row {
	end := len(b.Columns)
	sampled := end > 0 && b.Schema.Fields[end-1].Name == sampledField.Name
	if sampled {
		end--
	}
	n := end - len(originFields)
	if n < 0 || b.Schema.Fields[n].Name != originFields[0].Name || b.Schema.Fields[end-1].Name != originFields[2].Name {
		return All(b)
	}
	from, origins := b.Columns[n:], make([]Origin, b.Len)
	rows := All(&column.Batch{Schema: &column.Schema{Fields: b.Schema.Fields[:n]}, Len: b.Len, Columns: b.Columns[:n]})
	for i := range rows {
		if !from[0].Null(i) {
			origins[i] = Origin{Source: string(from[0].Bytes(i)), Split: string(from[1].Bytes(i)), Offset: from[2].Longs[i], Sampled: sampled && from[3].Bools[i]}
			rows[i].From = &origins[i]
		}
	}
	return rows
}
