package jobs

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/test/rig"
)

// The tests of this file need no Python.

const (
	declarations = `CREATE FUNCTION risk(x DOUBLE) RETURNS DOUBLE LANGUAGE PYTHON AS 'fraud.risk';
CREATE FUNCTION label(x BIGINT) RETURNS STRING LANGUAGE PYTHON DETERMINISTIC AS $$ return str(x) $$;`
	events = "CREATE TABLE events (id BIGINT, x DOUBLE) WITH ('connector' = 'kafka', 'topic' = 'events');\n"
)

func withModel(t *testing.T, files ...string) *pythonProject {
	p := newPythonProject(t, "functions/f.sql", declarations, "functions/fraud.py", "open('model.pkl')", "functions/model.pkl", "\xff1")
	p.write(files...)
	return p
}

func TestNewModelRebuildsOnlyTheViewsThatUseIt(t *testing.T) {
	p := withModel(t, "j.sql", events+`
		CREATE MATERIALIZED VIEW risky AS SELECT id, sum(risk(x)) AS r FROM events GROUP BY id;
		CREATE MATERIALIZED VIEW labels AS SELECT label(id) AS l, count(*) AS n FROM events GROUP BY label(id);
		CREATE MATERIALIZED VIEW plain AS SELECT id, count(*) AS n FROM events GROUP BY id;`)
	before := p.read("j.sql").(*sqljob.Job)
	p.write("functions/f.sql", "-- moved\n"+declarations, "functions/notes.md", "new")
	if !jobfile.Same(before, p.read("j.sql")) {
		t.Error("a comment and an unused file make another job")
	}
	p.write("functions/model.pkl", "\xff2")
	after := p.read("j.sql").(*sqljob.Job)
	u, err := after.After(before, false)
	rig.Check(t, err)
	if fmt.Sprint(u.Replaced) != "[risky]" || jobfile.Same(before, after) || !jobfile.Same(u.Job, after) {
		t.Errorf("%v are replaced", u.Replaced)
	}
	published, err := u.Job.Published()
	rig.Check(t, err)
	if len(u.Job.Retired) != 1 || len(published.Retired) != 0 {
		t.Errorf("%d old functions during the rebuild, and %d after it", len(u.Job.Retired), len(published.Retired))
	}
}

func TestJobsCarryOnlyTheirFunctions(t *testing.T) {
	const flow = "flow: f\nsource: {kafka: {topic: events, fields: {id: long, x: double}}}\nsteps:\n- set: {y: %s(x)}\nsink: console\n"
	for name, text := range map[string]string{
		"j.sql":  "SET 'parameter.t' = 'a';" + strings.Replace(events, "'events'", "'${t}'", 1) + "CREATE MATERIALIZED VIEW label (y) AS SELECT %s(x) FROM events",
		"f.yaml": flow,
	} {
		p := withModel(t, name, fmt.Sprintf(text, "abs"))
		alone, err := jobfile.Compile(t.Context(), builtin.Connectors(), p.path(name), fmt.Appendf(nil, text, "abs"), jobfile.Options{})
		rig.Check(t, err)
		if inProject := p.read(name).Text(); !bytes.Equal(inProject, alone.Text()) || bytes.Contains(inProject, []byte("functions")) {
			t.Errorf("%s calls no function, and is stored as\n%s", name, inProject)
		}
		p.write(name, fmt.Sprintf(text, "risk"))
		opened, err := jobfile.Open(builtin.Connectors(), name, p.read(name).Text())
		rig.Check(t, err)
		if job, ok := opened.(*sqljob.Job); ok {
			opened, err = job.With(t.Context(), map[string]string{"t": "b"}, func(context.Context) (string, error) { return p.dir, nil })
			rig.Check(t, err)
		}
		if f := opened.Functions(); len(f) != 1 || len(f[0].Files) != 2 || !jobfile.Same(opened, p.read(name)) {
			t.Errorf("%s has the functions %v", name, f)
		}
	}
}

func TestPythonMistakes(t *testing.T) {
	view := func(query string) []string {
		return []string{"j.sql", events + "CREATE MATERIALIZED VIEW v AS " + query}
	}
	const counts = "(SELECT id, count(*) AS n FROM events GROUP BY id)"
	for want, files := range map[string][]string{
		"j.sql:2:38: the parameter x of label is a long, and this argument is a double: cast it": view("SELECT label(x) AS l FROM events"),
		"risk does not take 2 arguments":     view("SELECT risk(x, x) AS r FROM events"),
		"declare the function DETERMINISTIC": view("SELECT id FROM " + counts + " WHERE risk(n) > 0"),
		"":                                   view("SELECT id, risk(n) AS r FROM " + counts + " WHERE label(n) > ''"),
		"j.sql:1:17: the function risk is declared in functions/f.sql already": {"j.sql", declarations},
		"g.sql:1:17: the function risk is declared in functions/f.sql already": {"functions/g.sql", declarations},
		"g.sql:2:1: a file in the functions folder has only":                   {"functions/g.sql", "\nSELECT 1"},
		"requirements.txt:2:1: other files":                                    {"requirements.txt", "numpy # -r\n-r more.txt"},
		"weir.yaml:2:21: lib cannot be read":                                   {"weir.yaml", "project: shop\npython: {functions: lib}"},
	} {
		_, err := withModel(t, append([]string{"j.sql", ""}, files...)...).tryRead("j.sql")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestTasksGetTheFunctionsThatTheyUse(t *testing.T) {
	p := withModel(t)
	l, err := python.Find(p.path("functions"))
	rig.Check(t, err)
	signed := func() (*schedule.DAG, []byte) {
		d, err := schedule.Parse("d.yaml", []byte("dag: d\ntasks:\n  score: {sql: select risk(1)}\n  plain: {sql: select 1}\n"), nil)
		rig.Check(t, err)
		rig.Check(t, l.Attach(d))
		text, err := d.Signed()
		rig.Check(t, err)
		return d, text
	}
	d, before := signed()
	if len(d.Files) != 3 || !strings.Contains(d.Files[d.Tasks[0].Process.Env["WEIR_FUNCTIONS"]], "model.pkl") || len(d.Tasks[1].Process.Env) != 0 {
		t.Errorf("the DAG has the files %v", d.Files)
	}
	p.write("functions/model.pkl", "other")
	l, err = python.Find(p.dir)
	rig.Check(t, err)
	if _, after := signed(); bytes.Equal(before, after) {
		t.Error("the signature does not cover the model")
	}
	if !l.Owns("functions/a/b.py") || !l.Owns("requirements.txt") || l.Owns("functions.sql") {
		t.Error("the library owns other files than its own")
	}
}

func TestServersRunNoPython(t *testing.T) {
	p := withModel(t)
	s := p.session(sql.Options{Confined: true})
	const own = "CREATE FUNCTION own() RETURNS INT LANGUAGE PYTHON AS $$ return 1 $$"
	p.expect(s, own, "!this server runs no Python")
	p.expect(s, "SELECT risk(1)", "!risk does not exist")
	p.expect(s, "REFRESH MATERIALIZED VIEW v FOR JOB 'j' AS '"+own+"; CREATE MATERIALIZED VIEW v SCHEDULE EVERY 1 HOUR AS SELECT own() AS n'", "!this server runs no Python")
}
