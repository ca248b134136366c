package sql

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// once runs statements in a session of their own, limited to what they name.
func once(t *testing.T, o Options, text string, allow ...string) (string, error) {
	t.Helper()
	s, r := begin(t, o), &record{}
	err := s.Limit(t.Context(), text, allow...)
	if err == nil {
		err = s.Run(t.Context(), text, r)
	}
	return strings.Join(r.lines, " "), err
}

// Statements read the tables and files that they name, however they do, and none that views of others name for
// them.
func TestLimits(t *testing.T) {
	lake, home, theirs := t.TempDir(), t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		home + "/secret.csv": "n\nswordfish\n", home + "/open/secret.csv": "n\nswordfish\n", home + "/home.csv": "n\n1\n",
		"in/a.csv": "n\n1\n", "in/b.csv": "n\n2\n", "in/deep/er/c.csv": "n\n3\n", "here.csv": "n\n4\n", "here.json": `{"n": 5}`, "old.csv": "n\n6\n",
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	secret := home + "/secret.csv"
	ask(t, begin(t, Options{Lake: lake}), "create table silver.t as select 7 as n; create table silver.theirs location '"+theirs+"/t' as select 8 as n; create view gold.t as select n from silver.theirs; create view gold.tt as select n from gold.t; "+
		"create view gold.file as select n from '"+secret+"'; create view gold.call as select n from read_csv(['"+secret+"']); create view gold.joined as select n from read_csv('"+home+"/' || 'secret.csv'); create view gold.deep as select n from gold.file, silver.t as t(m);"+
		"create view gold.text as select content as n from read_text('"+home+"/secr*.csv'); create view gold.home as select n from '~/secret.csv'; create view gold.names as select file from glob('"+home+"/*')")
	ask(t, begin(t, Options{Lake: lake}), "create table silver.log as select 'swordfish' as n")
	log := lake + "/silver/log/_delta_log/00000000000000000000.json"
	text, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	file := regexp.MustCompile(`part[^"]+parquet`).FindString(string(text))
	if err := os.Rename(lake+"/silver/log/"+file, home+"/secret.parquet"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(log, []byte(strings.ReplaceAll(string(text), file, "file://"+home+"/secret.parquet")), 0o600); err != nil {
		t.Fatal(err)
	}
	o := Options{Lake: lake, Params: map[string]string{"file": "in/a.csv", "files": "['in/a.csv', 'in/b.csv']", "all": "in/*.csv", "name": "b"}}
	for _, tt := range testenv.Sample([]struct{ text, want string }{
		{"select n from silver.t; select sum(n) from silver.t, gold.tt as o(m); select n from SILVER.T", "7 7 7"},
		{"select n from delta.`" + theirs + "/t`", "8"},
		{"use silver; select n from t; select n from theirs; select n from gold.tt", "names without a database are those of silver 7 8 8"},
		{"create table silver.made as select 9 as n; select n from silver.made; drop table silver.made", "silver.made is at version 0 9 silver.made is dropped; its files are in the folder _trash of the lake"},
		{"select n from 'in/a.csv'; select x.n from './in/b.csv' x, silver.t", "1 2"},
		{`select n from "here.csv"; select n from 'here.json'; from '~/home.csv'; from (from 'here.csv')`, "4 5 1 4"},
		{"select sum(n) from 'in/*.csv'; select sum(n) from 'in/**/*.csv'; select sum(n) from 'h*.csv'; select count(*) from glob('**/c.csv')", "3 6 4 1"},
		{"select sum(n) from read_csv('in'); select sum(n) from read_csv('in/')", "6 6"},
		{"select sum(n) from read_csv(['in/a.csv', 'in/b.csv'], filename = true); select filename from read_csv('in/a.csv', filename = true)", "3 in/a.csv"},
		{"select n from read_csv(:file); select sum(n) from read_csv(:all); select sum(n) from read_csv(:files::text[])", "1 3 3"},
		{"select n from read_csv('in/' || :name || '.csv'); select n from read_csv(concat('he', 're.csv')); select n from read_csv(format('in/{}.csv', 'a'))", "2 4 1"},
		{"set variable f = 'in/' || 'a.csv'; select n from read_csv(getvariable('f')); set variable d = 'b'; select n from read_csv('in/' || getvariable('d') || '.csv')", "done 1 done 2"},
		{"set variable f = (select list(file) from glob('in/*.csv')); select sum(n) from read_csv(getvariable('f'))", "done 3"},
		{"create macro a(f) as table select n from read_csv(f); create macro b(f) as (select max(n) from read_csv(f)); create macro c(d) as table select n from read_csv('in/' || d || '.csv'); select n from a('here.csv'); select b('in/b.csv'); select n from c('b')",
			"done done done 4 2 2"},
		{"create temp view v as select n from 'in/a.csv'; create temp table w as from 'in/b.csv'; select v.n + w.n from v, w; summarize 'in/a.csv'", ""},
		{"with a as (from 'in/a.csv') select n from a join 'in/b.csv' b using (n) union all select n from a where n in (select n from 'in/a.csv')", "1"},
		{"copy silver.t to 'out.csv'; copy (select 10 as n) to 'out.csv'; copy (from 'out.csv') to 'old.csv'; from 'old.csv'", "1 1 1 10"},
		{"copy (select 1 as a, 11 as n) to 'parts' (format parquet, partition_by (a)); select n from 'parts/*/*.parquet'", "1 11"},
		{"copy (select 12 as n) to 'more' (format parquet, per_thread_output); select n from 'more/*.parquet'", "1 12"},
		{"create temp table x (n int); copy x from 'in/b.csv'; from x", "done 1 2"},
		{"insert into silver.t from 'in/a.csv'; merge into silver.t t using 'in/a.csv' s on t.n = s.n when matched then delete; select n from silver.t", ""},
		{"set file_search_path = 'in'; from 'a.csv'", "done 1"},
		{"export database 'dump'", ""},
	}) {
		if got, err := once(t, o, tt.text); err != nil || tt.want != "" && got != tt.want {
			t.Errorf("%s\ngives %s, %v\nwant %s", tt.text, got, err, tt.want)
		}
	}
	for _, text := range []string{"select * from gold.file", "select * from gold.call", "select * from gold.joined", "select * from gold.deep", "select * from gold.text", "select * from gold.home", "select * from gold.names",
		"select n from 'in/a.csv' union all select n from gold.file", "select n from 'in/*.csv' union all select n from gold.file", "create table gold.copy as select * from gold.file", "describe gold.file", "select * from silver.log"} {
		got, err := once(t, o, text)
		if err == nil || strings.Contains(got+err.Error(), "swordfish") || !strings.Contains(err.Error(), "--allow "+home) && !strings.Contains(err.Error(), "--allow ~/secret.csv") {
			t.Errorf("%s gives %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"select n from gold.file; from '" + secret + "'", "select n from silver.log where n <> '" + home + "/secret.parquet'; from '" + home + "/secret.parquet'", "select gold.joined.n from gold.joined, '" + home + "/secr*.csv' as s(m)"} {
		if got, err := once(t, o, text); err != nil || !strings.HasPrefix(got, "swordfish") {
			t.Errorf("%s gives %s, %v", text, got, err)
		}
	}
	for _, allow := range []string{secret, home} {
		if got, err := once(t, o, "select n from gold.file", allow); err != nil || got != "swordfish" {
			t.Errorf("--allow %s gives %s, %v", allow, got, err)
		}
	}
}

// A link that a pattern finds leads where the statements do not: who asks hears where, and can allow that.
func TestLinks(t *testing.T) {
	in, out := t.TempDir(), filepath.Join(t.TempDir(), "out.csv")
	err := os.WriteFile(out, []byte("n\n1\n"), 0o600)
	if err == nil {
		err = os.Symlink(out, filepath.Join(in, "link.csv"))
	}
	if err != nil {
		t.Fatal(err)
	}
	text := "select * from '" + in + "/*.csv'"
	if got, err := once(t, Options{Lake: t.TempDir()}, text); err == nil || !strings.Contains(err.Error(), "link.csv is a link to "+out) {
		t.Errorf("gives %s, %v", got, err)
	}
	if got, err := once(t, Options{Lake: t.TempDir()}, text, out); err != nil || got != "1" {
		t.Errorf("with --allow gives %s, %v", got, err)
	}
}
