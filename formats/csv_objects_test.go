package formats

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// What is wrong with a cell is said in words of who declared its column, also in files without a header.
func TestObjectFaults(t *testing.T) {
	c, err := csvcodec.NewObjects(&column.Schema{Fields: []column.Field{column.Col("price", column.Of(column.KindDouble)), column.Col("sold", column.Of(column.KindDate))}})
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"$5,2026-01-31":   `field price: "$5" is not a number`,
		"5,46035":         "field sold: \"46035\" may be a time in several ways: write it as 2026-01-31, or declare it as long",
		"5,2026-01-31,up": "the line has more than the 2 cells of the declared fields",
	} {
		var row []byte
		var arena spi.Arena
		_, err := c.For(&textfile.Form{Dialect: textfile.Dialect{Separator: ',', End: '\n'}}).Decode([]byte(line), spi.Pointer(&row), &arena)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}
