package sql

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
)

// A viewer reads databases without grants, and no statement of theirs changes one: neither on a server nor in a
// command that has their token.
func TestViewerWrites(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	root := as(t, lake, "root")
	ask(t, root, `create table open.t as select 1 as id; create table plain as select 1 as id; create view open.v as select id from open.t;
		create schema hers; alter database hers owner to vera; create table granted.t (id int); grant modify on database granted to vera`)
	vera := func(context.Context) (catalog.Person, error) { return catalog.Person{Name: "vera", Viewer: true}, nil }
	for _, o := range []Options{{Lake: lake, Confined: true, Person: vera}, {Lake: lake, Person: vera, KnownPerson: vera}} {
		s := begin(t, o)
		ask(t, s, "create or replace table hers.t as select * from open.v; insert into granted.t values (1); create temp table mine as select 1 as id")
		for _, text := range []string{
			"drop database open cascade", "create database fresh", "create table fresh.t (a int)", "drop table plain", "drop table open.t", "drop view open.v",
			"insert into open.t values (2)", "insert overwrite open.t select 2", "update open.t set id = 2", "delete from open.t", "truncate table open.t",
			"merge into open.t using hers.t s on true when matched then delete", "optimize open.t", "vacuum open.t", "restore table open.t to version as of 0",
			"alter table open.t add column z int", "alter table open.t rename to hers.u", "alter table hers.t rename to open.u",
			"create or replace table open.t (a int)", "create or replace view open.v as select 2 as id", "create table granted.u (a int)",
			"alter database open owner to vera", "grant all on database open to vera",
		} {
			if err := s.Run(t.Context(), text, &record{}); !errors.As(err, new(*catalog.DeniedError)) {
				t.Errorf("%s, on a server %v: %v", text, o.Confined, err)
			}
		}
	}
	if got := strings.Join(ask(t, as(t, lake, "otto"), "insert into open.t values (2); select sum(id) from open.v"), " "); !strings.HasSuffix(got, "3") {
		t.Errorf("another role finds %s", got)
	}
}
