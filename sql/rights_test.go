package sql

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
)

// as opens a session of somebody who reaches a server.
func as(t *testing.T, lake, name string) *Session {
	t.Helper()
	return begin(t, Options{Lake: lake, Confined: true, Who: name + "@127.0.0.1:1", Person: func(context.Context) (catalog.Person, error) {
		return catalog.Person{Name: name, Admin: name == "root"}, nil
	}})
}

// No statement tells or changes what its user has no right to, by whatever name, and each does with
// the right.
func TestRights(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	root := as(t, lake, "root")
	ask(t, root, "create schema silver; create table silver.orders as select 1 as id, 'x' as name; create table open.t as select 2 as id; create view open.v as select id from silver.orders")
	for _, name := range []string{"_statements", "silver"} {
		if err := os.MkdirAll(filepath.Join(lake, name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(lake, name, "list.csv"), []byte("a\n7\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	early := as(t, lake, "anna")
	ask(t, early, "create temp view mine as select 3 as id; select id from silver.orders")
	ask(t, root, "grant select on database silver to bob")
	anna, bob := as(t, lake, "anna"), as(t, lake, "bob")
	files := filepath.Join(lake, "silver")
	for _, text := range []string{
		"select * from silver.orders", "select * from SILVER.orders", "select * from `silver`.orders version as of 0", "select * from open.v", "table silver.orders", "describe silver.orders",
		"describe history silver.orders", "with o as (from silver.orders) from o", "pivot silver.orders on id using count(*)", "select * from memory.silver.orders", "select * from query('from silver.orders')",
		"select * from '" + files + "/orders/*.parquet'", "select * from read_csv('" + files + "/list.csv')", "select * from '" + files + "/../silver/list.csv'", "select * from read_text('" + lake + "/_statements/list.csv')",
		"create table open.copy as select * from silver.orders", "create view open.w as select * from silver.orders", "create macro m() as table select * from silver.orders",
		"merge into open.t using silver.orders s on t.id = s.id when matched then delete", "show create view silver.v",
		"insert into silver.orders values (2, 'y')", "update silver.orders set id = 3", "delete from silver.orders", "truncate table silver.orders", "optimize silver.orders", "vacuum silver.orders",
		"restore table silver.orders to version as of 0", "alter table silver.orders add column z int", "alter table silver.orders rename to open.o", "alter table open.t rename to silver.t",
		"drop table silver.orders", "create or replace table silver.orders (a int)", "create table silver.new (a int)", "create view silver.v as select 1 as a", "drop schema silver cascade", "alter database silver owner to anna",
		"grant select on database silver to anna", "revoke all on database silver from bob",
	} {
		if err := anna.Run(t.Context(), text, &record{}); err == nil {
			t.Errorf("anna may %s", text)
		}
	}
	for _, text := range []string{"show tables", "select table_schema || '.' || table_name from information_schema.tables", "show grants"} {
		if got := strings.Join(ask(t, anna, text), " "); strings.Contains(got, "silver") {
			t.Errorf("%s tells anna %s", text, got)
		}
	}
	if got := strings.Join(ask(t, anna, "select * from open.t; show databases"), " "); got != "2 default open" {
		t.Errorf("anna sees %s", got)
	}
	if err := early.Run(t.Context(), "select id from silver.orders", &record{}); err == nil || !strings.Contains(err.Error(), "connect again") {
		t.Errorf("a connection from before the grant: %v", err)
	}
	if got := strings.Join(ask(t, bob, "select id from silver.orders; select id from open.v; select a from '"+files+"/list.csv'"), " "); got != "1 1 7" {
		t.Errorf("bob reads %s", got)
	}
	err := bob.Run(t.Context(), "insert into silver.orders values (2, 'y')", &record{})
	if !errors.As(err, new(*catalog.DeniedError)) || !strings.Contains(err.Error(), "bob has no right to modify in database silver: an admin can say GRANT MODIFY ON TABLE silver.orders TO bob") {
		t.Errorf("bob writes: %v", err)
	}
	ask(t, root, "grant modify on schema silver to bob, anna")
	ask(t, bob, "insert into silver.orders values (2, 'y')")
	ask(t, anna, "insert into silver.orders values (3, 'z')")
	if got := strings.Join(ask(t, root, "show grants on database silver; select count(*) from silver.orders"), " "); got != "silver|anna|modify silver|bob|modify select 3" {
		t.Errorf("root sees %s", got)
	}
	ask(t, root, "revoke select on database silver from bob")
	if err := bob.Run(t.Context(), "select id from silver.orders", &record{}); err == nil {
		t.Error("bob reads what he has no right to any more")
	}
}

// Who makes a database owns it, and says what others may do there.
func TestOwners(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	anna, bob := as(t, lake, "anna"), as(t, lake, "bob")
	ask(t, anna, "create database mine; create table mine.t as select 1 as a")
	ask(t, bob, "select * from mine.t")
	ask(t, anna, "grant select on database mine to public")
	if err := bob.Run(t.Context(), "drop table mine.t", &record{}); err == nil || !strings.Contains(err.Error(), "anna or an admin can say") {
		t.Errorf("bob drops: %v", err)
	}
	ask(t, anna, "alter database mine owner to bob")
	ask(t, bob, "drop schema mine cascade")
	if got := strings.Join(ask(t, bob, "show databases; show grants"), " "); got != "default" {
		t.Errorf("left are %s", got)
	}
}

// On a server each sees and stops statements of his own, and an admin all.
func TestOwnStatements(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	for _, name := range []string{"anna", "bob"} {
		s, err := New(t.Context(), Options{Lake: lake, Who: name + "@127.0.0.1:2"})
		if err != nil {
			t.Fatal(err)
		}
		ask(t, s, "select 'of "+name+"'")
		if err := s.Close(); err != nil { // which writes them down
			t.Fatal(err)
		}
	}
	const text = "select statement from information_schema.statements where statement like 'select ''of%' order by 1"
	for name, want := range map[string]string{"anna": "select 'of anna'", "": "", "root": "select 'of anna' select 'of bob'"} {
		if got := strings.Join(ask(t, as(t, lake, name), text), " "); got != want {
			t.Errorf("%q sees %s", name, got)
		}
	}
}

// Rights are for people who have a token, where it is known who has one.
func TestGrantToNobody(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir(), Confined: true, Person: func(context.Context) (catalog.Person, error) {
		return catalog.Person{Name: "root", Admin: true}, nil
	}, Knows: func(_ context.Context, name string) (bool, error) { return name == "anna", nil }})
	ask(t, s, "create schema silver; grant select on database silver to anna, public; revoke select on database silver from bob")
	for _, text := range []string{"grant select on database silver to anna, bob", "alter database silver owner to bob"} {
		if err := s.Run(t.Context(), text, &record{}); err == nil || !strings.Contains(err.Error(), "nobody has a token named bob") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// Grants in one database say nothing wrong of others, and of a file that is closed why it is.
func TestRightsElsewhere(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	root := as(t, lake, "root")
	ask(t, root, "create table silver.orders as select 1 as id; create table open.t as select 2 as id; grant select on database silver to bob")
	file := filepath.Join(lake, "silver", "list.csv")
	if err := os.WriteFile(file, []byte("a\n7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	nobody := begin(t, Options{Lake: lake, Person: func(context.Context) (catalog.Person, error) {
		return catalog.Person{}, errors.New("say a token")
	}})
	if got := strings.Join(ask(t, nobody, "show tables in open; select id from open.t"), " "); got != "open.t 2" {
		t.Errorf("without a token open has %s", got)
	}
	anna := as(t, lake, "anna")
	ask(t, root, "create schema late")
	late := filepath.Join(lake, "late", "list.csv")
	if err := os.WriteFile(late, []byte("a\n7\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		s          *Session
		text, want string
	}{
		{nobody, "select * from open.cc", "there is no table open.cc in " + lake + ": did you mean open.t?"},
		{nobody, "select * from open.something", "there is no table open.something in " + lake + ": SHOW TABLES lists them"},
		{nobody, "show tables in silver", "say a token"},
		{anna, "select * from '" + file + "'", "anna has no right to select in database silver"},
		{anna, "select * from '" + late + "'", "connect again to read files in late"},
		{anna, "select * from '" + filepath.Join(t.TempDir(), "x.csv") + "'", "outside of what this server reads"},
	} {
		if err := tt.s.Run(t.Context(), tt.text, &record{}); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s\nsays %v\nwant %s", tt.text, err, tt.want)
		}
	}
}
