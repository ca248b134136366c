package control

import (
	"slices"
	"strings"
)

// SortedJoins is the version since which range joins, joins by time and sorts have state that older task managers
// refuse.
const SortedJoins = 17

// A JoinLayout says how a state relates to that version. It follows from the names of the records in its schema, which
// all logs and savepoints have.
type JoinLayout int

// The layouts, from the least restrictive.
const (
	OtherLayout    JoinLayout = iota
	ReleasedLayout            // a newer task manager may convert it
	SortedLayout              // no older task manager starts a job that has had it
)

// JoinLayoutOf returns the layout of one of dataflow.StateInfo.Schemas.
func JoinLayoutOf(schema string) JoinLayout {
	has := func(record string) bool { return strings.Contains(schema, `{"type":"record","name":"`+record+`"`) }
	switch {
	case has("timedState") && has("timedTree"), has("rangeState") && has("sideState"):
		return SortedLayout
	case slices.ContainsFunc([]string{"joinState", "intervalJoiner", "temporalJoiner", "lookupJoiner", "sorter"}, has):
		return ReleasedLayout
	}
	return OtherLayout
}
