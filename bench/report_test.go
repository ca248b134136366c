package bench_test

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/bench"
	"github.com/weirstream/weir/bench/ontime"
	"github.com/weirstream/weir/bench/report"
)

// load reads the figures that are kept, an object a line.
func load[T any](t *testing.T, file string) (all []T) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(bytes.NewReader(b)); d.More(); {
		var r T
		if err := d.Decode(&r); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		all = append(all, r)
	}
	return all
}

// samples are pages of each kind. WEIR_REPORT_DIR is a folder to write them to, to be looked at.
func samples(t *testing.T) map[string]string {
	t.Helper()
	var delays, calm ontime.Delays
	for i := range 20_000 {
		delays.Add(time.Duration(600+i*i%2900+i%97*i%31) * time.Microsecond)
		calm.Add(time.Duration(40+i%150) * time.Microsecond)
	}
	delays.Add(31 * time.Millisecond)
	calm.Add(7 * time.Millisecond)
	all := load[bench.NexmarkResult](t, "testdata/nexmark-all.json")
	for i := range all {
		all[i].Checkpoints.Each = []bench.Taken{{At: 0.4, Took: 3, Bytes: 1 << 12}, {At: all[i].Seconds * 0.9, Took: all[i].Checkpoints.P99 + 1, Bytes: all[i].StateBytes / 3}}
	}
	main, beside := delays.Summary(), calm.Summary()
	usage := bench.Usage{Seconds: 60}
	for i := range 6 {
		usage.Checkpoints.Each = append(usage.Checkpoints.Each, bench.Taken{At: float64(i*10 + 1), Took: float64(12 + i*7%5), Bytes: 200 << 10})
	}
	usage.Checkpoints.Count = 6
	latency := bench.LatencyResult{Query: "q5", PerSecond: 200_000, Usage: usage, Latency: main, Barriers: ontime.Summary{Count: 6, P50: 0.4, P99: 1.1, P999: 1.1, Max: 1.1}, Idle: &beside, Beside: &beside,
		Machine: all[0].Machine, Settings: map[string]string{"window": "1s", "slide": "20ms", "duration": "1m0s", "note": "<script>alert(1)</script> & \"so on\""}}
	pages := map[string]string{}
	for name, write := range map[string]func(*bytes.Buffer, time.Time) error{
		"nexmark": func(b *bytes.Buffer, at time.Time) error { return report.Nexmark(b, at, all, &latency) },
		"few":     func(b *bytes.Buffer, at time.Time) error { return report.Nexmark(b, at, all[:1], nil) },
		"duckdb": func(b *bytes.Buffer, at time.Time) error {
			return report.Nexmark(b, at, load[bench.NexmarkResult](t, "testdata/nexmark-duckdb.json"), nil)
		},
		"mainjob": func(b *bytes.Buffer, at time.Time) error {
			return report.MainJob(b, at, append(load[bench.MainJobResult](t, "results/mainjob.json"), load[bench.MainJobResult](t, "results/latency.json")[:1]...))
		},
		"latency": func(b *bytes.Buffer, at time.Time) error { return report.Latency(b, at, latency) },
	} {
		var b bytes.Buffer
		if err := write(&b, time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		pages[name] = b.String()
		if dir := os.Getenv("WEIR_REPORT_DIR"); dir != "" {
			if err := os.WriteFile(dir+"/"+name+".html", b.Bytes(), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	return pages
}

// A page loads nothing, runs nothing, and shows text as text; every place in a chart is one.
func TestPagesStandAlone(t *testing.T) {
	for name, page := range samples(t) {
		for _, bad := range []string{"<script", "http:", "https:", "url(", "@import", "NaN", "Inf", "ZgotmplZ"} {
			if strings.Contains(page, bad) {
				t.Errorf("%s has %q", name, bad)
			}
		}
		for _, place := range regexp.MustCompile(` (?:x|x1|cx|y|width|height)="(-[^"]*%|)"`).FindAllString(page, -1) {
			t.Errorf("%s has a place %s", name, place)
		}
		if name == "latency" && !strings.Contains(page, "&lt;script&gt;alert(1)") {
			t.Errorf("%s lacks a setting as text", name)
		}
	}
}

// The page of Nexmark has all three charts, and names only peers that it shows.
func TestPageOfNexmark(t *testing.T) {
	pages := samples(t)
	for _, c := range []struct {
		page, text string
		want       int
	}{
		{"nexmark", "<h2>Throughput", 1}, {"nexmark", "<h2>Delays", 1}, {"nexmark", "<h2>Checkpoints", 1}, {"nexmark", "<b>q", 48},
		{"nexmark", "<title>Flink 2.3, RocksDB", 22}, {"nexmark", "<title>Flink 2.3, heap", 5}, {"nexmark", "<title>Feldera", 20}, {"nexmark", "DuckDB", 0},
		{"few", "<h2>Delays", 0}, {"few", "heap", 0}, {"duckdb", "<title>DuckDB", 11},
	} {
		if got := strings.Count(pages[c.page], c.text); got != c.want {
			t.Errorf("%s has %q %d times, want %d", c.page, c.text, got, c.want)
		}
	}
}
