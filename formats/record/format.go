package record

import (
	"github.com/weirstream/weir/deltalake/column"
)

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
	Name   string         `plan:"Name"`
	Fields []column.Field `plan:"Fields"` // in their order in the record
	Prefix string         `plan:"Prefix"` // which the names of the columns have and those in the record lack

	// Zone is the time zone in which a timestamp column takes a time that has none. It is empty for UTC.
	Zone string `plan:"Zone"`

	// A field that cannot be read is null, and a record that cannot be read is skipped.
	IgnoreErrors bool `plan:"IgnoreErrors"`
	// JSON: timestamps are written with a T, not a blank, before the time of day.
	ISOTimes  bool `plan:"ISOTimes"`
	OmitNulls bool `plan:"OmitNulls"` // JSON: null columns are not written
	Wrapped   bool `plan:"Wrapped"`   // Debezium: the change is in the member "payload"

	// Debezium: string and variant columns get the values of its dates, times and decimals, and not their encodings.
	LogicalTypes bool `plan:"LogicalTypes"`
	// Debezium: the encodings of some columns, for events without a schema.
	Encodings map[string]string `plan:"Encodings"`

	Delimiter string `plan:"Delimiter"` // CSV: between fields
	Quote     string `plan:"Quote"`     // CSV: one byte, or empty if fields are never quoted
	// CSV: the text of a null; without it, an empty field is null unless it is a string.
	Null     *string `plan:"Null"`
	Comments bool    `plan:"Comments"` // CSV: a line that starts with # is skipped
}
