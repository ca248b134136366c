package job_test

import (
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

func jobWithSchema(t *testing.T, schema string, parallelism int) fsm.Job {
	g := graph()
	g.Operators[1].States = []dataflow.StateInfo{{Operator: "count", Name: "actor", Schemas: []string{schema}}}
	plan, err := dataflow.MakePlan(g, parallelism, 16)
	if err != nil {
		t.Fatal(err)
	}
	return fsm.Job{Pipeline: "p", Graph: g, Plan: plan, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: -1}}}
}

// The node of the previous release is ready last. The log must still have the schema of the upgraded one.
func TestLogKeepsTheSchemasOfAllNodes(t *testing.T) {
	w := &world{
		t: t, now: time.Unix(1000, 0), machine: fsm.New(),
		nodes:  []job.Node{{Name: "new", Slots: 2}, {Name: "old", Slots: 2, Foreign: true}},
		placed: map[string][]dataflow.SubtaskID{}, lost: map[string]bool{"ready": true},
	}
	both := []string{`"int"`, `"long"`}
	w.apply(fsm.Command{Submit: &fsm.Submit{Job: jobWithSchema(t, both[0], 2)}})
	w.lead(0)
	w.step(job.Tick{})
	deployed := w.machine.Pipeline("p").States
	for i, n := range w.nodes {
		states := slices.Clone(deployed)
		states[0].Schemas = both[:2-i]
		to := control.To{Job: w.job().ID, Attempt: w.d.Attempt(), Node: n.Name}
		w.step(job.Message{Message: control.Ready{To: to, States: states}})
	}
	if got := w.machine.Pipeline("p").States[0].Schemas; !slices.Equal(got, both) {
		t.Fatalf("the log has the schemas %q, want both:\n%s", got, &w.out)
	}
}
