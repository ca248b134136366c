package flowjob_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/stream/streamtest"
)

const reference = `
flow: reference
source: {kafka: {topic: a, fields: {id: long, shop: "string?", cents: long, at: timestamp}, time: at}}
steps:
  - where: cents % 7 != 0 or shop is null
  - dedupe: {by: [id, shop], within: 10m}
    name: once
  - select: {shop: "coalesce(shop, '-')", euros: "cast(cents as decimal(10,2)) / 100", cents: cents, at: at}
  - window: {every: 1m, by: shop, select: {n: count(), sum: sum(cents), least: min(cents)}}
    name: minutes
  - route: {many: n > 1, few: otherwise}
sinks: {many: console, few: console}
errors: drop
`

type soldItem struct {
	id, cents int64
	shop      string
	at        time.Time
}

// naive does what the flow above does, row by row and with nothing but maps.
func naive(sales []soldItem) (many, few []string) {
	until, minutes := map[string]time.Time{}, map[string][]int64{}
	for _, s := range sales {
		if s.cents%7 == 0 && s.shop != "" {
			continue
		}
		key := fmt.Sprint(s.id, s.shop)
		if s.at.Before(until[key]) {
			continue
		}
		until[key] = s.at.Add(10 * time.Minute)
		shop := s.shop
		if shop == "" {
			shop = "-"
		}
		minute := shop + " " + s.at.Truncate(time.Minute).Format(time.RFC3339)
		minutes[minute] = append(minutes[minute], s.cents)
	}
	for key, cents := range minutes {
		sum := int64(0)
		for _, c := range cents {
			sum += c
		}
		line := fmt.Sprint(key, " ", len(cents), " ", sum, " ", slices.Min(cents))
		if len(cents) > 1 {
			many = append(many, line)
		} else {
			few = append(few, line)
		}
	}
	slices.Sort(many)
	slices.Sort(few)
	return many, few
}

// The steps do what a naive program does, also when tasks are many, state is written away, and
// failures restore checkpoints.
func TestStepsAgainstReference(t *testing.T) {
	f, err := flow.Parse("reference.yaml", []byte(reference))
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 4))
		var sales []soldItem
		var records [][]byte
		at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
		for range 200 {
			at = at.Add(time.Duration(r.IntN(20)) * time.Second)
			s := soldItem{int64(r.IntN(30)), int64(r.IntN(500)), []string{"", "n", "s"}[r.IntN(3)], at}
			sales = append(sales, s)
			shop := fmt.Sprintf(`"shop":%q,`, s.shop)
			if s.shop == "" {
				shop = []string{"", `"shop":null,`}[r.IntN(2)]
			}
			records = append(records, fmt.Appendf(nil, `{"id":%d,%s"cents":%d,"at":%q}`, s.id, shop, s.cents, s.at.Format(time.RFC3339)))
		}
		job, err := f.TestJob(nil)
		if err != nil {
			t.Fatal(err)
		}
		h := streamtest.Run(t, job, streamtest.Hard(seed))
		for len(records) > 0 {
			n := min(len(records), 1+r.IntN(60))
			streamtest.PushAll(h, "source", records[:n])
			records = records[n:]
		}
		h.Drain()
		many, few := naive(sales)
		for sink, want := range map[string][]string{"many": many, "few": few} {
			var got []string
			for _, row := range streamtest.Rows[flow.Row](h, sink) {
				start := time.UnixMicro(row.Value(1).Int).UTC().Format(time.RFC3339)
				got = append(got, strings.Join([]string{row.Value(0).Text(), start, row.Value(3).Text(), row.Value(4).Text(), row.Value(5).Text()}, " "))
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Fatalf("seed %d, %s: got %d rows %q\nwant %d %q", seed, sink, len(got), got, len(want), want)
			}
		}
	}
}

// A server is asked for each value once, with the value as a parameter and nothing else; what it does
// not know is refused, and it is asked again when it is busy.
func TestEnrichAsks(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch v := r.URL.Query().Get("q"); {
		case asked.Add(1) == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path != "/v1" || len(r.URL.Query()) != 2 || r.Header.Get("Authorization") != "Bearer sesame":
			w.WriteHeader(http.StatusTeapot)
		case v == "gone":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprintf(w, `{"name": %q, "more": []}`, v+"!")
		}
	}))
	defer server.Close()
	f, err := flow.Parse("f.yaml", []byte(strings.Replace(`
flow: f
source: {kafka: {topic: a}}
steps:
  - enrich: {by: sku, url: "URL/v1?lang=en", key: q, add: {name: string}, bearer: "${token}"}
    name: names
sink: {kafka: {topic: b}}
parameters: {token: sesame}
errors: drop
tests:
  - given: [{sku: "../a&b=c#"}, {sku: gone}, {sku: "../a&b=c#"}]
    expect: [{sku: "../a&b=c#", name: "../a&b=c#!"}, {sku: "../a&b=c#", name: "../a&b=c#!"}]
    refused: [nothing is found]
`, "URL", server.URL, 1)))
	if err != nil {
		t.Fatal(err)
	}
	results, err := flowtest.Run(f)
	if err != nil || results[0].Says != "" || asked.Load() > 5 {
		t.Errorf("%v: %+v, asked %d times", err, results, asked.Load())
	}
}
