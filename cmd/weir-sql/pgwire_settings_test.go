package main_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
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
