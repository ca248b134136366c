// Package changes hands rows of databases, and what becomes of them, to subtasks.
//
// Rows come as text, as databases write them, and leave in batches of columns. Each tells what
// happened to it as Delta's change feed does.
//
// Concurrency: a Feed belongs to its subtask but for Put and Dry, which its goroutine calls; Rows
// belong to that goroutine. Durability: places are in checkpoints (docs/internals/format/databases.md).
package changes

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// What can happen to a row, as Delta's change feed names it.
const (
	Insert = "insert"
	Before = "update_preimage"
	After  = "update_postimage"
	Delete = "delete"
	Empty  = "truncate" // all rows are gone
)

// What only rows that bring their columns say, for a sink that keeps tables as they are.
const (
	Begin = "begin" // the table is copied anew: what is known of it does not count. The row has no values
	Copy  = "copy"  // the row was there
	Whole = "whole" // all that began is a state that the database had. It is of no table

	Columns = "columns" // the table has these columns now. The row has no values
)

// The columns behind those of the table.
const (
	KindColumn    = "_change_type"
	VersionColumn = "_commit_version"
	TimeColumn    = "_commit_timestamp"
	TableColumn   = "_table"
)

// Keys of the metadata of a column.
const (
	KeyMark  = "weir.key"  // it tells rows from each other
	FillMark = "weir.fill" // text that rows have in it that were there before the column
)

// A Table is one of a database, with the columns that its rows have now. It does not change.
type Table struct {
	Name    string
	Columns []Column
	schemas map[string]*column.Schema // by what rows lack
}

// A Column is one of a table.
type Column struct {
	Name   string
	Type   *column.Type
	Key    bool
	Fill   *string                                   // of a column that was added; nil: null
	Parse  func(v *column.Vector, text []byte) error // nil: AppendText
	Logged func(value []byte) []byte                 // makes the text that queries have of what the log has; nil: they are the same
}

// A Value is one of a row, as its database writes it.
type Value struct {
	Text   []byte // nil: null
	Absent bool   // the log does not tell it
}

// A Moment says when a transaction was committed.
type Moment struct {
	Version int64 // a number that grows from transaction to transaction
	Micros  int64
}

// Rows gathers rows in batches, each of them with the same columns.
type Rows struct {
	Plain bool // they do not tell what happened to them
	Many  bool // they tell their table

	lacks []byte
	open  *column.Batch
	done  []*column.Batch
	kinds []dataflow.ChangeKind // of all rows that were not taken
	bytes int
}

// Add adds a row. values has one for each column of the table.
func (r *Rows) Add(t *Table, kind string, at Moment, values []Value) error {
	schema, err := r.schema(t, values)
	if err != nil {
		return err
	}
	if r.open == nil || r.open.Schema != schema {
		r.cut()
		r.open = column.NewBatch(schema)
	}
	n := 0
	for i, v := range values {
		if v.Absent {
			continue
		}
		c, to := &t.Columns[i], r.open.Columns[n]
		n++
		if v.Text == nil {
			to.AppendNull()
			continue
		}
		r.bytes += len(v.Text)
		parse := c.Parse
		if parse == nil {
			parse = AppendText
		}
		if err := parse(to, v.Text); err != nil {
			return Stop("table %s: column %s has the value %.100q, which Weir cannot read (%w): "+
				"correct it in the database, and %s", t.Name, c.Name, v.Text, err, spec.NewSnapshot)
		}
	}
	rest := r.open.Columns[n:]
	if !r.Plain {
		rest[0].AppendString(kind)
		rest[1].AppendLong(at.Version)
		rest[2].AppendLong(at.Micros)
		rest = rest[3:]
	}
	if r.Many {
		rest[0].AppendString(t.Name)
	}
	r.open.Len++
	r.kinds = append(r.kinds, dataflow.Insert)
	return nil
}

// applyAs says what the last row does to the row of its key in a keyed sink, unless it is an insert.
func (r *Rows) applyAs(kind dataflow.ChangeKind) { r.kinds[len(r.kinds)-1] = kind }

// Full tells whether the rows that were not taken are enough for a piece.
func (r *Rows) Full() bool { return len(r.kinds) >= 1000 || r.bytes >= 1<<20 }

func (r *Rows) cut() {
	if r.open != nil {
		r.done, r.open = append(r.done, r.open), nil
	}
}

// Take returns the batches of all rows since the last call.
func (r *Rows) Take() []*column.Batch {
	r.cut()
	out := r.done
	r.done, r.kinds, r.bytes = nil, nil, 0
	return out
}

// schema returns the columns of a row: those of the table that are told, and what tells of the change.
func (r *Rows) schema(t *Table, values []Value) (*column.Schema, error) {
	r.lacks = r.lacks[:0]
	for i, v := range values {
		if v.Absent {
			r.lacks = append(r.lacks, byte(i), byte(i>>8))
		}
	}
	if s := t.schemas[string(r.lacks)]; s != nil {
		return s, nil
	}
	s := new(column.Schema)
	for i, c := range t.Columns {
		if strings.HasPrefix(c.Name, "_") && slices.Contains([]string{KindColumn, VersionColumn, TimeColumn, TableColumn}, c.Name) {
			return nil, Stop("table %s has a column %s, which is what Weir calls one of its own: read a query that names it otherwise", t.Name, c.Name)
		}
		if values[i].Absent {
			continue
		}
		f := column.Col(c.Name, c.Type)
		f.Metadata = map[string]json.RawMessage{}
		if c.Key {
			f.Metadata[KeyMark] = json.RawMessage("true")
		}
		if c.Fill != nil {
			text, err := json.Marshal(*c.Fill)
			if err != nil {
				return nil, err
			}
			f.Metadata[FillMark] = text
		}
		s.Fields = append(s.Fields, f)
	}
	if !r.Plain {
		s.Fields = append(s.Fields, column.Col(KindColumn, column.Of(column.KindString)), column.Col(VersionColumn, column.Of(column.KindLong)), column.Col(TimeColumn, column.Of(column.KindTimestamp)))
	}
	if r.Many {
		s.Fields = append(s.Fields, column.Col(TableColumn, column.Of(column.KindString)))
	}
	if t.schemas == nil {
		t.schemas = map[string]*column.Schema{}
	}
	t.schemas[string(r.lacks)] = s
	return s, nil
}
