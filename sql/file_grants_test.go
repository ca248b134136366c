package sql

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	files "github.com/weirstream/weir/connectors/files/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/objstore/stores"
	"github.com/weirstream/weir/internal/testenv"
)

// A task's SQL reaches the files of a table only as far as its owner's grants go, however it names them.
func TestGrantsOnFiles(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	top, outside := t.TempDir(), t.TempDir()
	lake := filepath.Join(top, "lake")
	places := strings.NewReplacer("LAKE", lake, "TOP", top, "OUTSIDE", outside)
	person := func(name string) func(context.Context) (catalog.Person, error) {
		return func(context.Context) (catalog.Person, error) {
			return catalog.Person{Name: name, Admin: name == "root"}, nil
		}
	}
	ask(t, begin(t, Options{Lake: lake, Person: person("root")}), places.Replace(`
		create table hr.pay partitioned by (part) as select 'CANARY' as s, 1 as id, 'CANARY' as part;
		create table hr.cards as select 'CANARY' as s, 2 as id; create table hr.rooms as select 'room' as s;
		create table hr.far location 'OUTSIDE/far' as select 'CANARY' as s; create table open.t as select 'free' as s;
		create table t as select 'CANARY' as s; grant select on table t to bob;
		grant select (id) on hr.cards to anna; grant select on table hr.rooms to anna;
		copy (select 'beside' as s) to 'TOP/in.csv'; copy (select 'TOP/in.csv' as file) to 'OUTSIDE/list.csv'`))
	if err := os.Symlink(lake+"/hr", lake+"/open/link"); err != nil {
		t.Fatal(err)
	}
	closedFiles := func() (all []string) {
		_ = filepath.WalkDir(lake+"/hr", func(path string, d fs.DirEntry, _ error) error {
			info, err := d.Info()
			all = append(all, fmt.Sprint(path, info.Size()))
			return err
		})
		return all
	}
	chosen := "" // by the task, in place of the cluster's lake
	run := func(name, dialect, text string) (string, error) {
		o := Options{Lake: lake, Person: person(name), GrantsOnFiles: true, Dialect: dialect, Threads: 1}
		if chosen != "" {
			o.Lake, o.Person, o.Home, o.HomePerson = places.Replace(chosen), person("root"), lake, person(name)
		}
		o.External.Connectors = spec.NewRegistry(files.Spec(stores.Openers()))
		s, r := begin(t, o), &record{}
		text = places.Replace(text)
		err := s.Limit(t.Context(), text)
		if err == nil {
			err = s.Run(t.Context(), text, r)
		}
		return strings.Join(r.lines, " "), err
	}
	dialectOf := func(text string) string {
		if strings.Contains(text, "`") || strings.Contains(text, "directory '") {
			return "spark"
		}
		return "duckdb"
	}
	refusal := regexp.MustCompile(`need a grant|cannot be checked|has been locked`)
	before := closedFiles()
	for _, text := range []string{
		"from read_parquet('LAKE/hr/cards/*.parquet')", "from 'LAKE/t/*.parquet'", "from glob('TOP/*/hr/pay/**')",
		"from read_blob('LAKE/*/ca*/*.parquet')", "from 'LAKE/open/link/cards/*.parquet'",
		"from 'LAKE/open/../hr/cards/*.parquet'", "from 'OUTSIDE/far/*.parquet'", "from read_text('LAKE/_catalog/**')",
		"select id from hr.cards; from query(concat('from ''', substr('xLAKE/hr/cards/*.parquet''', 2)))",
		"from 'LAKE/open/*/cards/*.parquet'", "from 'LAKE/hr/pay/*/*.parquet'", "from read_parquet('LAKE/hr/cards')",
		"set file_search_path = 'LAKE/hr/cards'; from '*.parquet'",
		"select current_setting('allowed_paths'); set variable v = (select s from 'LAKE/t/*.parquet'); from read_csv(getvariable('v'))",
		"select * from parquet.`LAKE/hr/pay/part=CANARY`", "select * from delta.`LAKE/open/link/pay`",
		"select * from delta.`file://LAKE/%68r/pay`", "select * from delta.`OUTSIDE/far`",
		"create table open.alias location 'LAKE/hr/pay'; from open.alias",
		"create table open.n (s string); copy into open.n from 'LAKE/hr/pay/part=CANARY' fileformat = parquet",
		"create table `f` (s string) with ('connector' = 'filesystem', 'path' = 'LAKE/hr/cards', 'format' = 'parquet'); select * from f",

		"copy (select 1) to 'LAKE/hr/pay/x.parquet'", "from hr.rooms; copy (select 1) to 'LAKE/hr/rooms/x.parquet'",
		"from hr.rooms; copy (select 1) to ('LAKE/hr/rooms/' || 'x.csv')",
		"from hr.rooms; explain analyze copy (select 1) to 'LAKE/hr/rooms/x.csv'",
		"from hr.rooms; export database 'LAKE/hr/rooms/x'",
		"from hr.rooms; set profiling_output = 'LAKE/hr/rooms/x.json'; select 1",
		"copy (select 1 as a, 2 as b) to 'TOP' (partition_by a, overwrite)",
		"insert overwrite directory 'LAKE/hr/new' using csv select 1", "create table delta.`TOP` (n int)",
	} {
		got, err := run("anna", dialectOf(text), text)
		if err == nil || !refusal.MatchString(err.Error()) || strings.Contains(got+err.Error(), "CANARY") {
			t.Errorf("%s: got %s, %v", text, got, err)
		}
	}
	for text, advice := range map[string]string{
		"select * from delta.`LAKE/hr/pay`": "ON TABLE hr.pay TO", "from 'LAKE/hr/notes/a.csv'": "ON DATABASE hr TO",
	} {
		if _, err := run("anna", dialectOf(text), text); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: got %v, want the advice %s", text, err, advice)
		}
	}
	if after := closedFiles(); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("the closed files were %v, and are %v", before, after)
	}
	for _, tt := range []struct{ who, text, want string }{
		{"anna", "select id from hr.cards; from 'LAKE/hr/rooms/*.parquet'; from 'LAKE/open/t/*.parquet'", "2 room free"},
		{"anna", "from hr.rooms; set threads = 2; set variable n = 1; copy (select 'out' as s) to 'TOP/out.csv'; " +
			"select s from 'TOP/*.csv' order by s desc", "out beside"},
		{"anna", "set variable f = (select file from read_csv('OUTSIDE/list.csv', header = true)); " +
			"from read_csv(getvariable('f'))", "beside"},
		{"anna", "select * from delta.`LAKE/hr/rooms`", "room"},
		{"bob", "from 'LAKE/t/*.parquet'", "CANARY"},
		{"root", "select s from 'TOP/*/hr/cards/*.parquet'", "CANARY"},
	} {
		if got, err := run(tt.who, dialectOf(tt.text), tt.text); err != nil || !strings.HasSuffix(got, tt.want) {
			t.Errorf("%s, %s: got %s, %v, want %s", tt.who, tt.text, got, err, tt.want)
		}
	}

	if err := os.Symlink(lake+"/hr", outside+"/link"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ who, lake, text, want string }{
		{"anna", "LAKE/hr", "from pay", ""},
		{"anna", "LAKE/hr", "create table mine as select 1 as n", ""},
		{"anna", "TOP", "from lake.hr.pay", ""},
		{"anna", "OUTSIDE", "from far", ""},
		{"anna", "OUTSIDE", "from link.pay", ""},
		{"anna", "OUTSIDE/own", "from 'LAKE/hr/cards/*.parquet'", ""},
		{"anna", "OUTSIDE/own", "select * from delta.`LAKE/hr/pay`", ""},
		{"anna", "OUTSIDE/own", "create table mine as from 'LAKE/hr/rooms/*.parquet'; from mine", "room"},
		{"root", "LAKE/hr", "select s from cards", "CANARY"},
	} {
		chosen = tt.lake
		got, err := run(tt.who, dialectOf(tt.text), tt.text)
		if tt.want == "" && !refusal.MatchString(fmt.Sprint(err)) || !strings.HasSuffix(got, tt.want) {
			t.Errorf("%s in the lake %s, %s: got %s, %v, want %q", tt.who, tt.lake, tt.text, got, err, tt.want)
		}
	}
}
