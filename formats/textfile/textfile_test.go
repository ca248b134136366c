package textfile

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/weirstream/weir/formats/cell"
)

func wanted(names ...string) (out []Column) {
	for _, n := range names {
		name, optional := strings.CutSuffix(n, "?")
		out = append(out, Column{Name: name, Optional: optional})
	}
	return out
}

// records cuts a text whole, as a reader does that sees it all.
func records(d Dialect, text string) (out [][]string, err error) {
	for data := []byte(text); len(data) > 0; {
		n := d.Record(data, true)
		record := d.Trim(data[:n])
		data = data[n:]
		if d.Blank(record) {
			continue
		}
		var row []string
		var scratch []byte
		for more := true; more; {
			var cell []byte
			if cell, _, record, more, err = d.Cell(record, &scratch); err != nil {
				return out, err
			}
			row = append(row, string(cell))
		}
		out = append(out, row)
	}
	return out, nil
}

// A form is found by what a file holds, or the file is refused with a reason.
func TestFind(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		o          Options
		want       string // of rows and columns, or of the fault
	}{
		{"swapped columns", "b,a\n1,2\n", Options{Header: Present, Columns: wanted("a", "b")}, "[1 0] [[1 2]]"},
		{"letter case and spaces", "First Name , LAST-NAME\nx,y\n", Options{Header: Present, Columns: wanted("last_name", "firstName")}, "[1 0] [[x y]]"},
		{"found without being told", "b;a\n1;2\n", Options{Columns: wanted("a", "b")}, "[1 0] [[1 2]]"},
		{"a name among data is no header", "b,x\n1,2\n", Options{Columns: wanted("a", "b")}, "[] [[b x] [1 2]]"},
		{"a header that lacks one", "a,b,d\n1,2,3\n", Options{Columns: wanted("a", "b", "c")}, "line 1 names the columns and lacks c: it has a, b, d"},
		{"told to have none", "a,b\n", Options{Header: Absent, Columns: wanted("a", "b")}, "[] [[a b]]"},
		{"semicolons without a header", "1;2,5\n2;3,5\n", Options{Columns: wanted("a", "b")}, "[] [[1 2,5] [2 3,5]]"},
		{"tabs", "a\tb\n1,5\tx\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[1,5 x]]"},
		{"bars", "a|b\n1|x\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[1 x]]"},
		{"a line for spreadsheets", "sep=;\na;b\n1;2\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[1 2]]"},
		{"a byte-order mark", "\ufeffa,b\n1,2\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[1 2]]"},
		{"titles", "Sales of May;;\n;;\na;b;c\n1;2;3\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1 -1] [[1 2 3]]"},
		{"data above the header", "1,2\na,b\n", Options{Header: Present, Columns: wanted("a", "b")}, "line 2 has the columns' names, but line 1 above it has as many values: remove what stands above the header"},
		{"old line ends", "a,b\r1,2\r3,4\r", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[1 2] [3 4]]"},
		{"spaces behind commas", "a, b\n1, 2\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[1 2]]"},
		{"quotes over lines", "a,\"b\n\"\n\"x\r\ny\",\"1,\"\"2\"\n", Options{Header: Present, Columns: wanted("a", "b")}, "[0 1] [[x\r\ny 1,\"2]]"},
		{"a column may lack", "a\n1\n", Options{Header: Present, Columns: wanted("a", "b?")}, "[0] [[1]]"},
		{"a column lacks", "a,bb\n1,2\n", Options{Header: Present, Columns: wanted("a", "b"), Of: "row"}, "line 1 names the columns and lacks b: it has a, bb"},
		{"no column is known", "x,y\n1,2\n", Options{Header: Present, Columns: wanted("a", "b"), Of: "row"}, "line 1 should name the columns: none of its names is a field of row: it has x, y; the fields are a, b"},
		{"the own name wins", "A,a,b\n1,2,3\n", Options{Header: Present, Columns: wanted("a", "b")}, "[-1 0 1] [[1 2 3]]"},
		{"two for one", "A,b,a_\n1,2,3\n", Options{Header: Present, Columns: wanted("a", "b")}, `line 1 has two columns for a: "A" and "a_"`},
		{"others are refused", "a,b,c\n", Options{Header: Present, Columns: wanted("a", "b"), Only: true, Of: "row"}, "line 1 has the columns c, which row lacks"},
		{"any columns", "Report\n\nx;y;z\n1;2;3\n", Options{}, "[] [[1 2 3]]"},
		{"padded rows", "x,y,,\n1,2,,\n", Options{}, "[] [[1 2  ]]"},
		{"no names at all", "1;2\n1;3\n", Options{}, "line 1 should name the columns and holds the number 1: put a header above it"},
		{"nothing", "", Options{Header: Present, Columns: wanted("a")}, "[] []"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.o.Cells = true
			f, err := Find([]byte(tt.text), true, tt.o)
			if err != nil {
				if err.Error() != tt.want {
					t.Errorf("got  %v\nwant %s", err, tt.want)
				}
				return
			}
			rows, err := records(f.Dialect, tt.text[f.Body:])
			if got := fmt.Sprint(f.Index, " ", rows); err != nil || got != tt.want {
				t.Errorf("got  %s, %v\nwant %s", got, err, tt.want)
			}
		})
	}
}

// Numbers and dates are read by their columns' own cells.
func TestStylesOfFile(t *testing.T) {
	text := "a;b;c\n1.234;1,5;03/04/2026\n2,5;7;13/04/2026\n"
	f, err := Find([]byte(text), true, Options{Cells: true, Header: Present, Columns: wanted("a", "b", "c")})
	if err != nil || f.Styles[0].Numbers != cell.Comma || f.Styles[2].Dates != cell.DayFirst {
		t.Errorf("%+v, %v", f, err)
	}
	f, err = Find([]byte(text), true, Options{Cells: true, Header: Present, Columns: wanted("a", "b", "c"), Decimal: '.', Dates: cell.MonthFirst})
	if err != nil || f.Styles[0].Numbers != cell.Point || f.Styles[2].Dates != cell.MonthFirst {
		t.Errorf("told: %+v, %v", f, err)
	}
	f, err = Find([]byte("a;b\n"), true, Options{Cells: true, Header: Present, Columns: wanted("a", "b")})
	if err != nil || f.Style(1).Numbers != cell.Unclear {
		t.Errorf("rows that came later: %+v, %v", f, err)
	}
}

// Where all cells are quoted, an empty one is as empty as without quotes.
func TestAllQuoted(t *testing.T) {
	for text, want := range map[string]bool{"\"a\",\"b\"\n\"\",\"1\"\n": false, "a,b\n\"\",1\n": true} {
		f, err := Find([]byte(text), true, Options{Cells: true, Header: Present, Columns: wanted("a", "b")})
		if err != nil {
			t.Fatal(err)
		}
		if _, quoted, _, _, err := f.Cell([]byte(text[f.Body:]), new([]byte)); quoted != want || err != nil {
			t.Errorf("%q: an empty text is one: %t, %v", text, quoted, err)
		}
	}
}

// writeCSV is a random table as some program writes it.
func writeCSV(r *rand.Rand, sep rune, crlf bool) (text string, rows [][]string) {
	var b bytes.Buffer
	w := csv.NewWriter(&b)
	w.Comma, w.UseCRLF = sep, crlf
	letters := []string{"a", "b", `"`, ",", ";", "\t", "\n", "é", " ", "7"}
	for range 1 + r.IntN(30) {
		row := []string{"k"}
		for range 3 {
			var c strings.Builder
			for range r.IntN(7) {
				c.WriteString(letters[r.IntN(len(letters))])
			}
			row = append(row, c.String())
		}
		rows = append(rows, row)
		if err := w.Write(row); err != nil {
			panic(err)
		}
	}
	w.Flush()
	return b.String(), rows
}

// What another library wrote is read as it was, wherever the text is cut.
func TestRecordsRandom(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		sep := []rune{',', ';', '\t'}[r.IntN(3)]
		text, want := writeCSV(r, sep, r.IntN(2) == 0)
		d := Dialect{End: '\n', Separator: byte(sep)}
		got, err := records(d, text)
		for _, row := range got { // the writer made CRLF of the breaks in texts, too
			for i := range row {
				row[i] = strings.ReplaceAll(row[i], "\r\n", "\n")
			}
		}
		if err != nil || fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Fatalf("%q\ngot  %q, %v\nwant %q", text, got, err, want)
		}
		// A reader that sees a part takes the same records off its beginning.
		cut := r.IntN(len(text) + 1)
		n, _ := d.Whole([]byte(text[:cut]), false)
		for at := 0; at < n; {
			part, whole := d.Record([]byte(text[at:n]), true), d.Record([]byte(text[at:]), true)
			if part != whole {
				t.Fatalf("%q cut at %d: the record at %d has %d bytes, %d when all is there", text, cut, at, part, whole)
			}
			at += part
		}
	}
}

// One misplaced quote costs one line.
func TestBadQuotes(t *testing.T) {
	d := Dialect{End: '\n', Separator: ','}
	for text, want := range map[string][]int{
		"1,\"a\n2,b\n":           {5, 4},
		"1,\"a\n2,\"b\"\n3,c\n":  {5, 6, 4},
		"1,\"a\"x\n2,b\n":        {7, 4},
		"1,5\" pipe\n2,6\" x\n":  {10, 7},
		"\"a\r\nb\" \r\n\"c\"\r": {9, 4},
	} {
		var got []int
		for at := 0; at < len(text); {
			n := d.Record([]byte(text[at:]), true)
			got = append(got, n)
			at += n
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

func packed(t testing.TB, name string, text []byte) []byte {
	var b bytes.Buffer
	var w io.WriteCloser
	switch name {
	case "gzip":
		w = gzip.NewWriter(&b)
	case "zstd":
		w, _ = zstd.NewWriter(&b)
	default:
		return text
	}
	_, err := w.Write(text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// A text is the same in every encoding and compression, from every offset on.
func TestText(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	var b strings.Builder
	for range 3000 {
		b.WriteString([]string{"Zoë,Köln\n", "plain text and more of it\r\n", "1,2,3\n"}[r.IntN(3)])
	}
	text := b.String()
	encode := map[string]func(string) (string, error){
		"utf-16le": func(s string) (string, error) {
			return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s)
		},
		"utf-16be": func(s string) (string, error) {
			return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewEncoder().String(s)
		},
		"windows-1252": charmap.Windows1252.NewEncoder().String,
		"cp850":        charmap.CodePage850.NewEncoder().String,
		"":             func(s string) (string, error) { return s, nil },
	}
	path := filepath.Join(t.TempDir(), "f")
	for name, enc := range encode {
		for _, packing := range []string{"", "gzip", "zstd"} {
			raw, err := enc(text)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, packed(t, packing, []byte(raw)), 0o666); err != nil {
				t.Fatal(err)
			}
			told := name
			if name == "utf-16le" { // its mark names it
				told = ""
			}
			f, err := Open(path, told, false)
			if err != nil {
				t.Fatal(err)
			}
			if f.Plain != (name == "" && packing == "") || f.Packed != (packing != "") {
				t.Errorf("%s %s: plain %t, packed %t", name, packing, f.Plain, f.Packed)
			}
			for _, at := range []int{0, r.IntN(len(text)), r.IntN(len(text)), len(text)} {
				if err := f.SeekTo(int64(at)); err != nil {
					t.Fatal(err)
				}
				if got, err := io.ReadAll(f); err != nil || string(got) != text[at:] {
					t.Errorf("%s %s: %d bytes from %d on, %v, want %d", name, packing, len(got), at, err, len(text)-at)
				}
			}
			if packing == "" {
				cut := strings.Index(text, "Köln")
				head, _ := enc(text[:cut])
				if n, err := f.Decoded(int64(len(head))); err != nil || n != int64(cut) && name != "utf-16le" {
					t.Errorf("%s: byte %d is at %d, %v, want %d", name, len(head), n, err, cut)
				}
			}
			if err := f.Close(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// What is no text is refused by its kind, and packed data that end early are told from
// damaged ones.
func TestTextFaults(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for begin, want := range map[string]string{
		"\xd0\xcf\x11\xe0": "it is no text but an Excel workbook of the old kind, or one with a password: save it as .xlsx or CSV",
		"PAR1":             "it is no text but a Parquet file",
	} {
		if err := os.WriteFile(path, []byte(begin), 0o666); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(path, "", false); err == nil || err.Error() != want {
			t.Errorf("%q: %v", begin, err)
		}
	}
	for _, name := range []string{"gzip", "zstd"} {
		whole := packed(t, name, bytes.Repeat([]byte("some text that is packed\n"), 50))
		for _, n := range []int{len(whole) / 2, len(whole) - 1} {
			if err := os.WriteFile(path, whole[:n], 0o666); err != nil {
				t.Fatal(err)
			}
			f, err := Open(path, "", false)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(f); !errors.Is(err, ErrCut) {
				t.Errorf("%s cut at %d of %d: %v", name, n, len(whole), err)
			}
			f.Close()
		}
	}
	if _, err := Open(path, "latin-99", false); err == nil || !strings.Contains(err.Error(), `no encoding is called "latin-99"`) {
		t.Errorf("unknown encoding: %v", err)
	}
}

// Records cover the text, whatever it is, and a part of it is cut like the whole.
func FuzzRecords(f *testing.F) {
	f.Add("a,\"b\n\"\n1,\"x\"\"y\"\n", 9, true)
	f.Add("a;b\r1;\"2\r", 3, false)
	f.Fuzz(func(t *testing.T, text string, cut int, lf bool) {
		d := Dialect{End: '\r', Separator: ','}
		if lf {
			d.End = '\n'
		}
		if cut < 0 || cut > len(text) {
			return
		}
		n, _ := d.Whole([]byte(text[:cut]), false)
		for at := 0; at < len(text); {
			all := d.Record([]byte(text[at:]), true)
			if all <= 0 || all > len(text)-at {
				t.Fatalf("%q: a record of %d bytes at %d", text, all, at)
			}
			if at < n && d.Record([]byte(text[at:n]), true) != all {
				t.Fatalf("%q cut at %d: the record at %d differs", text, n, at)
			}
			at += all
		}
		form, err := Find([]byte(text), true, Options{Cells: true, Columns: wanted("a", "b?")})
		if err == nil && (form.Body < 0 || form.Body > int64(len(text))) {
			t.Fatalf("%q: the body is at %d", text, form.Body)
		}
	})
}

// UTF-16 without a mark is not guessed, and is not read as UTF-8 either, although it is valid as that.
func TestUnmarkedUTF16IsRefused(t *testing.T) {
	for content, refused := range map[string]bool{
		"a\x00,\x00b\x00\n\x00": true, "\x00a\x00\n": true, "\x00\x00\xfe\xff\x00\x00\x00a": false, "a,b\n1,\x00\n": false,
	} {
		text, err := FromBytes([]byte(content), "")
		if err == nil {
			_, err = text.Scan(Options{Cells: true, Header: First})
		}
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "line 1 has a zero byte") {
			t.Errorf("%q: got %v", content, err)
		}
	}
}
