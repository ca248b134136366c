package driver

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// writeRows returns the files that a sink makes of rows, in the order of their names.
func writeRows[T any](t *testing.T, format string, rows []T, options ...filesdecl.SinkOption) (names, contents []string) {
	dir := t.TempDir()
	j := newSinkJob(t, filesdecl.Sink(dir, format, append(options, filesdecl.Permissions(0o604))...))
	j.elem, j.now = reflect.TypeFor[T](), time.Date(2026, 3, 1, 15, 0, 0, 0, time.UTC).UnixMicro()
	send(j.start(1), 0, rows...)
	j.checkpoint(false)
	j.start(1).checkpoint(true) // with a roll interval, the rows come from the spool
	names = filesIn(t, dir)
	for _, name := range names {
		contents = append(contents, string(must(os.ReadFile(dir+"/"+name))))
		if mode := must(os.Stat(dir + "/" + name)).Mode(); mode != 0o604 {
			t.Errorf("%s has the mode %v", name, mode)
		}
	}
	return names, contents
}

// readContent reads a file, with a restore after the first records.
func readContent(t *testing.T, content string, options ...string) (records []string, bad []spi.Rejected) {
	s, name := newStage(t), t.TempDir()+"/a"
	put(t, name, content)
	env := s.env(0, 1, append(options, "path", name, "bad_records", string(spi.BadRoute))...)
	r := s.open(env, nil)
	records, at := s.drain(r, 1, &bad), r.Snapshot()
	check(t, r.Close())
	records = append(records, s.drain(s.open(env, at), -1, &bad)...)
	return records, bad
}

func TestCSVWithoutFields(t *testing.T) {
	for _, tt := range [][]string{ // file, records, a part of the error, options
		{"\ufeff\r\na;\"b,c,d\";2026\r\n007;\"x\ny\"\r\n\r\n;;", `{"a":"007","b,c,d":"x\ny","2026":null}{"a":null,"b,c,d":null,"2026":null}`, ""},
		{"a, b\n007, -.50\nTRUE,NA\n1-2,1.\n", `{"a":7,"b":-0.50}{"a":true,"b":null}{"a":"1-2","b":"1."}`, "", "trim", "true", "infer_types", "true", "null_value", "NA"},
		{"a,b,,\n1,2,,\n3,4,5,\n", `{"a":"1","b":"2"}`, "more than the 2 cells"},
		{"\nh,h\n1,2\n", `{"a":"1","b":"2"}`, "", "header_names", "a,b"},
		{"sep=;\na,b\n1,2\n", `{"a,b":"1,2"}`, ""},
		{"a\n" + strings.Repeat("a\n", 120), strings.Repeat(`{"a":"a"}`, 120), ""},
		{"a\n1,2\n3\n", `{"a":"3"}`, "line 2: "},
		{"a,a\n1,2\n", "", "two columns"}, {"a\n\xff\n", "", "encoding"}, {"", "", ""}, {"a,b", "", ""},
	} {
		got, bad := readContent(t, tt[0], append(tt[3:], "content", csvObjects)...)
		if strings.Join(got, "") != tt[1] || (tt[2] == "") != (bad == nil) || !strings.Contains(fmt.Sprint(bad), tt[2]) {
			t.Errorf("%q: got %q, %v", tt[0], got, bad)
		}
	}
}

func TestCSVQuotesLineBreaks(t *testing.T) {
	rows := []struct{ A, B, C string }{{"x\r\ny\n", "1,5", "a;\""}}
	_, got := writeRows(t, "csv", rows, filesdecl.WriteHeader(), filesdecl.WriteSeparator(';'))
	if !slices.Equal(got, []string{"a;b;c\n\"x\r\ny\n\";1,5;\"a;\"\"\"\n"}) {
		t.Errorf("got %q", got)
	}
}

func TestInferColumns(t *testing.T) {
	rows := []map[string][]int{{"a": {1, 2}}, {"=b": {3}}, {"a": nil}}
	_, got := writeRows(t, "csv", rows, filesdecl.WriteHeader(), filesdecl.InferColumns(), filesdecl.EscapeFormulas(), filesdecl.RollInterval(time.Hour))
	slices.Sort(got)
	if !slices.Equal(got, []string{"'=b\n[3]\n", "a\n\"[1,2]\"\n\"\"\n"}) {
		t.Errorf("got %q", got)
	}
}

func TestAvroFiles(t *testing.T) {
	var rows []visitRow
	var want []string
	for i := range int64(5000) {
		rows = append(rows, visitRow{ID: i, Shop: "ä\n", At: time.Unix(1, 0), Note: "enough for two blocks"})
		want = append(want, fmt.Sprintf(`{"id":%d,"shop":"ä\n","at":"1970-01-01T00:00:01Z","note":"enough for two blocks"}`, i))
	}
	for _, compression := range []string{"none", "gzip", "snappy", "zstd"} {
		_, files := writeRows(t, avroFormat, rows, filesdecl.Compression(compression), filesdecl.RollInterval(time.Hour))
		own := files[0]
		if compression != "zstd" { // which goavro lacks
			files = append(files, copyWithGoavro(t, own))
		}
		for _, file := range files {
			if got, bad := readContent(t, file, "content", avroFormat); !slices.Equal(got, want) || bad != nil {
				t.Errorf("%s: got %d records, %.200s, %v", compression, len(got), strings.Join(got, ""), bad)
			}
		}
		for cause, file := range map[string]string{"cut off": own[:len(own)-20], "sync marker": own[:len(own)-8] + "12345678", "not an Avro": own[1:]} {
			if _, bad := readContent(t, file, "content", avroFormat); !strings.Contains(fmt.Sprint(bad), cause) {
				t.Errorf("%s: got %v, want %s", compression, bad, cause)
			}
		}
	}
}

func copyWithGoavro(t *testing.T, file string) string {
	in := must(goavro.NewOCFReader(strings.NewReader(file)))
	var records []any
	for in.Scan() {
		records = append(records, must(in.Read()))
	}
	check(t, in.Err())
	var out bytes.Buffer
	check(t, must(goavro.NewOCFWriter(goavro.OCFConfig{W: &out, Codec: in.Codec(), CompressionName: in.CompressionName()})).Append(records))
	return out.String()
}

func TestClockTime(t *testing.T) {
	names, _ := writeRows(t, "json", []visitRow{{}}, filesdecl.Folder("%Y-%m-%d/%H"), filesdecl.ClockTime(), filesdecl.TimeZone("Asia/Tokyo"))
	if len(names) != 1 || !strings.HasPrefix(names[0], "2026-03-02/00/part-") {
		t.Errorf("got %q", names)
	}
}

func TestSequenceFile(t *testing.T) {
	long := strings.Repeat("x", syncInterval)
	rows := []visitRow{{At: time.UnixMilli(258), Note: long}, {At: time.UnixMilli(258), Note: "a\n"}}
	const key = "\x00\x00\x00\x08\x00\x00\x00\x00\x00\x00\x01\x02" // with its length
	for values, parts := range map[string][3]string{               // the class, and what precedes each value
		"bytes": {"\x22org.apache.hadoop.io.BytesWritable", "\x00\x01\x90\x0c" + key + "\x00\x01\x90\x00", "\x00\x00\x00\x0e" + key + "\x00\x00\x00\x02"},
		"text":  {"\x19org.apache.hadoop.io.Text", "\x00\x01\x90\x0c" + key + "\x8d\x01\x90\x00", "\x00\x00\x00\x0b" + key + "\x02"},
	} {
		_, got := writeRows(t, "raw", rows, filesdecl.TextColumn("note"), filesdecl.SequenceFile(values), filesdecl.SequenceKey("at"))
		header := "SEQ\x06\x21org.apache.hadoop.io.LongWritable" + parts[0] + "\x00\x00\x00\x00\x00\x00"
		marker := got[0][len(header):][:16]
		if got[0] != header+marker+parts[1]+long+"\xff\xff\xff\xff"+marker+parts[2]+"a\n" {
			t.Errorf("%s: got %q", values, strings.Replace(got[0], long, "...", 1))
		}
	}
}

var badPaths = []string{"..", "a/../../b", ".pending", `..\a`, "a\nb", strings.Repeat("x", 256)}

func TestFolderColumn(t *testing.T) {
	type row struct{ To, Text string }
	rows := []row{{"/day=1/./_a/", "deep"}, {"", "top"}}
	for _, to := range badPaths {
		rows = append(rows, row{To: to})
	}
	names, got := writeRows(t, "csv", rows, filesdecl.FolderColumn("to"), filesdecl.BadRows(stream.DropBad))
	if !slices.Equal(got, []string{"deep\n", "top\n"}) || !strings.HasPrefix(names[0], "day=1/_a/part-") || !strings.HasPrefix(names[1], "part-") {
		t.Errorf("got %q, %q", names, got)
	}
}

func TestWholeFilesRenamedAndCompressed(t *testing.T) {
	from := t.TempDir() + "/a"
	put(t, from, "content")
	j := newSinkJob(t, filesdecl.Sink(t.TempDir(), wholeFormat, filesdecl.NameColumn("name"), filesdecl.BadRows(stream.DropBad)))
	j.elem = typeFile
	w := j.start(1).writers[0]
	for _, name := range append([]string{"", "."}, badPaths...) {
		if n, err := w.Write(&batchtest.Batch[filesdecl.File]{Values: []filesdecl.File{{Path: from, Name: name}}}, 0); n != 0 || err == nil {
			t.Errorf("the name %q does not fail the job, so the source may delete the file", name)
		}
	}
	rows := []filesdecl.File{{Path: from, Name: "b/c.gz"}}
	names, got := writeRows(t, wholeFormat, rows, filesdecl.NameColumn("name"), filesdecl.Folder("%Y"), filesdecl.ClockTime(), filesdecl.Compression("gzip"))
	if !slices.Equal(names, []string{"2026/b/c.gz"}) || string(must(io.ReadAll(must(gzip.NewReader(strings.NewReader(got[0])))))) != "content" {
		t.Errorf("got %q, %q", names, got)
	}
}

func TestRepeat(t *testing.T) {
	s, dir := newStage(t), t.TempDir()
	var pass []string
	for i := range 70 {
		pass = append(pass, fmt.Sprint(i))
	}
	put(t, dir+"/a", strings.Join(pass, "\n"))
	env := s.env(0, 1, "path", dir, "repeat", "1ms")
	r := s.open(env, nil)
	got, at := s.drain(r, 100, nil), r.Snapshot()
	check(t, r.Close())
	r = s.open(env, at)
	got = append(got, s.drain(r, 110, nil)...)
	if !slices.Equal(got[:210], slices.Repeat(pass, 3)) {
		t.Errorf("got %q", got)
	}
	put(t, dir+"/.a", "new\n")
	check(t, os.Rename(dir+"/.a", dir+"/a"))
	for polls := 0; !slices.Contains(s.drain(r, 1, nil), "new"); polls++ {
		if polls > 20 {
			t.Fatal("the file's replacement is not read")
		}
	}
}

func TestRepeatKeepsItsScheduleOverARestart(t *testing.T) {
	s, dir, start := newStage(t), t.TempDir(), time.Unix(1e9, 0)
	put(t, dir+"/a", "line\n")
	var state []dataflow.SplitState
	for _, passed := range []time.Duration{0, 20 * time.Hour, 23 * time.Hour} {
		r := must(Source{Clock: clock.NewFake(start.Add(passed))}.open(t.Context(), s.env(0, 1, "path", dir, "repeat", "24h"), state))
		if got, want := r.firstPause(), 24*time.Hour-passed; got != want {
			t.Errorf("after %v the next pass is due in %v, want %v", passed, got, want)
		}
		state = r.Snapshot()
		check(t, r.Close())
	}
}
