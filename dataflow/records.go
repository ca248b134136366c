package dataflow

import (
	"fmt"
	"strings"
)

// A Skip names one record that a source must not read.
type Skip struct {
	Source OperatorID `json:"source"`
	Split  string     `json:"split"`
	Offset int64      `json:"offset"` // in a file, the line number
}

// String describes the record for messages.
func (s Skip) String() string {
	return fmt.Sprintf("offset %d of split %q of source %q", s.Offset, s.Split, s.Source)
}

// Command returns the shell command that skips the record in a pipeline.
func (s Skip) Command(p Pipeline) string {
	return fmt.Sprintf("weir errors skip %s --source %s --split %s --offset %d", shellWord(string(p)), shellWord(string(s.Source)), shellWord(s.Split), s.Offset)
}

// shellWord quotes text unless a shell reads it literally.
func shellWord(text string) string {
	const literal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:"
	if text != "" && strings.Trim(text, literal) == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// DeadLetters is the name of the output of an operator that has opted in to dead letters, and the Type of the
// sink that stores them.
const DeadLetters = "dead letters"

// A dead letter stops being pending when its queue gets a second row with its id and one of these reasons.
const (
	LetterReplayed = "put back"
	LetterDone     = "done with"
)

// A Letter is a dead letter on its way back to the operator that failed on it.
type Letter struct {
	ID       string     `json:"id"`
	Operator OperatorID `json:"operator"`
	Input    int        `json:"input,omitempty"`  // the operator's input port
	Record   string     `json:"record,omitempty"` // the row, as JSON
	Change   ChangeKind `json:"change,omitempty"`
	Time     int64      `json:"time_us"`        // event time
	Done     bool       `json:"done,omitempty"` // it is only marked as done, and not replayed

	// From is where an SQL job has read the record. The Operator of such a letter is a node of the job's plan.
	From Skip `json:"from,omitzero"`
}

// HasDeadLetters reports whether the operator has opted in to dead letters.
func (g *Graph) HasDeadLetters(name OperatorID) bool {
	for _, i := range g.Out(name) {
		if to := g.Operator(g.Edges[i].To); to.Kind == KindSink && to.Type == DeadLetters {
			return true
		}
	}
	return false
}
