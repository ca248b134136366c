package sql

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// benchSession returns a function that runs statements, and returns their last line.
func benchSession(b *testing.B, o Options) func(string) string {
	s, err := New(b.Context(), o)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { s.Close() })
	return func(text string) string {
		r := &record{}
		if err := s.Run(b.Context(), text, r); err != nil {
			b.Fatal(err)
		}
		return r.lines[len(r.lines)-1]
	}
}

func processNanos() int64 {
	var usage syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// The CPU time of a scan with 1% of the rows of every file deleted, divided by that of the same files before.
func BenchmarkDeletionVectors(b *testing.B) {
	run := benchSession(b, Options{Lake: b.TempDir()})
	run(`CREATE TABLE t PARTITIONED BY (p) TBLPROPERTIES ('delta.enableDeletionVectors' = 'true') AS
		SELECT i, (hash(i) % 100000 / 100)::decimal(12,2) AS price, 'shop ' || hash(i) % 97 AS shop, i // 1000000 AS p FROM range(10000000) r(i);
		DELETE FROM t WHERE hash(i) % 101 = 0`)
	for _, q := range [][2]string{{"sum", "SELECT sum(price) FROM %s"}, {"filter", "SELECT sum(i) FROM %s WHERE price < 100"}, {"group", "SELECT shop, sum(price) FROM %s GROUP BY shop"}} {
		b.Run(q[0], func(b *testing.B) {
			var cpu [2]int64
			for b.Loop() {
				for version := range cpu {
					before := processNanos()
					run(fmt.Sprintf(q[1], fmt.Sprint("t VERSION AS OF ", version)))
					cpu[version] += processNanos() - before
				}
			}
			b.ReportMetric(float64(cpu[0])/float64(b.N)/1e6, "plain-ms")
			b.ReportMetric(float64(cpu[1])/float64(cpu[0]), "ratio")
		})
	}
}

// The bytes of data files that a real S3 server sends for the sum of a small column.
func BenchmarkOneColumnOnS3(b *testing.B) {
	server, _ := url.Parse(testenv.Server(b, "s3", "WEIR_S3_ENDPOINT"))
	folder, err := os.MkdirTemp(testenv.Server(b, "s3", "WEIR_S3_DATA"), "bucket")
	if err != nil {
		b.Fatal(err)
	}
	defer os.RemoveAll(folder)
	var sent atomic.Int64
	proxy := httputil.NewSingleHostReverseProxy(server)
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method == http.MethodGet && strings.HasSuffix(r.Request.URL.Path, ".parquet") {
			sent.Add(r.ContentLength)
		}
		return nil
	}
	front := httptest.NewServer(proxy)
	defer front.Close()
	o := Options{Lake: "s3://" + filepath.Base(folder) + "/lake?path_style=true&endpoint=" + front.URL}
	run := benchSession(b, o)
	run("CREATE TABLE t AS SELECT i % 7 AS small, sha256(i::text) AS wide FROM range(1000000) r(i)")
	for b.Loop() {
		sent.Store(0)
		benchSession(b, o)("SELECT sum(small) FROM t")
	}
	b.ReportMetric(float64(sent.Load()), "sent-B")
	for unit, query := range map[string]string{
		"column-B":  "SELECT sum(total_compressed_size) FROM parquet_metadata(%s) WHERE path_in_schema = 'small'",
		"footers-B": "SELECT sum(footer_size + 8) FROM parquet_file_metadata(%s)",
		"files-B":   "SELECT sum(file_size_bytes) FROM parquet_file_metadata(%s)",
	} {
		n, _ := strconv.ParseFloat(run(fmt.Sprintf(query, sqltext.Literal(folder+"/lake/t/*.parquet"))), 64)
		b.ReportMetric(n, unit)
	}
}
