package broker

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
)

// start runs a broker in this process until the test ends.
func start(t *testing.T, dir string, topics map[string]int32) *Broker {
	t.Helper()
	b, err := Start(Options{Dir: dir, Topics: topics})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		select {
		case <-b.closing:
		default:
			if err := b.Close(); err != nil {
				t.Error(err)
			}
		}
	})
	return b
}

func client(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(addr), kgo.DisableClientMetrics(), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// Members of a group share a topic, one that joins gets a part, one that leaves gives
// it back, and the next one goes on where they ended.
func TestGroup(t *testing.T) {
	b := start(t, t.TempDir(), map[string]int32{"in": 4})
	cl, ctx := client(t, b.Addr()), within(t)
	write := func(from, to int) {
		for i := from; i < to; i++ {
			cl.Produce(ctx, &kgo.Record{Topic: "in", Partition: int32(i % 4), Value: fmt.Append(nil, i)}, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
		if err := cl.Flush(ctx); err != nil {
			t.Fatal(err)
		}
	}
	opts := []kgo.Opt{kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("in"), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(50 * time.Millisecond)}
	seen := map[string]int{}
	read := func(want int, from ...*kgo.Client) (parts []map[int32]bool) {
		for range from {
			parts = append(parts, map[int32]bool{})
		}
		for len(seen) < want {
			for i, c := range from {
				short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
				c.PollFetches(short).EachRecord(func(r *kgo.Record) {
					seen[string(r.Value)]++
					parts[i][r.Partition] = true
				})
				cancel()
				if err := c.CommitUncommittedOffsets(ctx); err != nil {
					t.Log(err)
				}
			}
			if ctx.Err() != nil {
				t.Fatalf("%d of %d records came", len(seen), want)
			}
		}
		return parts
	}
	write(0, 100)
	one := client(t, b.Addr(), opts...)
	read(100, one)
	two := client(t, b.Addr(), opts...)
	adm := kadm.NewClient(cl)
	// The group is also stable between the two rounds of a cooperative rebalance, when the first member may still read
	// all partitions. The second member gets its own only after the first has given them up.
	testenv.Eventually(t, "both members to have partitions", func() bool {
		g, err := adm.DescribeGroups(ctx, "readers")
		if err != nil {
			t.Fatal(err)
		}
		one.PollFetches(ended())
		two.PollFetches(ended())
		group := g["readers"]
		return group.State == "Stable" && len(group.Members) == 2 && len(group.AssignedPartitions()["in"]) == 4
	})
	write(100, 200)
	for i, parts := range read(200, one, two) {
		if len(parts) == 0 || len(parts) == 4 {
			t.Errorf("member %d read partitions %v", i, parts)
		}
	}
	one.Close()
	two.Close()
	write(200, 220)
	read(220, client(t, b.Addr(), opts...))
	for v, n := range seen {
		if n != 1 {
			t.Errorf("record %s came %d times", v, n)
		}
	}
}

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// A reader of committed records sees whole transactions and no aborted one.
func TestTransactions(t *testing.T) {
	b := start(t, "", map[string]int32{"out": 2})
	ctx := within(t)
	tx := client(t, b.Addr(), kgo.TransactionalID("x"))
	for i, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		if err := tx.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		for p := range int32(2) {
			if err := tx.ProduceSync(ctx, &kgo.Record{Topic: "out", Partition: p, Value: fmt.Append(nil, i, p)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		if err := tx.EndTransaction(ctx, end); err != nil {
			t.Fatal(err)
		}
	}
	got := readAll(t, b.Addr(), "out", true)
	if want := []string{"0 0", "0 1", "2 0", "2 1"}; !slices.Equal(got, want) {
		t.Errorf("committed: %q, want %q", got, want)
	}
	if got := readAll(t, b.Addr(), "out", false); len(got) != 6 {
		t.Errorf("uncommitted: %q, want 6", got)
	}
}

// readAll reads a topic from its start to its end now, and sorts the values.
func readAll(t *testing.T, addr, topic string, committed bool) (out []string) {
	t.Helper()
	level := kgo.ReadUncommitted()
	if committed {
		level = kgo.ReadCommitted()
	}
	for _, r := range readRecords(t, client(t, addr, kgo.FetchIsolationLevel(level), kgo.ConsumeTopics(topic), kgo.KeepControlRecords()), topic, committed) {
		out = append(out, string(r.Value))
	}
	slices.Sort(out)
	return out
}

// readRecords reads with a client that keeps control records, for a marker may be what
// stands last.
func readRecords(t *testing.T, cl *kgo.Client, topic string, committed bool) (out []*kgo.Record) {
	t.Helper()
	ctx := within(t)
	adm := kadm.NewClient(cl)
	list := adm.ListEndOffsets
	if committed {
		list = adm.ListCommittedOffsets
	}
	ends, err := list(ctx, topic)
	if err != nil {
		t.Fatal(err)
	}
	left := map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Err != nil {
			t.Fatal(o.Err)
		}
		if o.Offset > 0 {
			left[o.Partition] = o.Offset
		}
	})
	for len(left) > 0 {
		f := cl.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("%v: left %v", err, left)
		}
		f.EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				out = append(out, r)
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	return out
}
