// Package view adds the operators that keep a Delta table equal to the result of a query: a materialized view.
//
// A result that only grows goes straight to the sink. For one that changes, a keyed operator gives each row an id, keeps
// it in state, and sends Edits to the sink. An id never changes, so the sink can compact files without touching state.
// That may be an operator of the query, with an Upserter. Its edits then need no exchange and no further state.
//
// Concurrency: a Declaration must not change after Write. Durability: docs/internals/format/view.md describes the state.
package view

import (
	"encoding/json"
	"reflect"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Kind is the kind of the sink's connector.
const Kind = "materialized_view"

// The stored options of the sink.
const (
	TableOption       = "path"
	DeclarationOption = "view" // a Declaration as JSON
)

// EventTimeHook names a hook of a sink whose query holds rows back until the watermark has passed them.
const EventTimeHook = "event time"

// A Declaration describes a view. plan.Materialize explains the fields that it has too.
type Declaration struct {
	Schema   *column.Schema `json:"schema"`
	Key      []string       `json:"key"` // nil: the rows are a multiset; empty: there is at most one
	Retracts bool           `json:"retracts,omitempty"`

	// Expires says that the query's state does, so a new row of a key replaces one that is not retracted. A retraction
	// that equals no row then removes one only if a column is Volatile. The sink needs neither field.
	Expires  bool `json:"-"`
	Volatile bool `json:"-"`
	// EventTime gives the sink the EventTimeHook.
	EventTime bool `json:"-"`

	PartitionBy []string          `json:"partition_by,omitempty"`
	Comment     string            `json:"comment,omitempty"`
	Properties  map[string]string `json:"properties,omitempty"`
	Definition  string            `json:"definition,omitempty"`
	Fingerprint string            `json:"fingerprint,omitempty"`
	Staged      bool              `json:"staged,omitempty"`

	Continued *Continuation `json:"continued,omitempty"`
	Carry     *Carry        `json:"carry,omitempty"`
	FormerKey []string      `json:"former_key,omitempty"`

	// These let a job restore a checkpoint without the plan that made it.
	GroupIDs   bool            `json:"group_ids,omitempty"`
	JoinOrders json.RawMessage `json:"join_orders,omitempty"`

	Sources map[string]Source `json:"sources,omitempty"` // by the names of their operators
}

// A Source says what an input of the view reads.
type Source struct {
	Connector string   `json:"connector"`
	Datasets  []string `json:"datasets,omitempty"`
}

// Write adds the sink name, and the operators before it, that keep a table equal to the rows.
func Write(rows stream.Stream[record.Row], name, table string, d Declaration, hooks ...stream.Hook) {
	if d.Retracts {
		write(edits(rows, nil, name, d), name, table, d, hooks)
	} else {
		write(rows, name, table, d, hooks)
	}
}

// WriteEdits adds only the sink, for the edits of an Upserter in each subtask.
func WriteEdits(edits stream.Stream[Edit], name, table string, d Declaration, hooks ...stream.Hook) {
	write(edits, name, table, d, hooks)
}

// WriteOver is Write for a table whose rows were written by an Upserter. Each stays until its key gets a new row, so
// the Declaration must have a Key and Expires. All stored rows must arrive before the first barrier.
func WriteOver(rows stream.Stream[record.Row], stored stream.Stream[StoredRow], name, table string, d Declaration,
	hooks ...stream.Hook) {
	write(edits(rows, &stored, name, d), name, table, d, hooks)
}

func write[T any](rows stream.Stream[T], name, table string, d Declaration, hooks []stream.Hook) {
	text, err := json.Marshal(d)
	options := map[string]string{TableOption: table, DeclarationOption: string(text), spi.ProgressOption: "true"}
	to := stream.Sink{Kind: Kind, Options: options, Err: err, Hooks: hooks}
	if d.EventTime {
		to.Hooks = append(to.Hooks, stream.Hook{Name: EventTimeHook, Elem: reflect.TypeFor[T]()})
	}
	stream.Write(rows, name, to)
}

// WithoutQuery returns a path or a URL without the URL's query, which may hold credentials.
func WithoutQuery(path string) string {
	if at, _, ok := strings.Cut(path, "?"); ok && strings.Contains(at, "://") {
		return at
	}
	return path
}
