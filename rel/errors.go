package rel

import "time"

// Errors is a job's policy for rows that an operator cannot process.
type Errors struct {
	Action Action
	Queue  Connector // the sink of dead letters, if the action is DeadLetter
	Retry  Retry
}

// An Action is what happens to a row that an operator cannot process.
type Action uint8

const (
	Fail       Action = iota // the job fails
	Drop                     // the row is counted and dropped
	DeadLetter               // the row goes to the dead-letter queue
)

// A Retry says how often a call to another system is repeated before its row is rejected, and within which time.
type Retry struct {
	Times  int // 0: as the operator does by default
	Within time.Duration
}
