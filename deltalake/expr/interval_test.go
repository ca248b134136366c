package expr

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
)

// The values of intervals are compared with Spark's in deltalake/dialect.

func TestIntervalMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"interval '1 month 2 days'":                       "write two intervals",
		"interval '1 fortnight'":                          `"fortnight" is not a unit`,
		"interval '1'":                                    "needs amounts with units",
		"interval '1.5' day":                              `"1.5" is not a valid amount`,
		"interval '1 24' day to hour":                     `"1 24" is not a valid amount`,
		"interval '1' month to day":                       "is not a range",
		"interval '999999999' year":                       "too large",
		"interval :n day":                                 "must be a literal",
		"interval 1 day / 0":                              "INTERVAL '1' DAY / 0 has no result",
		"interval 1 day + interval 1 month":               "has no meaning",
		"interval 1 day < interval 1 month":               "cannot be compared",
		"interval 1 day = 1":                              "cannot be compared",
		"timestamp '2000-01-01' + interval 400000 years":  "overflows",
		"timestamp '2000-01-01' + interval 106751991 day": "overflows",
	} {
		e, err := Parse(text)
		if err == nil {
			e, err = e.Strict().Bind(column.NewSchema())
		}
		if err == nil {
			_, err = e.Program().Value()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func TestIntervalsAreNotStored(t *testing.T) {
	e, err := Parse("interval 1 hour")
	if err == nil {
		e, err = e.Bind(column.NewSchema())
	}
	if err != nil {
		t.Fatal(err)
	}
	err = column.NewSchema(column.Col("wait", column.ListOf(e.Type()))).Validate()
	if err == nil || !strings.Contains(err.Error(), "interval hour, which Delta cannot store") {
		t.Errorf("a table of intervals: %v", err)
	}
	one := &column.Batch{Len: 1}
	v, err := e.Program().Column(one, e.Type(), "wait")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (column.Caster{}).Column(v, long, "wait"); err == nil {
		t.Error("a column of intervals became one of longs")
	}
	if _, err := e.Program().Column(one, long, "wait"); err == nil || !strings.Contains(err.Error(), "cannot hold INTERVAL '01' HOUR") {
		t.Errorf("an interval in a column of longs: %v", err)
	}
}

// Errors name the values as they were written, and only rows that are selected raise them.
func TestErrorsOfSelectedRows(t *testing.T) {
	b := column.NewBatch(column.NewSchema(column.Col("a", long), column.Col("s", text)))
	for i := range int64(3 * chunk) {
		b.Columns[0].AppendLong(i)
		b.Columns[1].AppendString([]string{"1", "x"}[i%2])
		b.Len++
	}
	for source, want := range map[string]string{
		"7 / (a - 2000)":                           "7 / 0 has no result",
		"1.50 / (a - 2000)":                        "1.50 / 0 has no result",
		"a * 4611686018427387904":                  "2 * 4611686018427387904 overflows",
		"cast(s as int)":                           `"x" is no integer`,
		"cast(a as byte)":                          `"128" is no byte`,
		"if(a % 2 = 0, cast(s as int), 0)":         "",
		"a = 2000 or 7 / (a - 2000) > 0":           "",
		"coalesce(nullif(a, 0), 1 / (a + 1), 1/0)": "",
		"substring(if(a % 2 = 0, s, null), s)":     "",
	} {
		e, err := Parse(source)
		if err == nil {
			e, err = e.Strict().Bind(b.Schema)
		}
		if err == nil {
			_, err = e.Program().Column(b, e.Type(), "v")
		}
		if (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", source, err, want)
		}
	}
}
