package driver

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// An archivedTopic is the topic "in" with a lake. sent is the test's own record of what readers must get.
type archivedTopic struct {
	*testing.T
	cluster *kfake.Cluster
	client  *kgo.Client
	lake    string
	source  Source
	sent    map[string][]string // by split
	clock   *shiftedClock
}

// A shiftedClock is the wall clock on another day, whose timers are hasty.
type shiftedClock struct {
	hasty
	days atomic.Int64
}

func (c *shiftedClock) Now() time.Time { return c.hasty.Now().AddDate(0, 0, int(c.days.Load())) }

func newArchivedTopic(t *testing.T, partitions int32, configs map[string]string) *archivedTopic {
	t.Parallel()
	a := &archivedTopic{T: t, cluster: cluster(t, nil), lake: t.TempDir(), sent: map[string][]string{}}
	a.must(a.cluster.CreateTopic("in", partitions, configs))
	a.client, a.source = client(t, a.cluster.ListenAddrs()), Source{Archives: tablestore.NewOpener(nil)}
	a.clock = &shiftedClock{hasty: hasty{clock.Wall()}}
	return a
}

func (a *archivedTopic) must(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func describeRecord(offset, micros int64, key, value []byte, headers []spec.Header) string {
	return fmt.Sprintf("%d %d %#v %#v %#v", offset, micros, key, value, headers)
}

// note adds records that a broker has acknowledged to sent.
func (a *archivedTopic) note(records []*kgo.Record) {
	for _, r := range records {
		var headers []spec.Header
		for _, h := range r.Headers {
			headers = append(headers, spec.Header{Key: h.Key, Value: h.Value})
		}
		id := splitID(r.Topic, r.Partition)
		a.sent[id] = append(a.sent[id], describeRecord(r.Offset, r.Timestamp.UnixMilli()*1000, r.Key, r.Value, headers))
	}
}

func (a *archivedTopic) send(records ...*kgo.Record) {
	produce(a.T, a.client, records...)
	a.note(records)
}

func (a *archivedTopic) transact(how kgo.TransactionEndTry, records ...*kgo.Record) {
	tx := client(a.T, a.cluster.ListenAddrs(), kgo.TransactionalID("tx"))
	a.must(tx.BeginTransaction())
	produce(a.T, tx, records...)
	a.must(tx.EndTransaction(a.Context(), how))
	if how == kgo.TryCommit {
		a.note(records)
	}
}

// expire deletes all records, as retention does.
func (a *archivedTopic) expire() {
	for _, p := range a.cluster.PartitionInfos("in") {
		a.must(a.cluster.DeleteRecords("in", p.Partition, p.HighWatermark))
	}
}

func (a *archivedTopic) env(w *world, options ...string) spi.Env {
	c := source(append([]string{"tombstones", "emit"}, options...)...)
	c.Format = "raw"
	env := envOf[spec.Record](w, "src", 0, 1, c, a.cluster.ListenAddrs())
	env.Settings["lake.root"] = a.lake
	env.Value, _ = formats.Codec("raw", reflect.TypeFor[[]byte]())
	return env
}

func (a *archivedTopic) startArchiver(job string, index, parallelism int, options ...string) spi.Reader {
	env := a.env(newWorld())
	env.Pipeline, env.Index, env.Parallelism = dataflow.Pipeline(job), index, parallelism
	env.Connector = source(append([]string{"commit_interval", "200ms"}, options...)...)
	r, err := Archiver{Clock: a.clock}.Open(a.Context(), env, nil, nil)
	a.must(err)
	a.Cleanup(func() { r.Close() })
	return r
}

func (a *archivedTopic) spans() (all []archive.Span) {
	table, err := archive.Locate(a.Context(), nil, a.lake, "in", a.clock)
	a.must(err)
	version, err := table.Latest(a.Context())
	a.must(err)
	for _, p := range a.cluster.PartitionInfos("in") {
		span, err := version.Span(archive.Partition{TopicID: a.cluster.TopicInfo("in").TopicID, Number: p.Partition})
		a.must(err)
		all = append(all, span)
	}
	return all
}

func (a *archivedTopic) awaitArchive() {
	a.Helper()
	testenv.Within(a.T, testenv.Patience, "the archive", func() error {
		spans := a.spans()
		for i, p := range a.cluster.PartitionInfos("in") {
			if spans[i].Next != p.HighWatermark {
				return fmt.Errorf("it has %+v, and the partition ends at %d", spans[i], p.HighWatermark)
			}
		}
		return nil
	})
}

// archive runs an archiver until it has caught up.
func (a *archivedTopic) archive(options ...string) {
	a.Helper()
	r := a.startArchiver("job", 0, 1, options...)
	a.awaitArchive()
	r.Close()
}

func (a *archivedTopic) table() *deltalake.Table {
	store := deltalake.NewFolderStore(filepath.Join(a.lake, archive.Path("in")))
	table, err := deltalake.Open(a.Context(), store, deltalake.TableOptions{})
	a.must(err)
	return table
}

// An openReader is a reader with what it has handed out.
type openReader struct {
	spi.Reader
	topic *archivedTopic
	world *world
	got   map[string][]string
}

func (a *archivedTopic) open(restored []dataflow.SplitState, options ...string) *openReader {
	a.Helper()
	w := newWorld()
	r, err := a.source.Open(a.Context(), a.env(w, options...), restored, nil)
	a.must(err)
	a.Cleanup(func() { r.Close() })
	return &openReader{r, a, w, map[string][]string{}}
}

// read takes at least n records, or with -1 all of a bounded reader.
func (r *openReader) read(n int) *openReader {
	r.topic.Helper()
	records, _ := drain[spec.Record](r.topic.T, r.Reader, r.world, n)
	for _, rec := range records {
		r.got[rec.Split] = append(r.got[rec.Split], describeRecord(rec.Offset, rec.Time, rec.Key, rec.Value, rec.Headers))
	}
	return r
}

func (r *openReader) equals(want map[string][]string) {
	r.topic.Helper()
	for id := range maps.Keys(want) {
		for i := range max(len(want[id]), len(r.got[id])) {
			if i >= min(len(want[id]), len(r.got[id])) || want[id][i] != r.got[id][i] {
				r.topic.Fatalf("%s has %d records, want %d; they differ from %d on:\n%q\n%q", id, len(r.got[id]), len(want[id]),
					i, r.got[id][i:min(i+1, len(r.got[id]))], want[id][i:min(i+1, len(want[id]))])
			}
		}
	}
}

func (r *openReader) fails(want string) {
	r.topic.Helper()
	for {
		_, n, err := r.Poll(new(rows[spec.Record]), 100, new([]spi.Rejected))
		if err != nil && !strings.Contains(err.Error(), want) {
			r.topic.Fatalf("the reader fails with %q, want %q", err, want)
		}
		if err != nil {
			return
		}
		if n == 0 {
			r.world.await(r.topic.T)
		}
	}
}

// history returns what the checks say of a replay of what a reader has read: "" if it is exact.
func (a *archivedTopic) history(r *openReader, byKey bool) string {
	env := a.env(newWorld())
	err := a.source.CheckHistory(a.Context(), env, r.Snapshot())
	if gap, ok := errors.AsType[spec.HistoryGap](err); ok {
		return fmt.Sprintf("unread=%v %s", gap.Unread, gap.Cause)
	}
	a.must(err)
	lost, err := a.source.LostHistory(a.Context(), env, r.Snapshot(), byKey)
	a.must(err)
	return lost
}

func (a *archivedTopic) historyIs(r *openReader, byKey bool, parts ...string) {
	a.Helper()
	got := a.history(r, byKey)
	missing := func(part string) bool { return !strings.Contains(got, part) }
	if (got == "") != (parts == nil) || slices.ContainsFunc(parts, missing) {
		a.Errorf("the history is %q, want %q", got, parts)
	}
}

func TestArchiveKeepsRecordsAsTheyAre(t *testing.T) {
	a := newArchivedTopic(t, 2, nil)
	headers := []kgo.RecordHeader{{Key: "a", Value: []byte{}}, {Key: "a"}, {Key: "\xff", Value: []byte{0, 255}}}
	a.send(&kgo.Record{Topic: "in"}, &kgo.Record{Topic: "in", Key: []byte{}, Value: []byte{}},
		&kgo.Record{Topic: "in", Key: []byte{255}, Value: []byte("{"), Headers: headers, Timestamp: time.UnixMilli(1)})
	a.transact(kgo.TryCommit, events("in", 1, 0, 700)...)
	a.transact(kgo.TryAbort, events("in", 1, 0, 700)...)
	a.transact(kgo.TryCommit, events("in", 0, 0, 2)...)
	live := a.open(nil, "end", "latest").read(-1)
	a.archive()
	a.expire()

	replay := a.open(nil, "end", "latest").read(-1)
	replay.equals(live.got)
	replay.equals(map[string][]string{"in/1": a.sent["in/1"]})
	if got, want := fmt.Sprintf("%s", replay.Snapshot()), fmt.Sprintf("%s", live.Snapshot()); got != want {
		t.Errorf("the positions are\n%s, want\n%s", got, want)
	}
	a.historyIs(live, false)
	size, err := a.source.InputSize(t.Context(), a.env(newWorld()))
	if want := (spec.InputSize{Records: 1408}); size != want || err != nil {
		t.Errorf("InputSize = %+v, %v, want %+v", size, err, want)
	}

	a.source = Source{} // the control
	a.historyIs(live, false, "unread=false", "were deleted")
}

// Archivers of two jobs and any parallelism come and go, while records arrive, files are merged and retention follows
// the archive. A reader is restored again and again.
func TestArchiveAndTopicAreReadOnceInOrder(t *testing.T) {
	a := newArchivedTopic(t, 3, nil)
	random, total := rand.New(rand.NewPCG(1, 2)), 0
	for round := range testenv.Size(6, 30) {
		parallelism := 1 + random.IntN(3)
		archivers := []spi.Reader{a.startArchiver("other", 0, 1)}
		for i := range parallelism {
			archivers = append(archivers, a.startArchiver("job", i, parallelism))
		}
		for range 4 {
			n := 1 + random.IntN(400)
			a.send(events("in", random.Int32N(3), total, n)...)
			if total += n; random.IntN(2) == 0 {
				a.awaitArchive()
			}
		}
		for _, r := range archivers {
			r.Close()
		}
		for p, span := range a.spans() {
			a.must(a.cluster.DeleteRecords("in", int32(p), span.Next))
		}
		if round%2 == 1 {
			_, err := a.table().Optimize(t.Context(), deltalake.OptimizeOptions{ZOrder: []string{"value"}})
			a.must(err)
		}
	}
	r := a.open(nil, "buffer_bytes", "1KiB")
	for left := total; left > 0; {
		next := a.open(r.read(min(left, 1+random.IntN(900))).Snapshot(), "buffer_bytes", "1KiB")
		r.Close()
		next.got, r, left = r.got, next, total
		for _, got := range r.got {
			left -= len(got)
		}
	}
	r.equals(a.sent)
	a.historyIs(r, false)
}

func TestOvertakenReaderHealsFromTheArchive(t *testing.T) {
	for _, reset := range []string{"none", "earliest"} {
		t.Run(reset, func(t *testing.T) {
			a := newArchivedTopic(t, 1, nil)
			a.send(events("in", 0, 0, 5)...)
			r := a.open(nil, "auto.offset.reset", reset, "fetch.max.wait.ms", "10").read(5)
			r.Reader.(spi.Holder).Hold([]bool{true})
			for i := range 3 { // the fetch that is on its way may still bring some
				a.send(events("in", 0, 5+10*i, 10)...)
				a.archive()
			}
			a.expire()
			a.send(events("in", 0, 35, 5)...)
			r.Reader.(spi.Holder).Hold([]bool{false})
			r.read(35).equals(a.sent)
			if r.world.count("archive_records_read_total") == 0 {
				t.Error("no record came from the archive")
			}
		})
	}
}

func TestHistoryNamesWhatTheArchiveLacks(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	a.send(events("in", 0, 0, 5)...)
	early := a.open(nil).read(5)
	a.expire()
	late := a.open(nil)
	a.send(events("in", 0, 5, 5)...)
	a.archive()
	early.read(5)
	late.read(5)
	a.expire()
	since := "since " + a.spans()[0].Since.UTC().Format("2006-01-02 15:04")
	a.historyIs(early, false, "unread=false", "before offset 5", since)
	a.historyIs(late, false, "unread=true", "before offset 5", since)

	stopped := late.Snapshot()
	a.send(events("in", 0, 10, 5)...)
	late.read(5)
	a.expire()
	a.historyIs(late, false, "unread=false", "before offset 15", "is behind, and ends at offset 10")
	a.open(stopped).fails("no longer has offset 10")

	a.send(events("in", 0, 15, 5)...)
	a.archive()
	a.expire()
	a.historyIs(late, false, "unread=false", "from offset 15 on")
	a.open(stopped).fails("no longer has offset 10")
	a.open(nil, "end", "latest").read(-1).equals(map[string][]string{"in/0": a.sent["in/0"][15:]})
}

func TestArchiveFollowsAddedPartitionsAndARecreatedTopic(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	a.startArchiver("job", 0, 1)
	a.send(events("in", 0, 0, 5)...)
	a.awaitArchive()
	_, err := kadm.NewClient(a.client).UpdatePartitions(t.Context(), 2, "in")
	a.must(err)
	a.client = client(t, a.cluster.ListenAddrs())
	a.send(events("in", 1, 5, 5)...)
	a.archive()
	a.expire()
	old := a.open(nil, "end", "latest").read(-1)
	old.equals(a.sent)

	a.must(a.cluster.DeleteTopic("in"))
	a.must(a.cluster.CreateTopic("in", 1, nil))
	a.client, a.sent = client(t, a.cluster.ListenAddrs()), map[string][]string{}
	a.send(events("in", 0, 100, 3)...)
	a.archive()
	a.expire()
	a.open(nil, "end", "latest").read(-1).equals(a.sent)
	a.historyIs(old, false, "was deleted since it was read")
}

// newCompactedTopic has a first record that stays, because this broker, unlike Kafka, would move the start of the log.
func newCompactedTopic(t *testing.T) *archivedTopic {
	a := newArchivedTopic(t, 1, map[string]string{"cleanup.policy": "compact"})
	a.send(&kgo.Record{Topic: "in", Key: []byte("first"), Value: []byte("{}")})
	return a
}

func TestArchiveOfACompactedTopic(t *testing.T) {
	a := newCompactedTopic(t)
	compact := func(from int) { // all records have one key
		for i := range 4 {
			a.send(events("in", 0, from+i, 1)...)
		}
	}
	compact(0)
	a.transact(kgo.TryAbort, events("in", 0, 0, 3)...)
	compact(4)
	live := a.open(nil).read(9)
	a.historyIs(live, false, "compaction has removed")
	a.archive()
	a.cluster.Compact()
	a.historyIs(live, false)
	a.open(nil, "end", "latest").read(-1).equals(a.sent)

	// The archive is behind. That does no harm until compaction overtakes it.
	compact(8)
	a.historyIs(live.read(4), false)
	a.cluster.Compact()
	for range 2 {
		a.historyIs(live, false, "compaction has removed")
		a.historyIs(live, true)
		if r := a.open(nil, "end", "latest").read(-1); r.world.count("archive_records_read_total") > 0 {
			t.Error("an archive was read that may lack tombstones")
		}
		a.archive()
	}
}

func TestArchiveAddedToACompactedTopic(t *testing.T) {
	a := newCompactedTopic(t)
	for i := range 8 {
		if a.send(events("in", 0, i, 1)...); i == 3 {
			a.cluster.Compact()
			a.sent = a.open(nil, "end", "latest").read(-1).got
			a.archive()
		}
	}
	a.archive()
	a.cluster.Compact()
	r := a.open(nil, "end", "latest").read(-1)
	r.equals(a.sent)
	a.historyIs(r, false, "before they were archived")
	a.historyIs(r, true)
}

func TestTimesAreFoundInTheArchive(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	for i, second := range []int64{10, 30, 20, 40, 50, 60} {
		rec := events("in", 0, i, 1)[0]
		rec.Timestamp = time.Unix(second, 0)
		if a.send(rec); i == 1 || i == 3 {
			a.archive()
			a.expire()
		}
	}
	for _, tt := range []struct{ start, end, from, to int }{
		{0, 99, 0, 6}, {15, 35, 1, 3}, {30, 55, 1, 5}, {45, 99, 4, 6},
	} {
		r := a.open(nil, "start", "timestamp", "start_timestamp", fmt.Sprint(tt.start*1000),
			"end", "timestamp", "end_timestamp", fmt.Sprint(tt.end*1000))
		r.read(-1).equals(map[string][]string{"in/0": a.sent["in/0"][tt.from:tt.to]})
	}
}

func TestArchiveHasTheLongestRetentionOfItsJobs(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	a.startArchiver("other", 0, 1, "retention", "in=3d")
	a.startArchiver("job", 0, 1, "retention", "in=1d")
	testenv.Within(t, testenv.Patience, "both retentions", func() error {
		if !strings.Contains(fmt.Sprint(a.properties()), "job:24h0m0s weir.archive.retention.other:72h") {
			return errors.New("one is missing")
		}
		return nil
	})
	for day := range 6 {
		a.clock.days.Store(int64(day))
		a.send(events("in", 0, 10*day, 10)...)
		a.awaitArchive()
	}
	testenv.Eventually(t, "the first two days have expired", func() bool { return a.spans()[0].First >= 20 })
	a.expire()
	a.open(nil, "end", "latest").read(-1).equals(map[string][]string{"in/0": a.sent["in/0"][20:]})
	if rows, _ := a.table().Latest().NumRows(); rows != 40 {
		t.Errorf("the table has %d rows, want 40", rows)
	}
}

func (a *archivedTopic) properties() map[string]string {
	store := deltalake.NewFolderStore(filepath.Join(a.lake, archive.Path("in")))
	head, err := deltalake.ReadHead(a.Context(), store, deltalake.TableOptions{})
	if err != nil {
		return nil
	}
	return head.Metadata.Configuration
}

func TestChangedArchiveProvesNothing(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	a.send(events("in", 0, 0, 5)...)
	live := a.open(nil).read(5)
	a.archive()
	a.expire()
	where, err := deltalake.ParseExpr("`offset` = 2")
	a.must(err)
	_, err = a.table().Delete(t.Context(), where)
	a.must(err)
	a.historyIs(live, false, "unread=false", "has 4 rows in place of 5")
}

func TestArchiveIsClosedToWhomTheBrokersRefuse(t *testing.T) {
	a := newArchivedTopic(t, 1, nil)
	a.send(events("in", 0, 0, 5)...)
	a.archive()
	a.expire()
	a.cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.TopicAuthorizationFailed, Count: -1})
	r := a.open(nil)
	r.fails("does not let us read")
	if n := r.world.count("archive_records_read_total"); n > 0 {
		t.Errorf("%d records were read", n)
	}
}

func TestErasedRecordsDoNotComeBackFromTheArchive(t *testing.T) {
	a, w := newArchivedTopic(t, 1, nil), newWorld()
	a.send(events("in", 0, 0, 10)...) // 1 and 8 are of u1
	env := w.env("src", 0, 1, source("end", "latest"), a.cluster.ListenAddrs())
	env.Settings["lake.root"] = a.lake
	a.archive()
	a.expire()
	cut, err := a.source.Cut(t.Context(), env)
	a.must(err)
	erased := erasuretest.Erase(t, deltalake.NewMemoryStore(nil), "topic:in", "user", "u1", cut)
	r, err := a.source.Open(erased, env, nil, nil)
	a.must(err)
	defer r.Close()
	got, _ := drain[event](t, r, w, -1)
	if want := []int{0, 2, 3, 4, 5, 6, 7, 9}; !slices.Equal(ids(got), want) {
		t.Errorf("it read %v, want %v", ids(got), want)
	}
}
