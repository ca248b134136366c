package jobmanager

import (
	"fmt"
	"maps"
	"slices"
)

// This file warns a user who resumes a job and may have forgotten to repeat one of its parameters. It only produces
// notes and refuses nothing. The notes never contain the values, which may be confidential.

// changedParameters returns a note for each parameter that was not given, and whose value now differs from the one that
// a checkpoint was taken with.
func changedParameters(checkpointed, now, given map[string]string) (notes []string) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		before, had := checkpointed[name]
		_, isGiven := given[name]
		if had && !isGiven && before != now[name] {
			notes = append(notes, fmt.Sprintf("parameter %s now has its default, but the checkpoint was taken with another value", name))
		}
	}
	return notes
}
