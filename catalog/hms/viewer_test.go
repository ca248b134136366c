package hms

import (
	"context"
	"strings"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// A viewer reads a database without grants, and changes only one in which they hold a right.
func TestViewerWrites(t *testing.T) {
	names, address := start(t, func(context.Context, string) (catalog.Person, error) {
		return catalog.Person{Name: "vera", Viewer: true}, nil
	})
	for _, e := range []catalog.Entry{{Database: "open"}, {Database: "hers"}, {Database: "open", Name: "t", Location: "/elsewhere/t"}} {
		if err := names.Create(t.Context(), e); err != nil {
			t.Fatal(err)
		}
	}
	if err := names.Own(t.Context(), catalog.Person{Name: "vera"}, "hers"); err != nil {
		t.Fatal(err)
	}
	socket := thrift.NewTSocketConf(address, nil)
	c := open(t, names, socket, thrift.NewTBufferedTransport(socket, 4096))
	c.call("set_ugi", Struct{1: "vera", 2: hive.StringList([]string{"weir_vera"})})
	table := func(database, name, at string) Struct {
		return Struct{hive.TableDatabase: database, hive.TableName: name, hive.TableType: "EXTERNAL_TABLE", hive.TableStorage: Struct{hive.StorageLocation: at}}
	}
	refusal := func(name string, args Struct) string {
		answer := c.call(name, args)
		return answer.Str(-1) + answer.Child(calls[name].other).Str(1)
	}
	if got := refusal("create_table", Struct{1: table("hers", "t", "/elsewhere/u")}); got != "" {
		t.Errorf("in their own database: %s", got)
	}
	for _, tt := range []struct {
		call string
		args Struct
	}{
		{"drop_database", Struct{1: "open", 3: true}},
		{"create_database", Struct{1: Struct{1: "new"}}},
		{"create_table", Struct{1: table("open", "u", "/elsewhere/u")}},
		{"alter_table", Struct{1: "open", 2: "t", 3: table("hers", "u", "/elsewhere/t")}},
		{"drop_table", Struct{1: "open", 2: "t"}},
		{"lock", Struct{1: Struct{1: hive.StructList(Struct{3: "open", 4: "t"})}}},
		{"create_table", Struct{1: table("hers", "alias", names.Location("open", "orders"))}},
		{"alter_table", Struct{1: "hers", 2: "t", 3: table("hers", "t", names.Location("open", "orders"))}},
	} {
		if got := refusal(tt.call, tt.args); !strings.Contains(got, "vera has the role viewer") {
			t.Errorf("%s %v: %q", tt.call, tt.args, got)
		}
	}
	if got := c.call("get_all_tables", Struct{1: "open"}).Strings(0); len(got) != 1 {
		t.Errorf("the open database has %v", got)
	}
}
