package jobs

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	filesdriver "github.com/weirstream/weir/connectors/files/driver"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/memtune"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A costQuery has three BIGINT columns. It reads events whose column k has so many values.
type costQuery struct {
	name string
	keys int
	text string
}

// BenchmarkViewCost runs each query as a materialized view and into the sink blackhole, with checkpoints at the same
// rows. cpu-ratio is the view's CPU time over the sink's, and checkpoint-ratio compares the bytes of state that their
// checkpoints upload. Run it with -benchtime 1x.
func BenchmarkViewCost(b *testing.B) {
	const totals = "SELECT k, count(*) AS n, sum(x) AS s FROM events GROUP BY k"
	const best = "SELECT k, id, x FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY x DESC) AS n FROM events) " +
		"WHERE n = 1"
	for _, q := range []costQuery{
		{"totals", 100_000, totals},
		{"totals", 1_000_000, totals},
		{"having", 100_000, totals + " HAVING count(*) > 1"},
		{"computed", 100_000, strings.Replace(totals, "sum(x)", "round(sum(x), -2)", 1)},
		{"best", 100_000, best},
	} {
		b.Run(fmt.Sprint(q.name, "-", q.keys), func(b *testing.B) {
			const blackhole = "CREATE TABLE v (a BIGINT, b BIGINT, c BIGINT) WITH ('connector' = 'blackhole'); "
			var sink, view jobCost
			for b.Loop() {
				sink.add(b, q, blackhole+"INSERT INTO v ")
				view.add(b, q, "CREATE MATERIALIZED VIEW v AS ")
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(view.cpu.Seconds()/float64(b.N), "view-cpu-s")
			b.ReportMetric(view.cpu.Seconds()/sink.cpu.Seconds(), "cpu-ratio")
			b.ReportMetric(float64(view.uploaded)/float64(sink.uploaded), "checkpoint-ratio")
		})
	}
}

type jobCost struct {
	cpu      time.Duration
	uploaded int64
}

// add runs a query after the beginning of a statement, over files of JSON with a checkpoint after each.
func (cost *jobCost) add(b *testing.B, q costQuery, statement string) {
	const files, rows, budget = 4, 1_000_000, 2 << 30
	l := newLake(b)
	events := filepath.Join(l.dir, "events")
	rig.Check(b, os.Mkdir(events, 0o755))
	l.build(fmt.Sprintf(`CREATE TABLE events (id BIGINT, k BIGINT, x BIGINT) WITH ('connector' = 'filesystem',
		'path' = '%s/*.json', 'format' = 'json', 'source.monitor-interval' = '100');`, events) + statement + q.text)
	var read atomic.Int64
	connectors := builtin.Connectors()
	source := connectors.Source("files")
	source.Driver = countedFiles{source.Driver.(filesdriver.Source), &read}
	memtune.TuneMemory(budget)
	c := cluster.Start(b, node.Options{Dir: l.dir, StateBudget: budget, CheckpointInterval: -1, Connectors: connectors})
	defer c.Stop()
	id := c.Submit(node.RunRequest{Pack: packIn(l.dir), Parallelism: 2, Options: fsm.Options{MaxRestarts: -1}})
	c.AwaitPhase(id, fsm.Running)
	rng := rand.New(rand.NewPCG(1, 1))
	for file := range files {
		var text []byte
		for i := range rows {
			text = strconv.AppendInt(append(text, `{"id":`...), int64(file*rows+i), 10)
			text = strconv.AppendInt(append(text, `,"k":`...), int64(rng.IntN(q.keys)), 10)
			text = strconv.AppendInt(append(text, `,"x":`...), int64(rng.IntN(10_000)), 10)
			text = append(text, "}\n"...)
		}
		path := filepath.Join(events, fmt.Sprint(file, ".json"))
		written := rig.WriteFile(b, path+".tmp", string(text))
		runtime.GC()
		cost.cpu += cpuOf(b, func() {
			rig.Check(b, os.Rename(written, path))
			c.Eventually("the file to be read", func() bool { return read.Load() >= int64(file+1)*rows })
			c.Checkpoint(id)
			rig.Check(b, clock.Sleep(b.Context(), clock.Wall(), 2*time.Second)) // a compaction may follow the commit
		})
		last, err := c.Jobs.Source(b.Context(), "views", 0)
		rig.Check(b, err)
		_, uploaded := last.Manifest.Bytes()
		cost.uploaded += uploaded
	}
}
