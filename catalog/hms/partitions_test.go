package hms

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

func TestFilters(t *testing.T) {
	keys := []Struct{{1: "date", 2: "date"}, {1: "n", 2: "int"}, {1: "order", 2: "varchar(9)"}, {1: "x", 2: "double"}}
	rows := [][]string{{"2026-01-09", "09", `a\b`, "1"}, {"2026-01-10", "10", `it's "(`, "1"}, {hive.NullPartition, hive.NullPartition, "ab", "1"}}
	for text, want := range map[string]string{
		`date = 2026-01-09`: "0", `DATE > "2026-01-09"`: "1", `date <= date '2026-01-10'`: "01", `n < 10`: "0", `n = 9`: "0", `n != 9`: "1", `9 < n`: "1",
		`n>=-1`: "01", `((n) in (9))`: "0", `(order) not in ("ab")`: "01", `order = "a\b"`: "0", `order like "a.*"`: "02", `order like '.*"('`: "1", "`n` in (1, 10)": "1", `n between 1 and 9 or order = 'ab'`: "02",
		`n = 10 or n = 9 and order = "z"`: "1", `(n = 10 or n = 9) and order <> "a\b"`: "1",
		`n = "x"`: "error", `other = 1`: "error", `n = 1 n`: "error", `(n = 1`: "error", `order = "a`: "error", `x = 1`: "error", `n is null`: "error",
		strings.Repeat("(", 5000) + "n = 1" + strings.Repeat(")", 5000): "error",
	} {
		got := "error"
		if f, err := parseFilter(text, keys); err == nil {
			got = ""
			for i, row := range rows {
				if f(row) {
					got += fmt.Sprint(i)
				}
			}
		}
		if got != want {
			t.Errorf("%.60s: got %q, want %q", text, got, want)
		}
	}
}

func TestPartitionCalls(t *testing.T) {
	c := connect(t)
	lake := catalog.Canonical(c.names.Location(catalog.Default, ""))
	table := func(name, key string) Struct {
		return Struct{hive.TableName: name, hive.TableDatabase: "default", hive.TableType: "MANAGED_TABLE", hive.TableStorage: Struct{hive.StorageLocation: lake + "/t"},
			hive.TablePartitionKeys: hive.StructList(Struct{1: key, 2: "string"})}
	}
	part := func(location string, values ...string) Struct {
		return Struct{partValues: hive.StringList(values), partDatabase: "default", partTable: "t", partStorage: Struct{hive.StorageLocation: location}}
	}
	of := func(more ...any) Struct {
		args := Struct{1: "default", 2: "t"}
		for i, x := range more {
			args[int16(i+3)] = x
		}
		return args
	}
	one, outside := func(v string) hive.List { return hive.StringList([]string{v}) }, t.TempDir()
	for _, tt := range []struct {
		call      string
		args      Struct
		exception int16
		names     string // of t afterwards
	}{
		{"create_table", Struct{1: table("t", "p")}, 0, ""},
		{"add_partitions", Struct{1: hive.StructList(part("", "a/b"), part(outside, "out"))}, 0, "p=a%2Fb p=out"},
		{"add_partitions_req", Struct{1: of(hive.StructList(part("", "c"), part("", "out")), false)}, 2, "p=a%2Fb p=out"},
		{"add_partitions_req", Struct{1: of(hive.StructList(part("", "c"), part("", "out")), true)}, 0, "p=a%2Fb p=c p=out"},
		{"drop_partition_with_environment_context", of(one("out"), true), 0, "p=a%2Fb p=c"},
		{"add_partition", Struct{1: part("", "one", "more")}, 3, "p=a%2Fb p=c"},
		{"add_partition", Struct{1: part(lake+"/t/../other", "up")}, 3, "p=a%2Fb p=c"},
		{"get_partition_with_auth", of(one("none")), 2, "p=a%2Fb p=c"},
		{"alter_partition", of(part("", "none")), 1, "p=a%2Fb p=c"},
		{"rename_partition", of(one("c"), part("", "a/b")), 1, "p=a%2Fb p=c"},
		{"rename_partition", of(one("c"), part("", "d")), 0, "p=a%2Fb p=d"},
		{"drop_partition_by_name", of("p=a%2Fb", true), 0, "p=d"},
		{"drop_partition", of(one("a/b"), true), 1, "p=d"},
		{"alter_table", of(table("t", "q")), 2, "p=d"},
		{"alter_table", of(table("u", "p")), 0, ""},
	} {
		got := c.call(tt.call, tt.args)
		if delete(got, 0); len(got) != min(int(tt.exception), 1) || tt.exception > 0 && got[tt.exception] == nil {
			t.Errorf("%s %v: got %v, want the exception %d", tt.call, tt.args, got, tt.exception)
		}
		if got := c.call("get_partition_names", of(int16(-1))).Strings(0); !slices.Equal(got, strings.Fields(tt.names)) {
			t.Errorf("after %s %v: got %v, want %s", tt.call, tt.args, got, tt.names)
		}
	}
	moved := c.call("get_partition", Struct{1: "default", 2: "u", 3: one("d")}).Child(0).Child(partStorage).Str(hive.StorageLocation)
	if catalog.Canonical(moved) != lake+"/u/p=d" {
		t.Errorf("the partition of the renamed table is at %s", moved)
	}
	for _, pattern := range []string{lake + "/u/p=d", lake + "/_trash/*/p=a%2Fb", outside} {
		if found, _ := filepath.Glob(pattern); len(found) != 1 {
			t.Errorf("%s is missing", pattern)
		}
	}
	c.call("drop_table", Struct{1: "default", 2: "u", 3: true})
	if left, _ := filepath.Glob(lake + "/_catalog/.partitions/*/*"); len(left) > 0 {
		t.Errorf("a dropped table left %v", left)
	}
	if _, err := os.Stat(outside); err != nil {
		t.Error(err)
	}
}
