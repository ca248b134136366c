package driver

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
)

// A decoder writes values of the log as queries have them.
type decoder struct {
	table    *replication.TableMapEvent
	unsigned map[int]bool
	charsets map[int]string
	enums    map[int][]string
	sets     map[int][]string
}

func decoderOf(t *replication.TableMapEvent, names charsets) *decoder {
	d := &decoder{t, t.UnsignedMap(), map[int]string{}, t.EnumStrValueMap(), t.SetStrValueMap()}
	// The server lists a collation for a VECTOR, which the library does not expect.
	blobs := *t
	blobs.ColumnType = slices.Clone(t.ColumnType)
	for i, kind := range blobs.ColumnType {
		if kind == mysql.MYSQL_TYPE_VECTOR {
			blobs.ColumnType[i] = mysql.MYSQL_TYPE_BLOB
		}
	}
	for _, collations := range []map[int]uint64{blobs.CollationMap(), t.EnumSetCollationMap()} {
		for i, id := range collations {
			d.charsets[i] = names.of(id)
		}
	}
	return d
}

// field returns what a query would say of a column.
func (d *decoder) field(i int) *mysql.Field {
	f := &mysql.Field{Type: d.table.ColumnType[i]}
	describeField(f, d.charsets[i], d.unsigned[i], int(d.table.ColumnMeta[i]>>8), int(d.table.ColumnMeta[i]&0xff))
	return f
}

// describeField completes a field that has a type. The precision and scale matter only for a decimal.
func describeField(f *mysql.Field, charset string, unsigned bool, precision, scale int) {
	if charset == "binary" {
		f.Charset = ofBytes
	}
	f.ColumnLength, f.Decimal = uint32(precision), uint8(scale)
	if unsigned {
		f.Flag = mysql.UNSIGNED_FLAG
	} else {
		f.ColumnLength++ // for the sign
	}
	if scale > 0 {
		f.ColumnLength++ // for the point
	}
}

// width returns the length of a BINARY column, and 0 for any other.
func (d *decoder) width(i int) int {
	if d.charsets[i] != "binary" || d.table.ColumnType[i] != mysql.MYSQL_TYPE_STRING || d.table.IsEnumOrSetColumn(i) {
		return 0
	}
	return int(d.table.ColumnMeta[i] & 0xff)
}

func (d *decoder) text(i int, v any) []byte {
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		return d.encoded(i, []byte(v))
	case []byte:
		return d.encoded(i, v)
	case int8:
		return d.whole(i, int64(v), uint64(uint8(v)))
	case int16:
		return d.whole(i, int64(v), uint64(uint16(v)))
	case int32:
		if d.table.ColumnType[i] == mysql.MYSQL_TYPE_INT24 {
			return d.whole(i, int64(v), uint64(uint32(v)&0xffffff))
		}
		return d.whole(i, int64(v), uint64(uint32(v)))
	case int64:
		return d.whole(i, v, uint64(v))
	case float32:
		return strconv.AppendFloat(nil, float64(v), 'g', -1, 32)
	case float64:
		return strconv.AppendFloat(nil, v, 'g', -1, 64)
	}
	return fmt.Append(nil, v) // unsigned integers and years
}

// withoutHTMLEscapes undoes the escapes that the library adds to JSON strings and the server does not.
var withoutHTMLEscapes = strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&", `\u2028`, "\u2028", `\u2029`, "\u2029")

func (d *decoder) encoded(i int, b []byte) []byte {
	kind, digits := d.table.ColumnType[i], int(d.table.ColumnMeta[i])
	switch {
	case kind == mysql.MYSQL_TYPE_JSON && len(b) == 0: // what a lenient session stores for a missing value
		return []byte("null")
	case kind == mysql.MYSQL_TYPE_JSON:
		return []byte(withoutHTMLEscapes.Replace(string(b)))
	case kind == mysql.MYSQL_TYPE_TIME2 && digits > 0 && !slices.Contains(b, '.'): // the library leaves out a fraction of zero
		return []byte(string(b) + "." + strings.Repeat("0", digits))
	case kind == mysql.MYSQL_TYPE_TIMESTAMP2 && isZeroDate(b) && bytes.ContainsAny(b, "123456789"): // MariaDB can store the first second of 1970
		return append([]byte("1970-01-01"), b[len("0000-00-00"):]...)
	case len(b) < d.width(i): // the log leaves out trailing zeros
		return append(slices.Clone(b), make([]byte, d.width(i)-len(b))...)
	case b == nil:
		return []byte{}
	}
	return toUTF8(d.charsets[i], b)
}

// whole writes a number, or what one stands for.
func (d *decoder) whole(i int, signed int64, unsigned uint64) []byte {
	if names, is := d.enums[i]; is {
		if signed < 1 || int(signed) > len(names) {
			return []byte{}
		}
		return toUTF8(d.charsets[i], []byte(names[signed-1]))
	}
	if names, is := d.sets[i]; is {
		var some []string
		for k, name := range names {
			if unsigned>>k&1 == 1 {
				some = append(some, name)
			}
		}
		return toUTF8(d.charsets[i], []byte(strings.Join(some, ",")))
	}
	if d.table.ColumnType[i] == mysql.MYSQL_TYPE_BIT {
		bits := int(d.table.ColumnMeta[i]>>8)*8 + int(d.table.ColumnMeta[i]&0xff)
		var b []byte
		for n := (bits + 7) / 8; n > 0; n-- {
			b = append(b, byte(unsigned>>(8*(n-1))))
		}
		return b
	}
	if d.unsigned[i] {
		return strconv.AppendUint(nil, unsigned, 10)
	}
	return strconv.AppendInt(nil, signed, 10)
}
