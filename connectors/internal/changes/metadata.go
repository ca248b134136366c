package changes

import (
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
)

// commitHeader has three big-endian numbers of 8 bytes: the time and the version of a change's Moment, and the number
// of the change in its transaction. All are 0 for a row that does not come from the log, so that a snapshot sorts
// before each change, whatever the clocks say.
const (
	commitHeader = spec.SchemaHeader + "commit"
	commitBytes  = 24
)

var metadata = []spec.Metadata{
	spec.OperationMetadata("`insert`, `update` or `delete`. Flows also get `update_before` and `truncate`."),
	commitMetadata(spec.CommitTime, column.KindTimestamp,
		"When the transaction was committed. It is 1970-01-01 for the rows of a snapshot or a query.",
		func(to *column.Vector, header []byte) { to.AppendLong(int64(binary.BigEndian.Uint64(header))) }),
	commitMetadata("log_position", column.KindString,
		"Sorts the changes of one server in the order of its log, also within a transaction. "+
			"In MySQL it starts again when another server becomes the primary.",
		func(to *column.Vector, header []byte) { to.AppendString(hex.EncodeToString(header[8:])) }),
}

func commitMetadata(name string, kind column.Kind, doc string, add func(*column.Vector, []byte)) spec.Metadata {
	return spec.Metadata{Name: name, Type: column.Of(kind), Doc: doc, Append: func(to *column.Vector, r *spec.Record) {
		if header := r.Header(commitHeader); header != nil {
			add(to, header)
		} else { // a dead letter
			to.AppendNull()
		}
	}}
}

// A commitCounter numbers the changes of each transaction. It needs no state, because no checkpoint splits one.
type commitCounter struct{ version, changes int64 }

// addHeaders gives the record of each row of a batch its commitHeader.
func (c *commitCounter) addHeaders(records []spec.Record, rows *column.Batch) {
	var versions, times *column.Vector
	if i := slices.IndexFunc(rows.Schema.Fields, func(f column.Field) bool { return f.Name == VersionColumn }); i >= 0 {
		versions, times = rows.Columns[i], rows.Columns[i+1]
	}
	headers, values := make([]spec.Header, len(records)), make([]byte, commitBytes*len(records))
	for i := range records {
		value := values[i*commitBytes:][:commitBytes]
		headers[i] = spec.Header{Key: commitHeader, Value: value}
		records[i].Headers = headers[i : i+1 : i+1]
		if versions == nil || versions.Longs[i] == 0 {
			continue
		}
		if versions.Longs[i] != c.version {
			*c = commitCounter{version: versions.Longs[i]}
		}
		c.changes++
		for k, n := range [...]int64{times.Longs[i], c.version, c.changes} {
			binary.BigEndian.PutUint64(value[8*k:], uint64(n))
		}
	}
}
