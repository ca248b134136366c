package plan

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
)

// Rest is the name of the column that holds the fields of a record for which there is no other column. It is either a
// string with the members of a JSON object, or a variant with the whole value.
const Rest = record.Rest

// A Connector names a source or a sink, with options as its Spec defines them (package connectors/spec).
type Connector struct {
	Name    string              `plan:"Name"`
	Options map[string][]string `plan:"Options"`
}

// Scan emits the records of a source as rows.
type Scan struct {
	Source   Connector      `plan:"Source"`
	Declared []column.Field `plan:"Declared"` // the fields whose types the user gave
	// Datasets are the topics, files or tables that the Source of an SQL job names. They identify its rows, and its other
	// options do not.
	Datasets []string `plan:"Datasets"`

	Columns  *column.Schema `plan:"Columns"`  // that are read, which may include Rest
	Optional []bool         `plan:"Optional"` // by column: a record may lack the field
	Order    []string       `plan:"Order"`    // of the columns that are emitted; nil: as they are read

	// Format is that of the values of records, if the source's options do not decide it. KeyFormat is that of their
	// keys, if these hold columns.
	Format    *Format `plan:"Format"`
	KeyFormat *Format `plan:"KeyFormat"`
	// Zone is the time zone of the times that name none, where there is no Format. It is empty for UTC.
	Zone string `plan:"Zone"`

	Time *EventTime `plan:"Time"` // nil: the rows have no event time

	Changes   bool     `plan:"Changes"`   // rows have the change kinds of their records; otherwise all are inserts
	Retracts  bool     `plan:"Retracts"`  // as Changes, but a row that is gone has all its values
	Identity  []string `plan:"Identity"`  // with Changes, as Node.Identity
	Envelopes bool     `plan:"Envelopes"` // rows carry the key and the headers of their records

	// TruncateKey, with Changes, is the primary key of Debezium's events. The scan keeps all keys, and deletes them when
	// the table is truncated. Without it, a truncation is a bad record.
	TruncateKey []string `plan:"TruncateKey"`

	Follow Follow `plan:"Follow"` // for a source with spec.Source.Versioned; it excludes Changes

	// Events makes an insert of each change that is captured from a database, with the new row of an update. It excludes
	// Changes and Retracts.
	Events bool `plan:"Events"`

	// Version, with Follow, makes the scan read the rows of that version of its table, and end.
	Version *int64 `plan:"Version"`
}

// Follow says how a Scan reads a table that has versions. It reads only its Columns, and no checkpoint has a part of a
// commit.
type Follow uint8

// These numbers are stored, so they never change.
const (
	FollowAppends Follow = 1 // the table's rows, then those that are appended; an update or a delete stops the job
	FollowChanges Follow = 2 // the table's rows, then all changes, in the mode Retract
)

// An EventTime is the rule for the event time and the watermark of a Scan.
type EventTime struct {
	// A timestamp column; "" for the time that the source gives its records.
	Field string        `plan:"Field"`
	Value *expr.Expr    `plan:"Value"` // if not nil, computes Field, which follows the other columns
	Lag   time.Duration `plan:"Lag"`   // by which the watermark trails
	Idle  time.Duration `plan:"Idle"`  // after which a silent split no longer holds the watermark back
	// If not 0, replaces Idle: after this silence the watermark follows the clock.
	FollowClock time.Duration `plan:"FollowClock"`
	MaxAhead    time.Duration `plan:"MaxAhead"` // of the clock; 0 for the default
	// Where, with a Value, says which rows advance the watermark. The others, and those without a time, pass all the same.
	Where *expr.Expr `plan:"Where"`
}

func (o Scan) String() string { return "Scan " + o.Source.Name }
func (Scan) arity() int       { return 0 }

func (o Scan) derive(n *Node) error {
	n.Schema = o.Columns
	if _, err := n.Indexes(o.TruncateKey); err != nil {
		return err
	}
	if o.Changes {
		n.Mode, n.Identity = Upsert, o.Identity
	}
	if o.Follow == FollowChanges {
		n.Mode = Retract
	}
	if o.Retracts {
		n.Mode = Retract
	}
	if o.Time != nil && o.Time.Value != nil {
		return o.addComputedTime(n)
	}
	if o.Order == nil {
		return nil
	}
	order, err := n.Indexes(o.Order)
	n.Schema = new(column.Schema)
	for _, i := range order {
		n.Schema.Fields = append(n.Schema.Fields, o.Columns.Fields[i])
	}
	return err
}

// MayLackTime reports whether the scan accepts records without an event time.
func (o Scan) MayLackTime() bool {
	if o.Time == nil || o.Time.Field == "" {
		return false
	}
	i := o.Columns.Index(o.Time.Field)
	return i >= 0 && o.Optional[i]
}

// Write sends rows to a sink. Each of Failover takes them while the sinks before it do not.
type Write struct {
	Sink     Connector   `plan:"Sink"`
	Failover []Connector `plan:"Failover"`
	// Changes says that the sink applies an input of the mode Upsert by its key. Otherwise it gets the records of the
	// source as events.
	Changes bool `plan:"Changes"`
	// With a Format, the sink gets the columns of Encoded. KeyFormat may be nil.
	Format    *Format `plan:"Format"`
	KeyFormat *Format `plan:"KeyFormat"`

	Switch *Switch `plan:"Switch"` // nil unless the sink has had another query
}

// The columns with the bytes of a record, which the options of a Write with a Format name.
const (
	ValueColumn = "*value"
	KeyColumn   = "*key"
)

// Encoded returns the columns that the sink gets for rows with a schema.
func (o Write) Encoded(rows *column.Schema) *column.Schema {
	if o.Format == nil {
		return rows
	}
	encoded := column.NewSchema(column.Col(ValueColumn, column.Of(column.KindString)))
	if o.KeyFormat != nil {
		encoded.Fields = append(encoded.Fields, column.Col(KeyColumn, column.Of(column.KindString)))
	}
	encoded.Fields = append(encoded.Fields, rows.Fields...)
	return encoded
}

func (o Write) String() string {
	text := "Write " + o.Sink.Name
	for _, c := range o.Failover {
		text += ", failover " + c.Name
	}
	if o.Changes {
		text += ", applying deletes"
	}
	return text
}

func (Write) arity() int { return 1 }

func (Write) derive(n *Node) error {
	n.keepRows()
	return nil
}

// Mirror reproduces the tables of a database in a sink, with the columns and keys that they have there. The node has
// the name of the source, and emits no rows.
type Mirror struct {
	Source   Connector `plan:"Source"`
	Sink     Connector `plan:"Sink"`
	SinkName string    `plan:"SinkName"`
}

func (o Mirror) String() string { return fmt.Sprintf("Mirror %s to %s", o.Source.Name, o.Sink.Name) }
func (Mirror) arity() int       { return 0 }

func (Mirror) derive(n *Node) error {
	n.Schema, n.Mode = new(column.Schema), Upsert
	return nil
}

// The columns that Provenance adds.
const (
	OriginColumn = "*origin" // the source, split and offset of the record
	TickColumn   = "*tick"   // the time of the poll that fetched it
)

// Provenance adds columns that say where each row was read.
type Provenance struct{}

func (Provenance) String() string { return "Provenance" }
func (Provenance) arity() int     { return 1 }

func (Provenance) derive(n *Node) error {
	return n.addColumns(column.Col(OriginColumn, column.Of(column.KindString)), column.Col(TickColumn, column.Of(column.KindTimestamp)))
}

// OnlyDeclared removes the column Rest, and rejects the rows that have fields in it. It stands before a sink that has
// no place for such fields.
type OnlyDeclared struct {
	Ignore []string `plan:"Ignore"` // fields that are dropped without a rejection
}

func (OnlyDeclared) String() string { return "OnlyDeclared" }
func (OnlyDeclared) arity() int     { return 1 }

func (OnlyDeclared) derive(n *Node) error {
	n.keepRows()
	if n.Schema.Index(Rest) < 0 {
		return errors.New("the rows have only declared fields already")
	}
	n.Schema = n.Schema.Without([]string{Rest})
	return nil
}
