package rowkey

import (
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

func TestKeysAreShownAsSQL(t *testing.T) {
	const seven = "\x01\x80\x00\x00\x00\x00\x00\x00\x07"
	id, name := column.Col("id", column.Of(column.KindLong)), column.Col("name", column.Of(column.KindString))
	check := func(key any, want string, fields ...column.Field) {
		t.Helper()
		if got := keyText(fields, key); got != want {
			t.Errorf("%q is shown as %s, want %s", key, got, want)
		}
	}
	check("", "()")
	check(Long{Value: -7}, "-7", id)
	check(seven+"\x01it's\x00\x00", "(7, 'it''s')", id, name)
	check("\x00\x01\n\x00\x00", "(NULL, X'0a')", id, name)
	check(Unmatchable, "NULL", id, name)
	check(seven, "DATE '1970-01-08'", column.Col("day", column.Of(column.KindDate)))
	check("\x01\x01\x01"+seven+"\x00", "ARRAY[ROW(7)]", column.Col("all", column.ListOf(column.StructOf(id))))
}
