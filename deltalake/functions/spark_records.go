package functions

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// recordOptions are the options of the functions of JSON and CSV: names in lower case and their values, by turns.
type recordOptions []cell

func (o recordOptions) get(name string) string {
	for k := 0; k+1 < len(o); k += 2 {
		if o[k].text() == name {
			return o[k+1].text()
		}
	}
	return ""
}

func (o recordOptions) is(name, value string) bool { return strings.EqualFold(o.get(name), value) }

func (o recordOptions) separator() string {
	return strings.ReplaceAll(cmp.Or(o.get("sep"), o.get("delimiter"), ","), `\t`, "\t")
}

func (o recordOptions) check(malformed bool, record cell) error {
	if malformed && o.is("mode", "FAILFAST") {
		return fmt.Errorf("%.80q does not have the schema, and the mode is FAILFAST", record.text())
	}
	return nil
}

var (
	datePatterns patternCache[spark.Pattern]
	timeOptions  = map[column.Kind]struct{ name, written string }{
		column.KindDate:         {"dateformat", "yyyy-MM-dd"},
		column.KindTimestamp:    {"timestampformat", "yyyy-MM-dd'T'HH:mm:ss.SSSXXX"},
		column.KindTimestampNTZ: {"timestampntzformat", "yyyy-MM-dd'T'HH:mm:ss.SSS"},
	}
)

// parse reads the text of a field.
func (o recordOptions) parse(text string, t *column.Type) (column.Scalar, bool) {
	if pattern := o.get(timeOptions[t.Kind].name); pattern != "" {
		at, err := spark.ParseTime(text, pattern)
		return ofTime(at.UnixMicro()), err == nil
	}
	if t.Kind == column.KindDecimal {
		text = strings.ReplaceAll(text, ",", "")
	}
	x, ok := spark.ReadText(text, t)
	switch x.Kind {
	case column.BoolScalar:
		return x, ok && strings.EqualFold(text, x.Text())
	case column.IntScalar, column.DecimalScalar:
		return x, ok && text == strings.TrimSpace(text)
	default:
		return x, ok
	}
}

// format writes a primitive value that is not null.
func (o recordOptions) format(c cell) (string, error) {
	option, isTime := timeOptions[c.v.Type.Kind]
	switch {
	case isTime:
		signs, err := datePatterns.get(cmp.Or(o.get(option.name), option.written), spark.ParsePattern)
		x, _ := c.scalar().Cast(moment)
		return string(spark.AppendTime(nil, time.UnixMicro(x.Int).UTC(), signs)), err
	case c.v.Type.Kind == column.KindDecimal:
		return string(appendBigDecimal(nil, c.scalar().Text())), nil
	}
	return string(appendDisplay(nil, c)), nil
}

// sparkCSV adds from_csv and to_csv. Spark escapes a quote with a backslash, which package csv cannot.
func (s set) sparkCSV() {
	s.cells("from_csv", "xx?x+", func(out *column.Vector, a []cell) error {
		o := recordOptions(a[2:])
		fields, err := splitCSV(a[0].text(), o.separator())
		if err != nil {
			return err
		}
		malformed := len(fields) != len(out.Children)
		for k, child := range out.Children {
			if k >= len(fields) || fields[k] == "" || fields[k] == o.get("nullvalue") {
				child.AppendNull()
			} else if x, ok := o.parse(fields[k], child.Type); !ok || !child.AppendScalar(x) {
				child.AppendNull()
				malformed = true
			}
		}
		out.AppendElements()
		return o.check(malformed, a[0])
	})
	escapes := strings.NewReplacer(`"`, `\"`, `\`, `\\`)
	s.cells("to_csv", "x?x+", func(out *column.Vector, a []cell) error {
		o, fields := recordOptions(a[1:]), make([]string, len(a[0].v.Children))
		for k := range fields {
			if a[0].field(k).null() {
				fields[k] = o.get("nullvalue")
				continue
			}
			text, err := o.format(a[0].field(k))
			if err != nil {
				return err
			}
			text = strings.TrimLeftFunc(text, isBlank)
			quoted := text == "" || k == 0 && text[0] == '#' || strings.ContainsAny(text, "\"\r\n") || strings.Contains(text, o.separator())
			text = strings.TrimRightFunc(text, isBlank)
			if quoted {
				text = `"` + escapes.Replace(text) + `"`
			}
			fields[k] = text
		}
		return putText(out, strings.Join(fields, o.separator()))
	})
}

func isBlank(r rune) bool { return r <= ' ' }

func splitCSV(line, separator string) (fields []string, err error) {
	for rest, more := line, true; more; {
		var quoted []byte
		isQuoted := strings.HasPrefix(rest, `"`)
		if isQuoted {
			for rest = rest[1:]; rest != "" && rest[0] != '"'; rest = rest[1:] {
				if strings.HasPrefix(rest, `\"`) || strings.HasPrefix(rest, `\\`) {
					rest = rest[1:]
				}
				quoted = append(quoted, rest[0])
			}
			rest = strings.TrimPrefix(rest, `"`)
		}
		var plain string
		plain, rest, more = strings.Cut(rest, separator)
		if isQuoted && plain != "" {
			return nil, fmt.Errorf("%.80q has a quote within a quoted field: escape it with a backslash", line)
		}
		fields = append(fields, string(quoted)+plain)
	}
	return fields, nil
}
