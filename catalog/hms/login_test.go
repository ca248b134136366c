package hms

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// With a login, a database without grants is hidden from a client without a token, and from an analyst.
func TestOpenDatabasesNeedALogin(t *testing.T) {
	names, address := start(t, func(_ context.Context, token string) (catalog.Person, error) {
		return catalog.Person{Name: token, Analyst: token == "weir_analyst"}, nil
	})
	for _, e := range []catalog.Entry{{Database: "open"}, {Database: "open", Name: "t", Location: "/elsewhere/t"}} {
		if err := names.Create(t.Context(), e); err != nil {
			t.Fatal(err)
		}
	}
	for token, want := range map[string]string{"": "who you are", "weir_analyst": "role analyst", "weir_operator": ""} {
		socket := thrift.NewTSocketConf(address, nil)
		c := open(t, names, socket, thrift.NewTBufferedTransport(socket, 4096))
		c.call("set_ugi", Struct{1: "me", 2: hive.StringList([]string{token})})
		for name, args := range map[string]Struct{"get_database": {1: "open"}, "get_table": {1: "open", 2: "t"}} {
			answer := c.call(name, args)
			refusal := answer.Child(calls[name].other).Str(1)
			if !strings.Contains(refusal, want) || (answer.Child(0) != nil) != (want == "") {
				t.Errorf("%q: %s answers %v", token, name, answer)
			}
		}
		if got := c.call("get_all_tables", Struct{1: "open"}).Strings(0); (len(got) == 1) != (want == "") {
			t.Errorf("%q sees the tables %v", token, got)
		}
	}
}

// Clients say a token by SASL or, where they cannot, as a group of their user. Each has the rights
// that it gives, and nobody has any without.
func TestLogin(t *testing.T) {
	names, address := start(t, func(_ context.Context, token string) (catalog.Person, error) {
		if token != "weir_anna" && token != "weir_bob" {
			return catalog.Person{}, errors.New("this token was revoked, or is of another cluster")
		}
		return catalog.Person{Name: strings.TrimPrefix(token, tokenPrefix)}, nil
	})
	for _, db := range []string{"open", "silver"} {
		if err := names.Create(t.Context(), catalog.Entry{Database: db}); err != nil {
			t.Fatal(err)
		}
	}
	grant := func(g *catalog.Grants) { g.Grant([]string{"anna"}, []catalog.Right{catalog.Select}) }
	if err := names.ChangeRights(t.Context(), catalog.Person{Admin: true}, "silver", grant); err != nil {
		t.Fatal(err)
	}
	plain := func() *client {
		socket := thrift.NewTSocketConf(address, nil)
		return open(t, names, socket, thrift.NewTBufferedTransport(socket, 4096))
	}
	databases := func(c *client) string { return strings.Join(c.call("get_all_databases", Struct{}).Strings(0), " ") }

	bob := plain()
	if got := bob.call("get_all_databases", Struct{}); got.Child(1) == nil || !strings.Contains(got.Child(1).Str(1), "who you are") {
		t.Errorf("without a token: %v", got)
	}
	if got := bob.call("set_ugi", Struct{1: "bob", 2: hive.StringList([]string{"weir_eve"})}); got.Child(1) == nil {
		t.Errorf("with a wrong token: %v", got)
	}
	bob.call("set_ugi", Struct{1: "bob", 2: hive.StringList(strings.Split("weir_bob", ""))}) // as pyiceberg does
	if got := databases(bob); got != "default open" {
		t.Errorf("bob sees %s", got)
	}
	for name, args := range map[string]Struct{
		"get_database": {1: "silver"}, "get_table": {1: "silver", 2: "t"}, "drop_database": {1: "silver", 3: true},
		"create_table": {1: Struct{hive.TableName: "t", hive.TableDatabase: "silver", hive.TableType: "MANAGED_TABLE"}},
	} {
		if got := bob.call(name, args); !strings.Contains(got.Child(calls[name].other).Str(1), "bob has no right") {
			t.Errorf("bob: %s answers %v", name, got)
		}
	}

	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(writeSASL(c, saslStart, "PLAIN"), writeSASL(c, saslOK, "\x00anna\x00weir_anna")); err != nil {
		t.Fatal(err)
	}
	if status, _, err := readSASL(c); err != nil || status != saslComplete {
		t.Fatalf("SASL ends with %d, %v", status, err)
	}
	socket := thrift.NewTSocketFromConnConf(c, nil)
	anna := open(t, names, socket, thrift.NewTFramedTransportConf(socket, nil))
	if got := databases(anna); got != "default open silver" {
		t.Errorf("anna sees %s", got)
	}
	if got := anna.call("drop_database", Struct{1: "silver"}); !strings.Contains(got.Child(3).Str(1), "anna has no right to create") {
		t.Errorf("anna drops: %v", got)
	}
}
