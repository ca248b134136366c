package record

import "github.com/weirstream/weir/deltalake/column"

// The names of formats.
const (
	JSON     = "json"
	CSV      = "csv"
	Raw      = "raw"           // the bytes of the only field
	Debezium = "debezium-json" // an object with a row before and after a change
)

// A Format says how some columns of a row are written in the key or the value of a record, with Flink's meaning. It is
// part of stored plans.
type Format struct {
	Name   string
	Fields []column.Field // in their order in the record
	Prefix string         // which the names of the columns have and those in the record lack

	IgnoreErrors bool // a field that cannot be read is null, and a record that cannot be read is skipped
	ISOTimes     bool // JSON: timestamps are written with a T, not a blank, before the time of day
	OmitNulls    bool // JSON: null columns are not written
	Wrapped      bool // Debezium: the change is in the member "payload"

	Delimiter string  // CSV: between fields
	Quote     string  // CSV: one byte, or empty if fields are never quoted
	Null      *string // CSV: the text of a null; without it, an empty field is null unless it is a string
	Comments  bool    // CSV: a line that starts with # is skipped
}
