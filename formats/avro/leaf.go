package avro

import (
	"math"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
)

// A leafStep appends a value without children to a column. It returns false, and appends nothing, if the value is out
// of range or is not UTF-8.
type leafStep func(in *cursor, to *column.Vector) bool

// The seconds since 1970 of the years 1 to 9999.
const (
	firstSecond   = -62_135_596_800
	lastSecond    = 253_402_300_799
	secondsPerDay = 86_400
)

// leaf returns nil unless the column has the type itself or one that it is promoted to.
func (r *Reader) leaf(t *Type, want *column.Type) leafStep {
	switch m := t.meaningFor(want); {
	case m == temporal:
		return r.temporalStep(t.time, want.Kind)
	case m == decimal && want.Kind == column.KindDecimal && t.scale >= 0 && t.scale <= want.Scale:
		return func(in *cursor, to *column.Vector) bool {
			d, ok := column.DecimalFromBytes(in.bytes(t))
			if ok && t.scale != want.Scale {
				d, ok = d.Rescale(t.scale, want.Scale)
			}
			if !ok || !d.Fits(want.Precision) {
				return false
			}
			to.AppendDecimal(d)
			return true
		}
	case m != plain:
	case t.isInteger():
		return integerStep(want)
	case t.kind == kindBoolean && want.Kind == column.KindBoolean:
		return func(in *cursor, to *column.Vector) bool { to.AppendBool(in.boolean()); return true }
	case t.kind == kindFloat && want.Kind == column.KindFloat:
		return func(in *cursor, to *column.Vector) bool { to.AppendFloat(in.float()); return true }
	case t.kind == kindDouble && want.Kind == column.KindDouble:
		return func(in *cursor, to *column.Vector) bool { to.AppendDouble(in.double()); return true }
	case t.kind == kindEnum && want.Kind == column.KindString:
		return func(in *cursor, to *column.Vector) bool { to.AppendString(in.symbol(t)); return true }
	case (t.kind == kindBytes || t.kind == kindString || t.kind == kindFixed) && want.Kind == column.KindBinary:
		return func(in *cursor, to *column.Vector) bool { to.AppendBytes(in.bytes(t)); return true }
	case (t.kind == kindBytes || t.kind == kindString) && want.Kind == column.KindString:
		return textStep((*column.Vector).AppendBytes)
	case t.kind == kindString && want.IsVariant():
		return textStep((*column.Vector).AppendVariantText)
	}
	return nil
}

func textStep(add func(*column.Vector, []byte)) leafStep {
	return func(in *cursor, to *column.Vector) bool {
		text := in.sized()
		if !utf8.Valid(text) {
			return false
		}
		add(to, text)
		return true
	}
}

func integerStep(want *column.Type) leafStep {
	switch {
	case want.Kind == column.KindLong:
		return func(in *cursor, to *column.Vector) bool { to.AppendLong(in.long()); return true }
	case want.Kind == column.KindInteger:
		return rangeStep(math.MinInt32, math.MaxInt32)
	case want.Kind == column.KindShort:
		return rangeStep(math.MinInt16, math.MaxInt16)
	case want.Kind == column.KindByte:
		return rangeStep(math.MinInt8, math.MaxInt8)
	case want.Kind == column.KindFloat:
		return func(in *cursor, to *column.Vector) bool { to.AppendFloat(float32(in.long())); return true }
	case want.Kind == column.KindDouble:
		return func(in *cursor, to *column.Vector) bool { to.AppendDouble(float64(in.long())); return true }
	case want.IsVariant():
		return func(in *cursor, to *column.Vector) bool { to.AppendVariantInt(in.long()); return true }
	}
	return nil
}

func rangeStep(least, most int64) leafStep {
	return func(in *cursor, to *column.Vector) bool {
		n := in.long()
		if n < least || n > most {
			return false
		}
		to.AppendInt(int32(n))
		return true
	}
}

func (r *Reader) temporalStep(t logical.Temporal, want column.Kind) leafStep {
	isTimestamp := func(k column.Kind) bool { return k == column.KindTimestamp || k == column.KindTimestampNTZ }
	switch {
	case t.Kind == column.KindDate && want == column.KindDate:
		return rangeStep(firstSecond/secondsPerDay, lastSecond/secondsPerDay)
	case !isTimestamp(t.Kind) || !isTimestamp(want) || t.Kind != want && r.Zoned:
		return nil
	case t.Unit == time.Nanosecond:
		return func(in *cursor, to *column.Vector) bool {
			to.AppendLong(time.Unix(0, in.long()).UnixMicro())
			return true
		}
	}
	perSecond, micros := int64(time.Second/t.Unit), t.Unit.Microseconds()
	return func(in *cursor, to *column.Vector) bool {
		n := in.long()
		if n < firstSecond*perSecond || n >= (lastSecond+1)*perSecond {
			return false
		}
		to.AppendLong(n * micros)
		return true
	}
}
