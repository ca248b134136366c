package driver

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

type sale struct {
	ID    int64
	City  string
	Price float64
	At    time.Time
	Note  *string
}

func (s sale) String() string {
	note := "-"
	if s.Note != nil {
		note = *s.Note
	}
	return fmt.Sprintf("%d %s %g %s %s", s.ID, s.City, s.Price, s.At.Format(time.RFC3339), note)
}

// sales is the environment of a source of sales in a format.
func (s *stage) sales(format string, options ...string) spi.Env {
	env := s.env(0, 1, options...)
	env.Connector.Format, env.Elem, env.Value = format, reflect.TypeFor[sale](), nil
	if format == "json" {
		var err error
		if env.Value, err = jsoncodec.New(env.Elem); err != nil {
			s.t.Fatal(err)
		}
	}
	return env
}

// rowsOf polls until want rows came or, with want < 0, the reader has ended.
func rowsOf[T any](s *stage, r spi.Reader, want int) (out []string, err error) {
	for (want < 0 || len(out) < want) && !r.Ended() {
		var b batchtest.Batch[T]
		_, n, err := r.Poll(&b, 50, nil)
		if err != nil {
			return out, err
		}
		for _, v := range b.Values {
			out = append(out, fmt.Sprint(v))
		}
		if n == 0 && !r.Ended() {
			s.await()
		}
	}
	return out, nil
}

// asFlow reads sales as flows do: as rows with columns that only the options tell.
func (s *stage) asFlow(options []string) (out []string) {
	schema, err := (&column.Schema{Fields: []column.Field{
		column.Col("id", column.Of(column.KindLong)), column.Col("city", column.Of(column.KindString)), column.Col("price", column.Of(column.KindDouble)),
		column.Col("at", column.Of(column.KindTimestamp)), column.Col("note", column.Of(column.KindString)),
	}}).MarshalJSON()
	env := s.sales("csv", append(options, "columns", string(schema))...)
	env.Elem = typeRow
	r := s.open(env, nil)
	for err == nil && !r.Ended() {
		var b batchtest.Batch[record.Row]
		var n int
		_, n, err = r.Poll(&b, 50, nil)
		for _, made := range b.Values {
			text := must(jsoncodec.ForRows().Append(nil, spi.Pointer(&made)))
			var row sale
			err = errors.Join(err, json.Unmarshal(text, &row))
			out = append(out, fmt.Sprint(row))
		}
		if n == 0 && err == nil && !r.Ended() {
			s.await()
		}
	}
	if err != nil {
		s.t.Error(err)
	}
	return out
}

// book is a workbook; more is the name of a second sheet, which has the rows then.
func book(t *testing.T, more string, rows ...[]any) string {
	f, name := excelize.NewFile(), "Sheet1"
	err := f.SetCellValue(name, "A1", "notes")
	if more != "" {
		_, err = f.NewSheet(more)
		name = more
	}
	for i, row := range rows {
		err = errors.Join(err, f.SetSheetRow(name, fmt.Sprint("A", i+1), &row))
	}
	b, werr := f.WriteToBuffer()
	if err = errors.Join(err, werr); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// A file that is saved in another way gives the same rows, or says why not.
func TestForms(t *testing.T) {
	const (
		ana  = "1 Köln 1234.5 2026-01-31T12:00:00Z x"
		both = ana + "|2 Rome 2 2026-02-13T00:00:00Z -"
	)
	must := func(b []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	plain := "id,city,price,at,note\n1,Köln,1234.5,2026-01-31T12:00:00Z,x\n2,Rome,2,2026-02-13,\n"
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write([]byte(plain))
	if err := errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	latin := must(charmap.Windows1252.NewEncoder().Bytes([]byte(plain)))
	for _, tt := range []struct {
		name, format, text string
		options            []string
		want               string // rows, or what the fault ends with
	}{
		{"as it is", "csv", plain, nil, both},
		{"gzip", "csv", packed.String(), nil, both},
		{"UTF-16", "csv", must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes([]byte(strings.ReplaceAll(plain, ",", "\t")))), nil, both},
		{"Windows-1252, told", "csv", latin, []string{"encoding", "windows-1252"}, both},
		{"Windows-1252", "csv", latin, nil, `line 2: cannot decode the line as driver.sale: column city: the text is not UTF-8: byte 0xf6 would be ö in Windows-1252: set the option encoding to the file's, such as windows-1252`},
		{"a German spreadsheet", "csv", "Umsatz;;;;\r\n;;;;\r\nNote;At;Price;City;ID\r\nx;31.01.2026 12:00;1.234,50;Köln;1\r\n;13.02.2026;2,00;Rome;2\r\n;;;;\r\n", []string{"header", "true"}, both},
		{"old line ends", "csv", strings.ReplaceAll(plain, "\n", "\r"), nil, both},
		{"two files joined, as DOS ends them", "csv", plain + "\ufeff" + strings.Split(plain, "\n")[0] + "\n\x1a", nil, both},
		{"a database's null", "csv", strings.Replace(plain, "13,", `13,\N`, 1), nil, both},
		{"no header", "csv", strings.Join(strings.SplitAfter(plain, "\n")[1:], ""), nil, both},
		{"which day", "csv", "id,city,price,at,note\n1,a,1,03/04/2026,\n", nil, `line 2: cannot decode the line as driver.sale: column at: "03/04/2026" is no time such as 2026-01-31T12:00:00Z: it has the day or the month first: in CSV, set dates to day-first or month-first; otherwise read it as a string, and call to_date or to_timestamp with a pattern`},
		{"which day, told", "csv", "id,city,price,at,note\n1,a,1,03/04/2026,\n", []string{"dates", "month-first"}, "1 a 1 2026-03-04T00:00:00Z -"},
		{"seconds or more", "csv", "id,city,price,at,note\n1,a,1,1769860800,\n", nil, `column at: "1769860800" may be a time in several ways: give its field the tag seconds, millis or micros, or write it as 2026-01-31T12:00:00Z`},
		{"microseconds", "csv", "1,a,1,1769860800000000,\n", nil, "1 a 1 2026-01-31T12:00:00Z -"},
		{"nothing that is known", "csv", "id,city,price,at,note,more\n1,a,1,2026-01-01,,\n,,,,,z\n", nil, "line 3: cannot decode the line as driver.sale: none of its known columns has a value"},
		{"other columns", "csv", "a,b\n1,2\n", []string{"header", "true"}, "line 1 should name the columns: none of its names is a field of driver.sale: it has a, b; the fields are id, city, price, at, note; a tag such as weir:\"order_no\" names a field's column, which may be missing for pointers and with the tag omitempty"},
		{"a column more", "csv", "id,city,price,at,more\n", []string{"extra_columns", "refuse"}, "line 1 has the columns more, which driver.sale lacks"},
		{"a workbook", "csv", book(t, "", []any{"Sales of March"}, nil, []any{"note", "At", "price", "city", "ID"}, []any{"x", time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC), 1234.5, "Köln", 1}, []any{nil, time.Date(2026, 2, 13, 0, 0, 0, 0, time.UTC), 2, "Rome", 2}), []string{"header", "true"}, both},
		{"another sheet", "csv", book(t, "more", []any{"id", "city", "price", "at", "note"}, []any{1, "Köln", 1234.5, "31.01.2026 12:00", "x"}), []string{"sheet", "more"}, ana},
		{"no such sheet", "csv", book(t, "", []any{"id"}), []string{"sheet", "more"}, "the workbook has no sheet \"more\": there are Sheet1"},
		{"a ZIP archive", "csv", "PK\x03\x04", nil, "unpack it): zip: not a valid zip file"},
		{"a workbook as JSON", "json", "PK\x03\x04", nil, "it is no text but a workbook or a ZIP archive, which has cells or files: read it as CSV, or unpack it"},
		{"JSON with a mark, CRLF and spaces", "json", "\ufeff{\"ID\":1,\"City\":\"Köln\",\"price\":1234.5,\"at\":\"2026-01-31 12:00:00\",\"note\":\"x\"}\r\n  \r\n{\"id\":2,\"city\":\"Rome\",\"price\":2,\"at\":\"2026-02-13\"}", nil, both},
		{"a JSON name more", "json", "{\"id\":1,\"zip\":2}\n", []string{"extra_columns", "refuse"}, `"zip" is no field of driver.sale`},
		{"an array", "json", "[{\"id\":1},\n{\"id\":2}]\n", nil, `want an object, found an array: records stand one a line, without the brackets of an array: weir sql "select * from 'FILE'" -o json writes them so`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newStage(t)
			path := filepath.Join(t.TempDir(), "f")
			put(t, path, tt.text)
			got, err := rowsOf[sale](s, s.open(s.sales(tt.format, append(tt.options, "path", path)...), nil), -1)
			if err != nil {
				if text, _, _ := strings.Cut(err.Error(), ": files.BadRecords(stream.DropBad) drops such records, stream.Rejects reads them"); !strings.HasSuffix(text, tt.want) || tt.want == "" {
					t.Errorf("got  %s\nwant %s", text, tt.want)
				}
			} else if strings.Join(got, "|") != tt.want {
				t.Errorf("got  %s\nwant %s", strings.Join(got, "|"), tt.want)
			} else if tt.format == "csv" {
				if got := s.asFlow(append(tt.options, "path", path)); strings.Join(got, "|") != tt.want {
					t.Errorf("a flow gets %s\nwant %s", strings.Join(got, "|"), tt.want)
				}
			}
		})
	}
}

// A source that is stopped behind any record goes on with the next, also in packed
// and other text, and where quotes hold line ends.
func TestResumeExactly(t *testing.T) {
	type row struct{ ID, Text string }
	rnd := rand.New(rand.NewPCG(7, 8))
	path := filepath.Join(t.TempDir(), "f")
	for range 60 {
		var b bytes.Buffer
		var want []string
		w := csv.NewWriter(&b)
		w.Comma = []rune{',', ';'}[rnd.IntN(2)]
		rows := [][]string{{"text", "id"}}
		for i := range 1 + rnd.IntN(200) {
			text := strings.Repeat([]string{"a\nb", "é", `"`, "x;,"}[rnd.IntN(4)], rnd.IntN(300))
			rows = append(rows, []string{text, fmt.Sprint(i)})
			want = append(want, fmt.Sprint(row{fmt.Sprint(i), text}))
		}
		if err := w.WriteAll(rows); err != nil {
			t.Fatal(err)
		}
		raw := b.Bytes()
		if rnd.IntN(2) == 0 {
			var err error
			if raw, err = unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().Bytes(raw); err != nil {
				t.Fatal(err)
			}
		}
		if rnd.IntN(2) == 0 {
			var z bytes.Buffer
			gz := gzip.NewWriter(&z)
			_, err := gz.Write(raw)
			if err := errors.Join(err, gz.Close()); err != nil {
				t.Fatal(err)
			}
			raw = z.Bytes()
		}
		put(t, path, string(raw))
		s := newStage(t)
		var got []string
		var state []dataflow.SplitState
		for n := 0; n >= 0; {
			env := s.env(0, 1, "path", path)
			env.Connector.Format, env.Elem = "csv", reflect.TypeFor[row]()
			r := s.open(env, state)
			if n = 1 + rnd.IntN(120); len(got)+n > len(want) {
				n = -1
			}
			some, err := rowsOf[row](s, r, n)
			if err != nil {
				t.Fatal(err)
			}
			got, state = append(got, some...), r.Snapshot()
			r.Close()
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%d rows, want %d", len(got), len(want))
		}
	}
}

// Positions that released versions stored count the file's bytes.
func TestResumeReleased(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	first, second := "1,Köln,1,2026-01-01T00:00:00Z,\n", "2,Zürich,1,2026-01-01T00:00:00Z,\n"
	latin, err := charmap.Windows1252.NewEncoder().String(first)
	if err != nil {
		t.Fatal(err)
	}
	latin2, _ := charmap.Windows1252.NewEncoder().String(second)
	for _, tt := range []struct{ first, second, encoding string }{{first, second, ""}, {latin, latin2, "windows-1252"}} {
		put(t, path, tt.first+tt.second)
		s := newStage(t)
		position := fmt.Appendf(nil, `{"next":%d,"size":%d}`, len(tt.first), len(tt.first+tt.second))
		got, err := rowsOf[sale](s, s.open(s.sales("csv", "path", path, "encoding", tt.encoding), []dataflow.SplitState{{Split: path, Position: position}}), -1)
		if err != nil || len(got) != 1 || got[0][:8] != "2 Zürich"[:8] {
			t.Errorf("%q: %v, %v", tt.encoding, got, err)
		}
	}
}

func grow(t *testing.T, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o666)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString(text)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

// A watched file is read as it grows, by whole lines; what stands behind the last line
// end is one when the file rests.
func TestGrowingFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f.csv")
	s := newStage(t)
	fake := clock.NewFake(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
	put(t, path, "Sales\n")
	r, err := Source{Clock: fake}.Open(context.Background(), s.sales("csv", "path", path, "watch_interval", "1s", "header", "true"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	tick := func() { // the next look at the folder, when the last one has had its effect
		t.Helper()
		if err := fake.AwaitPending(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		for in := r.(*reader); ; runtime.Gosched() {
			in.mu.Lock()
			busy := in.splits[0].queued
			in.mu.Unlock()
			if !busy {
				break
			}
		}
		fake.Advance(time.Second)
	}
	step := func(text string, want ...string) {
		t.Helper()
		grow(t, path, text)
		var got []string
		for len(got) < len(want) {
			tick()
			some, err := rowsOf[sale](s, r, 1)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, some...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("after %q: %q, want %q", text, got, want)
		}
	}
	const at = " 1 2026-01-01T00:00:00Z -"
	step("id,ci")
	step("ty,price,at\n1,a,1,2026-01-01\n2,b", "1 a"+at)
	step(",1,2026-01-01\n", "2 b"+at)
	step("3,c,1,2026-01-01\n4,d,1,2026-01-01\n5,e,1,2026-01-01", "3 c"+at, "4 d"+at)
	for range 4 {
		tick()
	}
	if got, err := rowsOf[sale](s, r, 1); err != nil || !slices.Equal(got, []string{"5 e" + at}) {
		t.Errorf("after a rest: %q, %v", got, err)
	}
	at5 := r.Snapshot()
	grow(t, path, " 12:00\n6,f,1,2026-01-01\n")
	tick()
	if got, err := rowsOf[sale](s, r, 1); err == nil || !strings.Contains(err.Error(), "line 7: this goes on with a line that was read without it: files may grow by whole lines") {
		t.Errorf("a line that goes on: %q, %v", got, err)
	}
	for _, tt := range []struct{ format, policy, want string }{{"csv", "drop", "6 f" + at}, {"raw", "fail", " 12:00|6,f,1,2026-01-01"}} {
		env := s.env(0, 1, "path", path, "bad_records", tt.policy)
		rows := func(r spi.Reader) ([]string, error) { return s.drain(r, -1, nil), nil }
		if tt.format == "csv" {
			env = s.sales("csv", "path", path, "header", "true", "bad_records", tt.policy)
			rows = func(r spi.Reader) ([]string, error) { return rowsOf[sale](s, r, 1) }
		}
		if got, err := rows(s.open(env, at5)); err != nil || strings.Join(got, "|") != tt.want {
			t.Errorf("%s: behind a line that went on: %q, %v", tt.format, got, err)
		}
	}
}

// The last line of a file that somebody writes waits for its end, however long that takes, and holds no time back.
func TestHalfLineOfWriter(t *testing.T) {
	s, path, then := newStage(t), filepath.Join(t.TempDir(), "a.txt"), time.Now().Add(-time.Hour)
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write := func(text string) {
		t.Helper()
		if _, err := f.WriteString(text); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, then, then); err != nil {
			t.Fatal(err)
		}
	}
	write("a\nb")
	fake := clock.NewFake(then)
	r, err := Source{Clock: fake}.Open(context.Background(), s.env(0, 1, "path", path, "watch_interval", "1s"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	got := s.drain(r, 1, nil)
	for range 6 {
		if err := fake.AwaitPending(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		for !idle(r.(*reader)) {
			got = append(got, s.drainOnce(r)...)
		}
		fake.Advance(time.Second)
	}
	if supply := r.(spi.Supplier).Supply(nil)[0]; supply != spi.Over {
		t.Errorf("it holds time back: %v", supply)
	}
	write("c\n")
	for len(got) < 2 {
		if err := fake.AwaitPending(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
		fake.Advance(time.Second)
		got = append(got, s.drainOnce(r)...)
	}
	if strings.Join(got, " ") != "a bc" {
		t.Errorf("got %q", got)
	}
}

// A file that is written anew after it was read is not taken for one that grew, also
// where an older release read it.
func TestWrittenAnew(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	s := newStage(t)
	open := func(state []dataflow.SplitState) *reader {
		return s.open(s.env(0, 1, "path", path, "watch_interval", "1h"), state).(*reader)
	}
	// rest returns the rows until all that is known was handed out.
	rest := func(r *reader) (got []string) {
		for !idle(r) {
			b := &lines{}
			if _, _, err := r.Poll(b, 10, nil); errors.Is(err, spi.ErrStop) {
				return append(got, "stopped")
			} else if err != nil {
				t.Fatal(err)
			}
			got = append(got, b.Values...)
		}
		return got
	}
	released := []dataflow.SplitState{{Split: path, Position: []byte(`{"next":8,"size":8}`)}}
	put(t, path, "one\ntwo\nthree\n")
	r := open(released)
	if got := rest(r); !slices.Equal(got, []string{"three"}) {
		t.Errorf("a file that grew: %q", got)
	}
	put(t, path, "0ther content\nand more of it\n")
	for _, state := range [][]dataflow.SplitState{r.Snapshot(), released} {
		if got := rest(open(state)); !slices.Equal(got, []string{"stopped"}) {
			t.Errorf("from %s: %q", state[0].Position, got)
		}
	}
}

// idle reports whether all that is known was read and handed out.
func idle(r *reader) bool {
	runtime.Gosched()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.splits[0].done && !r.splits[0].queued && len(r.queue) == 0
}
