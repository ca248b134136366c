package viewdiff

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
)

// Arg is the first argument of weir-sql. It then reads a Request, and writes a Result for each view.
const Arg = "diff-views"

// A Request names the views to compare, each after those that it reads.
type Request struct {
	Views    []View
	Project  string            // the folder whose functions the views call
	WorkDir  string            // in which relative paths start
	Settings map[string]string // the project's Kafka connections; secrets are references
}

// A View is one that changes, or that reads one which does.
type View struct {
	Name       string
	Live       string // the name of its table now, if it has one
	Definition string // after the change
	Way        model.Way
	FromState  bool              // it continues from the state of its job, and not from its rows
	FromRows   bool              // it keeps its stored rows, in which an expression that fails is null
	From       map[string]string // the live column that each new one succeeds; nil if they have the same names
	Unknown    string            // why it cannot be computed, if the plan tells that already

	// Tables has the future columns of inputs that keep their rows. An added column is null in those.
	Tables map[string]*column.Schema
}

// A Result says how the rows of one version of a view would change.
type Result struct {
	View    string `json:"view"`
	Version *int64 `json:"version,omitempty"` // nil for a new view
	// Unknown says why the rows could not be computed. The Result then has no figures.
	Unknown string `json:"not_computed,omitempty"`

	Before  int64 `json:"rows_before"`
	After   int64 `json:"rows_after"`
	Added   int64 `json:"added"`
	Removed int64 `json:"removed"`
	Changed int64 `json:"changed"`
	// Key has the columns by which rows were paired. Without any, a changed row counts as removed and added.
	Key     []string `json:"key,omitempty"`
	Columns []Column `json:"columns,omitempty"`
	Samples []Sample `json:"samples,omitempty"`
	Notes   []string `json:"notes,omitempty"`
}

// A Column has the number of paired rows in which it differs. An added column was null, and a dropped one becomes null.
type Column struct {
	Name    string `json:"name"`
	Changed int64  `json:"changed"`
}

// A Sample is a row with a text or nil for each of Result.Columns. An added row has no Before, a removed one no After.
type Sample struct {
	Before []*string `json:"before,omitempty"`
	After  []*string `json:"after,omitempty"`
}
