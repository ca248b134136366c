package jobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// awaitRows waits until the table in a folder has so many rows.
func awaitRows(t testing.TB, folder string, want int64) {
	t.Helper()
	var table *deltalake.Table
	testenv.Within(t, testenv.Patience, "the rows of "+folder, func() (err error) {
		if table == nil {
			table, err = deltalake.Open(t.Context(), deltalake.NewFolderStore(folder), deltalake.TableOptions{})
		} else {
			_, err = table.Refresh(t.Context())
		}
		if err != nil {
			return err
		}
		if rows, _ := table.Latest().NumRows(); rows != want {
			return fmt.Errorf("it has %d, want %d", rows, want)
		}
		return nil
	})
}

// turnOnArchive edits the project file.
func (p *numbersProject) turnOnArchive() {
	p.Edit("weir.yaml", "topics:", "archive: true\njobs: {p-archive: {checkpoint_interval: 100ms}}\ntopics:")
}

// The archive is added to a running project, and the cluster is killed while it is written. After retention, a wrong
// flow and a wrong view are repaired for all records.
func TestArchiveMakesChangesExactAfterRetention(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "topics:", "identities: {person: [\"topic:n.v\"]}\ntopics:")
	p.Write("sum.sql", numbersTable+sumView)
	p.Write("copy.yaml", numbersFlow)
	shows(t, p.Weir("check"), "no archive is kept of topic:n", "archive: true")
	p.apply()
	sent, sum := 0, 0
	send := func(n int) {
		var records []string
		for range n {
			sent++
			records, sum = append(records, fmt.Sprintf(`{"v": %d}`, sent)), sum+sent
		}
		p.send(records...)
	}
	send(10)
	p.turnOnArchive()
	if said := p.Weir("check"); strings.Contains(said, "archive") {
		t.Errorf("weir check says %s", said)
	}
	p.applies("create p-archive")
	archive := p.home.Path("weir-data/lake/_archive/n")
	for round := range 4 {
		send(500 * (1 + round))
		if round%2 == 1 {
			awaitRows(t, archive, int64(sent))
			send(100)
		}
		p.cluster.Kill()
		p.start()
	}
	awaitRows(t, archive, int64(sent))
	p.sums(fmt.Sprint(sum, sum), "sum", "copy")
	p.expire()

	p.Edit("sum.sql", "sum(v) AS v FROM n", "sum(v) AS v FROM n WHERE v > 1")
	p.Edit("copy.yaml", "[v]", "{v: v * 2}")
	shows(t, p.apply("--dry-run", "--diff"), strconv.Itoa(sum-1))
	p.apply()
	p.prod("rebuild", "s.copy", "--yes")
	send(10)
	p.sums(fmt.Sprint(sum-1, 2*sum), "sum", "copy")
	p.prod("checkpoint", "sum")
	shows(t, p.prod("verify", "s.sum"), "equal")

	shows(t, p.prod("erase", "person=7", "--yes"), "_archive/n")
	p.prod("rebuild", "s.copy", "s.sum", "--yes")
	p.sums(fmt.Sprint(sum-1-7, 2*(sum-7)), "sum", "copy")
}

// BenchmarkArchive compares the CPU time of a node that runs a plain flow from Kafka to Delta, with and without the
// archive of its topic. The broker is in another process. It needs Linux.
func BenchmarkArchive(b *testing.B) {
	const records, partitions = 3_000_000, 4
	broker, random := cluster.StartBroker(b, partitions, "orders"), rand.New(rand.NewPCG(1, 1))
	for id := 0; id < records; {
		batch := make([]*kgo.Record, 10_000)
		for i := range batch {
			id++
			user := random.IntN(100_000)
			batch[i] = &kgo.Record{Topic: "orders", Partition: int32(id % partitions), Key: fmt.Appendf(nil, "u%d", user),
				Value: fmt.Appendf(nil, `{"id":%d,"user":"u%d","shop":"shop %d","product":"%08x","quantity":%d,"price":%d.%02d,`+
					`"paid":%v,"at":%q}`, id, user, random.IntN(50), random.Uint32(), 1+random.IntN(9), random.IntN(200),
					random.IntN(100), id%7 > 0, time.UnixMilli(1.8e12+int64(id)).UTC().Format(time.RFC3339Nano))}
		}
		broker.Produce(batch...)
	}
	run := func(archived bool) float64 {
		home, f := newFolder(b), newFolder(b)
		dev := rig.Start(b, home.Command(b.Context(), "dev", "--listen", "127.0.0.1:0", "--kafka", broker.Addr))
		defer dev.Kill()
		jobs := "orders: {parallelism: 1, checkpoint_interval: 1s}"
		if archived {
			jobs += ", p-archive: {parallelism: 1, checkpoint_interval: 1s}"
		}
		f.Write("weir.yaml", fmt.Sprintf("project: p\narchive: %v\nexternal: [\"topic:orders\"]\njobs: {%s}\n"+
			"environments: {prod: {cluster: %q}}\n", archived, jobs, dev.REST()))
		f.Write("orders.yaml", `flow: orders
source:
  kafka:
    topic: orders
    fields: {id: long, user: string, shop: string, product: string, quantity: int, price: "decimal(10,2)",
      paid: boolean, at: timestamp}
steps: [{select: [id, user, shop, product, quantity, price, paid, at]}]
sink: {delta: bronze.orders}
`)
		before := cpuTicks(b, dev)
		f.Weir("apply", "--env", "prod")
		awaitRows(b, home.Path("weir-data/lake/bronze/orders"), records)
		if archived {
			awaitRows(b, home.Path("weir-data/lake/_archive/orders"), records)
		}
		return cpuTicks(b, dev) - before
	}
	var plain, added []float64
	for b.Loop() {
		without := run(false)
		plain, added = append(plain, without), append(added, 100*(run(true)-without)/without)
	}
	slices.Sort(plain)
	slices.Sort(added)
	b.Logf("added: %.0f %%", added)
	b.ReportMetric(plain[len(plain)/2]*1e7/records, "plain-cpu-ns/record")
	b.ReportMetric(added[len(added)/2], "%-added")
}

// cpuTicks returns the CPU time of a process in hundredths of a second.
func cpuTicks(t testing.TB, p *rig.Process) (ticks float64) {
	for _, field := range strings.Fields(rig.ReadFile(t, fmt.Sprintf("/proc/%d/stat", p.Pid())))[13:15] {
		n, err := strconv.ParseFloat(field, 64)
		rig.Check(t, err)
		ticks += n
	}
	return ticks
}

// A flow has multiplied by 10 in place of 100. The records are not in the order of their times, and the oldest are
// gone.
func TestRebuildSince(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newNumbersProject(t)
	const source = "source: {kafka: {topic: n, fields: {v: long}, metadata: {at: timestamp}}}\n"
	p.Write("copy.yaml", "flow: copy\n"+source+"steps: [{where: v > 0}, {select: {v: v * 10, stored: at}}]\n"+
		"sink: {delta: s.copy}\nerrors: {delta: s.bad}\n")
	p.Write("plain.yaml", "flow: plain\n"+source+"steps: [{select: [v]}]\nsink: {delta: s.plain}\n")
	p.Write("total.sql", "CREATE MATERIALIZED VIEW s.total AS SELECT sum(v) AS v FROM STREAM s.copy;")
	p.Write("sum.sql", numbersTable+sumView)
	p.Write("insert.sql", `
CREATE TABLE n (v BIGINT, t TIMESTAMP_LTZ(3) METADATA FROM 'timestamp') WITH ('connector' = 'kafka', 'topic' = 'n');
CREATE TABLE o (v BIGINT, t TIMESTAMP_LTZ(3)) WITH ('connector' = 'delta', 'table' = 's.inserted');
INSERT INTO o SELECT v, t FROM n;`)
	p.apply()
	client, err := kgo.NewClient(kgo.SeedBrokers(p.broker))
	rig.Check(t, err)
	defer client.Close()
	base := time.Now().Add(-time.Hour).Truncate(time.Second)
	at := func(minute int) time.Time { return base.Add(time.Duration(minute) * time.Minute) }
	send := func(minute, v int) {
		r := &kgo.Record{Topic: "n", Timestamp: at(minute), Value: fmt.Appendf(nil, `{"v": %d}`, v)}
		rig.Check(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
	since := func(minute int, table string) []string {
		return []string{"rebuild", table, "--since", at(minute).Format(time.RFC3339), "--yes"}
	}
	send(1, 1)
	p.prod("checkpoint", "copy")
	p.sums("10 1 1 1", "copy", "plain", "inserted", "sum")
	p.expire()
	send(2, 2)
	send(10, 4) // the first that is repaired
	send(3, 8)
	send(11, 16)
	p.sums("310 310 31", "copy", "total", "inserted")
	p.Edit("copy.yaml", "v * 10", "v * 100")
	p.apply("--yes")

	for want, args := range map[string][]string{
		"does not reach back to that time":   since(1, "s.copy"),
		"none of its columns":                since(10, "s.plain"),
		"rows may depend on older input":     since(10, "s.sum"),
		"--since yesterday is not a time":    {"rebuild", "s.copy", "--since", "yesterday"},
		"--lose-history s.copy gives up the": {"rebuild", "s.copy", "--yes"},
	} {
		p.Refuses(want, append(args, "--env", "prod")...)
	}
	p.prod("stop", "copy")
	send(4, 32) // which is old, but was not read
	p.killedAt(failpoint.DeltaBeforePut, since(10, "s.copy")...)
	p.prod(since(10, "s.copy")...)
	p.prod(since(10, "s.inserted")...)
	send(5, 64)
	want := 10*(1+2+8) + 100*(4+16+32+64)
	p.sums(fmt.Sprint(want, want, 127), "copy", "total", "inserted")
	shows(t, p.prod("status", "s.total"), "weir rebuild --since has left the older rows")
	p.Refuses("--lose-history s.copy", "rebuild", "s.copy", "--yes", "--env", "prod")
	if got := p.steps("--dry-run"); got != "" {
		t.Errorf("the plan is %q", got)
	}
}

// The oldest record that is left says nothing about the deleted ones if the timestamps are out of order.
func TestRebuildSinceNeedsProofThatNoRecentRecordIsGone(t *testing.T) {
	testenv.Part(t, "projects") // it takes up to a minute, most of which it waits
	p := newNumbersProject(t)
	p.Edit("weir.yaml", "partitions: 1", "partitions: 2")
	p.Write("copy.yaml", "flow: copy\nsource: {kafka: {topic: n, fields: {v: long}, metadata: {at: timestamp}}}\n"+
		"steps: [{select: [v, at]}]\nsink: {delta: s.copy}\n")
	p.apply()
	client, err := kgo.NewClient(kgo.SeedBrokers(p.broker), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	rig.Check(t, err)
	defer client.Close()
	base := time.Now().Add(-time.Hour).Truncate(time.Second)
	at := func(minute int) time.Time { return base.Add(time.Duration(minute) * time.Minute) }
	send := func(partition int32, minute, v int) {
		r := &kgo.Record{Topic: "n", Partition: partition, Timestamp: at(minute), Value: fmt.Appendf(nil, `{"v": %d}`, v)}
		rig.Check(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
	send(0, 20, 1)
	send(1, 1, 2) // this partition stays empty after retention
	p.sums("3", "copy")
	p.expire()
	send(0, 5, 4)
	send(0, 30, 8)
	p.sums("15", "copy")
	p.Edit("copy.yaml", "[v, at]", "{v: v * 10, at: at}")
	p.apply("--yes")
	p.Refuses("up to 15m0s out of order", "rebuild", "s.copy", "--since", at(10).Format(time.RFC3339), "--yes", "--env", "prod")
	p.prod("rebuild", "s.copy", "--since", at(21).Format(time.RFC3339), "--yes")
	p.sums("87", "copy")
	p.Refuses("out of order", "rebuild", "s.copy", "--since", at(10).Format(time.RFC3339), "--yes", "--env", "prod")
}
