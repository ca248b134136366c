package sql_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weirstream/weir/sql"
)

// A fakeSpark answers every query with the same rows, and notes what it is asked. deploy/real/hive.sh
// asks a real one.
type fakeSpark struct {
	asked chan string
	rows  string // an Arrow IPC stream
}

// newFakeSpark takes each batch as a JSON array of rows.
func newFakeSpark(t *testing.T, fields []arrow.Field, batches ...string) *fakeSpark {
	var data bytes.Buffer
	schema := arrow.NewSchema(fields, nil)
	w := ipc.NewWriter(&data, ipc.WithSchema(schema))
	for _, rows := range batches {
		batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(rows))
		must(t, err)
		must(t, w.Write(batch))
	}
	must(t, w.Close())
	return &fakeSpark{make(chan string, 10), data.String()}
}

// of encodes a field of text or of others.
func of(number byte, content ...string) string {
	all := strings.Join(content, "")
	return string(binary.AppendUvarint([]byte{number<<3 | 2}, uint64(len(all)))) + all
}

func (f *fakeSpark) serve(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	method = method[strings.LastIndex(method, "/")+1:]
	in := new(emptypb.Empty) // it keeps what it does not know
	if err := stream.RecvMsg(in); err != nil {
		return err
	}
	raw := string(in.ProtoReflect().GetUnknown())
	answer := func(fields string) error {
		out := new(emptypb.Empty)
		out.ProtoReflect().SetUnknown([]byte(fields))
		return stream.SendMsg(out)
	}
	switch {
	case method != "ExecutePlan":
		f.asked <- method
		return answer("")
	case strings.Contains(raw, "SET "):
		f.asked <- raw
		return answer(of(14))
	case strings.Contains(raw, "FOREVER"):
		f.asked <- "FOREVER"
		<-stream.Context().Done()
		return stream.Context().Err()
	case strings.Contains(raw, "WRONG"):
		return status.Error(codes.Internal, "[PARSE_SYNTAX_ERROR] Syntax error at 'WRONG'.;\n'Project\n+- more")
	case strings.Contains(raw, "the answer"):
		return answer(of(2, of(2, f.rows)))
	}
	text := raw[strings.Index(raw, "<"):]
	f.asked <- text[:strings.Index(text, ">")+1]
	return answer(of(5, of(1, "\x52\x0athe answer")))
}

// start serves on loopback and returns the address.
func (f *fakeSpark) start(t *testing.T) string {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(grpc.UnknownServiceHandler(f.serve))
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return "sc://" + l.Addr().String()
}

// lines is an Output that keeps rows as text.
type lines struct {
	cols []sql.Column
	all  []string
}

func (l *lines) Columns(cols []sql.Column) error { l.cols = cols; return nil }
func (l *lines) End() error                      { return nil }
func (l *lines) Done(text string, _ int64) error { l.all = append(l.all, text); return nil }

func (l *lines) Row(values []any) error {
	var row []string
	for i, v := range values {
		row = append(row, sql.Text(v, l.cols[i].Type))
	}
	l.all = append(l.all, strings.Join(row, " "))
	return nil
}

func TestStatementsRunOnASpark(t *testing.T) {
	t.Parallel()
	spark := newFakeSpark(t, []arrow.Field{
		{Name: "n", Type: arrow.PrimitiveTypes.Int64},
		{Name: "names", Type: arrow.ListOf(arrow.BinaryTypes.String)},
		{Name: "price", Type: &arrow.Decimal128Type{Precision: 9, Scale: 2}},
	}, `[{"n": 7, "names": ["a", null], "price": "1.50"}]`)
	value := `'; DROP TABLE x; \`
	s, err := sql.New(t.Context(), sql.Options{Lake: t.TempDir(), Spark: spark.start(t), Params: map[string]string{"p": value}})
	if err != nil {
		t.Fatal(err)
	}
	out := new(lines)
	if err := s.Run(t.Context(), `<select 'a\';:p', ":p;", r'\', :p>; <select v:p from t> `, out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{fmt.Sprintf(`<select 'a\';:p', ":p;", r'\', CAST(X'%x' AS STRING)>`, value), "<select v:p from t>"} {
		if got := <-spark.asked; got != want {
			t.Errorf("Spark was asked %s, want %s", got, want)
		}
	}
	if want := []string{`7 ["a",null] 1.50`, `7 ["a",null] 1.50`}; !slices.Equal(out.all, want) {
		t.Errorf("got %q, want %q", out.all, want)
	}
	for text, want := range map[string]string{
		"<select :q>": "parameter :q has no value: give it one, as in --param q=VALUE",
		"<WRONG>":     "spark: [PARSE_SYNTAX_ERROR] Syntax error at 'WRONG'.",
	} {
		if err := s.Run(t.Context(), text, out); err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		<-spark.asked
		cancel()
	}()
	if err := s.Run(ctx, "<FOREVER>", out); !errors.Is(err, context.Canceled) {
		t.Errorf("a statement whose caller has gone: %v", err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if got := []string{<-spark.asked, <-spark.asked}; !slices.Equal(got, []string{"Interrupt", "ReleaseSession"}) {
		t.Errorf("Spark was told %q", got)
	}
}

func TestSettingsReachASpark(t *testing.T) {
	t.Parallel()
	spark := newFakeSpark(t, []arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, `[{"n": 1}]`)
	s, err := sql.New(t.Context(), sql.Options{Lake: t.TempDir(), Spark: spark.start(t), TimeZone: "UTC", NonANSI: true})
	must(t, err)
	defer s.Close()
	for _, want := range []string{"SET TIME ZONE 'UTC'", "SET spark.sql.ansi.enabled = false"} {
		if got := <-spark.asked; !strings.Contains(got, want) {
			t.Errorf("Spark was asked %q, want %s", got, want)
		}
	}
}

func TestAddressOfASpark(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"http://host":                  "the address of a Spark is sc://HOST:PORT, and its options follow as in sc://HOST:PORT/;use_ssl=true;token=SECRET",
		"sc://host/;use_ssl=perhaps":   "use_ssl of the Spark's address: want true or false",
		"sc://host/;token":             "each option of the Spark's address is NAME=VALUE",
		"sc://host/;session_id=my-own": "session_id of the Spark's address: want a UUID",
	} {
		if _, err := sql.New(t.Context(), sql.Options{Lake: t.TempDir(), Spark: address}); err == nil || err.Error() != want {
			t.Errorf("%s: got %v, want %s", address, err, want)
		}
	}
}

// Each type that Spark sends keeps its values and nulls in a Parquet file, as DuckDB reads it.
func TestAnswerOfSparkAsParquet(t *testing.T) {
	t.Parallel()
	reader, lake := newSession(t, t.TempDir(), ""), t.TempDir()
	text, long := arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int64
	record := arrow.StructOf(arrow.Field{Name: "a", Type: long}, arrow.Field{Name: "b", Type: text, Nullable: true})
	const moment = "2026-01-31 12:00:00.000001"
	for _, tt := range []struct {
		of          arrow.DataType
		value, want string // want is empty for a type that is refused
	}{
		{arrow.Null, `null`, `"NULL" `},
		{arrow.FixedWidthTypes.Boolean, `true`, "BOOLEAN true"},
		{arrow.PrimitiveTypes.Int8, `-128`, "TINYINT -128"},
		{arrow.PrimitiveTypes.Int16, `-300`, "SMALLINT -300"},
		{arrow.PrimitiveTypes.Int32, `70000`, "INTEGER 70000"},
		{long, `5000000000`, "BIGINT 5000000000"},
		{arrow.PrimitiveTypes.Float32, `1.5`, "FLOAT 1.5"},
		{arrow.PrimitiveTypes.Float64, `0.1`, "DOUBLE 0.1"},
		{&arrow.Decimal128Type{Precision: 9, Scale: 2}, `"-1.50"`, "DECIMAL(9,2) -1.50"},
		{&arrow.Decimal128Type{Precision: 38}, `"-100000000000000000001"`, "DECIMAL(38,0) -100000000000000000001"},
		{text, `"ü"`, "VARCHAR ü"},
		{arrow.BinaryTypes.LargeString, `"ü"`, "VARCHAR ü"},
		{arrow.BinaryTypes.Binary, `"AP8="`, `BLOB \x00\xFF`},
		{arrow.BinaryTypes.LargeBinary, `"AP8="`, `BLOB \x00\xFF`},
		{arrow.FixedWidthTypes.Date32, `"1969-12-31"`, "DATE 1969-12-31"},
		{arrow.FixedWidthTypes.Timestamp_us, `"` + moment + `Z"`, "TIMESTAMP WITH TIME ZONE " + moment + "+00"},
		{&arrow.TimestampType{Unit: arrow.Microsecond}, `"` + moment + `"`, "TIMESTAMP " + moment},
		{arrow.FixedWidthTypes.Time64us, `"12:00:01"`, "TIME 12:00:01"},
		{arrow.FixedWidthTypes.Time64ns, `"12:00:01"`, "TIME_NS 12:00:01"},
		{arrow.ListOfNonNullable(long), `[1, 2]`, "BIGINT[] [1, 2]"},
		{arrow.ListOf(record), `[null, {"a": 1, "b": null}]`, "STRUCT(a BIGINT, b VARCHAR)[] [NULL, {'a': 1, 'b': NULL}]"},
		{arrow.MapOf(text, long), `[{"key": "k", "value": null}]`, "MAP(VARCHAR, BIGINT) {k=NULL}"},
		{arrow.FixedWidthTypes.Duration_us, `null`, ""},
	} {
		rows := `[{"v": null}, {"v": ` + tt.value + `}]`
		spark := newFakeSpark(t, []arrow.Field{{Name: "v", Type: tt.of, Nullable: true}}, rows, rows)
		var file bytes.Buffer
		s, err := sql.New(t.Context(), sql.Options{Lake: lake, Spark: spark.start(t), Parquet: &file})
		must(t, err)
		out := new(lines)
		err = errors.Join(s.Run(t.Context(), "<select>", out), s.Close())
		if refused := tt.want == ""; refused != (err != nil) {
			t.Errorf("%s: got the error %v", tt.of, err)
		}
		if err != nil {
			continue
		}
		name := filepath.Join(t.TempDir(), "answer.parquet")
		must(t, os.WriteFile(name, file.Bytes(), 0o600))
		query := "SELECT typeof(v), v::VARCHAR FROM '%s' OFFSET 3; SELECT v IS NULL FROM '%[1]s' LIMIT 1"
		must(t, reader.Run(t.Context(), fmt.Sprintf(query, name), out))
		if want := []string{"4 rows", tt.want, "true"}; !slices.Equal(out.all, want) {
			t.Errorf("%s: got %q, want %q", tt.of, out.all, want)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSession(t *testing.T, lake, dialect string) *sql.Session {
	s, err := sql.New(t.Context(), sql.Options{Lake: lake, Dialect: dialect, Threads: 1})
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s
}
