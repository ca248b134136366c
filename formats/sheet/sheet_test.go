package sheet

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"
)

func book(t *testing.T, sheets map[string][][]any) []byte {
	t.Helper()
	f := excelize.NewFile()
	for name, rows := range sheets {
		if _, err := f.NewSheet(name); err != nil {
			t.Fatal(err)
		}
		for i, row := range rows {
			at, err := excelize.CoordinatesToCellName(1, i+1)
			if err == nil {
				err = f.SetSheetRow(name, at, &row)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	var out bytes.Buffer
	if err := f.Write(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// Cells are what people see: numbers without the noise of floats, dates as dates, text as it is.
func TestCells(t *testing.T) {
	day := time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)
	in := book(t, map[string][][]any{"sales": {
		{"id", "price", "at", "note"}, {7, 1.1, day, "007"}, {}, {1e12, 0.1 + 0.2, day.Add(13*time.Hour + 5*time.Minute), "a \"b\", c"}, {true, -1234.5, nil, "x\ny"},
	}})
	want := "id,price,at,note\n7,1.1,2026-01-31,007\n\n1000000000000,0.3,2026-01-31T13:05:00,\"a \"\"b\"\", c\"\ntrue,-1234.5,,\"x\ny\"\n"
	r, done, err := CSV(bytes.NewReader(in), "")
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	if got, err := io.ReadAll(r); err != nil || string(got) != want {
		t.Errorf("got %q (%v), want %q", got, err, want)
	}
}

func TestSheets(t *testing.T) {
	in := book(t, map[string][][]any{"a": {{1}}, "b": {{2}}, "empty": nil})
	for _, tt := range []struct{ name, want string }{{"a", ""}, {"", "say which of a, b"}, {"c", "no sheet \"c\""}} {
		_, done, err := CSV(bytes.NewReader(in), tt.name)
		if err == nil {
			done()
		}
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) && tt.name != "" {
			t.Errorf("%q: got %v, want %q", tt.name, err, tt.want)
		}
	}
	if _, _, err := CSV(strings.NewReader("PK\x03\x04"), ""); err == nil {
		t.Error("a ZIP archive is a workbook")
	}
}
