package web

import (
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/offload"
)

func declaredAs(options string) string {
	return "CREATE TABLE t (city STRING) WITH (" + options + ");\n"
}

const visits = "'connector' = 'kafka', 'topic' = 'visits', 'format' = 'json', 'scan.startup.mode' = 'earliest-offset'"

func TestFollowATopic(t *testing.T) { testFollowATopic(t, false) }

func TestFollowATopicOnATaskManager(t *testing.T) {
	testenv.Part(t, "faults")
	testFollowATopic(t, true)
}

func testFollowATopic(t *testing.T, offloaded bool) {
	b, err := broker.Start(broker.Options{Topics: map[string]int32{"visits": 1}})
	noError(t, err)
	defer b.Close()
	producer, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("visits"))
	noError(t, err)
	defer producer.Close()
	o := node.Options{Settings: map[string]string{"connections.kafka.default.bootstrap.servers": b.Addr()}}
	var c *console
	if offloaded {
		c = newOffloadingConsole(t, o, offload.Follow, "/proc/self/exe", isolatedArgument)
	} else {
		c, _ = newAuthor(t, o, nil)
	}
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	server := httptest.NewServer(c.handler)
	defer server.Close()
	client, err := api.NewClient(api.Options{Addresses: []string{server.Listener.Addr().String()}})
	noError(t, err)
	follow := func(who, options string) *api.QueryStream {
		s, err := client.WithToken(c.token(who, token.Operator)).FollowSQL(t.Context(), api.FollowRequest{
			Statements: declaredAs(visits+", 'properties.group.id' = 'of-a-job'"+options) + "SELECT city, count(*) AS n FROM t GROUP BY city",
		})
		noError(t, err)
		e, err := s.Next()
		wantJSON(t, e, err, `{"columns":[{"name":"city","type":"string"},{"name":"n","type":"long"}]}`)
		return s
	}
	visit := func() {
		noError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(`{"city":"Oslo"}`)).FirstErr())
	}

	s, revoked := follow("ann", ""), follow("bob", "")
	noError(t, c.keeper.Revoke("bob"))
	for _, want := range []string{`[{"row":["Oslo",1]}]`, `[{"retract":true,"row":["Oslo",1]},{"row":["Oslo",2]}]`} {
		visit()
		e, err := s.Next()
		wantJSON(t, e.Changes, err, want)
	}
	if e, err := revoked.Next(); err != nil || e.Error == "" || e.Changes != nil {
		t.Errorf("a revoked token gets %+v, %v", e, err)
	}
	s.Close()
	revoked.Close()

	bounded := follow("cy", ", 'scan.bounded.mode' = 'latest-offset'") // it ends with a checkpoint, at which a job commits offsets
	for e := (api.QueryEvent{}); !e.Done; {
		e, err = bounded.Next()
		noError(t, err)
	}
	bounded.Close()
	server.Close() // which waits for the handlers
	groups, err := kadm.NewClient(producer).ListGroups(t.Context())
	noError(t, err)
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 || len(groups) > 0 {
		t.Errorf("the queries have left the files %v and the groups %v: %v", left, groups, err)
	}
}

func TestFollowUntilTheEnd(t *testing.T) {
	t.Parallel()
	c, _ := newAuthor(t, node.Options{}, nil)
	writeTable(t, filepath.Join(c.lake, "open", "t"), "a")
	events := func(query string) (all []api.QueryEvent) {
		s, err := c.operator.FollowSQL(t.Context(), api.FollowRequest{Statements: query, Dialect: "spark"})
		noError(t, err)
		defer s.Close()
		for {
			e, err := s.Next()
			if errors.Is(err, io.EOF) {
				return all
			}
			noError(t, err)
			all = append(all, e)
		}
	}
	const table = "CREATE TABLE t (id BIGINT, text STRING) WITH ('connector' = 'delta', 'table' = 'open.t', 'until_end' = 'true');\n"

	all, rows := events(table+"SELECT text, explode(split(repeat('x,', 4999), ',')) AS n FROM t"), 0
	for _, e := range all {
		if rows += len(e.Changes); len(e.Changes) > 1000 {
			t.Errorf("an event has %d changes", len(e.Changes))
		}
	}
	wantJSON(t, []any{all[1].Changes[0], rows, all[len(all)-1]}, nil, `[{"row":["a","x"]},5000,{"done":true}]`)

	for _, query := range []string{ // their plans have constant rows
		"SELECT 1", "SELECT count(*) FROM t", "SELECT n FROM t JOIN (VALUES ('a', 1)) AS v(k, n) ON text = k",
	} {
		all = events(table + query)
		if last := all[len(all)-1]; !last.Done {
			t.Fatalf("%s: the last event is %+v", query, last)
		}
		changes := all[len(all)-2].Changes
		wantJSON(t, changes[len(changes)-1], nil, `{"row":[1]}`)
	}

	all = events(table + "SELECT cast(text AS INT) FROM t")
	if last := all[len(all)-1]; !strings.HasPrefix(last.Error, "the query failed") {
		t.Errorf("the last event is %+v", last)
	}
}

func TestQueriesThatAreNotFollowed(t *testing.T) {
	t.Parallel()
	c, _ := newAuthor(t, node.Options{}, nil)
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "a")
	writeTable(t, filepath.Join(c.lake, "_trash", "pay"), "a")
	c.grant("hr", "submitter", catalog.Select)
	const all = "SELECT * FROM t"
	delta := func(table string) string { return declaredAs("'connector' = 'delta', 'table' = '"+table+"'") + all }
	for _, tt := range []struct {
		text string
		code api.Code
		says string
	}{
		{"SELECT\n  nothing", api.InvalidSource, "2:3 "},
		{"SELECT 1; SELECT 2", api.InvalidSource, "there are 2"},
		{"CREATE MATERIALIZED VIEW v AS SELECT 1 AS n", api.InvalidSource, "writes nothing"},
		{"SELECT * FROM hr.pay", api.Forbidden, "1:15 this reads hr.pay"},
		{delta("hr/pay"), api.Forbidden, "this reads hr.pay"},
		{delta("_trash/pay"), api.Forbidden, "not the name of a table"},
		{delta(filepath.Join(c.lake, "hr", "pay")), api.Forbidden, "not the name of a table"},
		{declaredAs("'connector' = 'filesystem', 'format' = 'json', 'path' = '"+t.TempDir()+"'") + all, api.Forbidden, "not the connector files"},
		{declaredAs(visits+", 'properties.client.id' = 'mine'") + all, api.Forbidden, "remove 'properties.client.id'"},
		{declaredAs(visits+", 'properties.group.id' = '${env:TEST_SECRET}'") + all, api.Forbidden, "cannot use the secret"},
		{"SET 'errors' = 'files'; SET 'errors.path' = '" + t.TempDir() + "';" + declaredAs(visits) + all, api.Forbidden, "dead-letter queue"},
		{"CREATE FUNCTION f(s STRING) RETURNS STRING LANGUAGE PYTHON AS $$ return s $$;" + declaredAs(visits) + "SELECT f(city) FROM t", api.Forbidden, "f is a Python function"},
	} {
		e := wantCode(t, tt.text, errorOf(c.operator.FollowSQL(t.Context(), api.FollowRequest{Statements: tt.text})), tt.code)
		got := e.Message
		if e.Position != nil {
			got = fmt.Sprintf("%d:%d %s", e.Position.Line, e.Position.Column, got)
		}
		if !strings.Contains(got, tt.says) {
			t.Errorf("%s: got %s, want %s", tt.text, got, tt.says)
		}
	}
}
