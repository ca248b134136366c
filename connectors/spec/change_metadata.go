package spec

import (
	"strconv"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// The names of the metadata of change data capture.
const (
	Operation    = "operation"
	CommitTime   = "commit_time"
	ChangeSource = "change_source" // the value of ChangeSourceHeader
)

// OperationMetadata returns the metadata that names a record's Change.
func OperationMetadata(doc string) Metadata {
	names := map[dataflow.ChangeKind]string{
		dataflow.Insert: "insert", dataflow.UpdateBefore: "update_before", dataflow.UpdateAfter: "update",
		dataflow.Delete: "delete", Truncate: "truncate",
	}
	return Metadata{Operation, column.Of(column.KindString), doc, func(to *column.Vector, r *Record) {
		to.AppendString(names[r.Change])
	}}
}

// DebeziumMetadata returns the metadata of a source whose records can be Debezium's change events.
func DebeziumMetadata() []Metadata {
	return []Metadata{
		OperationMetadata("For Debezium's events: `insert`, `update` or `delete`."),
		{CommitTime, column.Of(column.KindTimestamp), "For Debezium's events: `source.ts_ms`.", appendSourceTime},
	}
}

func appendSourceTime(to *column.Vector, r *Record) {
	var text []byte
	_ = jsoncodec.EachMember(r.Header(ChangeSourceHeader), func(name string, value []byte) { // no object has no time
		if name == "ts_ms" {
			text = value
		}
	})
	const bits = 54 // so that the microseconds fit 64
	if millis, err := strconv.ParseInt(string(text), 10, bits); err == nil {
		to.AppendLong(millis * 1000)
	} else {
		to.AppendNull()
	}
}
