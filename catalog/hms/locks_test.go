package hms

import (
	"testing"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog/hive"
)

// Clients of version 4 say the same in requests, and a table is locked for one of them at a time.
func TestNewerCalls(t *testing.T) {
	c := connect(t)
	table := Struct{hive.TableName: "t", hive.TableDatabase: "Gold", hive.TableType: "MANAGED_TABLE", hive.TableParameters: hive.StringMap(nil)}
	for _, tt := range []struct {
		name   string
		args   Struct
		answer int16 // field of the result; -2 for none
	}{
		{"create_database_req", Struct{1: "gold", 2: "of days", 8: "hive"}, -2},
		{"create_database_req", Struct{1: "gold"}, 1},
		{"get_database_req", Struct{1: "gold"}, 0},
		{"create_table_req", Struct{1: table}, -2},
		{"alter_table_req", Struct{2: "gold", 3: "t", 4: Struct{hive.TableName: "u", hive.TableDatabase: "gold", hive.TableType: "MANAGED_TABLE"}}, 0},
		{"drop_database_req", Struct{1: "gold"}, 2},
		{"drop_table_req", Struct{2: "gold", 3: "t"}, 1},
		{"drop_table_req", Struct{2: "gold", 3: "u", 4: true}, -2},
		{"drop_database_req", Struct{1: "gold"}, -2},
	} {
		got := c.call(tt.name, Struct{1: tt.args})
		if _, ok := got[tt.answer]; !ok && (tt.answer != -2 || len(got) > 0) {
			t.Errorf("%s %v answers %v, want field %d", tt.name, tt.args, got, tt.answer)
		}
	}
	ask := Struct{1: Struct{1: hive.List{Elem: thrift.STRUCT, Items: []any{Struct{1: int32(3), 2: int32(2), 3: "gold", 4: "t"}}}}}
	first, second := c.call("lock", ask).Child(0), c.call("lock", ask).Child(0)
	if first[2] != lockAcquired || second[2] != lockWaiting {
		t.Errorf("two locks: %v, %v", first, second)
	}
	if got := c.call("unlock", Struct{1: Struct{1: first[1]}}); len(got) > 0 {
		t.Errorf("unlocked: %v", got)
	}
	if got := c.call("check_lock", Struct{1: Struct{1: second[1]}}).Child(0); got[2] != lockAcquired {
		t.Errorf("who waited has %v", got)
	}
	if got := c.call("heartbeat", Struct{1: Struct{1: first[1]}}); got.Child(1) == nil {
		t.Errorf("a heartbeat of a lock that is no more: %v", got)
	}
}
