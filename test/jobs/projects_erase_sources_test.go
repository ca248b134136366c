package jobs

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// Each source either drops the person when it is read again, or is in the report.
func TestErasureFiltersOrReportsSources(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f, data := newFolder(t), newFolder(t)
	csv, log := data.Write("visits", "1,0042\n2,7\n"), data.Write("log", `{"who":42}`+"\n")
	f.Env = append(f.Env, "WEIR_ENV=prod")
	f.Write("weir.yaml", `project: p
erasure: warn
topics: {cars: {partitions: 1}, calls: {partitions: 1}}
identities: {person: [s.cars.who, s.people.id, "topic:calls.who", "files:`+csv+`.who", "files:`+log+`.who"]}
environments: {prod: {cluster: '`+startProduction(t)+"'}}\n")
	f.Write("filtered.sql", `
CREATE TABLE visits (n INT, who BIGINT) WITH ('connector' = 'files', 'path' = '`+csv+`',
  'format' = 'csv', 'watch' = '1s');
CREATE TABLE cars (car STRING, who BIGINT, PRIMARY KEY (car) NOT ENFORCED)
WITH ('connector' = 'upsert-kafka', 'topic' = 'cars', 'key.format' = 'raw', 'value.fields-include' = 'EXCEPT_KEY');
CREATE MATERIALIZED VIEW s.visits AS SELECT n FROM visits;
CREATE MATERIALIZED VIEW s.cars AS SELECT * FROM cars;`)
	landing := newFolder(t)
	landing.Write("people.json", "{\"id\":42}\n{\"id\":7}\n")
	f.Write("people.sql", "CREATE STREAMING TABLE s.people AS SELECT * FROM STREAM read_files('"+landing.Dir+
		"', format => 'json', schema => 'id BIGINT')")
	f.Write("missed.sql", `
CREATE TABLE calls (n BIGINT, who AS n + 1) WITH ('connector' = 'kafka', 'topic' = 'calls');
CREATE TABLE log (who BIGINT) WITH ('connector' = 'tail', 'path' = '`+log+`', 'format' = 'json');
CREATE MATERIALIZED VIEW s.calls AS SELECT count(*) AS n FROM calls;
CREATE MATERIALIZED VIEW s.log AS SELECT * FROM log;`)
	f.Apply("--yes")
	must(f.Try(`a={"who":7}
a={"who":"042"}
b={"who":7}`, "topic", "write", "cars", "--key-separator", "="))(t)
	f.answers("49", "select sum(who) from s.cars")
	f.answers("3", "select sum(n) from s.visits")
	f.answers("49", "select sum(id) from s.people")

	report := f.Weir("erase", "person=42", "--yes")
	if !strings.Contains(report, "the connector tail cannot") || !strings.Contains(report, "does not declare who") ||
		strings.Contains(report, "in the job filtered (source)") {
		t.Errorf("the report is\n%s", report)
	}
	f.Weir("verify", "s.cars")
	f.answers("7", "select sum(id) from s.people")
	f.Weir("rebuild", "s.cars", "s.visits", "s.people", "--yes")
	f.answers("7", "select sum(id) from s.people")
	f.answers("b", "select string_agg(car) from s.cars")
	f.answers("2", "select sum(n) from s.visits")
}

// The view is large enough for deletion vectors, and its job goes on after the commit of the session.
func TestReorgOfARunningView(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	f := newFolder(t)
	f.Env = append(f.Env, "WEIR_ENV=prod")
	f.Write("weir.yaml", "project: p\nexternal: [crm.people]\nenvironments: {prod: {cluster: '"+startProduction(t)+"'}}\n")
	f.Weir("sql", "create table crm.people as select i as id from range(5000) t(i)")
	f.Write("people.sql", "CREATE MATERIALIZED VIEW s.people AS SELECT id FROM crm.people;")
	f.Apply("--yes")
	f.answers("5000", "select count(*) from s.people")
	for _, left := range []string{"4999", "4998"} {
		f.Weir("sql", "delete from crm.people where id = "+left)
		f.answers(left, "select count(*) from s.people")
		for range 2 { // the second finds no deleted row
			f.Weir("sql", "reorg table s.people apply (purge)")
		}
	}
	if history := f.Weir("sql", "describe history s.people"); strings.Count(history, "REORG") != 2 {
		t.Errorf("want two commits of REORG in\n%s", history)
	}
	f.Weir("verify", "s.people")
}
