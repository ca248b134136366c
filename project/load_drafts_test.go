package project

import (
	"fmt"
	"slices"
	"testing"
)

// The order of the jobs is part of a project's record. A reader keeps its place although it was first compiled
// together with its writer, when its table was still missing.
func TestCompilingAheadKeepsTheOrderOfJobs(t *testing.T) {
	all, want := files{}, []string{"orders"}
	for i := range draftsAhead + 4 {
		name, from := fmt.Sprintf("v%02d", i), "bronze.orders"
		if i%3 > 0 {
			from = "silver." + want[i]
		}
		all[name+".sql"], want = viewOf("silver."+name, from), append(want, name)
	}
	var got []string
	for _, j := range mustLoad(t, all).Jobs {
		got = append(got, j.Name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
