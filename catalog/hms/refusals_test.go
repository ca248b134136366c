package hms

import (
	"context"
	"errors"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// A refusal comes in a field that Hive's IDL declares for the call, or else as an application exception. Clients skip
// any other field, and take a call without a result for a success.
func TestRefusalsReachClients(t *testing.T) {
	names, address := start(t, func(context.Context, string) (catalog.Person, error) { return catalog.Person{}, errors.New("no token") })
	socket := thrift.NewTSocketConf(address, nil)
	c := open(t, names, socket, thrift.NewTBufferedTransport(socket, 4096))
	for name, field := range map[string]int16{
		"drop_table": 2, "drop_table_with_environment_context": 2, "drop_table_req": 2,
		"lock": -1, "check_lock": -1, "heartbeat": -1, "unlock": -1, "get_table_objects_by_name": -1,
	} {
		if got := c.call(name, Struct{}); len(got) != 1 || got[field] == nil {
			t.Errorf("%s answers %v, want field %d", name, got, field)
		}
	}
}

// A conditional change fails if another writer came first, and a drop that keeps the data deletes no files.
func TestConditionsOfCalls(t *testing.T) {
	c := connect(t)
	table := func(at string) Struct {
		return Struct{hive.TableName: "t", hive.TableDatabase: "gold", hive.TableType: "MANAGED_TABLE", hive.TableParameters: hive.StringMap(map[string]string{"metadata_location": at})}
	}
	expect := func(at string) Struct {
		return Struct{1: hive.StringMap(map[string]string{"expected_parameter_key": "metadata_location", "expected_parameter_value": at})}
	}
	for _, tt := range []struct {
		name   string
		args   Struct
		answer int16 // -2 for none
	}{
		{"create_database", Struct{1: Struct{1: "gold"}}, -2},
		{"create_table", Struct{1: table("v1")}, -2},
		{"alter_table_with_environment_context", Struct{1: "gold", 2: "t", 3: table("v2"), 4: expect("v1")}, -2},
		{"alter_table_with_environment_context", Struct{1: "gold", 2: "t", 3: table("lost"), 4: expect("v1")}, 2},
		{"alter_table_req", Struct{1: Struct{2: "gold", 3: "t", 4: table("lost"), 5: expect("v1")}}, 2},
		{"alter_table_req", Struct{1: Struct{2: "gold", 3: "t", 4: table("lost"), 10: "metadata_location", 11: "v1"}}, 2},
		{"alter_table_req", Struct{1: Struct{2: "gold", 3: "t", 4: table("v3"), 10: "metadata_location", 11: "v2"}}, 0},
		{"drop_database", Struct{1: "gold", 2: false, 3: true}, 3},
		{"get_table", Struct{1: "gold", 2: "t"}, 0},
		{"drop_database", Struct{1: "gold", 2: true, 3: true}, -2},
	} {
		got := c.call(tt.name, tt.args)
		if _, ok := got[tt.answer]; !ok && (tt.answer != -2 || len(got) > 0) {
			t.Errorf("%s %v answers %v, want field %d", tt.name, tt.args, got, tt.answer)
		}
	}
}
