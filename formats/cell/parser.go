package cell

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// A Loss says what becomes of a value that its column cannot hold exactly.
type Loss uint8

// The rules for inexact values.
const (
	// Truncate cuts a time to the precision of its column, and refuses an inexact decimal.
	Truncate Loss = iota
	// Refuse refuses both.
	Refuse
	// Cast follows Spark: it rounds decimals, ignores a zone that the column lacks, and takes CAST's spellings too.
	Cast
)

// A Parser appends texts to columns as values of their types. Its zero value has the rules of flows.
type Parser struct {
	Zone *time.Location // of timestamps that name none; UTC
	Loss Loss
	// Exponents takes 1.23457E+12 for an exact number, although a spreadsheet may have shortened it.
	Exponents bool
	// Warn is told how Cast has changed a value. If it is set, a number outside its type's range is an error.
	Warn func(to *column.Vector, text []byte, change string)
}

// Append appends one value to a column of a primitive type, or nothing if it fails. Unless the column holds text or
// bytes, a blank text and words such as NULL are null.
func (p *Parser) Append(v *column.Vector, text []byte, style Style) error {
	err := p.append(v, text, style)
	switch {
	case err == nil:
	case len(bytes.TrimSpace(text)) == 0 || Null(text):
		v.AppendNull()
	case len(bytes.TrimSpace(text)) < len(text):
		return p.Append(v, bytes.TrimSpace(text), style)
	case style.Numbers > Point || !p.appendSQLNumber(v, text):
		return err
	}
	return nil
}

func (p *Parser) append(v *column.Vector, text []byte, style Style) error {
	switch t := v.Type; t.Kind {
	case column.KindString:
		v.AppendBytes(text)
	case column.KindLong, column.KindInteger, column.KindShort, column.KindByte:
		n, err := style.Numbers.Int(text, t)
		if err == nil && !appendInteger(v, n) {
			return doesNotFit(text, t)
		}
		return err
	case column.KindDouble, column.KindFloat:
		return p.appendFloat(v, text, style.Numbers)
	case column.KindDecimal:
		return p.appendDecimal(v, text, style.Numbers)
	case column.KindDate, column.KindTimestamp, column.KindTimestampNTZ:
		return p.AppendTime(v, text, style.Dates)
	case column.KindBoolean:
		b, ok := Bool(text)
		if !ok {
			return fmt.Errorf("%q is neither true nor false", Clip(text))
		}
		v.AppendBool(b)
	default:
		return fmt.Errorf("a cell of CSV holds no %s: use JSON", t)
	}
	return nil
}

func doesNotFit(text []byte, t fmt.Stringer) error {
	return fmt.Errorf("%q does not fit %s", Clip(text), t)
}

func appendInteger(v *column.Vector, n int64) bool {
	switch kind := v.Type.Kind; {
	case kind == column.KindLong:
		v.AppendLong(n)
	case kind == column.KindInteger && n == int64(int32(n)), kind == column.KindShort && n == int64(int16(n)),
		kind == column.KindByte && n == int64(int8(n)):
		v.AppendInt(int32(n))
	default:
		return false
	}
	return true
}

func (p *Parser) warn(v *column.Vector, text []byte, change string) {
	if p.Warn != nil {
		p.Warn(v, text, change)
	}
}

func (p *Parser) appendFloat(v *column.Vector, text []byte, style Numbers) error {
	bits := spark.FloatBits(v.Type)
	f, err := style.Float(text, bits, v.Type)
	switch {
	case err != nil:
		return err
	case p.Warn == nil:
	case f == 0 && len(text) > 4 && nonzero.Match(text):
		return fmt.Errorf("%q is outside the range of %s", Clip(text), v.Type)
	case math.Abs(f) >= 1<<24 && IsDigits(text) && strconv.FormatFloat(f, 'f', 0, 64) != string(text):
		p.Warn(v, text, "was rounded")
	}
	if bits == 32 {
		v.AppendFloat(float32(f))
	} else {
		v.AppendDouble(f)
	}
	return nil
}

var nonzero = regexp.MustCompile(`^[^eE]*[1-9]`)

func (p *Parser) appendDecimal(v *column.Vector, text []byte, style Numbers) error {
	t := v.Type
	if n, scale, ok := style.short(text); ok {
		if d, ok := column.DecimalFromInt64(n).Rescale(scale, t.Scale); ok && d.Fits(t.Precision) {
			v.AppendDecimal(d)
			return nil
		}
	}
	exact, err := style.Exact(nil, text)
	if err != nil {
		return err
	}
	if d, err := column.ParseDecimal(string(exact), t.Precision, t.Scale); err == nil {
		v.AppendDecimal(d)
		return nil
	}
	if p.Loss == Cast {
		if x, ok := spark.ReadText(string(exact), t); ok && v.AppendScalar(x) {
			p.warn(v, text, "was rounded")
			return nil
		}
	}
	return doesNotFit(text, t)
}

// appendSQLNumber appends a number in a spelling that only SQL takes, such as 1E+12, 1.5d or 0x1f.
func (p *Parser) appendSQLNumber(v *column.Vector, text []byte) bool {
	switch kind := v.Type.Kind; {
	case kind < column.KindByte || kind > column.KindDecimal:
		return false
	case p.Exponents && bytes.Contains(text, []byte("E+")):
		return p.Append(v, bytes.ToLower(text), Style{}) == nil
	case p.Loss != Cast:
		return false
	case kind == column.KindFloat || kind == column.KindDouble:
		x, ok := spark.ReadText(string(text), v.Type)
		return ok && (p.Warn == nil || x.Real != 0 && !math.IsInf(x.Real, 0)) && v.AppendScalar(x)
	}
	hex, isHex := strings.CutPrefix(string(text), "0x")
	n, err := strconv.ParseUint(hex, 16, 63)
	return isHex && err == nil && appendInteger(v, int64(n))
}

// AppendTime appends a date or a timestamp.
func (p *Parser) AppendTime(v *column.Vector, text []byte, order Dates) error {
	m, err := order.Time(text)
	if err != nil {
		if m, err = p.otherTime(text, err); err != nil {
			return err
		}
	}
	micros, kind, change := m.UnixMicro(), v.Type.Kind, ""
	switch {
	case kind == column.KindTimestamp && !m.Zone && p.Zone != nil:
		micros = spark.NewLocalTime(p.Zone).Instant(micros)
	case kind != column.KindTimestamp && p.Loss == Cast:
		micros += m.Offset.Microseconds()
	}
	switch {
	case p.Loss == Truncate:
	case kind == column.KindDate && micros%column.MicrosPerDay != 0:
		change = "has a time of day, the column has none"
	case kind == column.KindTimestampNTZ && (m.Offset != 0 || m.Zone && p.Loss == Refuse):
		change = "has a zone, the column has none"
	case m.Nanosecond()%1000 != 0:
		change = "is finer than a microsecond"
	}
	if change != "" && p.Loss == Refuse {
		return fmt.Errorf("%q %s", Clip(text), change)
	} else if change != "" {
		p.warn(v, text, change)
	}
	if kind == column.KindDate {
		v.AppendInt(int32(column.FloorDiv(micros, column.MicrosPerDay)))
	} else {
		v.AppendLong(micros)
	}
	return nil
}

// IsMicros reports whether a number can only be microseconds since 1970. From 1973 to 9999, these are not the seconds,
// milliseconds or nanoseconds of a time near ours.
func IsMicros(n int64) bool { return n >= 1e14 && n <= 253402300799999999 }

var zoneAfterSeconds = regexp.MustCompile(`:\d+:[\d.]+\s*[^\d.\s]`)

// otherTime reads a text that Dates.Time has refused for a reason.
func (p *Parser) otherTime(text []byte, reason error) (Moment, error) {
	text = Trim(text)
	if isYear := p.Loss == Cast && len(text) == 4; IsDigits(text) && !isYear {
		if n, err := strconv.ParseInt(string(text), 10, 64); err == nil && IsMicros(n) {
			return Moment{Time: time.UnixMicro(n), Clock: true, Zone: true}, nil
		}
		return Moment{}, fmt.Errorf("%q may be a time in several ways: write it as 2026-01-31, "+
			"or declare it as long and convert it with a function such as timestamp_seconds", Clip(text))
	}
	if p.Loss != Cast {
		return Moment{}, reason
	}
	instant, ok := spark.ReadText(string(text), column.Of(column.KindTimestamp))
	if !ok {
		return Moment{}, reason
	}
	shown, _ := spark.ReadText(string(text), column.Of(column.KindTimestampNTZ))
	offset := time.Duration(shown.Int-instant.Int) * time.Microsecond
	return Moment{Time: time.UnixMicro(instant.Int), Zone: zoneAfterSeconds.Match(text), Offset: offset}, nil
}
