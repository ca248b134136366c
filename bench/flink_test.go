package bench

import (
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/internal/flink"
	"github.com/weirstream/weir/internal/testenv"
)

// The views of a filter over files and of the join over Kafka have the rows that follow from the generated events.
func TestViewDigests(t *testing.T) {
	testenv.QuickPart(t, "sql")
	broker, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	o := NexmarkOptions{Events: 20_000, JSON: t.TempDir(), Brokers: broker.ListenAddrs()[0]}.withDefaults()
	generator := nexmark.NewGenerator(nexmark.Config{})
	if err := nexmark.WriteJSON(generator, o.Events, o.JSON); err != nil {
		t.Fatal(err)
	}
	if err := o.input().Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	text := func(n int64) string { return strconv.FormatInt(n, 10) }
	var bids []nexmark.Bid
	categories, volumes := map[int64]string{}, map[[2]string]int64{}
	for i := range o.Events {
		var e nexmark.Event
		generator.Fill(i, &e)
		if e.IsBid() {
			bids = append(bids, e.Bid)
		} else if e.Auction != nil {
			categories[e.Auction.ID] = text(e.Auction.Category)
		}
	}
	var filtered, joined flink.Digest
	for _, b := range bids {
		if b.Auction%123 == 0 {
			filtered.Add(text(b.Auction), text(b.Price))
		}
		if category, ok := categories[b.Auction]; ok {
			volumes[[2]string{b.Channel, category}] += b.Price
		}
	}
	for key, volume := range volumes {
		joined.Add(key[0], key[1], text(volume))
	}
	expect := func(query string, want flink.Digest, columns ...string) {
		got, err := viewDigest(t.Context(), nexmark.Query{Name: query}, columns, o)
		if err != nil || got != want || got.Rows == 0 {
			t.Errorf("%s: got %+v, %v, want %+v", query, got, err, want)
		}
	}
	expect("q2", filtered, "auction", "price")
	expect(nexmark.Kafka, joined, "channel", "category", "volume")
}

// Both engines have the same digests of decimals and times, of retractions, and of a ranking with ties. A job that
// has timed out does not disturb them.
func TestRowsBesideFlink(t *testing.T) {
	testenv.Part(t, "sql")
	testenv.Program(t, "java")
	script := filepath.Join(testenv.Root(t), "deploy", "real", "flink.sh")
	f, err := StartFlink(t.Context(), script, NexmarkOptions{Events: 20_000, JSON: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.Timeout = time.Nanosecond
	if r, err := f.Run(nexmark.Query{Name: "q0"}, flink.Heap); err != nil || !r.TimedOut || r.Seconds == 0 {
		t.Errorf("got %+v, %v, want the time up to the timeout", r, err)
	}
	f.Timeout = 0
	for query, backend := range map[string]flink.Backend{"q1": flink.Heap, "q4": flink.Heap, "q18": flink.RocksDB} {
		c, err := f.CheckRows(t.Context(), nexmark.Query{Name: query}, backend, query == "q4")
		if err != nil || c.Weir != c.Flink || c.Weir.Rows == 0 {
			t.Errorf("%s: %+v, %v", query, c, err)
		}
	}
}
