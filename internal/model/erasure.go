package model

import "time"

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
}

// An IdentityColumn is a column whose values identify people.
type IdentityColumn struct {
	Identity string `json:"identity" doc:"What its values are, such as customer or card."`
	Dataset  string `json:"dataset" doc:"Such as gold.carts or topic:orders."`
	Column   string `json:"column" doc:"Dots lead to the field of a struct."`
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
	EraseHistory     ErasureAction = "history"     // deletes the earlier versions of a table
	EraseCheckpoints ErasureAction = "checkpoints" // deletes the earlier checkpoints of a job
	EraseTexts       ErasureAction = "texts"       // purges dead letters, the query history or logs
)

// An ErasureStep is a part of an erasure that can be repeated after a crash.
type ErasureStep struct {
	Action  ErasureAction `json:"action"`
	Dataset string        `json:"dataset,omitempty"`
	Job     string        `json:"job,omitempty"`
	Began   time.Time     `json:"began,omitzero"`
	Done    time.Time     `json:"done,omitzero"`
	Blocked string        `json:"blocked,omitempty" doc:"Why it cannot be done yet, and the cure."`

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
