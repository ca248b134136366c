package spec

import (
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
)

// A Record is what any source read, with what the source knows about it. A driver fills the fields that it has.
type Record struct {
	Value   []byte
	Split   string // the partition, file or address
	Offset  int64  // within the split
	Time    int64  // microseconds since 1970: the record's timestamp, or the time of the poll; 0 if there is none
	Key     []byte // nil for a null key
	Headers []Header
	Change  dataflow.ChangeKind // or Truncate. A Delete without a Value is a tombstone
}

// RecordType is the spi.Env.Elem of a source that is asked for Records.
var RecordType = reflect.TypeFor[Record]()

// A Header is a header of a Record.
type Header = record.Header

// SchemaHeader begins the names of the headers by which a driver describes the schema of a record. They are the last
// ones of a Record, and are not part of the message. Fields would change the Record's type, which stored graphs contain.
const SchemaHeader = "\x00schema "

// IncarnationHook asks a source of Records for the IncarnationHeader.
const IncarnationHook = "incarnation"

// The headers that package scan reads.
const (
	// TypesHeader holds record.Envelope.Types.
	TypesHeader = SchemaHeader + "types"
	// IncarnationHeader holds record.Origin.Incarnation in 4 bytes, if the source has the IncarnationHook.
	IncarnationHeader = SchemaHeader + "incarnation"
	// AvroHeader says that the Value is Avro, and holds the result of avro.Type.Describe.
	AvroHeader = SchemaHeader + "avro"
	// AvroKeyHeader holds the Avro record of which the Key is the JSON, and AvroKeyTypeHeader describes its type.
	AvroKeyHeader     = SchemaHeader + "avro key"
	AvroKeyTypeHeader = SchemaHeader + "avro key type"
	// ChangeSourceHeader holds the member "source" of Debezium's event, as JSON.
	ChangeSourceHeader = SchemaHeader + "source"
)

// MetadataHook, followed by a Metadata.Name, is a hook without a function that says that the job reads that metadata.
// A source without Input.Avro gets only that of Timestamp.
const MetadataHook = "metadata "

// Timestamp is the name of the metadata with the time that a log has stored for a record.
const Timestamp = "timestamp"

// MessageHeaders returns the headers that the message itself has.
func (r *Record) MessageHeaders() []Header {
	n := len(r.Headers)
	for n > 0 && strings.HasPrefix(r.Headers[n-1].Key, SchemaHeader) {
		n--
	}
	return r.Headers[:n]
}

// Header returns the value of the last header with a name, or nil.
func (r *Record) Header(name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}

// Metadata is something that a source knows about each record and can put into a column.
type Metadata struct {
	Name string
	Type *column.Type
	Doc  string
	// Append appends the value for a record, or null. A replayed dead letter has only its Split and Offset, and the
	// time of its poll.
	Append func(to *column.Vector, r *Record)
}

// SplitMetadata returns the metadata that is a record's Split.
func SplitMetadata(name, doc string) Metadata {
	return Metadata{name, column.Of(column.KindString), doc, func(to *column.Vector, r *Record) { to.AppendString(r.Split) }}
}

// OffsetMetadata returns the metadata that is a record's Offset.
func OffsetMetadata(name, doc string) Metadata {
	return Metadata{name, column.Of(column.KindLong), doc, func(to *column.Vector, r *Record) { to.AppendLong(r.Offset) }}
}

// TimeMetadata returns the metadata that is a record's Time.
func TimeMetadata(name, doc string) Metadata {
	return Metadata{name, column.Of(column.KindTimestamp), doc, func(to *column.Vector, r *Record) {
		if r.Time == 0 {
			to.AppendNull()
		} else {
			to.AppendLong(r.Time)
		}
	}}
}
