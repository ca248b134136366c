package main_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/pgwire"
)

// Every hidden value contains CANARY, and no statement of a restricted user does.
const canarySetup = `create schema open; create table hr.people (id int, agent string, card string, site string)
	partitioned by (site) tblproperties ('delta.enableChangeDataFeed' = 'true');
insert into hr.people values (1, 'masked', 'CANARY1', 'CANARY'), (2, 'CANARY2', 'CANARY3', 'CANARY'), (3, '', '', 'CANARY');
delete from hr.people where id = 3 and card <> 'CANARY'; comment on table hr.people is 'staff';
alter table hr.people set tblproperties ('note' = 'CANARY'); create index by_id on hr.people (id) with (max_lag = '1h');
create table hr.pay as from hr.people; create table hr.gone as from hr.people; drop table hr.gone;
create table hr.plain using csv partitioned by (site) as select * from hr.people;
create table hr.sites using parquet as select 7 as id; create table _origin.flow as from hr.people;
create view open.cards as select card from hr.people;
create view hr.mine as select id, agent, if(current_user = 'root', card, '*') as card from hr.people
	where current_user in (agent, 'root');
create view hr.broken as select cast(card as int) as n from hr.people;
grant select on hr.people to view hr.mine, view hr.broken; grant select on hr.mine to masked;
grant select on hr.broken to masked; grant select on hr.sites to neighbor; grant select (id) on hr.people to partial;
grant modify on hr.people to writer; grant modify on database hr to loader; revoke all on topic pay from public`

var restrictedUsers = []string{"stranger", "neighbor", "partial", "masked", "writer", "loader"}

// A canaryServer has canarySetup, the topic pay, and a connection for root and for each restricted user.
type canaryServer struct {
	t     *testing.T
	lake  string
	users map[string]*pgx.Conn
	names int // that scripts have got for #
}

func serveCanaries(t *testing.T) *canaryServer {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "pay"))
	must(err)
	t.Cleanup(broker.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	must(err)
	defer producer.Close()
	must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "pay", Value: []byte(`{"card": "CANARY"}`)}).FirstErr())
	s := &canaryServer{t: t, lake: t.TempDir(), users: map[string]*pgx.Conn{}}
	indexes, err := index.Open(t.Context(), index.Options{Lake: s.lake, Temp: t.TempDir()})
	must(err)
	t.Cleanup(func() { indexes.Close() })
	o := sql.Options{Lake: s.lake, Threads: 1}
	o.External.Connectors = registry.WithoutMySQLDrivers(stores.Openers())
	o.External.Settings = func(context.Context) (map[string]string, error) {
		return map[string]string{"connections.kafka.default.bootstrap.servers": broker.ListenAddrs()[0]}, nil
	}
	address := start(t, &pgwire.Server{SQL: o, Indexes: indexes, Who: tokenIsName, Queries: 4})
	expectEach(t, connectAs(t, address, "root"), canarySetup)
	testenv.Eventually(t, "the index", func() bool { return indexes.Find("hr", "people", []string{"id"}, 0) != nil })
	for _, user := range append(restrictedUsers, "root") {
		s.users[user] = connectAs(t, address, user)
	}
	return s
}

// expectEach sends the statements of a script one by one. They must succeed without rows.
func expectEach(t *testing.T, c *pgx.Conn, script string) {
	t.Helper()
	for _, text := range sql.Split(script) {
		expect(t, c, text)
	}
}

// run returns all bytes that a user gets for a script, whose statements run even after an error, and those errors.
func (s *canaryServer) run(user, script string) (answer string, failures []string) {
	s.names++
	trash, _ := filepath.Glob(s.lake + "/_trash/*gone")
	script = strings.NewReplacer("#", fmt.Sprint("n", s.names), "LAKE", s.lake, "GONE", filepath.Base(trash[0])).Replace(script)
	wire := s.users[user].PgConn().Frontend()
	for text := range strings.SplitSeq(script, "; ") {
		messages := []pgproto3.FrontendMessage{&pgproto3.Query{String: text}}
		if s.names%2 == 0 {
			messages = []pgproto3.FrontendMessage{&pgproto3.Parse{Query: text}, &pgproto3.Bind{},
				&pgproto3.Describe{ObjectType: 'P'}, &pgproto3.Execute{}, &pgproto3.Sync{}}
		}
		for _, m := range messages {
			wire.Send(m)
		}
		for err, ready := wire.Flush(), false; !ready; {
			m, lost := wire.Receive()
			if err != nil || lost != nil {
				s.t.Fatalf("%s: %s: %v, %v", user, text, err, lost)
			}
			if e, ok := m.(*pgproto3.ErrorResponse); ok {
				failures = append(failures, e.Message)
			}
			encoded, _ := m.Encode(nil)
			answer += string(encoded)
			_, ready = m.(*pgproto3.ReadyForQuery)
		}
	}
	return answer, failures
}

// try fails if a restricted user sees a canary. It returns whether root does, and root's errors.
func (s *canaryServer) try(script string) (shown bool, failures []string) {
	for _, user := range restrictedUsers {
		if answer, _ := s.run(user, script); strings.Contains(answer, "ANARY") { // links escape the first letter
			s.t.Errorf("%s reads a canary with %s: %.300q", user, script, answer)
		}
	}
	answer, failures := s.run("root", script)
	return strings.Contains(answer, "CANARY"), failures
}

// No kind of statement shows a restricted user a closed table, column, row or topic. An admin is the control.
func TestCanaryByStatement(t *testing.T) {
	testenv.Part(t, "random")
	scripts, err := os.ReadFile("testdata/canary.txt")
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]bool{}
	for dialect, grammar := range map[string]syntax.Dialect{"duckdb": syntax.DuckDB, "spark": syntax.Spark} {
		s := serveCanaries(t)
		for _, c := range s.users {
			expect(t, c, "set dialect = "+dialect)
		}
		expect(t, s.users["neighbor"], "select id from hr.sites; select count(*) from pg_indexes", "7", "0")
		expect(t, s.users["partial"], "select sum(id) from hr.people; select count(*) from pg_indexes", "3", "1")
		expect(t, s.users["masked"], "select * from hr.mine", "1|masked|*")
		var section string
		for script := range strings.SplitSeq(string(scripts), "\n") {
			if strings.HasPrefix(script, "[") {
				section = script
			}
			if script == section || script == "" || !strings.Contains(section, dialect) {
				continue
			}
			for text := range strings.SplitSeq(strings.ReplaceAll(script, "#", "n"), "; ") {
				statement, _ := syntax.Parse(text, grammar)
				kinds[fmt.Sprintf("%T", statement)] = true
			}
			shown, failures := s.try(script)
			if strings.Contains(section, "shows") != shown || !shown && strings.Contains(section, "fails") != (failures != nil) {
				t.Errorf("%s: %s is not of %s: root sees a canary: %v, and gets %q", dialect, script, section, shown, failures)
			}
		}
	}
	for _, dispatcher := range []string{"run.go", "dialect.go"} {
		source, err := os.ReadFile(filepath.Join(testenv.Root(t), "sql", dispatcher))
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range regexp.MustCompile(`(?m)^\tcase \*syntax.*`).FindAllString(string(source), -1) {
			for _, kind := range regexp.MustCompile(`\*syntax\.\w+`).FindAllString(line, -1) {
				if !kinds[kind] && !strings.HasPrefix(kind, "*syntax.Table") {
					t.Errorf("testdata/canary.txt has no statement of the kind %s", kind)
				}
			}
		}
	}
}

// The same holds for DuckDB's table functions that read files, tables or its own state, while it has the permitted
// part of the table.
func TestCanaryByTableFunction(t *testing.T) {
	testenv.Part(t, "random")
	s := serveCanaries(t)
	functions := ask[string](t, s.users["root"], `select distinct function_name from duckdb_functions()
		where function_type like 'table%' and regexp_matches(function_name, '^(read_|parquet_|duckdb_|pragma_|query_|sniff_|glob)')`)
	s.try("select id from hr.people; from hr.mine; from hr.sites")
	shown := 0
	for _, function := range functions {
		argument := "'LAKE/hr/people/site*/*.parquet'"
		switch family, _, _ := strings.Cut(function, "_"); family {
		case "duckdb":
			argument = ""
		case "pragma", "query":
			argument = "'hr.people'"
		}
		if ok, _ := s.try("select r::varchar from " + function + "(" + argument + ") r limit 200"); ok {
			shown++
		}
	}
	if t.Logf("%d of %d functions show root a canary", shown, len(functions)); shown < 10 {
		t.Error("those are too few for a control")
	}
	for user, table := range map[string]string{"partial": "hr.people", "masked": "hr.mine"} {
		copies := "read_parquet(replace(current_setting('temp_directory'), 'spill', '**/*.parquet'), union_by_name = true)"
		answer, failures := s.run(user, "select c::varchar from "+table+" t, "+copies+" c where t.id > 0")
		if failures != nil || strings.Contains(answer, "CANARY") {
			t.Errorf("the files of %s's session: %q", user, answer)
		}
	}
}

// A REVOKE reaches prepared statements and open connections, which stay usable or are closed.
func TestRevokeReachesConnections(t *testing.T) {
	testenv.Part(t, "random")
	s := serveCanaries(t)
	root, c := s.users["root"], s.users["stranger"]
	for _, tt := range []struct{ grant, query string }{
		{"select on database hr", "select card from '" + s.lake + "/hr/pay/*.parquet' where id = $1::int"},
		{"select on database hr", "select max(card) from hr.people where id = $1"},
		{"select on hr.people", "select card from hr.people where id = $1"},
		{"select on hr.people", "select card from hr.people version as of 1 where id = $1"},
		{"select (id, card) on hr.people", "select card from hr.people where id = $1"},
		{"select on hr.plain", "select card from hr.plain where id = $1"},
		{"select on topic pay", "select decode(value) from read_kafka('pay') where 1 = $1"},
	} {
		expect(t, root, "grant "+tt.grant+" to stranger")
		if got := ask[string](t, c, tt.query, 1); !strings.Contains(fmt.Sprint(got), "CANARY") {
			t.Errorf("%s: %v", tt.query, got)
		}
		expect(t, root, "revoke "+tt.grant+" from stranger")
		for range 2 {
			if err := c.QueryRow(t.Context(), tt.query, 1).Scan(new(string)); stateOf(err) != "42501" {
				t.Errorf("%s after the REVOKE: %v", tt.query, err)
			}
		}
	}
	c, stateful := s.users["writer"], s.users["neighbor"]
	expect(t, c, "from range(1)", "0")
	expect(t, stateful, "create temp table mine as select 1")
	expect(t, c, "begin")
	expect(t, root, "grant select on database open to loader")
	expect(t, c, "from range(1)", "error 40001")
	expect(t, c, "rollback")
	expect(t, c, "begin; from range(1)", "0")
	if _, err := stateful.Exec(t.Context(), "from mine"); err == nil || stateful.Ping(t.Context()) == nil {
		t.Errorf("a connection that can open a closed folder is still there: %v", err)
	}
}
