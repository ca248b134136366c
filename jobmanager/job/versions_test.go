package job_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

const (
	releasedSchema = `{"type":"record","name":"intervalJoiner","fields":[]}`
	sortedSchema   = `{"type":"record","name":"timedState","fields":[{"type":{"type":"record","name":"timedTree"}}]}`
)

// versionedNodes have two slots each, and their names say whether they are old.
func versionedNodes(names string) (nodes []job.Node) {
	for _, name := range strings.Fields(names) {
		old := strings.HasPrefix(name, "old")
		nodes = append(nodes, job.Node{Name: name, Slots: 2, Foreign: old, NoSortedJoins: old})
	}
	return nodes
}

func jobWithSchema(t *testing.T, schema string, parallelism int) fsm.Job {
	g := graph()
	g.Operators[1].States = []dataflow.StateInfo{{Operator: "count", Name: "actor", Schemas: []string{schema}}}
	plan, err := dataflow.MakePlan(g, parallelism, 16)
	if err != nil {
		t.Fatal(err)
	}
	return fsm.Job{Pipeline: "p", Graph: g, Plan: plan, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: -1}}}
}

func namesOf(placed []job.Placement) string {
	var names []string
	for _, p := range placed {
		names = append(names, p.Node)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

func TestPlaceState(t *testing.T) {
	for _, tt := range []struct{ name, schema, nodes, want string }{
		{"other state runs anywhere", `{"type":"record","name":"timedState"}`, "new1 old1 old2", "new1 old1 old2"},
		{"it is not converted too early", releasedSchema, "new1 old1 old2", "old1 old2"},
		{"unless it needs both versions", releasedSchema, "new1 old1", "new1 old1"},
		{"or the newer ones have room", releasedSchema, "new1 new2 old1 old2", "new1 new2 old1 old2"},
		{"converted state avoids older nodes", sortedSchema, "old1 new1 new2", "new1 new2"},
		{"even if it has to wait", sortedSchema, "new1 old1 old2", ""},
	} {
		j := jobWithSchema(t, tt.schema, 4)
		placed, err := job.Layout{}.PlaceState(&j, &fsm.Pipeline{}, versionedNodes(tt.nodes))
		if got := namesOf(placed); got != tt.want || (err != nil) != (got == "") {
			t.Errorf("%s: got %q, %v, want %q", tt.name, got, err, tt.want)
		}
	}
}

// The older node is ready last. The log must still have the newer one's schema, and the next leader must act on it.
func TestConvertedStateWaitsForANewerNode(t *testing.T) {
	w := &world{
		t: t, now: time.Unix(1000, 0), machine: fsm.New(), nodes: versionedNodes("new1 old1"),
		placed: map[string][]dataflow.SubtaskID{}, lost: map[string]bool{"ready": true},
	}
	w.apply(fsm.Command{Submit: &fsm.Submit{Job: jobWithSchema(t, releasedSchema, 2)}})
	w.lead(0)
	w.step(job.Tick{})
	both, deployed := []string{releasedSchema, sortedSchema}, w.machine.Pipeline("p").States
	for i, n := range w.nodes {
		states := slices.Clone(deployed)
		states[0].Schemas = both[:2-i]
		to := control.To{Job: w.job().ID, Attempt: w.d.Attempt(), Node: n.Name}
		w.step(job.Message{Message: control.Ready{To: to, States: states}})
	}
	if got := w.machine.Pipeline("p").States[0].Schemas; !slices.Equal(got, both) {
		t.Fatalf("the log has the schemas %q, want both:\n%s", got, &w.out)
	}
	wait := func() {
		for range 60 {
			w.now = w.now.Add(time.Second)
			w.step(job.Tick{})
		}
	}
	w.out.Reset()
	w.nodes, w.lost = versionedNodes("old1"), nil
	w.lead(0)
	wait()
	if j := w.job(); j.Phase != fsm.Restarting || !strings.Contains(j.Reason, "old1 cannot read the job's state") {
		t.Fatalf("the job is %s: %s", j.Phase, j.Reason)
	}
	w.step(job.Nodes{Nodes: versionedNodes("new2 old1")})
	wait()
	if w.job().Phase != fsm.Running || strings.Contains(w.out.String(), "old1: deploy") {
		t.Errorf("the job does not run on the newer node alone:\n%s", &w.out)
	}
}
