package book

import (
	"testing"

	"github.com/weirstream/weir/schedule"
)

// A failed task gets a new idempotency key only if what it has committed is out of date.
func TestKeysOfClearedTasks(t *testing.T) {
	for _, tt := range []struct {
		name, description, clear string
		redone                   int
	}{
		{"the task alone", "", `"tasks":["build"],"renew":true,"repeatable":["build"]`, 0},
		{"an upstream task", "", `"tasks":["extract"],"renew":true`, 1},
		{"a repeatable task after a change", "new", `"tasks":["build"],"renew":true,"repeatable":["build"]`, 1},
		{"another task after a change", "new", `"tasks":["build"],"renew":true`, 0},
		{"an entry of an older version", "new", `"tasks":["extract"]`, 0},
	} {
		b := upgraded(t)
		define := func(description string) {
			submit(t, b, schedule.DAG{Name: "d", Description: description, Tasks: []schedule.Task{shell("extract"), shell("build", "extract")}})
		}
		define("")
		do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
		end(t, b, "d/r", "extract", End{Phase: Succeeded})
		end(t, b, "d/r", "build", End{Phase: Failed})
		define(tt.description)
		b.Apply([]byte(`{"at_us":9,"do":[{"clear":{"run":"d/r",` + tt.clear + `}}]}`))
		if got := b.s.Runs["d/r"].Tasks["build"]; got.Phase == Failed || got.Redone != tt.redone {
			t.Errorf("%s: build is %s with key %d, want key %d", tt.name, got.Phase, got.Redone, tt.redone)
		}
	}
}
