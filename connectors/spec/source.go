package spec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// A Source describes the reading half of a connector. Its driver must fill rows of the type []byte, each with the
// bytes of one record, using the format "raw".
type Source struct {
	Endpoint
	Driver spi.SourceDriver

	Bounded    bool // it can end with the data that exists when the job starts
	Replayable bool // the other system keeps records that were read
	CatchesUp  bool // it has a backlog of records from before its start, and reports when it has read that
	Keyed      bool // records have a key
	Deletes    bool // records can say that a row was deleted
	Columnar   bool // an Input can have the encoding ColumnBatches
	Decodes    bool // the driver takes a Decoding
	Versioned  bool // it reads a table that has versions, and knows FollowOption and ColumnsOption
	RecordTime bool // the driver gives each record an event time
	Ticks      bool // Record.Time is the time of a poll or of arrival, and belongs to the record's provenance

	// Records says that the driver also fills rows of the type Record, which provenance and metadata need.
	Records  bool
	Metadata []Metadata

	// Declare applies the rules between options, and interprets the options that are not stored. It runs after all
	// values have passed their own checks. It may be nil.
	Declare func(in *Input)

	// Reread changes stored options so that the source reads one address once. A source that has it polls a server,
	// and knows the stored options RetriesOption and RetryWithinOption.
	Reread func(options map[string]string, address string)

	// Preview is nil if reading records has an effect outside, such as an acknowledgement or an open port.
	Preview *Preview
}

// A Preview says how a few records of a source are read without any effect outside. Its reader is never told of a
// complete checkpoint.
type Preview struct {
	Doc string // which records these are; it completes "These are ..."
	// Adapt changes stored options for such a reader of about so many records, or says why there can be none.
	Adapt func(options map[string]string, records int) error

	Newest  bool // the reader is read to its end, and the records with the latest times count
	Endless bool // the reader does not end, so it is read until all its splits are dry
}

// The stored options by which a source gives up on a server that does not respond.
const (
	RetriesOption     = "retries"
	RetryWithinOption = "retry_within"
)

// The stored options by which a query reads a Versioned source. See Input.Follow.
const (
	FollowOption  = "follow"
	ColumnsOption = "columns" // a JSON array
)

// The values of FollowOption.
const (
	FollowAppends = "appends"
	FollowChanges = "changes"
)

// NewRowsOption is the option with which a reader of appends takes only the new rows of a commit that replaces others.
const NewRowsOption = "new_rows_by"

// MetadataOption is the option that maps columns to the names of a source's Metadata.
const MetadataOption = "metadata"

// An Encoding says how the records of a source become columns.
type Encoding uint8

// The encodings.
const (
	JSONObjects   Encoding = iota // each record is a JSON object
	TextLines                     // each record is the value of the column LineField
	ColumnBatches                 // the driver fills rows of the type record.Row, with the columns that the input has
)

// LineField is the column that holds a record of the encoding TextLines.
const LineField = "line"

// WholeLine is the Input.Pattern that makes a whole line the field LineField.
const WholeLine = `^(?P<line>(?s:.*))$`

// An Input is a source with its options.
type Input struct {
	Declaration
	Source   *Source
	Fields   []column.Field // that the user declared
	Metadata []MetadataColumn

	Encoding Encoding
	// Pattern is the regular expression whose named groups the driver turns into the fields of a line, if any.
	Pattern string
	// Tabular is not empty if records have only the declared fields and cannot be read without their file. It names
	// such records for people.
	Tabular string
	// WholeFiles says that each record stands for a file, which its provenance names.
	WholeFiles bool

	// Described says that records can have a TypesHeader.
	Described bool
	// Avro says that the source is read as Records, which can have an AvroHeader or an AvroKeyHeader.
	Avro bool

	// Debezium says that the records are the rows of Debezium's change events. Encodings are then as those of a
	// record.Format, and PrimaryKey has the fields by which a truncation deletes rows, if any.
	Debezium   bool
	Encodings  map[string]string
	PrimaryKey []string

	// Deletes says that the source yields deletes with these options.
	Deletes bool
	// NullValues says that the format raw reads a Record without a value as null, and not as no bytes.
	NullValues bool
	// ChangeFields are the fields that the source adds to each record if it reads the change log of a table.
	ChangeFields []string
	// Identity are the fields that are the same in all changes of a row, and that its delete has too.
	Identity []string

	// Captured are the database tables whose changes the source yields, and which a Sink.Mirror can reproduce.
	Captured []string
	// NoMirror says why the captured tables cannot be mirrored, if they cannot.
	NoMirror *Fault
}

// A MetadataColumn is a column that holds metadata.
type MetadataColumn struct {
	Column string
	Metadata
}

// Offered returns the options that a front end offers, including MetadataOption.
func (s *Source) Offered() []Option {
	options := s.Endpoint.Offered()
	if len(s.Metadata) == 0 {
		return options
	}
	return append(options, Option{Name: MetadataOption, Type: Map, Stored: NotStored,
		Doc: "Columns that hold metadata, such as `{origin: " + s.Metadata[0].Name + "}`."})
}

// Open checks values and returns the source that they describe. fields are the declared columns of its records. The
// error is Faults. The Input is not nil even then, but it cannot be read.
func (s *Source) Open(values Values, fields []column.Field) (*Input, error) {
	in := &Input{Declaration: declare(s.Name, s.Offered(), values), Source: s, Fields: fields}
	in.Format = "raw"
	if len(in.faults) > 0 {
		return in, in.faults
	}
	if s.Declare != nil {
		s.Declare(in)
	}
	in.findMetadata()
	return in, in.err()
}

func (in *Input) findMetadata() {
	var names []string
	for _, m := range in.Source.Metadata {
		names = append(names, m.Name)
	}
	for col, name := range in.Values.Entries(MetadataOption) {
		switch i, path := slices.Index(names, name), MetadataOption+"."+col; {
		case i < 0:
			in.Fail(path, "%s has no metadata %q: it has %s", in.Source.Name, name, strings.Join(names, ", "))
		case column.FieldIndex(in.Fields, col) >= 0 || col == LineField && in.Encoding == TextLines:
			in.Fail(path, "%s is a field of the records already: give the metadata column another name", col)
		default:
			in.Metadata = append(in.Metadata, MetadataColumn{col, in.Source.Metadata[i]})
		}
	}
}

// ReadAsText sets the encoding TextLines, unless LineField is declared with another type than string. It reports
// whether it did.
func (in *Input) ReadAsText() bool {
	if i := column.FieldIndex(in.Fields, LineField); i >= 0 && in.Fields[i].Type.Kind != column.KindString {
		return false
	}
	in.Encoding = TextLines
	return true
}

// Datasets returns what the source reads.
func (in *Input) Datasets() []Dataset { return in.Source.Datasets(in.Options) }

// Follow returns a source that reads only some columns of a table, and each commit between two checkpoints. With
// retract, its rows have the kinds Insert and Delete. Otherwise it fails at an update or a delete.
func (in *Input) Follow(columns *column.Schema, retract bool) (*Input, error) {
	switch {
	case !in.Source.Versioned:
		return nil, fmt.Errorf("the source %s reads no table that has versions", in.Source.Name)
	case retract && len(in.Metadata) > 0:
		return nil, errors.New("a row and its retraction have different metadata: remove the metadata columns, or read only appends with STREAM")
	}
	out := in.clone()
	if out.Options[FollowOption] = FollowAppends; retract {
		out.Options[FollowOption] = FollowChanges
	}
	names := []string{}
	for _, f := range columns.Fields {
		if f.Name == record.Rest {
			return out, nil
		}
		isMetadata := slices.ContainsFunc(in.Metadata, func(m MetadataColumn) bool { return m.Column == f.Name })
		if !isMetadata && !slices.Contains(in.ChangeFields, f.Name) {
			names = append(names, f.Name)
		}
	}
	text, err := json.Marshal(names)
	out.Options[ColumnsOption] = string(text)
	return out, err
}

// Polls reports whether the source asks a server that may not respond.
func (s *Source) Polls() bool { return s.Reread != nil }

// WithRetries returns a source that turns a poll into a bad record after so many retries. It returns in itself if
// the source does not poll or times is 0.
func (in *Input) WithRetries(times int, within time.Duration) *Input {
	if !in.Source.Polls() || times == 0 {
		return in
	}
	out := in.clone()
	out.Options[RetriesOption], out.Options[RetryWithinOption] = strconv.Itoa(times), within.String()
	return out
}

// Reread returns a source that repeats the failed poll of an address. in must be a source that polls.
func (in *Input) Reread(address string) *Input {
	out := in.clone()
	out.Options[RetriesOption] = "1" // a poll that fails again becomes a dead letter again
	in.Source.Reread(out.Options, address)
	return out
}

func (in *Input) clone() *Input {
	out := *in
	out.Options = maps.Clone(in.Options)
	return &out
}
