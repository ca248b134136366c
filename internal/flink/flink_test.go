package flink

import (
	"fmt"
	"testing"
)

func TestFinal(t *testing.T) {
	a, b := []any{"a"}, []any{nil}
	r := Result{Changes: []Change{{Insert, a}, {Insert, a}, {UpdateBefore, a}, {UpdateAfter, b}}}
	rows, err := r.Final()
	if got := fmt.Sprint(rows); err != nil || got != "[[a] [<nil>]]" {
		t.Errorf("got %s, %v", got, err)
	}
	r.Changes = append(r.Changes, Change{Delete, []any{"<nil>"}})
	if _, err := r.Final(); err == nil {
		t.Error("the retraction of a missing row was accepted")
	}
}
