package sheet

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

// handmade returns a workbook with one sheet, given as the XML inside its worksheet element, and shared strings.
// Style 1 is a date. claimed, if it is not 0, is the size that the archive states for the sheet.
func handmade(t *testing.T, sheet, shared string, claimed uint64) []byte {
	t.Helper()
	const main, relations = "http://schemas.openxmlformats.org/spreadsheetml/2006/main", "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
	related := func(kind, target string) string {
		return `<Relationships xmlns="http://schemas.openxmlformats.org/package/2006/relationships"><Relationship Id="r1" Type="` + relations + kind + `" Target="` + target + `"/></Relationships>`
	}
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	for name, text := range map[string]string{
		"_rels/.rels":                related("/officeDocument", "xl/workbook.xml"),
		"xl/_rels/workbook.xml.rels": related("/worksheet", "/xl/worksheets/sheet1.xml"),
		"xl/workbook.xml":            `<workbook xmlns="` + main + `" xmlns:r="` + relations + `"><sheets><sheet name="one" sheetId="1" r:id="r1"/></sheets></workbook>`,
		"xl/styles.xml":              `<styleSheet xmlns="` + main + `"><cellXfs><xf numFmtId="0"/><xf numFmtId="14"/></cellXfs></styleSheet>`,
		"xl/sharedStrings.xml":       `<sst xmlns="` + main + `">` + shared + `</sst>`,
		"xl/worksheets/sheet1.xml":   `<worksheet xmlns="` + main + `">` + sheet + `</worksheet>`,
	} {
		create := z.Create
		if claimed > 0 && strings.Contains(name, "sheet1") {
			create = func(name string) (io.Writer, error) {
				return z.CreateRaw(&zip.FileHeader{Name: name, CompressedSize64: uint64(len(text)), UncompressedSize64: claimed})
			}
		}
		w, err := create(name)
		if err == nil {
			_, err = io.WriteString(w, text)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func sheetData(rows string) string { return "<sheetData>" + rows + "</sheetData>" }

func TestWorkbooksThatAreRefused(t *testing.T) {
	long := "<si><t>" + strings.Repeat("x", 30_000) + "</t></si>"
	const sharedCell = `<c t="s"><v>0</v></c>`
	for _, tt := range []struct {
		want, rows, shared string
		claimed            uint64
		tooLarge           bool
	}{
		{"it unpacks to more than 64 MiB", "", "", 1 << 30, true},
		{"its cells expand to more than 64 MiB", strings.Repeat("<row>"+sharedCell+"</row>", 3000), long, 0, true},
		{"its cells expand to more than 64 MiB", strings.Repeat(`<row><c r="XFD1"><v>1</v></c></row>`, 5000), "", 0, true},
		{"row 1 has more than 16 MiB", "<row>" + strings.Repeat(sharedCell, 600) + "</row>", long, 0, true},
		{"a cell or another value has more than 1 MiB", "", "<si>" + strings.Repeat("<r><t>"+strings.Repeat("x", 1000)+"</t></r>", 1100) + "</si>", 0, true},
		{"row 1 has more than 16384 cells", "<row>" + strings.Repeat("<c/>", 20_000) + "</row>", "", 0, true},
		{"more than 1048576 rows", `<row r="2000000000"/>`, "", 0, true},
		{"nested more than 100 levels", strings.Repeat("<x>", 200), "", 0, true},
		{"not a valid zip file", strings.Repeat("<row/>", 100), "", 200, false},
		{"row 2 comes after row 3", `<row r="3"/><row r="2"/>`, "", 0, false},
		{"cells of row 1 are out of order", `<row><c r="B1"><v>1</v></c><c r="A1"><v>2</v></c></row>`, "", 0, false},
		{"shared string that the workbook does not have", "<row>" + sharedCell + "</row>", "", 0, false},
		{"XML syntax error", "<row><c><v>1</v></c></row><row><c>", "", 0, false},
	} {
		_, done, err := CSV(bytes.NewReader(handmade(t, sheetData(tt.rows), tt.shared, tt.claimed)), "")
		if err == nil {
			done()
		}
		if err == nil || !strings.Contains(err.Error(), tt.want) || errors.Is(err, ErrTooLarge) != tt.tooLarge {
			t.Errorf("got %v, want %q", err, tt.want)
		}
	}
}

// Gaps cost no memory, the stated dimension does not count, and a cell has the style of its row or column.
func TestSparseSheet(t *testing.T) {
	sheet := `<dimension ref="A1:XFD1048576"/><cols><col min="2" max="2" style="1"/></cols>` + sheetData(
		`<row><c><v>46053</v></c><c><v>46053</v></c><c t="s"><v>0</v></c><c t="inlineStr"><is><t>007</t></is></c></row>`+
			`<row s="1"><c><v>46054</v></c></row><row r="50000"><c r="XFD50000" t="b"><v>1</v></c></row>`)
	r, done, err := CSV(bytes.NewReader(handmade(t, sheet, "<si><r><t>1</t></r><r><t>.50</t></r></si>", 0)), "")
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	want := "46053,2026-01-31,1.50,007\n2026-02-01" + strings.Repeat("\n", 49_998) + strings.Repeat(",", 16_383) + "true\n"
	if got, err := io.ReadAll(r); err != nil || string(got) != want {
		t.Errorf("got %d bytes, %.60q (%v), want %d", len(got), got, err, len(want))
	}
}
