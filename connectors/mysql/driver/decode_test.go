package driver

import (
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/weirstream/weir/deltalake/column"
)

// Values of the log are written as queries write them: numbers without a sign, names for enums, all bytes of bits.
func TestDecode(t *testing.T) {
	d := &decoder{
		table:    &replication.TableMapEvent{ColumnType: []byte{mysql.MYSQL_TYPE_TINY, mysql.MYSQL_TYPE_INT24, mysql.MYSQL_TYPE_STRING, mysql.MYSQL_TYPE_STRING, mysql.MYSQL_TYPE_BIT, mysql.MYSQL_TYPE_VARCHAR, mysql.MYSQL_TYPE_STRING, mysql.MYSQL_TYPE_TIME2}, ColumnMeta: []uint16{0, 0, 0, 0, 1<<8 | 2, 0, 3, 2}},
		unsigned: map[int]bool{0: true, 1: true},
		charsets: map[int]string{2: "latin1", 5: "latin1", 6: "binary"},
		enums:    map[int][]string{2: {"x", "gro\xdf"}},
		sets:     map[int][]string{3: {"p", "q", "r"}},
	}
	for i, tt := range []struct {
		value any
		want  string
	}{{int8(-1), "255"}, {int32(-1), "16777215"}, {int64(2), "groß"}, {int64(5), "p,r"}, {int64(0x201), "\x02\x01"}, {"Zo\xeb\x80\x81", "Zoë€\u0081"}, {"a", "a\x00\x00"}, {"-01:00:00", "-01:00:00.00"}} {
		if got := d.text(i, tt.value); string(got) != tt.want {
			t.Errorf("column %d: %v is %q, want %q", i, tt.value, got, tt.want)
		}
	}
}

// A column that comes has one value in the rows from before, as far as its default is one.
func TestFill(t *testing.T) {
	text, number := columnOf(&mysql.Field{Type: mysql.MYSQL_TYPE_VARCHAR}), columnOf(&mysql.Field{Type: mysql.MYSQL_TYPE_LONG})
	if number.Type.Kind != column.KindInteger {
		t.Errorf("an int is %s", number.Type)
	}
	for _, tt := range []struct {
		told catalogColumn
		want string
	}{
		{catalogColumn{nullable: true}, "-"}, {catalogColumn{hasDefault: true, defaultText: "web"}, "web"}, {catalogColumn{hasDefault: true, defaultText: "'it''s'"}, "it's"},
		{catalogColumn{hasDefault: true, defaultText: "NULL"}, "-"}, {catalogColumn{}, ""}, {catalogColumn{hasDefault: true, defaultText: "uuid()", extra: "DEFAULT_GENERATED"}, "-"},
		{catalogColumn{typeText: "enum('first','second')"}, "first"},
	} {
		got := "-"
		if fill := fillOf(&text, tt.told, tt.told.columnType(false)); fill != nil {
			got = *fill
		}
		if got != tt.want {
			t.Errorf("%v: %q, want %q", tt.told, got, tt.want)
		}
	}
}
