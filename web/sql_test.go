package web

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
)

func TestStatementsInTheAuditLog(t *testing.T) {
	if got := withoutStrings("select 'key' /* key */ from \"t\" where a = E'key' and b = 'key", syntax.DuckDB); got != `select '…' from "t" where a = '…' and b = '…'` {
		t.Error(got)
	}
}

func TestSQL(t *testing.T) {
	testenv.Part(t, "faults")
	onBothNodes(t, testSQL)
}

func testSQL(t *testing.T, c *console) {
	ctx := t.Context()
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "secret")
	writeTable(t, filepath.Join(c.lake, "open", "<b>"), "a")
	c.grant("hr", "submitter", catalog.Select)
	outside := filepath.Join(t.TempDir(), "outside.csv")
	noError(t, os.WriteFile(outside, []byte("a\n1\n"), 0o600))

	for _, tt := range []struct{ statement, want string }{
		{`select id, :p as p, 1.10 as d from open."<b>";`, `{"columns":[{"name":"id","type":"BIGINT"},{"name":"p","type":"VARCHAR"},{"name":"d","type":"DECIMAL(3,2)"}],"rows":[[1152921504606846976,"it's",1.10]],"more":false}`},
		{"select * from range(1000000000000) -- all", `{"columns":[{"name":"range","type":"BIGINT"}],"rows":[[0],[1]],"more":true}`},
		{"select * from range(9) limit 5", `{"columns":[{"name":"range","type":"BIGINT"}],"rows":[[0],[1]],"more":true}`},
		{"select text from hr.pay", `{"columns":[{"name":"text","type":"VARCHAR"}],"rows":[["secret"]],"more":false}`},
	} {
		got, err := c.submitter.RunSQL(ctx, api.SQLRequest{Statement: tt.statement, Limit: 2, Params: map[string]string{"p": "it's"}})
		wantJSON(t, got, err, tt.want)
	}
	done, err := c.operator.RunSQL(ctx, api.SQLRequest{Statement: `insert into open."<b>" values (2, 'b')`})
	wantJSON(t, done.Changed, err, `1`)
	c.wantAudited(`operator POST /sql map[statement:insert into open . "<b>" values ( … , '…' )]`)
	if stored := c.storedAudit(); !strings.Contains(stored, "submitter read TABLE hr.pay map[] 200") {
		t.Errorf("the lake's audit log has\n%s", stored)
	}

	got, err := c.operator.RunSQL(ctx, api.SQLRequest{Dialect: "spark", Statement: "select \"a;b\" as s, id from open.`<b>` order by id", Limit: 1})
	wantJSON(t, []any{got.Rows.Rows, got.More}, err, `[[["a;b",2]],true]`)
	c.wantAudited("operator POST /sql map[statement:select '…' as s , id from open . `<b>` order by id]")
	for _, from := range []string{"hr.pay", "read_csv('" + outside + "')", "delta.`" + c.lake + "/hr/pay`"} {
		if _, err := c.operator.RunSQL(ctx, api.SQLRequest{Dialect: "spark", Statement: "select * from " + from}); !errors.Is(err, api.Forbidden) && !strings.Contains(fmt.Sprint(err), "outside of the lake") {
			t.Errorf("%s in Spark's dialect: %v", from, err)
		}
	}
	wantCode(t, "a dialect", errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Dialect: "hive", Statement: "select 1"})), api.InvalidRequest)

	wantCode(t, "a viewer", errorOf(c.viewer.RunSQL(ctx, api.SQLRequest{Statement: "select 1"})), api.Forbidden)
	for statement, want := range map[string]api.Code{
		"select * from hr.pay": api.Forbidden,
		fmt.Sprintf("select * from '%s/hr/pay/*/*.parquet'", c.lake): api.Forbidden,
		fmt.Sprintf("select * from read_csv('%s')", outside):         api.Forbidden,
		fmt.Sprintf("copy (select 1) to '%s'", outside):              api.Refused,
		"grant select on database hr to operator":                    api.Forbidden,
		"select * from open.missing":                                 api.NotFound,
		"select nothing":                                             api.InvalidSource,
		"select 1; select 2":                                         api.InvalidRequest,
		"select repeat('x', 9000000)":                                api.Refused,
	} {
		wantCode(t, statement, errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Statement: statement})), want)
	}
	e := wantCode(t, "a mistake", errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Statement: "update t\n  sett a = 1 where"})), api.InvalidSource)
	if e.Position == nil || e.Position.Line != 2 {
		t.Errorf("%v is at %v, want line 2", e, e.Position)
	}

	wantCode(t, "a timeout", errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Statement: "select sum(range) from range(1000000000000000)", Timeout: 1})), api.Timeout)
	leaving, leave := context.WithCancel(ctx)
	defer clock.Wall().AfterFunc(time.Second, leave).Stop()
	if _, err := c.operator.RunSQL(leaving, api.SQLRequest{Statement: "select max(range) from range(1000000000000000)", Timeout: 600}); !errors.Is(err, api.Unavailable) {
		t.Errorf("after the client has left: %v", err)
	}
	history, err := c.operator.RunSQL(ctx, api.SQLRequest{Statement: "select * from information_schema.statements"})
	noError(t, err)
	if text := fmt.Sprintf("%s", history.Rows.Rows); !strings.Contains(text, "operator@") || strings.Contains(text, "submitter@") {
		t.Errorf("the operator's history of statements is %s", text)
	}
}

func TestSQLInAProject(t *testing.T) {
	testenv.Part(t, "faults")
	t.Setenv("PATH", filepath.Dir(testenv.Weir(t)))
	c, ctx := newConsole(t, node.Options{}), t.Context()
	put := func(name string, sql *api.ProjectSQL) {
		p := api.Project{Name: name, Environment: "prod", State: api.Applied, SQL: sql}
		p.Resources = []api.Resource{{Kind: api.JobResource, Name: name}}
		noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	}
	put("shop", &api.ProjectSQL{
		Dialect: "spark", TimeZone: "Asia/Tokyo", Params: map[string]string{"n": "4"}, Python: []string{"score"},
		Functions: map[string]string{
			"twice": "CREATE FUNCTION twice(x INT) RETURN x * 2", "risk": "CREATE FUNCTION risk() RETURN score(1)",
		},
	})
	query := api.SQLRequest{Statement: "SELECT twice(:n) AS n, hour(timestamp_seconds(0)) AS h"}
	got, err := c.operator.RunSQL(ctx, query)
	wantJSON(t, got.Rows.Rows, err, `[[8,9]]`)
	got, err = c.operator.RunSQL(ctx, api.SQLRequest{Statement: "SELECT '${n}'", Dialect: "duckdb"})
	wantJSON(t, len(got.Warnings), err, `1`)
	record, err := c.viewer.Project(ctx, "shop")
	wantJSON(t, record.SQL, err, `{"dialect":"spark","time_zone":"Asia/Tokyo"}`)
	for _, text := range []string{"SELECT score(1)", "SELECT risk()"} {
		wantCode(t, text, errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Statement: text})), api.Forbidden)
		wantCode(t, text, errorOf(c.operator.FollowSQL(ctx, api.FollowRequest{Statements: text})), api.Forbidden)
		wantCode(t, text, errorOf(c.submitter.RunSQL(ctx, api.SQLRequest{Statement: text})), api.Refused)
	}

	put("other", nil)
	if _, err := c.operator.RunSQL(ctx, query); err == nil {
		t.Error("one of two projects is the default")
	}
	query.Project = "shop"
	noError(t, errorOf(c.operator.RunSQL(ctx, query)))
	for file, faults := range map[string]string{"shop.sql": `0`, "other.sql": `1`} {
		source := api.JobSource{File: file, Text: `CREATE TABLE t (n INT) WITH ('connector' = 'kafka', 'topic' = 't');
			CREATE MATERIALIZED VIEW v AS SELECT twice(n) AS n FROM t`}
		compiled, err := c.submitter.CompileJob(ctx, api.CompileRequest{JobSource: source, DryRun: true})
		wantJSON(t, len(compiled.Faults), err, faults)
	}
}
