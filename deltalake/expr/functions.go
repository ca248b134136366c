package expr

import (
	"maps"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
)

// A Function is what an expression can call by name.
type Function struct {
	Least, Most int                             // arguments
	Type        *column.Type                    // of its values; nil: that of its arguments
	TypeOf      func(args []*Expr) *column.Type // instead of Type, where they decide
	Nulls       bool                            // it is called with null arguments too; others are null with one of them
	Nested      bool                            // it takes arrays and objects too; others refuse them

	// Row computes one row. It keeps nothing, and has the same answer for the same
	// arguments, as it is called once for rows that repeat.
	Row func(args []column.Scalar, mode Mode) (column.Scalar, error)
}

// Functions are those that expressions can call, by their names in small letters.
type Functions map[string]*Function

// Builtin returns the functions of Spark's SQL that Delta's constraints and generated
// columns use. The caller may add to them.
func Builtin() Functions { return maps.Clone(builtin) }

var builtin = func() Functions {
	f := Functions{
		"to_date": of(1, column.KindDate, func(a []column.Scalar, m Mode) (column.Scalar, error) {
			return convert(a[0], column.Of(column.KindDate), m)
		}),
		"upper":  texts(1, func(s []string) string { return strings.ToUpper(s[0]) }),
		"lower":  texts(1, func(s []string) string { return strings.ToLower(s[0]) }),
		"trim":   texts(1, func(s []string) string { return strings.Trim(s[0], " ") }),
		"concat": texts(64, func(s []string) string { return strings.Join(s, "") }),
		"length": of(1, column.KindLong, func(a []column.Scalar, _ Mode) (column.Scalar, error) {
			return integer(utf8.RuneCountInString(a[0].Text())), nil
		}),
		"abs": {Least: 1, Most: 1, Row: func(a []column.Scalar, _ Mode) (column.Scalar, error) {
			if c, ok := a[0].Compare(column.Scalar{Kind: column.IntScalar}); ok && c < 0 {
				v, _ := a[0].Negate()
				return v, nil
			}
			return a[0], nil
		}},
		"mod": {Least: 2, Most: 2, Row: func(a []column.Scalar, m Mode) (column.Scalar, error) { return arith("%", a[0], a[1], m) }},
		"startswith": of(2, column.KindBoolean, func(a []column.Scalar, _ Mode) (column.Scalar, error) {
			return column.BoolOf(strings.HasPrefix(a[0].Text(), a[1].Text())), nil
		}),
		"substring": {Least: 2, Most: 3, Type: column.Of(column.KindString), Row: func(a []column.Scalar, _ Mode) (column.Scalar, error) { return column.TextOf(substring(a)), nil }},
		"date_trunc": of(2, column.KindTimestamp, func(a []column.Scalar, m Mode) (column.Scalar, error) {
			t, ok, err := moment(a[1], m)
			if !ok {
				return column.Scalar{}, err
			}
			return truncTime(strings.ToLower(a[0].Text()), t)
		}),
		"date_format": of(2, column.KindString, func(a []column.Scalar, m Mode) (column.Scalar, error) {
			t, ok, err := moment(a[0], m)
			if !ok {
				return column.Scalar{}, err
			}
			return dateFormat(t, a[1].Text())
		}),
		"coalesce": {Least: 1, Most: 64, Nulls: true, Nested: true, Row: firstValue},
		"nvl":      {Least: 2, Most: 2, Nulls: true, Nested: true, Row: firstValue},
		"nullif": {Least: 2, Most: 2, Nulls: true, Nested: true, Row: func(a []column.Scalar, _ Mode) (column.Scalar, error) {
			if c, ok := a[0].Compare(a[1]); ok && c == 0 {
				return column.Scalar{}, nil
			}
			return a[0], nil
		}},
	}
	for name, part := range map[string]func(time.Time) int{
		"year": time.Time.Year, "month": func(t time.Time) int { return int(t.Month()) }, "day": time.Time.Day,
		"hour": time.Time.Hour, "minute": time.Time.Minute, "second": time.Time.Second,
	} {
		f[name] = of(1, column.KindLong, func(a []column.Scalar, m Mode) (column.Scalar, error) {
			t, ok, err := moment(a[0], m)
			if !ok {
				return column.Scalar{}, err
			}
			return integer(part(t)), nil
		})
	}
	for name, same := range map[string]string{"dayofmonth": "day", "date": "to_date", "substr": "substring", "ifnull": "nvl"} {
		f[name] = f[same]
	}
	return f
}()

func of(n int, k column.Kind, row func([]column.Scalar, Mode) (column.Scalar, error)) *Function {
	return &Function{Least: n, Most: n, Type: column.Of(k), Row: row}
}

func texts(most int, fn func([]string) string) *Function {
	return &Function{Least: 1, Most: most, Type: column.Of(column.KindString), Row: func(a []column.Scalar, _ Mode) (column.Scalar, error) {
		s := make([]string, len(a))
		for i := range a {
			s[i] = a[i].Text()
		}
		return column.TextOf(fn(s)), nil
	}}
}

func integer(n int) column.Scalar { return column.Scalar{Kind: column.IntScalar, Int: int64(n)} }

// moment reads an argument as a time; ok is false where it is none.
func moment(x column.Scalar, m Mode) (t time.Time, ok bool, err error) {
	c, err := convert(x, column.Of(column.KindTimestamp), m)
	return time.UnixMicro(c.Int).UTC(), err == nil && c.Kind != column.NullScalar, err
}

func firstValue(a []column.Scalar, _ Mode) (column.Scalar, error) {
	for _, x := range a {
		if x.Kind != column.NullScalar {
			return x, nil
		}
	}
	return column.Scalar{}, nil
}
