package driver

import (
	"encoding/hex"
	"errors"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

// typeOf returns what a type of PostgreSQL is in columns, and how its values are read. Those that have
// no like come as the text that PostgreSQL writes.
func typeOf(oid uint32, modifier int32) (*column.Type, func(v *column.Vector, text []byte) error) {
	switch oid {
	case 16:
		return column.Of(column.KindBoolean), nil
	case 21, 23:
		return column.Of(column.KindInteger), nil
	case 20, 26:
		return column.Of(column.KindLong), nil
	case 700:
		return column.Of(column.KindFloat), nil
	case 701:
		return column.Of(column.KindDouble), nil
	case 17:
		return column.Of(column.KindBinary), parseBytes
	case 1082:
		return column.Of(column.KindDate), parseTime
	case 1114:
		return column.Of(column.KindTimestampNTZ), parseTime
	case 1184:
		return column.Of(column.KindTimestamp), parseTime
	case 1700:
		precision, scale := int(modifier-4)>>16, int((modifier-4)&0x7ff)
		if modifier >= 4 && precision <= 38 && scale <= precision {
			return column.DecimalOf(precision, scale), parseNumber
		}
	}
	return column.Of(column.KindString), nil
}

// exactKeys makes the key columns of a mirrored table refuse values that would be read as another one. Two rows could
// otherwise get the same key. Infinity is allowed, because it is the usual end of a period.
func exactKeys(columns []changes.Column) {
	for i, c := range columns {
		if !c.Key || c.Parse == nil || c.Type.Kind == column.KindBinary {
			continue
		}
		columns[i].Parse = func(v *column.Vector, text []byte) error {
			if s := string(text); s == "NaN" || strings.HasSuffix(s, " BC") || strings.IndexByte(s, '-') > 4 {
				return errors.New("it is part of the key, and a Delta table has no such value")
			}
			return c.Parse(v, text)
		}
	}
}

// fillable reports whether a mirror reads a column's default, which it gets as plain text, as the right value.
func fillable(c changes.Column, text string) bool {
	if c.Parse == nil {
		return true
	}
	want, got := column.NewVector(c.Type), column.NewVector(c.Type)
	if c.Parse(want, []byte(text)) != nil || changes.AppendText(got, []byte(text)) != nil || want.Null(0) {
		return false
	}
	return *column.FormatPartitionValue(want, 0) == *column.FormatPartitionValue(got, 0)
}

func parseBytes(v *column.Vector, text []byte) error {
	if len(text) < 2 || text[0] != '\\' || text[1] != 'x' {
		return errors.New("want bytes as \\x and hexadecimal digits")
	}
	b := make([]byte, hex.DecodedLen(len(text)-2))
	_, err := hex.Decode(b, text[2:])
	v.AppendBytes(b)
	return err
}

// parseNumber reads a numeric, whose NaN no decimal has.
func parseNumber(v *column.Vector, text []byte) error {
	if string(text) == "NaN" {
		v.AppendNull()
		return nil
	}
	return changes.AppendText(v, text)
}

// parseTime reads a date or time. What lies before the year 1 or behind 9999, and infinity, becomes the
// first or the last that tables have.
func parseTime(v *column.Vector, text []byte) error {
	s := string(text)
	first := s == "-infinity" || strings.HasSuffix(s, " BC")
	last := s == "infinity" || strings.IndexByte(s, '-') > 4
	if !first && !last {
		return changes.AppendText(v, text)
	}
	s = map[bool]string{true: "0001-01-01", false: "9999-12-31"}[first]
	if v.Type.Kind != column.KindDate {
		s += map[bool]string{true: " 00:00:00", false: " 23:59:59.999999"}[first]
	}
	return changes.AppendText(v, []byte(s))
}
