package plan

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// Errors is a job's policy for rows that an operator cannot process.
type Errors struct {
	Action Action    `plan:"Action"`
	Queue  Connector `plan:"Queue"` // the sink of dead letters, if the action is DeadLetter
	Retry  Retry     `plan:"Retry"`
	SQL    bool      `plan:"SQL"` // the policy comes from an SQL file, for messages that say how to change it

	// Each takes the dead letters while the sinks before it do not.
	Failover []Connector `json:",omitempty" plan:"Failover"`
}

// DeadLetterSchema has the columns of the dead-letter queue.
var DeadLetterSchema = &column.Schema{Fields: []column.Field{
	column.Col("step", column.Of(column.KindString)), column.Col("reason", column.Of(column.KindString)), column.Col("record", column.Of(column.KindString)),
	column.Col("source", column.Of(column.KindString)), column.Col("split", column.Of(column.KindString)), column.Col("offset", column.Of(column.KindLong)),
	column.Col("time", column.Of(column.KindTimestamp)), column.Col("id", column.Of(column.KindString)),
}}

// An Action is what happens to a row that an operator cannot process.
type Action uint8

// These numbers are stored, so they never change.
const (
	Fail       Action = 0 // the job fails
	Drop       Action = 1 // the row is counted and dropped
	DeadLetter Action = 2 // the row goes to the dead-letter queue
)

// A Retry says how often a call to another system is repeated before its row is rejected, and within which time.
type Retry struct {
	Times  int           `plan:"Times"` // 0: as the operator does by default
	Within time.Duration `plan:"Within"`
}
