package broker

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/testenv"
)

// A compactRig has the compacted topic t with one partition.
type compactRig struct {
	*testing.T
	b   *Broker
	dir string
}

func newCompactRig(t *testing.T, configs map[string]string) *compactRig {
	r := &compactRig{T: t, dir: t.TempDir()}
	r.b = start(t, r.dir, nil)
	configs["cleanup.policy"], configs["min.cleanable.dirty.ratio"] = "compact", "0"
	_, err := r.b.createTopic("t", 1, configs)
	r.must(err)
	return r
}

func (r *compactRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *compactRig) roll() { r.must(r.b.topic("t").logs[0].RollIfOld(r.b.now(), 0, -1)) }

func (r *compactRig) compact() {
	r.roll()
	r.must(r.b.compact(r.b.topic("t"), r.b.topic("t").logs[0]))
}

// committed decodes the log as a consumer of committed records does, which must reach its end.
func (r *compactRig) committed() (all []*kgo.Record) {
	l := r.b.topic("t").logs[0]
	for at := int64(0); at < l.Bounds().Stable; {
		span, err := l.Read(at, 500, true, true)
		r.must(err)
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: at, IsolationLevel: kgo.ReadCommitted()},
			&kmsg.FetchResponseTopicPartition{RecordBatches: span.Batches, AbortedTransactions: span.Aborted}, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil || next <= at {
			r.Fatalf("a reader is stuck at %d of %+v: %v", at, span.Bounds, fetched.Err)
		}
		all, at = append(all, fetched.Records...), next
	}
	return all
}

func tableOf(records []*kgo.Record) map[string]string {
	table := map[string]string{}
	for _, rec := range records {
		table[string(rec.Key)] = fmt.Sprint(rec.Offset, rec.Timestamp.UnixMilli(), rec.Value)
		if rec.Value == nil {
			delete(table, string(rec.Key))
		}
	}
	return table
}

// No compaction changes the table that a reader builds, among open, committed and aborted transactions.
func TestCompactionKeepsTheTable(t *testing.T) {
	for seed := range testenv.Seeds(4) {
		random, ctx := rand.New(rand.NewPCG(seed, 1)), within(t)
		r := newCompactRig(t, map[string]string{"delete.retention.ms": "0", "segment.bytes": "900"})
		var written []*kgo.Record
		var producers [2]*kgo.Client
		var open [2]bool
		for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.ZstdCompression()} {
			producers[i] = client(t, r.b.Addr(), kgo.TransactionalID(fmt.Sprint(i)), kgo.ProducerBatchCompression(codec), kgo.ProducerLinger(0))
		}
		for step := 0; step < 60 || open != [2]bool{}; step++ {
			i := random.IntN(2)
			if !open[i] {
				r.must(producers[i].BeginTransaction())
			}
			written = nil
			for range 1 + random.IntN(5) {
				value := [][]byte{nil, {}, fmt.Appendf(nil, "%050d", step), {1}}[random.IntN(4)]
				written = append(written, &kgo.Record{Topic: "t", Key: make([]byte, random.IntN(12)), Value: value})
			}
			r.must(producers[i].ProduceSync(ctx, written...).FirstErr())
			open[i] = step < 60 && random.IntN(2) == 0
			if !open[i] {
				r.must(producers[i].EndTransaction(ctx, random.IntN(3) > 0))
			}
			if random.IntN(4) == 0 {
				before := tableOf(r.committed())
				r.compact()
				if after := tableOf(r.committed()); !maps.Equal(before, after) {
					t.Fatalf("seed %d, step %d: got %q, want %q", seed, step, after, before)
				}
			}
		}
		want, end := tableOf(r.committed()), r.b.topic("t").logs[0].Bounds()
		r.compact()
		r.compact() // for the tombstones
		r.must(r.b.Close())
		r.b = start(t, r.dir, nil)
		if left := r.committed(); len(left) != len(want) || !maps.Equal(tableOf(left), want) || r.b.topic("t").logs[0].Bounds() != end {
			t.Errorf("seed %d: after a restart, %d records give %q, want %q", seed, len(left), tableOf(left), want)
		}
	}
}

func TestCompactionSettingsAndKill(t *testing.T) {
	for _, tt := range []struct {
		name, value string
		left        int
	}{{"delete.retention.ms", "0", 1}, {"delete.retention.ms", "3600000", 2}, {"min.compaction.lag.ms", "3600000", 4}} {
		r := newCompactRig(t, map[string]string{tt.name: tt.value})
		cl, ctx := client(t, r.b.Addr()), within(t)
		for i, value := range [][]byte{{1}, {2}, {3}, nil} {
			r.must(cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Key: []byte{byte(i % 2)}, Value: value}).FirstErr())
			r.roll()
		}
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("a record without a key: %v", err)
		}
		second := filepath.Join(r.dir, partitionsFolder, r.b.topic("t").folder+"-0", "1.dat")
		old, err := os.ReadFile(second)
		r.must(err)
		r.compact()
		r.compact()
		r.must(errors.Join(r.b.Close(), os.WriteFile(second, old, 0o600))) // as after a kill before its removal
		r.b = start(t, r.dir, nil)
		l := r.b.topic("t").logs[0]
		_, err = os.Stat(second)
		if got := len(r.committed()); got != tt.left || l.Producers()[0].LastSequence != 3 || (err == nil) != (tt.left == 4) {
			t.Errorf("%+v: %d records, producers %+v, old segment: %v", tt, got, l.Producers(), err)
		}
	}
}

func TestTopicsOnFirstUse(t *testing.T) {
	for _, tt := range []struct {
		partitions int32
		asks       bool
		want       int
	}{{3, true, 3}, {3, false, 0}, {0, true, 0}} {
		b, err := Start(Options{AutoCreate: tt.partitions})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("new")}, {Topic: new("../x")}}, AllowAutoTopicCreation: tt.asks}
		resp, err := client(t, b.Addr()).SeedBrokers()[0].Request(within(t), &req)
		if err != nil || len(resp.(*kmsg.MetadataResponse).Topics[0].Partitions) != tt.want || len(b.allTopics()) != min(tt.want, 1) {
			t.Errorf("%+v: %+v, %v", tt, resp, err)
		}
	}
}

func TestAdvertisedAddress(t *testing.T) {
	b, err := Start(Options{Advertise: "localhost:29092"})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if all, err := kadm.NewClient(client(t, b.Addr())).ListBrokers(within(t)); err != nil || all[0].Host != "localhost" || all[0].Port != 29092 {
		t.Errorf("%+v, %v", all, err)
	}
	for _, address := range []string{"kafka", ":9092", "0.0.0.0:9092", "kafka:0"} {
		if _, err := Start(Options{Advertise: address}); err == nil {
			t.Errorf("%s was accepted", address)
		}
	}
}
