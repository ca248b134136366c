package model

import (
	"slices"

	"github.com/weirstream/weir/internal/coverage"
)

// A Way is how an output of a job gets from its old query to its new one. docs/reference/changes.md describes them.
type Way string

// The ways of an output.
const (
	WayKeep        Way = "keep"         // no row changes
	WayDerive      Way = "derive"       // all rows are computed from retained state or stored rows
	WayCreate      Way = "create"       // a new output reads what its inputs have now
	WayRebuild     Way = "rebuild"      // all rows are computed from the full history of the inputs
	WayContinue    Way = "continue"     // the old rows stay, and the new query starts at the old positions
	WayLoseHistory Way = "lose_history" // the rows are replaced by the result of what the inputs still have
	WayRemove      Way = "remove"       // the job no longer writes the output
)

// Worse reports whether a way can cost more or lose more than another.
func (w Way) Worse(other Way) bool {
	order := []Way{WayKeep, WayDerive, WayCreate, WayRebuild, WayContinue, WayLoseHistory, WayRemove}
	return slices.Index(order, w) > slices.Index(order, other)
}

// An OutputChange says what an upgrade does with one view or INSERT of an SQL job.
type OutputChange struct {
	Name        string `json:"name"` // as the SQL has it
	View        bool   `json:"view"`
	RenamedFrom string `json:"renamed_from,omitempty"`
	Way         Way    `json:"way"`
	Why         string `json:"why"`

	// Before is nil for a new output, and After for a removed one.
	Before *OutputVersion `json:"before,omitempty"`
	After  *OutputVersion `json:"after,omitempty"`

	// DerivedFrom names the outputs whose retained state or rows a derived one is computed from.
	DerivedFrom []string `json:"derived_from,omitempty"`
	// Reads are the inputs that are read from their start.
	Reads []InputRead `json:"reads,omitempty"`
	// Loses says what is lost. Each loss needs consent.
	Loses []string `json:"loses,omitempty"`
	// Rewrites says why old rows may get other values than they had, apart from the change of the query.
	Rewrites []string `json:"rewrites,omitempty"`
	// Notes are further consequences, which need no consent.
	Notes []string `json:"notes,omitempty"`
	// Exceptions are those that the change adds to the coverage of the output.
	Exceptions []coverage.Exception `json:"exceptions,omitempty"`
	// Coverage is that of the output after the change, without what it inherits from the tables of other jobs.
	Coverage *coverage.Coverage `json:"coverage,omitempty"`
	// Partial names the columns that get no values from earlier records.
	Partial []string `json:"partial,omitempty"`
	// Pinned says that the old rows and their state are kept for a time.
	Pinned bool `json:"pinned,omitempty"`
	// Carries says what a view that continues keeps: its stored "rows", or the "state" from which it computes them.
	Carries string `json:"carries,omitempty"`
	// ReplacesRows says that one commit replaces all rows of the table, which a reader of its appends cannot follow.
	ReplacesRows bool `json:"replaces_rows,omitempty"`
}

// An OutputVersion is the query of an output with its columns.
type OutputVersion struct {
	SQL     string         `json:"sql"`
	Columns []OutputColumn `json:"columns"`
}

// An OutputColumn is a column of an output.
type OutputColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
	// From is the column of the old version that this one succeeds. It is empty for an added column.
	From string `json:"from,omitempty"`
}

// An InputRead estimates how much of an input is read. A figure is zero if the input does not tell it.
type InputRead struct {
	Input   string `json:"input"` // the table, as the SQL has it
	Records int64  `json:"records,omitempty"`
	Bytes   int64  `json:"bytes,omitempty"`
	Files   int64  `json:"files,omitempty"`
	// Missing says which part of its history the input no longer has.
	Missing string `json:"missing,omitempty"`
}
