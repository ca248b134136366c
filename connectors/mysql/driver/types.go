package driver

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/deltalake/column"
)

const (
	ofBytes   = 63 // the character set of bytes
	maxDigits = 38 // of a decimal; longer ones are read as text
)

// columnOf returns what a column of a result is.
func columnOf(f *mysql.Field) changes.Column {
	kind := column.KindString
	unsigned := f.Flag&mysql.UNSIGNED_FLAG != 0
	c := changes.Column{Name: string(f.Name)}
	switch f.Type {
	case mysql.MYSQL_TYPE_TINY, mysql.MYSQL_TYPE_SHORT, mysql.MYSQL_TYPE_INT24, mysql.MYSQL_TYPE_YEAR:
		kind = column.KindInteger
	case mysql.MYSQL_TYPE_LONG:
		if kind = column.KindInteger; unsigned {
			kind = column.KindLong
		}
	case mysql.MYSQL_TYPE_LONGLONG:
		if unsigned {
			c.Type = column.DecimalOf(20, 0)
			return c
		}
		kind = column.KindLong
	case mysql.MYSQL_TYPE_FLOAT:
		kind = column.KindFloat
	case mysql.MYSQL_TYPE_DOUBLE:
		kind = column.KindDouble
	case mysql.MYSQL_TYPE_DECIMAL, mysql.MYSQL_TYPE_NEWDECIMAL:
		digits := int(f.ColumnLength) // with the sign and the point
		if f.Decimal > 0 {
			digits--
		}
		if !unsigned {
			digits--
		}
		if digits <= maxDigits {
			c.Type = column.DecimalOf(digits, int(f.Decimal))
			return c
		}
		c.Parse = parseLongDecimal
	case mysql.MYSQL_TYPE_DATE, mysql.MYSQL_TYPE_NEWDATE:
		kind, c.Parse = column.KindDate, parseTime
	case mysql.MYSQL_TYPE_DATETIME, mysql.MYSQL_TYPE_DATETIME2:
		kind, c.Parse = column.KindTimestampNTZ, parseTime
	case mysql.MYSQL_TYPE_TIMESTAMP, mysql.MYSQL_TYPE_TIMESTAMP2:
		kind, c.Parse = column.KindTimestamp, parseTime
	case mysql.MYSQL_TYPE_JSON:
		c.Parse = parseJSON
	case mysql.MYSQL_TYPE_BIT, mysql.MYSQL_TYPE_GEOMETRY, mysql.MYSQL_TYPE_VECTOR:
		kind = column.KindBinary
	case mysql.MYSQL_TYPE_VARCHAR, mysql.MYSQL_TYPE_VAR_STRING, mysql.MYSQL_TYPE_STRING, mysql.MYSQL_TYPE_TINY_BLOB, mysql.MYSQL_TYPE_BLOB, mysql.MYSQL_TYPE_MEDIUM_BLOB, mysql.MYSQL_TYPE_LONG_BLOB:
		if f.Charset == ofBytes {
			kind = column.KindBinary
		}
	}
	c.Type = column.Of(kind)
	return c
}

// isZeroDate tells whether the year, month or day of a date or time is 0.
func isZeroDate(text []byte) bool {
	return bytes.HasPrefix(text, []byte("0000-")) || bytes.Contains(text, []byte("-00"))
}

// parseTime reads a date or time. A zero date becomes null.
func parseTime(v *column.Vector, text []byte) error {
	if isZeroDate(text) {
		v.AppendNull()
		return nil
	}
	return changes.AppendText(v, text)
}

// guardKey makes a mirror refuse a zero date in a key, which would become a null that matches no row.
func (r *reader) guardKey(rel *changes.Relation) {
	for _, i := range rel.Key {
		c := &rel.Columns[i]
		if !r.Keeps || !slices.Contains([]column.Kind{column.KindDate, column.KindTimestamp, column.KindTimestampNTZ}, c.Type.Kind) {
			continue
		}
		c.Parse = func(v *column.Vector, text []byte) error {
			if isZeroDate(text) {
				return errors.New("a zero date cannot be part of a key")
			}
			return parseTime(v, text)
		}
	}
}

// parseLongDecimal leaves out the zeros that queries put before the value of a ZEROFILL column, as the log does.
func parseLongDecimal(v *column.Vector, text []byte) error {
	for len(text) > 1 && text[0] == '0' && text[1] != '.' {
		text = text[1:]
	}
	v.AppendBytes(text)
	return nil
}

// parseJSON leaves out the spaces that queries have and the log has not.
func parseJSON(v *column.Vector, text []byte) error {
	var b bytes.Buffer
	err := json.Compact(&b, text)
	v.AppendBytes(b.Bytes())
	return err
}
