package logical

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
)

// A Temporal is the meaning of an integer that is a date, a time of day or a timestamp.
type Temporal struct {
	Kind column.Kind // a time of day is a string
	Unit time.Duration
}

const day = 24 * time.Hour

// Temporals has the logical types of Avro, Kafka Connect and Debezium.
var Temporals = map[string]Temporal{
	"date":                   {column.KindDate, day},
	"time-millis":            {column.KindString, time.Millisecond},
	"time-micros":            {column.KindString, time.Microsecond},
	"timestamp-millis":       {column.KindTimestamp, time.Millisecond},
	"timestamp-micros":       {column.KindTimestamp, time.Microsecond},
	"timestamp-nanos":        {column.KindTimestamp, time.Nanosecond},
	"local-timestamp-millis": {column.KindTimestampNTZ, time.Millisecond},
	"local-timestamp-micros": {column.KindTimestampNTZ, time.Microsecond},
	"local-timestamp-nanos":  {column.KindTimestampNTZ, time.Nanosecond},

	"org.apache.kafka.connect.data.Date":      {column.KindDate, day},
	"org.apache.kafka.connect.data.Time":      {column.KindString, time.Millisecond},
	"org.apache.kafka.connect.data.Timestamp": {column.KindTimestamp, time.Millisecond},

	"io.debezium.time.Date":           {column.KindDate, day},
	"io.debezium.time.Time":           {column.KindString, time.Millisecond},
	"io.debezium.time.MicroTime":      {column.KindString, time.Microsecond},
	"io.debezium.time.NanoTime":       {column.KindString, time.Nanosecond},
	"io.debezium.time.Timestamp":      {column.KindTimestampNTZ, time.Millisecond},
	"io.debezium.time.MicroTimestamp": {column.KindTimestampNTZ, time.Microsecond},
	"io.debezium.time.NanoTimestamp":  {column.KindTimestampNTZ, time.Nanosecond},
}

// ZonedTimestamp is Debezium's name for a string that is a timestamp.
const ZonedTimestamp = "io.debezium.time.ZonedTimestamp"

// VariableDecimal is Debezium's name for a decimal whose scale is part of each value, such as PostgreSQL's plain
// numeric. It is a struct of scale and value, and becomes a string because no decimal column holds all such numbers.
const VariableDecimal = "io.debezium.data.VariableScaleDecimal"

// TakesNumber reports whether a column takes a Temporal as the number that encodes it. The type may be nil.
func TakesNumber(t *column.Type) bool {
	numbers := []column.Kind{
		column.KindByte, column.KindShort, column.KindInteger, column.KindLong,
		column.KindFloat, column.KindDouble, column.KindDecimal,
	}
	return t != nil && slices.Contains(numbers, t.Kind)
}

// Append appends a value as a JSON string.
func (t Temporal) Append(dst []byte, n int64) []byte {
	if t.Kind == column.KindDate {
		return AppendTime(dst, time.Unix(n*int64(day/time.Second), 0), time.DateOnly)
	}
	perSecond := int64(time.Second / t.Unit)
	seconds, nanos := n/perSecond, n%perSecond*int64(t.Unit)
	switch t.Kind {
	case column.KindTimestamp:
		return AppendTime(dst, time.Unix(seconds, nanos), time.RFC3339Nano)
	case column.KindTimestampNTZ:
		return AppendTime(dst, time.Unix(seconds, nanos), "2006-01-02T15:04:05.999999999")
	default: // MySQL's TIME can be negative, or longer than a day
		sign := ""
		if n < 0 {
			sign, seconds, nanos = "-", -seconds, -nanos
		}
		return fmt.Appendf(dst, `"%s%02d:%s"`, sign, seconds/3600, time.Unix(seconds%3600, nanos).UTC().Format("04:05.999999999"))
	}
}

// AppendTime appends a time in UTC as a JSON string.
func AppendTime(dst []byte, at time.Time, layout string) []byte {
	return append(at.UTC().AppendFormat(append(dst, '"'), layout), '"')
}

// maxDecimal limits the bytes and the scale of a decimal.
const maxDecimal = 1000

// DecimalType returns a string for a decimal that no column can hold.
func DecimalType(precision, scale int) *column.Type {
	if precision < 1 || precision > 38 || scale < 0 || scale > precision {
		return column.Of(column.KindString)
	}
	return column.DecimalOf(precision, scale)
}

// AppendDecimal appends a number whose unscaled value is big-endian two's complement.
func AppendDecimal(dst, unscaled []byte, scale int, quoted bool) ([]byte, error) {
	if len(unscaled) > maxDecimal || scale > maxDecimal || scale < -maxDecimal {
		return dst, fmt.Errorf("a decimal has %d bytes and the scale %d, and the limit of both is %d", len(unscaled), scale, maxDecimal)
	}
	if d, ok := column.DecimalFromBytes(unscaled); ok && !quoted && len(unscaled) < 16 && scale >= 0 && scale <= 38 {
		return d.AppendText(dst, scale), nil
	}
	n, sign := new(big.Int).SetBytes(unscaled), ""
	if len(unscaled) > 0 && unscaled[0] >= 0x80 {
		n.Sub(new(big.Int).Lsh(big.NewInt(1), uint(8*len(unscaled))), n)
		sign = "-"
	}
	text := n.String()
	if scale > 0 {
		text = strings.Repeat("0", max(0, scale+1-len(text))) + text
		text = text[:len(text)-scale] + "." + text[len(text)-scale:]
	} else if n.Sign() != 0 {
		text += strings.Repeat("0", -scale)
	}
	if quoted {
		return AppendText(dst, sign+text)
	}
	return append(append(dst, sign...), text...), nil
}
