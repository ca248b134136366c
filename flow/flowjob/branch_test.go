package flowjob_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
)

const branched = `flow: f
source: {kafka: {topic: t, fields: {id: long}}}
steps:
  - route: {all: {items: id > 1, table: id > 0, all: "true"}}
sinks:
  items:
    steps: [{each: "$.items[*]"}, {name: price, select: {price: cast(p as long)}}]
    kafka: items
  table: {steps: [{drop: items}], delta: ids}
  all: {kafka: all}
errors: {files: bad}
tests:
  - given: [{id: 1, items: [{p: 1}]}, {id: 2, items: [{p: 2}, {p: free}]}]
    expect:
      items: [{price: 2}]
      table: [{id: 1}, {id: 2}]
      all: [{id: 1, items: [{p: 1}]}, {id: 2, items: [{p: 2}, {p: free}]}]
    refused: [free]
`

// What the steps of a sink change or reject does not concern the other sinks, in a replay either.
func TestStepsOfSinks(t *testing.T) {
	f, err := flow.Parse("f.yaml", []byte(branched))
	if err != nil {
		t.Fatal(err)
	}
	if results, err := flowtest.Run(f); err != nil || len(results) != 1 || results[0].Says != "" {
		t.Errorf("%v, %v", results, err)
	}
	letters := []flow.Refusal{{Step: "price"}}
	if can, stay, err := f.Back(nil, letters, false); err != nil || len(can) != 1 {
		t.Errorf("replay at its own step: %v, %v", stay, err)
	}
	if can, stay, err := f.Redirect(nil, letters, "source"); err != nil || len(can) != 0 || len(stay) != 1 {
		t.Errorf("replay at the source: %v, %v, %v", can, stay, err)
	}
}

func TestPlaceholdersAndMisplacedSteps(t *testing.T) {
	for _, tt := range []struct{ old, with, want string }{
		{"{drop: items}", "{spread: evenly}", "spread cannot be a step of one sink"},
		{"[{drop: items}]", "{drop: items}", "steps are a list"},
		{"{files: bad}", "{files: bad, steps: []}", `"steps"`},
		{"{drop: items}", "{placeholder: Score}", "f.yaml:9:33: replace this placeholder: Score"},
		{"  - route", "  - placeholder: Clean\n  - route", "replace this placeholder: Clean"},
		{"{kafka: all}", "{placeholder: Mail}", "replace this placeholder: Mail"},
		{"{kafka: {topic: t, fields: {id: long}}}", "{placeholder: Feed}", "replace this placeholder: Feed"},
	} {
		_, err := flow.Parse("f.yaml", []byte(strings.Replace(branched, tt.old, tt.with, 1)))
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: got %v, want %q", tt.with, err, tt.want)
		}
	}
}
