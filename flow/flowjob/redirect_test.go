package flowjob_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
)

// A dead letter enters at another step only if its record is input of that step.
func TestRedirect(t *testing.T) {
	f, err := flow.Parse("f.yaml", []byte(`flow: f
source: {kafka: {topic: in, fields: {n: long}}}
steps:
  - {name: some, where: n > 0}
  - {name: twice, select: {n: n * 2}}
  - {name: small, where: n < 9}
sinks: {a: {kafka: a}, b: {kafka: b}}
errors: {kafka: refused}
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ from, at, want string }{
		{"twice", "twice", ""}, {"twice", "some", ""}, {"renamed", "twice", ""}, {"a", "b", ""}, {"small", "a", ""},
		{"a", "twice", "its own output"}, {"sink", "twice", "its own output"}, {"small", "source", "its own output"},
		{"a", "small", "other sinks"}, {"some", "a", `skip the step "twice"`}, {"source readings", "some", "addresses"},
	} {
		can, stay, err := f.Redirect(nil, []flow.Refusal{{Step: tt.from}}, tt.at)
		moved := len(can) == 1 && can[0].Step == tt.at
		if err != nil || len(can)+len(stay) != 1 || moved != (tt.want == "") || !strings.Contains(strings.Join(stay, ""), tt.want) {
			t.Errorf("%s at %s: got %v, %q and %v, want %q", tt.from, tt.at, can, stay, err, tt.want)
		}
	}
	if _, _, err := f.Redirect(nil, nil, "thrice"); err == nil || !strings.Contains(err.Error(), `"twice"`) {
		t.Errorf("an unknown step: %v", err)
	}
}

// The partial result of a window is not replayed into a sink that keeps one row per key.
func TestReplayThroughWindow(t *testing.T) {
	for sink, upserts := range map[string]bool{
		`delta: {table: a.b}`:                                        false,
		`delta: {table: a.b, key: [start], newest_by: end}`:          true,
		`postgres: {table: b, key: [start]}`:                         true,
		`redis: {url: "redis://127.0.0.1", key: "n:{start}"}`:        true,
		`opensearch: {url: "http://127.0.0.1", index: b, id: start}`: true,
	} {
		f, err := flow.Parse("f.yaml", []byte(`flow: f
source: {kafka: {topic: in, fields: {at: timestamp}, time: at}}
steps: [{name: hourly, window: {every: 1h, select: {n: count()}}}]
errors: {kafka: refused}
sink: {`+sink+`}`))
		if err != nil {
			t.Fatal(err)
		}
		for _, apart := range []bool{false, true} {
			can, stay, err := f.Back(nil, []flow.Refusal{{Step: "source"}, {Step: "hourly"}, {Step: "sink"}}, apart)
			said, want := strings.Join(stay, "\n"), 1
			if apart && !upserts {
				want = 3
			}
			if err != nil || len(can) != want || strings.Contains(said, "one row per key") != upserts || upserts && strings.Contains(said, "--apart") {
				t.Errorf("%s, apart %v: got %v, %q and %v", sink, apart, can, said, err)
			}
		}
	}
}

// An old change of a database is not replayed into a sink that applies changes, unless the user insists.
func TestReplayOfChanges(t *testing.T) {
	for sink, applies := range map[string]bool{`{table: a.b, key: id}`: true, `{table: a.b, changes: events}`: false} {
		f, err := flow.Parse("f.yaml", []byte(`flow: f
source: {postgres: {table: t, fields: {id: long}}}
steps: [{name: ids, select: [id]}]
sink: {delta: `+sink+`}
errors: {files: refused}
`))
		if err != nil {
			t.Fatal(err)
		}
		for _, apart := range []bool{false, true} {
			can, stay, err := f.Back(nil, []flow.Refusal{{Step: "ids"}}, apart)
			if pending := applies && !apart; err != nil || (len(stay) == 1) != pending || len(can)+len(stay) != 1 {
				t.Errorf("%s, apart %v: replays %v and leaves %q: %v", sink, apart, can, stay, err)
			}
		}
	}
}

// A keyed sink that gets changes as events says so.
func TestExplainNamesIgnoredDeletes(t *testing.T) {
	for option, warns := range map[string]bool{"": true, ", changes: apply": false} {
		f, err := flow.Parse("f.yaml", []byte("flow: f\nsource: {postgres: {table: t}}\nsink: {kafka: {topic: b, key: id"+option+"}}"))
		if err != nil {
			t.Fatal(err)
		}
		parts, err := f.Explain(nil)
		if err != nil || strings.Contains(parts[1].Why, "applies no deletes") != warns {
			t.Errorf("%q: %+v, %v", option, parts, err)
		}
	}
}
