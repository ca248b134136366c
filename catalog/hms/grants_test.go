package hms

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/internal/clock"
)

// No call that reads shows a table's statistics or partitions without select on the whole table, and no name leads to
// its files. The audit log has the drops, also those that were denied.
func TestGrantsOnTables(t *testing.T) {
	log := audit.New(t.TempDir(), clock.Wall(), slog.Default())
	defer log.Close()
	names, address := startAudited(t, func(_ context.Context, token string) (catalog.Person, error) {
		return catalog.Person{Name: strings.TrimPrefix(token, tokenPrefix), Admin: token == "weir_root"}, nil
	}, log)
	as := func(user string) *client {
		socket := thrift.NewTSocketConf(address, nil)
		c := open(t, names, socket, thrift.NewTBufferedTransport(socket, 4096))
		c.call("set_ugi", Struct{1: user, 2: hive.StringList([]string{tokenPrefix + user})})
		return c
	}
	table := func(database, name, at string) Struct {
		return Struct{hive.TableDatabase: database, hive.TableName: name, hive.TableType: "MANAGED_TABLE", hive.TableStorage: Struct{hive.StorageLocation: at}}
	}
	root, people := as("root"), table("hr", "people", "")
	people[hive.TablePartitionKeys], people[hive.TableParameters] = hive.StructList(Struct{1: "site", 2: "string"}), hive.StringMap(map[string]string{"max": "CANARY"})
	root.call("create_database", Struct{1: Struct{1: "hr"}})
	root.call("create_table", Struct{1: people})
	root.call("create_table", Struct{1: table("hr", "sites", "")})
	root.call("add_partition", Struct{1: Struct{partValues: hive.StringList([]string{"CANARY"}), partDatabase: "hr", partTable: "people", partStorage: Struct{}}})
	grant := func(right catalog.Right, on catalog.Object, to ...string) {
		change := catalog.Change{On: on, Rights: []catalog.Right{right}, Grantees: to}
		if err := names.Grant(t.Context(), catalog.Person{Admin: true}, change); err != nil {
			t.Fatal(err)
		}
	}
	grant(catalog.Select, catalog.OnTable("hr", "people"), "reader")
	grant(catalog.Select, catalog.OnTable("hr", "sites"), "neighbor", "loader")
	grant(catalog.Select, catalog.Object{Kind: catalog.KindTable, Database: "hr", Name: "people", Column: "id"}, "partial")
	grant(catalog.Modify, catalog.OnDatabase("hr"), "loader")

	all := slices.Concat(slices.Sorted(maps.Keys(calls)), slices.Sorted(maps.Keys(newer)), slices.Sorted(maps.Keys(partitionCalls)))
	all = slices.DeleteFunc(all, func(name string) bool { return !strings.HasPrefix(name, "get_") })
	shown := func(c *client) (by []string) {
		one, several := Struct{1: "hr", 2: "people"}, Struct{1: "hr", 2: hive.StringList([]string{"people"})}
		for _, name := range all {
			for _, args := range []Struct{one, several, {1: one}, {1: several}} {
				if strings.Contains(fmt.Sprint(c.call(name, args)), "CANARY") {
					by = append(by, name)
				}
			}
		}
		return by
	}
	if got, want := shown(as("reader")), shown(root); len(want) < 8 || !slices.Equal(got, want) {
		t.Errorf("the grantee reads with %v, and an admin with %v", got, want)
	}
	for _, user := range []string{"stranger", "neighbor", "partial"} {
		if got := shown(as(user)); got != nil {
			t.Errorf("%s reads with %v", user, got)
		}
	}
	if got := as("neighbor").call("get_all_tables", Struct{1: "hr"}).Strings(0); !slices.Equal(got, []string{"sites"}) {
		t.Errorf("neighbor lists %v", got)
	}
	for name, args := range map[string]Struct{
		"alter_table":  {1: "hr", 2: "sites", 3: table("hr", "sites", names.Location("hr", "people"))},
		"create_table": {1: table("default", "hr", "")},
	} {
		if got := as("loader").call(name, args); !strings.Contains(fmt.Sprint(got), "loader has no right") {
			t.Errorf("%s: %v", name, got)
		}
	}

	as("stranger").call("drop_table", Struct{1: "hr", 2: "people", 3: true})
	as("reader").call("drop_table", Struct{1: "hr", 2: "people", 3: true})
	as("reader").call("drop_database", Struct{1: "hr"})
	root.call("drop_partition", Struct{1: "hr", 2: "people", 3: hive.StringList([]string{"CANARY"})})
	root.call("drop_table", Struct{1: "hr", 2: "people", 3: true})
	page, err := log.Search(t.Context(), audit.Query{}, 10)
	var got []string
	for _, e := range page.Entries {
		got = append(got, fmt.Sprint(e.Who, " ", e.What, " ", e.Status))
	}
	if err != nil || !slices.Equal(got, []string{
		"stranger drop TABLE hr.people 403", "reader drop TABLE hr.people 403", "reader drop DATABASE hr 403",
		"root drop partitions of TABLE hr.people 200", "root drop TABLE hr.people 200",
	}) {
		t.Errorf("the audit log has %q, %v", got, err)
	}
}
