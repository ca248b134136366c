package jobs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// An erasure of many people needs consent, is blocked by a stopped job, and finishes once that runs again.
func TestEraseCommand(t *testing.T) {
	testenv.Part(t, "projects")
	t.Parallel()
	f, address := newFolder(t), startProduction(t)
	f.Env = append(f.Env, "WEIR_ENV=prod")
	f.Write("weir.yaml", "project: p\nexternal: [crm.people]\nidentities: {person: [crm.persons.id]}\n"+
		"environments: {prod: {cluster: '"+address+"'}}\n")
	f.Weir("sql", "create table crm.people as select 700000 + i as id from range(10010) t(i)")
	f.Write("people.sql", "CREATE MATERIALIZED VIEW silver.people AS SELECT id AS who FROM crm.people;")
	f.Refuses("is not a column of a dataset", "apply")
	f.Edit("weir.yaml", "persons", "people")
	f.Weir("apply", "--yes")
	f.answers("1", "select count(*) from silver.people where who = 700042")

	var people strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&people, "person=%d\n", 700_010+i)
	}
	file := newFolder(t).Write("people.txt", people.String())
	f.Refuses("leading zeros", "erase", "person=042", "--yes")
	f.Refuses("no column has the identity", "erase", "user=42", "--yes")
	f.Refuses("give --yes", "erase", "--from", file)
	if plan := f.Weir("erase", "--from", file, "--dry-run"); !strings.Contains(plan, "(10000 found)") {
		t.Errorf("the plan is\n%s", plan)
	}
	f.answers("10010", "select count(*) from crm.people")

	f.Weir("stop", "people")
	f.Refuses("weir erase --resume 1", "erase", "--from", file, "--yes")
	f.answers("10", "select count(*) from crm.people")
	f.Weir("apply", "--yes")
	report := f.Weir("erase", "--resume", "1")
	if !strings.Contains(report, "(savepoint)") || !strings.Contains(report, "silver.people: time travel ends") {
		t.Errorf("the report is\n%s", report)
	}
	f.answers("10,700009", "select count(*), max(who) from silver.people")
	f.answers("0", "select count(*) from information_schema.statements where contains(statement, '7000' || '42')")
	f.Weir("sql", "insert into crm.people values (700042)")
	f.answers("11", "select count(*) from silver.people")
	f.Weir("verify", "silver.people")
}
