package main_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/pgwire"
)

// sqlState runs statements and returns the code of their error, "" if there is none.
func sqlState(t *testing.T, c *pgx.Conn, text string) string {
	t.Helper()
	_, err := c.Exec(t.Context(), text)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	} else if err != nil {
		t.Fatal(err)
	}
	return ""
}

// A setting takes effect, changes no result, or is refused.
func TestSettings(t *testing.T) {
	address := serve(t, 3)
	c, other := connect(t, address), connect(t, address)
	for _, tt := range [][2]string{
		{"create table silver.t as select 1 as n", ""},
		// What JDBC, ODBC, Django, Rails and Metabase send.
		{"SET extra_float_digits = 3; SET application_name = 'PostgreSQL JDBC Driver'; SET DateStyle = 'ISO'", ""},
		{"SET TIME ZONE 'UTC'; SET SESSION timezone TO 'Etc/UTC'; SET client_min_messages TO 'warning'; SET NAMES 'utf8'", ""},
		{"SET standard_conforming_strings = on; SET /* why */ client_encoding TO DEFAULT; RESET ALL; DISCARD ALL; RESET role", ""},
		{"set timezone = 'America/Nowhere'", "22023"},
		{"set time zone -5", "22023"},
		{"set datestyle = 'SQL, DMY'", "0A000"},
		{"set standard_conforming_strings = off", "0A000"},
		{"set role auditor", "0A000"},
		{"listen orders", "0A000"},
		{"set spark.sql.ansi.enabled = false", "42704"},
		{"set default_null_order = 'nulls_first'", "42704"},
		{"set statement_timeout = 'soon'", "22023"},
		{"set statement_timeout = '0.05s'; select count(*) from range(100000000000)", "57014"},
		{"reset statement_timeout; set session characteristics as transaction read only; delete from silver.t", "25006"},
		{"drop table silver.t", "25006"},
		{"set default_transaction_read_only = off; begin read only; commit; insert into silver.t values (2)", ""},
		{"begin; set local search_path = silver; select * from t; commit", ""},
		{"select * from t", "42P01"},
	} {
		if got := sqlState(t, c, tt[0]); got != tt[1] {
			t.Errorf("%s: error %q, want %q", tt[0], got, tt[1])
		}
	}
	count := func() int64 { return ask[int64](t, c, "select count(*) from silver.t")[0] }
	for level, grows := range map[string]int64{"read committed": 1, "repeatable read": 0} {
		sqlState(t, c, "begin isolation level "+level)
		before := count()
		sqlState(t, other, "insert into silver.t values (3)")
		during, shown := count(), ask[string](t, c, "show transaction_isolation")[0]
		sqlState(t, c, "commit")
		if after := count(); during != before+grows || after != before+1 || shown != level {
			t.Errorf("%s, shown as %s: %d, %d and %d rows", level, shown, before, during, after)
		}
	}
}

// A time zone that a driver sends unasked gives a warning. Other settings that cannot be had end the connection.
func TestStartupSettings(t *testing.T) {
	t.Parallel()
	address := serve(t, 2)
	conf, err := pgx.ParseConfig(address + "?TimeZone=Europe/Oslo&options=-c%20default_transaction_read_only%3Don")
	if err != nil {
		t.Fatal(err)
	}
	warned := ""
	conf.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { warned += n.Message }
	c, err := pgx.ConnectConfig(t.Context(), conf)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	if code := sqlState(t, c, "reset all; create table t (n int)"); code != "25006" || !strings.Contains(warned, "Europe/Oslo") || c.PgConn().ParameterStatus("TimeZone") != "UTC" {
		t.Errorf("error %q, warning %q", code, warned)
	}
	if _, err := pgx.Connect(t.Context(), address+"?options=-c%20role%3Dauditor"); err == nil || !strings.Contains(err.Error(), "role") {
		t.Errorf("a connection with a role: %v", err)
	}
}

// A prepared statement does not return other columns under the names that it was described with.
func TestPreparedStatementOfReplacedTable(t *testing.T) {
	t.Parallel()
	c := connect(t, serve(t, 1))
	for _, columns := range []string{"2 as paid, 1 as owed", "1 as owed, 'x' as paid", "1 as owed"} {
		sqlState(t, c, "create or replace table t as select 1 as owed, 2 as paid")
		text := "select *, owed from t -- " + strings.ReplaceAll(columns, "'", "")
		run := func() error {
			rows, _ := c.Query(t.Context(), text)
			rows.Close()
			return rows.Err()
		}
		if err := run(); err != nil {
			t.Fatal(err)
		}
		sqlState(t, c, "create or replace table t as select "+columns)
		if err := run(); err == nil || !strings.Contains(err.Error(), "cached plan") {
			t.Errorf("%s: %v", columns, err)
		}
		if err := run(); err != nil {
			t.Errorf("%s, prepared again: %v", columns, err)
		}
	}
}

// The role viewer is for those who may see no rows, also where a database has no grants.
func TestAViewerReadsOnlyWithAGrant(t *testing.T) {
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"name": %q, "role": %[1]q}`, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	}))
	defer cluster.Close()
	who := people.New(&target.Target{Cluster: target.Cluster{Address: cluster.Listener.Addr().String()}}, clock.Wall()).Who
	address := start(t, &pgwire.Server{Who: who})
	expectEach(t, connectAs(t, address, "admin"), "create table open.t as select 1 as n; create table gold.t as select 2 as n;"+
		"grant select on gold.t to viewer, analyst")
	for role, want := range map[string]string{"viewer": "error 42501", "analyst": "error 42501", "operator": "1"} {
		c := connectAs(t, address, role)
		expect(t, c, "select n from open.t", want)
		if role != "operator" {
			expect(t, c, "select n from gold.t", "2")
			expect(t, c, "select schemaname, tablename from pg_tables where tablename = 't'", "gold|t")
			expect(t, c, "select table_schema from information_schema.tables where table_name = 't'", "gold")
			expect(t, c, "set search_path = main; with w as (select 3 as n) select n from w", "3")
			expect(t, c, "select * from nowhere", "error 42P01")
		}
	}
}

// The server has the zone of the cluster's projects. If they disagree, somebody has to name one.
func TestZoneOfProjects(t *testing.T) {
	var zones atomic.Pointer[[2]string]
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		const text = `{"projects": [{"project": "a", "sql": {"time_zone": %q}}, {"project": "b", "sql": {"time_zone": %q}}]}`
		fmt.Fprintf(w, text, zones.Load()[0], zones.Load()[1])
	}))
	defer cluster.Close()
	now := clock.NewFake(time.Now())
	named := &target.Target{Cluster: target.Cluster{Address: cluster.Listener.Addr().String()}, Named: true}
	address := "postgres://me@" + start(t, &pgwire.Server{Zone: people.New(named, now).Zone("")}) + "/lake"
	const day = "select timestamptz '2026-01-01 23:30:00Z'::date"

	zones.Store(&[2]string{"Asia/Tokyo", "Asia/Tokyo"})
	expect(t, connect(t, address), day, "2026-01-02")

	zones.Store(&[2]string{"Asia/Tokyo", ""})
	now.Advance(time.Minute)
	if _, err := pgx.Connect(t.Context(), address); stateOf(err) != "55000" || !strings.Contains(err.Error(), "b has UTC") {
		t.Errorf("a connection without a zone: %v", err)
	}
	expect(t, connect(t, address+"?options=-cTimeZone%3DUTC"), day, "2026-01-01")
	expect(t, connect(t, address+"?timezone=Europe/Oslo"), day, "2026-01-02")
}
