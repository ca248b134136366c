package driver

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

type measured struct {
	ID    int64     `json:"id"`
	City  string    `json:"city"`
	Price float64   `json:"price"`
	At    time.Time `json:"at"`
	Text  string    `json:"text"`
}

// BenchmarkSource reads files as programs write them, from the page cache.
func BenchmarkSource(b *testing.B) {
	for _, tt := range []struct {
		name, format, line string
		lines              int
	}{
		{"csv", "csv", "%d,Rome,12.5,2026-01-31T12:00:00Z,some text that is not long\n", 400_000},
		{"quoted", "csv", "%d,\"Rome, IT\",12.5,2026-01-31T12:00:00Z,\"some text that is not long\"\n", 400_000},
		{"json", "json", `{"id":%d,"city":"Rome","price":12.5,"at":"2026-01-31T12:00:00Z","text":"some text that is not long"}` + "\n", 300_000},
		{"long", "json", `{"id":%d,"city":"Rome","price":12.5,"at":"2026-01-31T12:00:00Z","text":"` + strings.Repeat("x", 10e6) + "\"}\n", 6},
	} {
		b.Run(tt.name, func(b *testing.B) {
			var text strings.Builder
			for i := range tt.lines {
				fmt.Fprintf(&text, tt.line, i)
			}
			path := filepath.Join(b.TempDir(), "f")
			if err := os.WriteFile(path, []byte(text.String()), 0o666); err != nil {
				b.Fatal(err)
			}
			b.SetBytes(int64(text.Len()))
			wake := make(chan struct{}, 1)
			env := spi.Env{
				Parallelism: 1, Elem: reflect.TypeFor[measured](), Log: slog.New(slog.NewTextHandler(io.Discard, nil)),
				Connector: dataflow.Connector{Kind: "files", Format: tt.format, Options: map[string]string{"path": path}},
				Count:     func(string, int64) {},
				Wake: func() {
					select {
					case wake <- struct{}{}:
					default:
					}
				},
			}
			if tt.format == "json" {
				env.Value, _ = jsoncodec.New(env.Elem)
			}
			start := used(b)
			for b.Loop() {
				r, err := Source{}.Open(context.Background(), env, nil, nil)
				if err != nil {
					b.Fatal(err)
				}
				rows := &batchtest.Batch[measured]{Values: make([]measured, 0, 4096)}
				total := 0
				for !r.Ended() {
					rows.Reset()
					clear(rows.Values[:cap(rows.Values)])
					_, n, err := r.Poll(rows, 1024, nil)
					if err != nil {
						b.Fatal(err)
					}
					if total += n; n == 0 && !r.Ended() {
						<-wake
					}
				}
				if r.Close(); total != tt.lines {
					b.Fatalf("%d rows of %d", total, tt.lines)
				}
			}
			b.ReportMetric(float64(used(b)-start)/float64(b.N)/float64(tt.lines), "cpu-ns/row")
		})
	}
}

func used(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
