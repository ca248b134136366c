package model

import (
	"slices"
	"strings"
	"time"
)

// An Erasure is the plan, the progress and the report of erasing some people. It has none of their values. It is
// stored, so its JSON names never change.
type Erasure struct {
	ID       int64     `json:"id" doc:"Counts from 1 in each lake. It is 0 in a dry run."`
	Project  string    `json:"project"`
	By       string    `json:"by,omitempty"`
	Began    time.Time `json:"began,omitzero"`
	Finished time.Time `json:"finished,omitzero" doc:"It is missing while a step is not done."`
	Error    string    `json:"error,omitempty" doc:"Why it stopped when a job manager last drove it."`

	Columns   []IdentityColumn `json:"columns,omitempty" doc:"The declared columns, and their copies."`
	Steps     []ErasureStep    `json:"steps,omitempty" doc:"In the order in which they run."`
	Unreached []Unreached      `json:"unreached,omitempty"`
	Warnings  []string         `json:"warnings,omitempty" doc:"What it does to the rows of other people."`

	Search *ErasureSearch `json:"search,omitempty" doc:"It is missing until the end, and if no search has run."`
	Proved bool           `json:"proved,omitempty" doc:"The search has read all that Weir stores and found nothing, and all of it was reached."`
}

// Changed returns the tables from which the erasure deletes the people's rows.
func (e *Erasure) Changed() (tables []string) {
	for _, s := range e.Steps {
		if s.Action == EraseRows && (s.Way == ByIdentity || s.Way == ByRetractions) {
			tables = append(tables, s.Dataset)
		}
	}
	return tables
}

// Report adds the places to Unreached that it does not have yet.
func (e *Erasure) Report(places ...Unreached) {
	for _, u := range places {
		if !slices.Contains(e.Unreached, u) {
			e.Unreached = append(e.Unreached, u)
		}
	}
}

// An IdentityColumn is a column whose values identify people.
type IdentityColumn struct {
	Identity string `json:"identity" doc:"What its values are, such as customer or card."`
	Dataset  string `json:"dataset" doc:"Such as gold.carts or topic:orders."`
	Column   string `json:"column" doc:"Dots lead to the field of a struct, and .$. to a field of the JSON in a text."`
	Ignore   Ignore `json:"ignore,omitzero" doc:"It is the same for all columns of an identity."`
	Mask     bool   `json:"mask,omitempty" doc:"It names a second party, so it is set to null, and the row stays."`
}

// Ignore names the differences between two spellings of one value. With the zero Ignore, values are compared exactly.
type Ignore struct {
	Case   bool `json:"case,omitempty" doc:"Letter case."`
	Blanks bool `json:"blanks,omitempty" doc:"White space before and after a value."`
	Type   bool `json:"type,omitempty" doc:"The way in which an integer is written, such as 042 or 42.0."`
}

// InJSON is the part of an identity column's path that leads from a text to the fields of its JSON: body.$.customer.
const InJSON = ".$."

// NeedsProofs reports whether the column needs format 2 of the ledger.
func (c IdentityColumn) NeedsProofs() bool {
	return c.Ignore != Ignore{} || c.Mask || strings.Contains(c.Column, InJSON)
}

// An ErasureAction says what a step of an erasure does.
type ErasureAction string

// The actions of steps.
const (
	EraseFilter      ErasureAction = "filter"      // fixes which records of a topic or a folder are from before
	EraseRows        ErasureAction = "delete"      // deletes rows of a table or a view
	EraseRebuild     ErasureAction = "rebuild"     // computes a view again
	EraseState       ErasureAction = "state"       // restarts a job from a checkpoint without the people
	EraseSink        ErasureAction = "sink"        // sends deletes to a sink with a key
	EraseArchive     ErasureAction = "archive"     // deletes records from the archive of a topic
	EraseHistory     ErasureAction = "history"     // deletes the earlier versions of a table
	EraseCheckpoints ErasureAction = "checkpoints" // deletes the earlier checkpoints of a job
	EraseTexts       ErasureAction = "texts"       // purges dead letters, the query history or logs
)

// An ErasureWay says how a step finds what it removes.
type ErasureWay string

// The ways of steps.
const (
	ByIdentity     ErasureWay = "identity"    // by the identity columns
	ByValues       ErasureWay = "values"      // the values themselves are the keys of a sink
	ByRetractions  ErasureWay = "retractions" // the job deletes the rows
	ByLetters      ErasureWay = "letters"     // by the record in a dead letter
	BySamples      ErasureWay = "samples"     // by the record that a flow has sampled
	Anonymous      ErasureWay = "anonymous"   // the rows name nobody, and stay
	OnlyPurged     ErasureWay = "purge"       // the rows cannot be found, and stay
	SparingOrphans ErasureWay = "shared"      // files that no version names stay, for other writers to commit
	InTrash        ErasureWay = "trash"       // the table was dropped, so no reader is waited for
)

// An ErasureStep is a part of an erasure that can be repeated after a crash.
type ErasureStep struct {
	Action  ErasureAction `json:"action"`
	Dataset string        `json:"dataset,omitempty"`
	Job     string        `json:"job,omitempty"`
	Began   time.Time     `json:"began,omitzero"`
	Done    time.Time     `json:"done,omitzero"`
	Blocked string        `json:"blocked,omitempty" doc:"Why it cannot be done yet, and the cure."`

	Way    ErasureWay       `json:"way,omitempty" doc:"How it finds what it removes."`
	After  []int            `json:"after,omitempty" doc:"The steps that it waits for, counted from 0."`
	Reads  []string         `json:"reads,omitempty" doc:"The inputs by which the people reach the job."`
	Known  []IdentityColumn `json:"known,omitempty" doc:"The columns with which the job was traced."`
	Trace  string           `json:"trace,omitempty" doc:"A checksum of the result, which must still hold when the job is erased."`
	Sealed time.Time        `json:"sealed,omitzero" doc:"The time of the version at which time travel ends."`

	Rows    int64  `json:"rows,omitempty" doc:"The rows, keys or texts that it has removed."`
	Version int64  `json:"version,omitempty" doc:"The table's first version without the people. Time travel ends there."`
	Epoch   uint64 `json:"epoch,omitempty" doc:"The job's last checkpoint that may have the people."`
	Build   string `json:"build,omitempty" doc:"The build of a view whose aggregates still count the erased rows."`
}

// Unreached is a place that may still have data of erased people.
type Unreached struct {
	Kind   string `json:"kind" doc:"Such as topic, files, table, sink, state, savepoint, job or bucket."`
	Name   string `json:"name"`
	Reason string `json:"reason"`
	Cure   string `json:"cure,omitempty"`
}
