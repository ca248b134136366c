package column

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Intervals are Spark's ANSI intervals. A year-month interval counts months and a day-time interval microseconds.
// The Kind of both is KindLong. Expressions compute with them, but Delta cannot store them.

// An IntervalUnit is the first or the last field of an interval type, as in DAY TO SECOND.
type IntervalUnit uint8

// The fields of intervals, from the largest to the smallest.
const (
	Years IntervalUnit = iota + 1
	Months
	Days
	Hours
	Minutes
	Seconds
)

var intervalUnits = [...]struct {
	name      string
	size      int64 // in months or microseconds
	separator byte  // that is written before the field, unless it is the first
}{Years: {"year", 12, 0}, Months: {"month", 1, '-'}, Days: {"day", MicrosPerDay, 0}, Hours: {"hour", MicrosPerHour, ' '},
	Minutes: {"minute", MicrosPerMinute, ':'}, Seconds: {"second", MicrosPerSecond, ':'}}

// intervalTypes are indexed by Type.interval, which is also the Scale of a Scalar: 8 * first unit + last unit.
var intervalTypes = func() (all [64]*Type) {
	for first := Years; first <= Seconds; first++ {
		for last := first; last <= Seconds && (first <= Months) == (last <= Months); last++ {
			all[8*first+last] = &Type{Kind: KindLong, interval: uint8(8*first + last)}
		}
	}
	return all
}()

// IntervalOf returns the type INTERVAL first TO last, or nil if there is none, as for MONTH TO DAY.
func IntervalOf(first, last IntervalUnit) *Type { return intervalTypes[8*(first&7)+last&7] }

// IsInterval tells whether the type is an interval; its Kind is KindLong.
func (t *Type) IsInterval() bool { return t.interval != 0 }

// IntervalUnits returns the first and the last field of an interval type.
func (t *Type) IntervalUnits() (first, last IntervalUnit) {
	return IntervalUnit(t.interval / 8), IntervalUnit(t.interval % 8)
}

// CountsMonths tells whether the type is a year-month interval.
func (t *Type) CountsMonths() bool { return t.IsInterval() && IntervalUnit(t.interval%8) <= Months }

// Interval returns the value of an interval type that is n months or microseconds long.
func (t *Type) Interval(n int64) Scalar {
	return Scalar{Kind: IntervalScalar, Int: n, Scale: int(t.interval)}
}

// IntervalType returns the type of an IntervalScalar.
func (a Scalar) IntervalType() *Type { return intervalTypes[a.Scale] }

var intervalNames = func() (names [64]struct{ lower, upper string }) {
	for i, t := range intervalTypes {
		if t == nil {
			continue
		}
		first, last := t.IntervalUnits()
		name := intervalUnits[first].name
		if last != first {
			name += " to " + intervalUnits[last].name
		}
		names[i].lower, names[i].upper = name, strings.ToUpper(name)
	}
	return names
}()

// appendInterval writes an interval as Spark's CAST to string does: INTERVAL '1 02:03' DAY TO MINUTE.
func (a Scalar) appendInterval(dst []byte) []byte {
	dst = append(dst, "INTERVAL '"...)
	rest := uint64(a.Int)
	if a.Int < 0 {
		dst, rest = append(dst, '-'), -rest
	}
	first, last := a.IntervalType().IntervalUnits()
	for u := first; u <= last; u++ {
		size := uint64(intervalUnits[u].size)
		if u > first {
			dst = append(dst, intervalUnits[u].separator)
		}
		if u >= Hours && rest/size < 10 {
			dst = append(dst, '0')
		}
		dst, rest = strconv.AppendUint(dst, rest/size, 10), rest%size
	}
	if last == Seconds && rest > 0 {
		dst = append(dst, '.')
		for unit := uint64(MicrosPerSecond / 10); rest > 0; unit /= 10 {
			dst, rest = append(dst, '0'+byte(rest/unit)), rest%unit
		}
	}
	return append(append(dst, "' "...), intervalNames[a.Scale].upper...)
}

// An IntervalPart is one amount of an interval literal with its unit, such as "90" and "minutes", or "1 02:03", "day"
// and "minute". Units may be plural and in any letter case.
type IntervalPart struct {
	Amount, Unit string
	To           string // the last unit of a range, or empty
}

// ParseInterval returns the sum of the parts of an interval literal.
func ParseInterval(parts ...IntervalPart) (Scalar, error) {
	var sum Decimal
	first, last := Seconds, Years
	for _, p := range parts {
		n, from, to, err := p.read()
		if err != nil {
			return Scalar{}, err
		}
		sum, _ = sum.Add(n) // a part has at most 31 digits
		first, last = min(first, from), max(last, to)
	}
	t := IntervalOf(first, last)
	if t == nil {
		return Scalar{}, errors.New("deltalake: an interval counts either years and months or days and time; write two intervals")
	}
	n, ok := sum.Int64()
	if !ok || t.CountsMonths() && (n > math.MaxInt32 || n < math.MinInt32) {
		return Scalar{}, fmt.Errorf("deltalake: the value is too large for an %s", t)
	}
	return t.Interval(n), nil
}

// intervalUnit returns the field that a unit belongs to and the size of the unit.
func intervalUnit(name string) (IntervalUnit, int64, error) {
	singular := strings.TrimSuffix(strings.ToLower(name), "s")
	switch singular {
	case "week":
		return Days, 7 * MicrosPerDay, nil
	case "millisecond":
		return Seconds, 1000, nil
	case "microsecond":
		return Seconds, 1, nil
	}
	for u := Years; u <= Seconds; u++ {
		if intervalUnits[u].name == singular {
			return u, intervalUnits[u].size, nil
		}
	}
	return 0, 0, fmt.Errorf("deltalake: %q is not a unit of intervals; use year, month, week, day, hour, minute, second, millisecond or microsecond", name)
}

// read returns the months or microseconds of the part and its fields.
func (p IntervalPart) read() (n Decimal, first, last IntervalUnit, err error) {
	first, size, err := intervalUnit(p.Unit)
	if err != nil {
		return n, 0, 0, err
	}
	last, name := first, p.Unit
	if p.To != "" {
		var lastSize int64
		last, lastSize, err = intervalUnit(p.To)
		name += " TO " + p.To
		if err != nil || last == first || IntervalOf(first, last) == nil || size != intervalUnits[first].size || lastSize != intervalUnits[last].size {
			return n, 0, 0, fmt.Errorf("deltalake: %s is not a range of an interval, such as YEAR TO MONTH or DAY TO SECOND", name)
		}
	}
	rest, negative := strings.CutPrefix(strings.TrimSpace(p.Amount), "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	for u := first; u <= last; u++ {
		text := rest
		if u < last {
			text, rest, _ = strings.Cut(rest, string(intervalUnits[u+1].separator))
		}
		if u > first {
			size = intervalUnits[u].size
		}
		x, scale, ok := plainDecimal(text)
		ok = ok && text[0] != '-' && text[0] != '+' && x.Fits(19+scale) && (scale == 0 || size == MicrosPerSecond && scale <= 9)
		if ok {
			x, _ = x.Mul(DecimalFromInt64(size), 0)
			x, _ = x.QuoRem(Pow10(scale))
		}
		if !ok || u > first && x.Cmp(DecimalFromInt64(intervalUnits[u-1].size)) >= 0 {
			return n, 0, 0, fmt.Errorf("deltalake: %q is not a valid amount for INTERVAL %s", p.Amount, name)
		}
		n, _ = n.Add(x)
	}
	if negative {
		n = n.Neg()
	}
	return n, first, last, nil
}

// castInterval converts to an interval type, whose last field truncates the value.
func (a Scalar) castInterval(t *Type) (Scalar, bool) {
	if a.Kind != IntervalScalar || a.IntervalType().CountsMonths() != t.CountsMonths() {
		return a, false
	}
	_, last := t.IntervalUnits()
	if last != Seconds {
		a.Int -= a.Int % intervalUnits[last].size
	}
	return t.Interval(a.Int), true
}
