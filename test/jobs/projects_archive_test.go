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
	p.prod("apply")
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
		send(1 + rand.IntN(2000))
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
	shows(t, p.prod("apply", "--dry-run", "--diff"), strconv.Itoa(sum-1))
	p.prod("apply")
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
    fields: {id: long, user: string, shop: string, product: string, quantity: int, price: "decimal(10,2)", paid: boolean,
      at: timestamp}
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
