package driver

import (
	"cmp"
	"io/fs"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
)

func TestTimeEscapes(t *testing.T) {
	for _, tt := range [][6]string{ // template, zone, rounding, time, folder, end
		{"%Y %y %m %n %d %e %j %a %A %b %B %%", "UTC", "", "2026-03-01T15:04:05Z", "2026 26 03 3 01 1 060 Sun Sunday Mar March %", "2026-03-02T00:00:00Z"},
		{"%H %k %I %l %p %M %S %z %s %t", "Asia/Kolkata", "", "1970-01-01T00:00:01.0025Z", "05 5 05 5 AM 30 01 +0530 1 1002", "1970-01-01T00:00:01.003Z"},
		{"%H%M", "UTC", "10m", "2026-03-01T11:54:34Z", "1150", "2026-03-01T12:00:00Z"},
		{"%H%M", "UTC", "7m", "2026-03-01T11:59:00Z", "1156", "2026-03-01T12:00:00Z"},
		{"%d", "Europe/Berlin", "", "2026-10-24T22:30:00Z", "25", "2026-10-25T23:00:00Z"},
		{"%H", "Europe/Berlin", "", "2026-10-25T00:30:00Z", "02", "2026-10-25T02:00:00Z"},
		{"%Y/%m", "UTC", "", "1969-12-31T23:59:59Z", "1969/12", "1970-01-01T00:00:00Z"},
	} {
		options := map[string]string{"path": "out", "folder": tt[0], "time_zone": tt[1], "time_round": cmp.Or(tt[2], "0s")}
		l := must(Sink{}.read(dataflow.Connector{Format: "json", Options: options})).layout
		p := must(l.partitionOf(record.Row{}, l.localize(must(column.ParseTimestamp(tt[3])))))
		if end := time.UnixMicro(p.End).UTC().Format(time.RFC3339Nano); p.Folder != tt[4] || end != tt[5] {
			t.Errorf("%q: got %s until %s", tt, p.Folder, end)
		}
	}
}

func TestValuesStayInTheFolder(t *testing.T) {
	dir := t.TempDir()
	j := newSinkJob(t, filesdecl.Sink(dir+"/out", "parquet", filesdecl.Folder("{shop}"), filesdecl.FilePrefix("{shop}"), filesdecl.BadRows(stream.DropBad))).start(1)
	rows := []visitRow{{Shop: "text", Note: "\xff"}}
	for _, shop := range []string{"..", "../x", ".pending", "_a", "a\n%", "", "\xff", strings.Repeat("x", 256)} {
		rows = append(rows, visitRow{Shop: shop})
	}
	send(j, 0, rows...)
	j.checkpoint(true)
	got, want := filesIn(t, dir), []string{"%2E.", "%2E.%2Fx", "%2Epending", "%5Fa", "a%0A%25", "null"}
	if !slices.EqualFunc(got, want, func(name, w string) bool { return strings.HasPrefix(name, "out/"+w+"/"+w+"-00000-") }) || j.counts["bad_records_total"] != 3 {
		t.Errorf("got %q, %v", got, j.counts)
	}
}

func TestLayoutMistakes(t *testing.T) {
	schema := column.NewSchema(column.Col("a", column.Of(column.KindString)))
	for want, o := range map[string][2]string{
		"not a time escape": {"folder", "%Q"}, "relative path": {"folder", "../x"}, "do not have": {"folder", "{b}"},
		"between { and }": {"folder", "{a"}, "without a slash": {"file_prefix", "a/b"}, "needs a time escape": {"time", "clock"},
		"Europe/Berlin": {"time_zone", "Berlin"}, "1 to 60": {"time_round", "90s"}, "none, gzip, zstd": {"compression", "snappy"},
		"must remain": {"partition_by", "a"}, "format: text": {"column", "a"}, "needs success_file": {"success_delay", "1m"},
		"no store for s4": {"path", "s4://b"}, "wants a password": {"path", "ftp://ann@host/out"}, "ftps://": {"ca_file", "ca.pem"},
	} {
		values := spec.Values{"path": {"out"}}
		values[o[0]] = o[1:]
		if _, err := Spec(nil).Sink.Open(values, spec.Rows{Schema: schema}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", o, err, want)
		}
	}
}

func TestSuccessFiles(t *testing.T) {
	const hour, minute = 3600e6, 60e6
	for _, scheme := range []string{"", "file://"} {
		dir := t.TempDir()
		j := newSinkJob(t, filesdecl.Sink(scheme+dir, "json", filesdecl.Folder("%H"), filesdecl.TimeColumn("at"),
			filesdecl.SuccessFile("_SUCCESS", time.Minute), filesdecl.RollInterval(time.Second))).start(2)
		step := func(why, want string, last bool, watermarks ...int64) {
			t.Helper()
			j.checkpoint(last, watermarks...)
			got := must(fs.Glob(os.DirFS(dir), "*/_SUCCESS"))
			if strings.ReplaceAll(strings.Join(got, " "), "/_SUCCESS", "") != want {
				t.Errorf("%s: got %q, want %s", why, got, want)
			}
		}
		for h := range int64(4) {
			send(j, 0, visitRow{At: time.UnixMicro(h * hour)})
		}
		j.now += 1e6
		step("one subtask is within the delay", "", false, 2*hour, hour)
		send(j, 1, visitRow{At: time.UnixMicro(5)})
		step("a row is still spooled", "", false, 2*hour, hour+minute)
		j.start(2)
		step("after a restart", "00", false, 2*hour, hour+minute)
		j.now += minute
		step("a subtask is idle", "00 01", false, 3*hour, hour+minute)
		check(t, os.Remove(dir+"/00/_SUCCESS"))
		send(j, 0, visitRow{At: time.UnixMicro(6)})
		j.now += 1e6
		step("a late row", "00 01", false, 3*hour, hour+minute)
		step("the input has ended", "00 01 02 03", true, 3*hour, 3*hour)
	}
}

func TestSuccessTime(t *testing.T) {
	const hour = 3600e6
	for _, end := range []string{"clock", "1970-01-01 {shop}:00"} {
		dir := t.TempDir()
		sink := filesdecl.Sink(dir, "json", filesdecl.PartitionBy("shop"), filesdecl.SuccessFile("_SUCCESS", time.Hour))
		sink.Options["success_time"] = end
		j := newSinkJob(t, sink).start(1)
		send(j, 0, visitRow{Shop: "2"})
		start, watermark := j.now, int64(2*hour)
		for _, passed := range []int64{0, hour - 1, hour} {
			if end == "clock" {
				j.now = start + passed
			} else {
				watermark = 2*hour + passed
			}
			j.checkpoint(false, watermark)
			if _, err := os.Stat(dir + "/shop=2/_SUCCESS"); (err == nil) != (passed == hour) {
				t.Errorf("%s, after %d microseconds: %v", end, passed, err)
			}
			j.start(1)
		}
	}
}

func TestOthersReadTheFiles(t *testing.T) {
	testenv.QuickPart(t, "tables")
	dir, shops := t.TempDir(), []string{"a/b", "x=1", "50%", "%2F", "Köln Süd", "a+b", "..", "q?#:*[\"'\\", ""}
	type nested struct {
		ID    int32
		Shop  string
		Tags  []string
		Stock map[string]float64
		Seen  *struct{ OK bool }
	}
	for _, kind := range []string{"parquet-snappy", "parquet-zstd", "parquet-none", "csv-gzip", "csv-none", "json-zstd", "json-gzip"} {
		format, compression, _ := strings.Cut(kind, "-")
		j := newSinkJob(t, filesdecl.Sink(dir+"/"+kind, format, filesdecl.PartitionBy("shop"), filesdecl.Compression(compression), filesdecl.WriteHeader(), filesdecl.RollInterval(time.Hour)))
		if format == "parquet" {
			j.elem = reflect.TypeFor[nested]()
		}
		j.start(1)
		for i, shop := range shops {
			if format == "parquet" {
				send(j, 0, nested{int32(i), shop, []string{"t"}, map[string]float64{"k": 1.5}, nil})
			} else {
				send(j, 0, visitRow{ID: int64(i), Shop: shop})
			}
			j.checkpoint(i == len(shops)-1)
		}
	}
	const script = `
import os, sys, duckdb, pyarrow.dataset
want = [(i, s or None) for i, s in enumerate(sys.argv[2:])]
for kind in os.listdir(sys.argv[1]):
    folder, form = sys.argv[1] + "/" + kind, kind.split("-")[0]
    got = duckdb.sql(f"select id, shop from read_{form}('{folder}/*/*', hive_partitioning=true) order by id").fetchall()
    assert got == want, (kind, got)
    if kind == "json-zstd":  # PyArrow datasets do not recognize .zst
        continue
    rows = pyarrow.dataset.dataset(folder, format=form, partitioning="hive").to_table().sort_by("id").to_pylist()
    assert [(r["id"], r["shop"]) for r in rows] == want, (kind, rows)
    assert form != "parquet" or all((r["tags"], r["stock"], r["seen"]) == (["t"], [("k", 1.5)], None) for r in rows), rows
`
	if out, err := exec.Command(testenv.Python(t), append([]string{"-c", script, dir}, shops...)...).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
