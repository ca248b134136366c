package formats

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/textfile"
)

// What is wrong with a cell is said in words of who declared its column, also in files without a header.
func TestObjectFaults(t *testing.T) {
	schema := column.NewSchema(column.Col("price", column.Of(column.KindDouble)),
		column.Col("sold", column.Of(column.KindDate)))
	for line, want := range map[string]string{
		"$5,2026-01-31":   `field price: "$5" is not a number`,
		"5,46035":         "field sold: \"46035\" may be a time in several ways: write it as 2026-01-31, or declare it as long",
		"5,2026-01-31,up": "the line has more than the 2 cells of the declared fields",
	} {
		form := &textfile.Form{Dialect: textfile.Dialect{Separator: ',', End: '\n'}}
		err := csvcodec.NewDecoder(form, csvcodec.FlowRules(), schema, nil).Read([]byte(line), column.NewBatch(schema))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}
