package infer

import (
	"bytes"
	"cmp"
	"regexp"
	"strconv"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// A Dialect is a set of rules for finding types.
type Dialect uint8

// The dialects.
const (
	// Proposal finds types that a person reviews. JSON values of different types make a variant.
	Proposal Dialect = iota
	// Table is Proposal for a new table. It also finds dates in JSON, and a field without values is a string.
	Table
	// Spark finds Spark's types. JSON strings and values of different types are strings, and fields are sorted.
	Spark
)

// kinds is a set of column.Kinds.
type kinds uint32

const (
	asDouble    kinds = 1 << column.KindDouble
	asLong      kinds = 1 << column.KindLong
	asInteger   kinds = 1 << column.KindInteger
	asBoolean   kinds = 1 << column.KindBoolean
	asDate      kinds = 1 << column.KindDate
	asTimestamp kinds = 1 << column.KindTimestamp
)

// A Text finds the type of a column from the texts of its values. Its zero value is ready.
type Text struct {
	Dialect Dialect

	fits kinds // all values so far
	seen bool
}

// Add adds a value that is not null.
func (t *Text) Add(text []byte, style cell.Style) {
	var fits kinds
	switch {
	case t.seen && t.fits == 0:
	case t.Dialect == Spark:
		fits = sparkKinds(text)
	case len(cell.Trim(text)) == 0:
		return
	default:
		fits = losslessKinds(cell.Trim(text), style)
	}
	if t.seen {
		fits &= t.fits
	}
	t.fits, t.seen = fits, true
}

// Type returns the narrowest type for the values.
func (t *Text) Type() *column.Type {
	for _, kind := range []column.Kind{
		column.KindInteger, column.KindLong, column.KindDouble, column.KindBoolean, column.KindDate, column.KindTimestamp,
	} {
		if t.fits&(1<<kind) != 0 {
			return column.Of(kind)
		}
	}
	return column.Of(column.KindString)
}

func losslessKinds(text []byte, style cell.Style) kinds {
	unsigned := bytes.TrimPrefix(text, []byte("-"))
	isCode := len(unsigned) > 1 && unsigned[0] == '0' && unsigned[1]-'0' <= 9 || text[0] == '+' // as in 007 and +49
	if number, err := style.Numbers.Number(nil, text); err == nil && !isCode {
		switch {
		case len(number) <= 18 && !bytes.ContainsAny(number, ".eE"):
			return asLong | asDouble
		case len(number) <= 17:
			return asDouble
		}
	}
	if _, ok := cell.Bool(text); ok && len(text) >= 4 {
		return asBoolean
	}
	return timeKinds(text, style.Dates)
}

func timeKinds(text []byte, order cell.Dates) kinds {
	switch m, err := order.Time(text); {
	case err != nil:
		return 0
	case m.Clock:
		return asTimestamp
	}
	return asDate | asTimestamp
}

var isoMinutes = regexp.MustCompile(`^.{10}[ T]\d\d:\d\d$`)

func sparkKinds(text []byte) kinds {
	if len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-' {
		if _, ok := cell.ParseTime(text); ok || len(text) == len(time.DateOnly) || isoMinutes.Match(text) {
			return timeKinds(text, cell.Unordered)
		}
		return 0
	}
	if bytes.EqualFold(text, []byte("true")) || bytes.EqualFold(text, []byte("false")) {
		return asBoolean
	}
	if bytes.ContainsAny(text, ".eE") {
		if _, err := strconv.ParseFloat(string(text), 64); err != nil || bytes.ContainsAny(text, "xX_") {
			return 0
		}
		return asDouble
	}
	switch n, err := strconv.ParseInt(string(text), 10, 64); {
	case err != nil:
		return 0
	case n == int64(int32(n)):
		return asInteger | asLong | asDouble
	case n > -1e18 && n < 1e18:
		return asLong | asDouble
	}
	return asLong
}

var decimalNumber = regexp.MustCompile(`^(-?)0*(\d*)(\.\d+)$`)

// AppendValue appends a text as the JSON value that it looks like by itself: a boolean, a number or a string.
func AppendValue(dst, text []byte) []byte {
	switch fits := sparkKinds(text); {
	case fits == asBoolean:
		return strconv.AppendBool(dst, len(text) == len("true"))
	case fits&asLong != 0 && text[0] != '+':
		n, _ := strconv.ParseInt(string(text), 10, 64)
		return strconv.AppendInt(dst, n, 10)
	case fits == asDouble:
		if m := decimalNumber.FindStringSubmatch(string(text)); m != nil {
			return append(dst, m[1]+cmp.Or(m[2], "0")+m[3]...)
		}
	}
	return jsoncodec.AppendString(dst, string(text))
}
