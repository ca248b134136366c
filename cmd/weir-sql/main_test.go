package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Values of every type are printed as people and programs read them.
func TestPrints(t *testing.T) {
	const query = `select 1.10::decimal(10,2) a, -0.05::decimal(4,2) b, date '2026-01-31' c, timestamptz '2026-01-31 12:00:00Z' d, timestamp '2026-01-31 12:00:00' e,
		time '10:00' f, interval 3 day g, {'x': 1, 'y': [1.5::decimal(3,1), null]} h, map {'k': 2} i, 'a	"b",' || chr(27) || chr(10) j, null k, 'nan'::double l,
		170141183460469231731687303715884105727::hugeint m, encode('ü') n, '00000000-0000-0000-0000-000000000001'::uuid o, true p; create table b.t (a int, b int); show create table b.t`
	for _, tt := range []struct{ format, want string }{
		{"json", `{"a":1.10,"b":-0.05,"c":"2026-01-31","d":"2026-01-31T12:00:00Z","e":"2026-01-31 12:00:00","f":"10:00:00","g":"3 days","h":{"x":1,"y":[1.5,null]},"i":{"k":2},` +
			`"j":"a\t\"b\",\u001b\n","k":null,"l":"NaN","m":170141183460469231731687303715884105727,"n":"0xc3bc","o":"00000000-0000-0000-0000-000000000001","p":true}` + "\n"},
		{"csv", "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p\n1.10,-0.05,2026-01-31,2026-01-31T12:00:00Z,2026-01-31 12:00:00,10:00:00,3 days," +
			`"{""x"":1,""y"":[1.5,null]}","{""k"":2}","a` + "\t" + `""b"",` + "\x1b\n" + `",,NaN,170141183460469231731687303715884105727,0xc3bc,00000000-0000-0000-0000-000000000001,true` + "\n"},
		{"table", `1.10  -0.05  2026-01-31  2026-01-31T12:00:00Z  2026-01-31 12:00:00  10:00:00  3 days  {"x":1,"y":[1.5,null]}  {"k":2}  a "b",    NULL  NaN`},
		{"table", "CREATE TABLE b.t (\n  a int"},
	} {
		var out bytes.Buffer
		cmd := command()
		cmd.SetArgs([]string{"--lake", t.TempDir(), "-o", tt.format, query})
		cmd.SetOut(&out)
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s gives\n%s\nwant\n%s", tt.format, &out, tt.want)
		}
	}
}

// A chart has bars for names and lines over times, down to negative numbers, and says what it cannot
// draw.
func TestCharts(t *testing.T) {
	for _, tt := range []struct{ query, want string }{
		{"from (values ('north', 10), ('south', 5), ('west', null)) v(a, b)", "north " + strings.Repeat("█", 72) + " 10\nsouth " + strings.Repeat("█", 36) + " 5\nwest  NULL\n"},
		{"from (values ('a', -1, 1.5::decimal(3,1)), ('b', 3, 0)) v(a, b, c)", "a " + strings.Repeat("█", 18) + " -1\n  " + strings.Repeat(" ", 18) + strings.Repeat("░", 27) + " 1.5\n"},
		{"select date '2026-01-01' + i::int, i from range(100) t(i) order by 1", "99 │" + strings.Repeat(" ", 69) + "███\n"},
		{"select date '2026-01-01' + i::int, i from range(100) t(i) order by 1", "2026-01-01" + strings.Repeat(" ", 52) + "2026-04-10\n"},
		{"from (values ('a', 20289.5), ('b', 1.23456)) v(a, b)", "█ 20290\nb  1.235\n"},
		{"select 1 where false", "two or three columns, and this query has 1"},
		{"select 'a', 'b'", "column 'b' has b, and a chart draws numbers"},
	} {
		var out bytes.Buffer
		cmd := command()
		cmd.SetArgs([]string{"--lake", t.TempDir(), "-o", "chart", tt.query})
		cmd.SetOut(&out)
		if err := cmd.Execute(); err != nil {
			out.WriteString(err.Error())
		}
		if !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s gives\n%s\nwant\n%s", tt.query, &out, tt.want)
		}
	}
}

// The rows of a query come as a Parquet file, which is a table of later queries.
func TestPrintsParquet(t *testing.T) {
	run := func(args ...string) (string, error) {
		var out bytes.Buffer
		cmd := command()
		cmd.SetArgs(append([]string{"--lake", t.TempDir()}, args...))
		cmd.SetOut(&out)
		err := cmd.Execute()
		return out.String(), err
	}
	file, err := run("-o", "parquet", "create temp view v as select 1.50::decimal(4,2) as price, 'a' as name; select * from v")
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "rows.parquet")
	if err := os.WriteFile(name, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := run("-o", "json", "select * from '"+name+"'"); err != nil || got != `{"price":1.50,"name":"a"}`+"\n" {
		t.Errorf("%s, %v", got, err)
	}
	if _, err := run("-o", "parquet", "select 1; select 2"); err == nil || !strings.Contains(err.Error(), "one query") {
		t.Errorf("two queries: %v", err)
	}
}

// A view reads a file outside of the lake once its reader allows it.
func TestAllow(t *testing.T) {
	lake, file := t.TempDir(), filepath.Join(t.TempDir(), "names.csv")
	if err := os.WriteFile(file, []byte("name\nada\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		var out bytes.Buffer
		cmd := command()
		cmd.SetArgs(append([]string{"--lake", lake, "-o", "csv"}, args...))
		cmd.SetOut(&out)
		if err := cmd.Execute(); err != nil {
			return err.Error()
		}
		return out.String()
	}
	run("create view gold.names as select name from '" + file + "'")
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"select * from gold.names"}, "table gold.names: these statements do not name the file " + file + " themselves: --allow " + file + " opens it to them"},
		{[]string{"select * from gold.names", "--allow", file}, "name\nada\n"},
		{[]string{"select * from gold.names", "--allow", filepath.Dir(file)}, "name\nada\n"},
		{[]string{"select * from '" + file + "'"}, "name\nada\n"},
		{[]string{"select 1", "--allow", lake + "/none"}, "--allow " + lake + "/none: there is no such file or folder"},
		{[]string{"--listen", "127.0.0.1:0", "--allow", file}, "--allow is for the statements of one call: a server keeps to the lake"},
	} {
		if got := run(tt.args...); got != tt.want {
			t.Errorf("%q gives\n%s\nwant\n%s", tt.args, got, tt.want)
		}
	}
}

func TestATaskLogsItsFailedStatement(t *testing.T) {
	t.Chdir(t.TempDir())
	const heading, second = "This statement of a.sql failed:\n", "SELECT ';';\n-- no;\nSELECT\r\n  nothing;\nSELECT 3"
	for _, tt := range []struct{ task, script, want string }{
		{"load", second, heading + "   3 | SELECT\n   4 |   nothing\n"},
		{"load", "SELECT nothing\n", heading + "   1 | SELECT nothing\n"},
		{"", second, ""},
	} {
		t.Setenv("WEIR_TASK", tt.task)
		if err := os.WriteFile("a.sql", []byte(tt.script), 0o600); err != nil {
			t.Fatal(err)
		}
		var out, log bytes.Buffer
		cmd := command()
		cmd.SilenceErrors = true
		cmd.SetArgs([]string{"--lake", t.TempDir(), "--file", "a.sql"})
		cmd.SetOut(&out)
		cmd.SetErr(&log)
		if err := cmd.Execute(); err == nil || log.String() != tt.want {
			t.Errorf("%q in the task %q: %v, with the log %q, want %q", tt.script, tt.task, err, log.String(), tt.want)
		}
	}
}
