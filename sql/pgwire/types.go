package pgwire

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	duckdb "github.com/duckdb/duckdb-go/v2"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/sql"
)

var oids = map[string]uint32{
	"BOOLEAN": pgtype.BoolOID, "TINYINT": pgtype.Int2OID, "SMALLINT": pgtype.Int2OID, "INTEGER": pgtype.Int4OID, "BIGINT": pgtype.Int8OID,
	"UTINYINT": pgtype.Int2OID, "USMALLINT": pgtype.Int4OID, "UINTEGER": pgtype.Int8OID, "UBIGINT": pgtype.NumericOID, "HUGEINT": pgtype.NumericOID, "UHUGEINT": pgtype.NumericOID,
	"FLOAT": pgtype.Float4OID, "DOUBLE": pgtype.Float8OID, "VARCHAR": pgtype.TextOID, "BLOB": pgtype.ByteaOID, "DATE": pgtype.DateOID, "TIME": pgtype.TimeOID,
	"TIMESTAMP": pgtype.TimestampOID, "TIMESTAMPTZ": pgtype.TimestamptzOID, "INTERVAL": pgtype.IntervalOID, "UUID": pgtype.UUIDOID,
	oneByteChar: pgtype.QCharOID,
}

// oneByteChar is a type of PostgreSQL's catalog, for which catalog.sql uses an ENUM.
const oneByteChar = `"char"`

// oidOf returns the type that a client sees for one of DuckDB's. Lists, maps and structs
// are JSON.
func oidOf(of string) uint32 {
	if oid, ok := oids[of]; ok {
		return oid
	}
	switch {
	case strings.HasSuffix(of, "]"), strings.HasPrefix(of, "STRUCT"), strings.HasPrefix(of, "MAP"):
		return pgtype.JSONOID
	case strings.HasPrefix(of, "DECIMAL"):
		return pgtype.NumericOID
	case strings.HasPrefix(of, "TIMESTAMP"):
		return pgtype.TimestampOID
	}
	return pgtype.TextOID
}

// sizeOf is what PostgreSQL says of a type's length; below 0 it varies.
func sizeOf(oid uint32) int16 {
	switch oid {
	case pgtype.BoolOID:
		return 1
	case pgtype.Int2OID:
		return 2
	case pgtype.Int4OID, pgtype.Float4OID, pgtype.DateOID:
		return 4
	case pgtype.Int8OID, pgtype.Float8OID, pgtype.TimeOID, pgtype.TimestampOID, pgtype.TimestamptzOID:
		return 8
	case pgtype.UUIDOID, pgtype.IntervalOID:
		return 16
	}
	return -1
}

// modifierOf returns the precision and scale of a decimal as PostgreSQL packs them, and -1 for other types.
func modifierOf(of string) int32 {
	if oidOf(of) != pgtype.NumericOID {
		return -1
	}
	var precision, scale int32
	if _, err := fmt.Sscanf(of, "DECIMAL(%d,%d)", &precision, &scale); err != nil {
		return -1
	}
	return precision<<16 + scale + 4
}

// zonedText writes an instant as PostgreSQL does.
func zonedText(t time.Time) []byte {
	text := t.Format("2006-01-02 15:04:05.999999-07:00:00")
	return []byte(strings.TrimSuffix(strings.TrimSuffix(text, ":00"), ":00"))
}

// encode returns a value as the client wants it: text (0) or binary (1).
func encode(m *pgtype.Map, zone *time.Location, col sql.Column, format int16, v any) ([]byte, error) {
	if v == nil {
		return nil, nil
	}
	oid := oidOf(col.Type)
	switch x := v.(type) {
	case *big.Int:
		v = pgtype.Numeric{Int: x, Valid: true}
	case uint64:
		v = pgtype.Numeric{Int: new(big.Int).SetUint64(x), Valid: true}
	case duckdb.Decimal:
		v = pgtype.Numeric{Int: x.Value, Exp: -int32(x.Scale), Valid: true}
	case duckdb.Interval:
		v = pgtype.Interval{Months: x.Months, Days: x.Days, Microseconds: x.Micros, Valid: true}
	case float32:
		if format == 0 && math.IsInf(float64(x), 0) {
			return encode(m, zone, col, format, float64(x))
		}
	case float64:
		if format == 0 && math.IsInf(x, 1) {
			return []byte("Infinity"), nil
		} else if format == 0 && math.IsInf(x, -1) {
			return []byte("-Infinity"), nil
		}
	case time.Time:
		if oid == pgtype.TimestamptzOID && format == 0 && x.Year() > 0 {
			return zonedText(x.In(zone)), nil
		}
		if oid == pgtype.TimeOID {
			day := time.Date(x.Year(), x.Month(), x.Day(), 0, 0, 0, 0, x.Location())
			v = pgtype.Time{Microseconds: x.Sub(day).Microseconds(), Valid: true}
		}
	case []byte:
		if oid == pgtype.UUIDOID {
			v = [16]byte(x)
		}
	}
	if oid == pgtype.TextOID || oid == pgtype.JSONOID || oid == pgtype.QCharOID {
		return []byte(sql.Text(v, col.Type)), nil
	}
	b, err := m.Encode(oid, format, v, []byte{})
	if err != nil {
		return nil, fmt.Errorf("column %s: %w", col.Name, err)
	}
	return b, nil
}

// zonedDate is how JDBC writes a date, whose zone PostgreSQL drops.
var zonedDate = regexp.MustCompile(`^\d{4}-\d\d-\d\d [+-]\d\d(:\d\d)?$`)

// decode reads a value of the client's. It returns nil, a sql.List, the bytes of a bytea, or else a text.
func decode(m *pgtype.Map, oid uint32, format int16, src []byte) (any, error) {
	if src == nil {
		return nil, nil
	}
	if (oid == 0 || oid == pgtype.DateOID) && format == 0 && zonedDate.Match(src) {
		src = src[:len("2026-01-31")]
	}
	t, known := m.TypeForOID(oid)
	switch {
	case isArray(m, oid):
		return listOf(m, t, format, src)
	case oid == pgtype.ByteaOID && format == 0:
		return byteaOf(string(src))
	case oid == pgtype.ByteaOID:
		return append([]byte{}, src...), nil
	case oid == pgtype.JSONBOID && format != 0 && len(src) > 0:
		src = src[1:] // its version
	case format == 0 && (oid == pgtype.Int2OID || oid == pgtype.Int4OID || oid == pgtype.Int8OID):
		if _, err := strconv.ParseInt(strings.TrimSpace(string(src)), 10, 64); err != nil { // DuckDB would round it
			return nil, fmt.Errorf("%.40q is not an integer", src)
		}
	case format == 0 && (oid == pgtype.DateOID || oid == pgtype.TimestampOID || oid == pgtype.TimestamptzOID) && shortYear.Match(src):
		return nil, fmt.Errorf("%.40q is not a date in the form 2026-01-31", src)
	case format == 0 && oid == pgtype.BoolOID:
		return cmp.Or(switches[strings.ToLower(string(src))], strings.ToValidUTF8(string(src), "?")), nil
	case known && format != 0 && oid != pgtype.JSONOID && oid != pgtype.TextOID:
		v, err := t.Codec.DecodeValue(m, oid, format, src)
		if err == nil {
			src, err = m.Encode(oid, 0, v, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	if !utf8.Valid(src) {
		return nil, fmt.Errorf("%.40q is not UTF-8", src)
	}
	if oid == pgtype.NumericOID {
		return withoutExponent(string(src)), nil
	}
	return string(src), nil
}

// withoutExponent writes out a number such as 1E-8, which DuckDB does not cast to the smallest decimal that holds it.
func withoutExponent(text string) string {
	if !strings.ContainsAny(text, "eE") {
		return text
	}
	if _, scale, exact := digitsOf(decimalType(text)); exact {
		if x, ok := new(big.Rat).SetString(text); ok {
			return x.FloatString(scale)
		}
	}
	return text
}

// shortYear matches a date such as 01/02/26, which DuckDB would put into the year 1.
var shortYear = regexp.MustCompile(`^\s*\d{1,3}\D`)

// switches are PostgreSQL's booleans that DuckDB lacks.
var switches = map[string]string{"on": "true", "off": "false"}

// byteaOf reads the text of a bytea, in the hex or the escape format.
func byteaOf(text string) ([]byte, error) {
	if digits, ok := strings.CutPrefix(text, `\x`); ok {
		return hex.DecodeString(digits)
	}
	return unescape([]byte(text)), nil
}

func isArray(m *pgtype.Map, oid uint32) bool {
	t, ok := m.TypeForOID(oid)
	if ok {
		_, ok = t.Codec.(*pgtype.ArrayCodec)
	}
	return ok
}

// duckOf are DuckDB's names for the types of lists' elements; all others are text.
var duckOf = map[uint32]string{
	pgtype.BoolArrayOID: "BOOLEAN", pgtype.Int2ArrayOID: "SMALLINT", pgtype.Int4ArrayOID: "INTEGER", pgtype.Int8ArrayOID: "BIGINT", pgtype.Float4ArrayOID: "FLOAT", pgtype.Float8ArrayOID: "DOUBLE",
	pgtype.DateArrayOID: "DATE", pgtype.TimestampArrayOID: "TIMESTAMP", pgtype.TimestamptzArrayOID: "TIMESTAMPTZ", pgtype.UUIDArrayOID: "UUID",
	pgtype.OIDArrayOID: "UINTEGER",
}

// arrayBlanks matches a quoted or escaped part of an array's text, or punctuation with the blanks around it, which
// PostgreSQL ignores and pgtype does not.
var arrayBlanks = regexp.MustCompile(`(?s)("(?:[^"\\]|\\.)*"|\\.)|\s*([{},])\s*`)

var errDimensions = errors.New("expected an array of one dimension")

// listOf reads a list, whose elements DuckDB gets as texts.
func listOf(m *pgtype.Map, t *pgtype.Type, format int16, src []byte) (any, error) {
	elem := t.Codec.(*pgtype.ArrayCodec).ElementType
	var raw pgtype.Array[pgtype.Text]
	if format == 0 {
		if err := m.Scan(pgtype.TextArrayOID, 0, arrayBlanks.ReplaceAll(src, []byte("$1$2")), &raw); err != nil {
			return nil, err
		}
		if len(raw.Dims) > 1 {
			return nil, errDimensions
		}
	} else {
		// The header has the number of dimensions, flags, the elements' type, and each dimension's length.
		if len(src) < 12 || binary.BigEndian.Uint32(src) > 1 {
			return nil, errDimensions
		}
		if len(src) >= 16 && int(binary.BigEndian.Uint32(src[12:])) > len(src)/4 {
			return nil, errors.New("the array is shorter than its header says")
		}
		v, err := t.Codec.DecodeValue(m, t.OID, format, src)
		if err != nil {
			return nil, err
		}
		all, _ := v.([]any)
		for _, x := range all {
			text, err := m.Encode(elem.OID, 0, x, []byte{})
			if err != nil {
				return nil, err
			}
			raw.Elements = append(raw.Elements, pgtype.Text{String: string(text), Valid: text != nil})
		}
	}
	l := sql.List{Of: cmp.Or(duckOf[t.OID], "VARCHAR"), Values: make([]*string, len(raw.Elements))}
	for i, e := range raw.Elements {
		if elem.OID == pgtype.NumericOID {
			e.String = withoutExponent(e.String)
		}
		if e.Valid {
			l.Values[i] = &e.String
		}
	}
	return l, nil
}

// listOID is the type of a list as its parameter has it; 0 where there is none.
func listOID(of string) uint32 {
	for oid, name := range duckOf {
		if name+"[]" == of {
			return oid
		}
	}
	return map[string]uint32{"VARCHAR[]": pgtype.TextArrayOID}[of]
}
