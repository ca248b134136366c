package endpoint

import (
	"fmt"
	"slices"
	"testing"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// exactlyOnce and atLeastOnce are the sinks of testConnectors.
const exactlyOnce, atLeastOnce = "table", "printer"

var testConnectors = spec.NewRegistry(
	spec.Spec{Name: exactlyOnce, Sink: &spec.Sink{Endpoint: spec.Endpoint{ExactlyOnce: true}}},
	spec.Spec{Name: atLeastOnce, Sink: &spec.Sink{}},
)

// addNode adds a node whose rows change, without checking its operator.
func addNode(p *plan.Plan, op plan.Op, inputs ...*plan.Node) *plan.Node {
	schema := column.NewSchema(column.Col("k", column.Of(column.KindLong)))
	n := &plan.Node{Name: fmt.Sprint("n", len(p.Nodes)), Op: op, Inputs: inputs, Schema: schema, Mode: plan.Retract}
	p.Nodes = append(p.Nodes, n)
	return n
}

func TestOnlyExactlyOnceSinksGetNetChanges(t *testing.T) {
	for sink, want := range map[string]bool{exactlyOnce: true, atLeastOnce: false} {
		p := new(plan.Plan)
		upserts := addNode(p, plan.Upserts{}, addNode(p, plan.Scan{}))
		addNode(p, plan.Write{Sink: plan.Connector{Name: sink}}, upserts)
		if got := NewOpener(p, testConnectors).NeedsNetChanges(upserts); got != want {
			t.Errorf("%s: got %v, want %v", sink, got, want)
		}
	}
}

// A constraint reads a left join of two scans.
func TestScansThatDelayCheckpoints(t *testing.T) {
	for _, tt := range []struct {
		name     string
		action   plan.Violation
		snapshot bool
		want     [2]bool
	}{
		{"a snapshot of the partners", plan.DropRow, true, [2]bool{false, true}},
		{"snapshots that could fail the job", plan.FailJob, true, [2]bool{true, true}},
		{"backlogs that cannot fail the job", plan.DropRow, false, [2]bool{}},
		{"a backlog of the partners", plan.FailJob, false, [2]bool{false, true}},
	} {
		p := new(plan.Plan)
		left, right := addNode(p, plan.Scan{}), addNode(p, plan.Scan{})
		addNode(p, plan.Expect{OnViolation: tt.action}, addNode(p, plan.Join{Kind: plan.LeftJoin}, left, right))
		o := NewOpener(p, testConnectors)
		got := [2]bool{o.DelaysCheckpoints(left, tt.snapshot), o.DelaysCheckpoints(right, tt.snapshot)}
		if got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestEndpointsNameLookupsAndViews(t *testing.T) {
	p := new(plan.Plan)
	addNode(p, plan.Materialize{Table: "v"},
		addNode(p, plan.Lookup{File: "f.csv"}, addNode(p, plan.LookupTable{Table: "t"})))
	e, err := EndpointsOf(p, testConnectors)
	want := []spec.Dataset{{Kind: spec.LakeTable, Name: "t"}, {Kind: spec.Files, Name: "f.csv"},
		{Kind: spec.LakeTable, Name: "v"}}
	if got := append(e.LookedUp(), e.Writes()...); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	addNode(p, plan.Scan{Source: plan.Connector{Name: "missing"}})
	if _, err := EndpointsOf(p, testConnectors); err == nil || err.Error() != `n3: this weir has no source "missing"` {
		t.Errorf("an unknown source: %v", err)
	}
}
