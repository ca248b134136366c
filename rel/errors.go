package rel

// Errors is a job's policy for rows that an operator cannot process.
type Errors struct {
	Action Action
}

// An Action is what happens to a row that an operator cannot process.
type Action uint8

const (
	Fail       Action = iota // the job fails
	Drop                     // the row is counted and dropped
	DeadLetter               // the row goes to the dead-letter queue
)
