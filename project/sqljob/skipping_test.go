package sqljob

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/plan"
)

// overEvents compiles a text whose HINT is an option for the table events of the lake.
func overEvents(t *testing.T, text, option string) *Job {
	long := column.Of(column.KindLong)
	lake := fakeLake{"events": {Schema: column.NewSchema(column.Col("id", long), column.Col("v", long))}}
	if option != "" {
		option = "/*+ OPTIONS(" + option + ") */"
	}
	return compileSpark(t, strings.Replace(text, "HINT", option, 1), Options{Tables: lake})
}

// upgradeOverEvents upgrades a job whose reader of events has stopped at an update.
func upgradeOverEvents(t *testing.T, next, before *Job, replaced bool) (Upgrade, error) {
	stuck := func(_, changes string) (bool, error) { return changes != "skip", nil }
	facts := exactBefore(before, change.Observer{Stuck: stuck})
	facts.Force, facts.Tables = false, []model.InputChange{{Table: "events", Replaced: replaced}}
	next, err := next.Following(before)
	if err != nil {
		t.Fatal(err)
	}
	return next.Upgrade(before, facts)
}

func TestAStuckReaderCanSkip(t *testing.T) {
	const skip = "'changes' = 'skip'"
	for _, text := range []string{
		createView + "id FROM STREAM events HINT;",
		createView + "id, sum(v) AS total FROM STREAM events HINT GROUP BY id;",
		"INSERT INTO copies SELECT id FROM STREAM events HINT;",
	} {
		before, next := overEvents(t, text, ""), overEvents(t, text, skip)
		u, err := upgradeOverEvents(t, next, before, false)
		if got := coverageOf(u); got != "keep skipped_commits:*" || err != nil {
			t.Fatalf("%s: got %q, %v", text, got, err)
		}
		for _, f := range u.Fates {
			if f.Fate != change.Reused {
				t.Errorf("%s: %v", text, f)
			}
		}
		if next.Outgrows(u.Job) || !change.Skips(u.Job.plan.Nodes[0].Op.(plan.Scan)) {
			t.Errorf("%s does not run as it is written", text)
		}
		later, err := upgradeOverEvents(t, overEvents(t, text+"-- why", skip), u.Job, false)
		if waysOf(later) != "keep" || err != nil {
			t.Errorf("%s: the next change is %q, %v", text, waysOf(later), err)
		}
	}
}

func TestAReaderIsRebuiltUnlessItCanSkip(t *testing.T) {
	const text = createView + "id FROM STREAM events HINT;"
	for _, c := range []struct {
		name, old, now, want string
		replaced             bool
	}{
		{"the option does not pass the commit", "", "'changes' = 'skip_deletes'", "rebuild skipped_commits:*", false},
		{"the project replaces the table", "", "'changes' = 'skip'", "rebuild skipped_commits:*", true},
		{"the option is removed", "'changes' = 'skip'", "", "rebuild", false},
	} {
		u, err := upgradeOverEvents(t, overEvents(t, text, c.now), overEvents(t, text, c.old), c.replaced)
		if got := coverageOf(u); got != c.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestASinkOfNewRowsIsKeptWhenItsInputIsReplaced(t *testing.T) {
	const text, option = "INSERT INTO copies SELECT id FROM STREAM events HINT;", "'new_rows_by' = 'id'"
	for _, old := range []string{"", option, "'new_rows_by' = 'v'"} {
		u, err := upgradeOverEvents(t, overEvents(t, text+"-- why", option), overEvents(t, text, old), true)
		if waysOf(u) != "keep" || err != nil {
			t.Errorf("from %q: got %q, %v", old, waysOf(u), err)
		}
	}
	u, err := upgradeOverEvents(t, overEvents(t, text, ""), overEvents(t, text, ""), true)
	if err == nil || !strings.Contains(strings.Join(u.Changes[0].Notes, ""), "new_rows_by") {
		t.Errorf("without the option: %+v, %v", u.Changes, err)
	}
}
