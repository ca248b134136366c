package debezium

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// Flows find the placeholder in the JSON of an event, and SQL jobs in its columns.
func TestPlaceholderForms(t *testing.T) {
	const text, encoded = `"__debezium_unavailable_value"`, `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`
	numbers := strings.ReplaceAll(fmt.Sprint([]byte(text[1:len(text)-1])), " ", ", ")
	str := column.Of(column.KindString)
	array := func(of column.Kind) *column.Type { return column.ListOf(column.Of(of)) }
	for _, tt := range []struct {
		typ   *column.Type
		value string
		want  bool
	}{
		{str, text, true},
		{column.VariantType(), text, true},
		{column.Of(column.KindBinary), encoded, true},
		{array(column.KindString), "[ " + text + " ]", true},
		{array(column.KindBinary), "[" + encoded + "]", true},
		{array(column.KindInteger), numbers, true},
		{array(column.KindLong), numbers, true},
		{array(column.KindDouble), strings.ReplaceAll(numbers, ",", ".0,"), true},
		{column.MapOf(str, str), "{" + text + ":" + text + "}", true},
		{str, fmt.Sprintf("%q", "{"+text+":"+text+"}"), true},
		{str, `"__debezium_unavailable_value is a placeholder"`, false},
		{array(column.KindString), "[" + text + `,"b"]`, false},
		{array(column.KindInteger), strings.Replace(numbers, "100", "7", 1), false},
	} {
		row, rows := `{"a":`+tt.value+`}`, column.NewBatch(column.NewSchema(column.Col("a", tt.typ)))
		if err := jsoncodec.NewRowReader(rows.Schema, nil).Read([]byte(row), rows); err != nil {
			t.Fatal(err)
		}
		_, err := flatten(`{"op":"u","after":` + row + `}`)
		if inColumn := HasPlaceholder(rows.Columns[0], 0); inColumn != tt.want || errors.Is(err, ErrPlaceholder) != tt.want {
			t.Errorf("%s as %s: %v in its column, and %v in an update", tt.value, tt.typ, inColumn, err)
		}
		c, err := flatten(`{"op":"d","before":` + row + `}`)
		if err != nil || strings.Contains(c, `"a":null`) != tt.want {
			t.Errorf("%s in a delete: %s, %v", tt.value, c, err)
		}
	}
}
