// Package coverage says whether a dataset equals its query over all of its input, and if not, where and since when.
//
// A dataset stores its own exceptions in a Record, together with the column lineage to the tables that it reads. What it
// inherits is computed when it is shown, so a rebuild upstream clears an exception for all readers at once.
//
// Concurrency: all values are plain data. Durability: docs/internals/format/coverage.md describes the stored form.
package coverage

import (
	"fmt"
	"strings"
	"time"
)

// A Cause is the kind of an exception. The values are stored.
type Cause string

// The causes of an exception.
const (
	Continued      Cause = "continued"       // the query changed, and its input could not be replayed
	MissingInput   Cause = "missing_input"   // records were gone before the dataset read them
	LookupVersions Cause = "lookup_versions" // old records were joined with newer versions of a lookup table
	CDCHistory     Cause = "cdc_history"     // a snapshot took the place of changes that the query depends on
	PartialRebuild Cause = "partial_rebuild" // weir rebuild --since left the older rows as they were
	SkippedCommits Cause = "skipped_commits" // a reader of appends skips the commits that change rows
)

// An Exception is a way in which a dataset may differ from its query.
type Exception struct {
	Cause Cause `json:"cause"`
	// Columns are those whose values may differ. If there are none, rows may be missing or superfluous too.
	Columns []string `json:"columns,omitempty"`
	// Since is the time from which on the query's result is exact for new input. In a plan it is zero, unless the cause
	// has a time of its own. The commit that stores the exception then sets it.
	Since time.Time `json:"since,omitzero"`
	// Reason is a clause that can follow "because".
	Reason string `json:"reason"`
	// Epoch is the first checkpoint of the job after the change. It tells two exceptions with the same reason apart.
	Epoch uint64 `json:"epoch,omitempty"`
	// From is the upstream dataset from which the exception is inherited, or empty.
	From string `json:"from,omitempty"`
}

// String returns a sentence such as "refunds: exact only for input since 2027-01-04 10:12:07 UTC, because ...".
func (e Exception) String() string {
	what, when, from := "all rows", "from this change on", ""
	if e.Columns != nil {
		what = strings.Join(e.Columns, ", ")
	}
	if !e.Since.IsZero() {
		when = "since " + e.Since.UTC().Format("2006-01-02 15:04:05 UTC")
	}
	if e.From != "" {
		from = " (inherited from " + e.From + ")"
	}
	if e.Cause == SkippedCommits { // it lasts
		return fmt.Sprintf("%s: exact only while the input is only appended to, because %s%s", what, e.Reason, from)
	}
	return fmt.Sprintf("%s: exact only for input %s, because %s%s", what, when, e.Reason, from)
}

// A State sums a Coverage up.
type State string

// The states. Exact needs a proof, so a dataset with exceptions is Limited even if more about it is unknown.
const (
	Exact   State = "exact"
	Limited State = "limited"
	Unknown State = "unknown"
)

// A Coverage says how far a dataset equals its query over all of its input.
type Coverage struct {
	State      State       `json:"state" enum:"exact,limited,unknown"`
	Exceptions []Exception `json:"exceptions,omitempty"`
	// Unknown says why the dataset may differ in other ways too, or is empty.
	Unknown string `json:"unknown,omitempty"`
}
