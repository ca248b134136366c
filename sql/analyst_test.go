package sql

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
)

// An analyst queries within their grants. No statement of theirs changes a file, although they own one database and
// may modify another.
func TestAnalyst(t *testing.T) {
	t.Parallel()
	lake, outside := t.TempDir(), filepath.Join(t.TempDir(), "outside.csv")
	if err := os.WriteFile(outside, []byte("a\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ask(t, as(t, lake, "root"), `create table open.t as select 1 as id; create table hr.pay as select 2 as id;
		grant select on database hr to boss; create table hers.t as select 3 as id; alter database hers owner to ada;
		create table granted.t as select 4 as id; grant select, modify on database granted to ada`)
	files := func() (all []string) {
		err := filepath.WalkDir(lake, func(path string, _ fs.DirEntry, err error) error {
			if !strings.HasPrefix(path, filepath.Join(lake, "_statements")) {
				all = append(all, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	before := files()
	ada := func(context.Context) (catalog.Person, error) {
		return catalog.Person{Name: "ada", Viewer: true, Analyst: true}, nil
	}
	writes := []string{
		"insert into granted.t values (1)", "with a as (select 1) insert into hers.t select * from a",
		"update granted.t set id = 2", "delete from hers.t", "create table hers.u (a int)", "drop table hers.t",
		"optimize hers.t", "vacuum hers.t", "alter table hers.t add column z int",
	}
	refuse := func(s *Session, texts ...string) {
		t.Helper()
		for _, text := range texts {
			err := s.Run(t.Context(), text, &record{})
			if !errors.As(err, new(*catalog.DeniedError)) || !strings.Contains(err.Error(), "role analyst") {
				t.Errorf("%s: %v", text, err)
			}
		}
	}
	refuse(begin(t, Options{Lake: lake, Person: ada, KnownPerson: ada}), writes...) // a command with their token

	s := begin(t, Options{Lake: lake, Confined: true, Person: ada, Who: "ada@here"})
	target := filepath.Join(lake, "open", "new")
	for _, dialect := range []string{"spark", "duckdb"} {
		if _, err := s.SetDialect(dialect); err != nil {
			t.Fatal(err)
		}
		ask(t, s, `select * from granted.t; (select 1) union (select 2); with a as (select 1) select * from a;
			explain select * from hers.t; show tables; describe hers.t; describe history hers.t; show statements; use hers`)
		refuse(s, "select * from open.t", "describe history open.t") // it has no grants, so it is open to other roles
		refuse(s, writes...)
		refuse(s, "create temporary view v as select 1", "grant select on database hers to otto", "create database d")
	}
	ask(t, s, "set timezone = 'Asia/Tokyo'; from hers.t; summarize granted.t; explain analyze select 1")
	refuse(s, "create temp table mine as select 1", "pragma enable_profiling", "call checkpoint()",
		"create macro m() as 1", fmt.Sprintf("copy hers.t to '%s'", target), fmt.Sprintf("export database '%s'", target),
		fmt.Sprintf("explain analyze copy (select 1) to '%s'", target),
		"explain analyze with a as (select 1) insert into hers.t from a",
		"create table k (a int) with ('connector' = 'kafka', 'topic' = 'orders')")
	for _, text := range []string{
		"with a as (select 1) insert or replace into hers.t from a",
		"select * from hr.pay", fmt.Sprintf("from read_csv('%s')", outside), fmt.Sprintf("set profiling_output = '%s'", target),
		fmt.Sprintf("from enable_logging(storage = 'file', storage_path = '%s')", target),
		fmt.Sprintf("from enable_profiling(save_location = '%s.json')", target),
	} {
		if err := s.Run(t.Context(), text+"; select 1", &record{}); err == nil {
			t.Errorf("%s is allowed", text)
		}
	}
	if after := files(); !slices.Equal(before, after) {
		t.Errorf("the lake has changed from\n%s\nto\n%s", before, after)
	}
}
