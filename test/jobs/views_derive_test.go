package jobs

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	filesdriver "github.com/weirstream/weir/connectors/files/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/test/rig"
)

var derivedRows = flag.Int64("derived-rows", 10_000, "the input rows of the derived views, at least 10")

// countedFiles is the source of files, and counts the records that its readers hand out.
type countedFiles struct {
	filesdriver.Source
	records *atomic.Int64
}

func (s countedFiles) Open(
	ctx context.Context, env spi.Env, at []dataflow.SplitState, gen spi.SourceRunner,
) (spi.Reader, error) {
	r, err := s.Source.Open(ctx, env, at, gen)
	if err != nil {
		return nil, err
	}
	return countedReader{r, s.records}, nil
}

type countedReader struct {
	spi.Reader
	records *atomic.Int64
}

func (r countedReader) Unwrap() spi.Reader { return r.Reader }

func (r countedReader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	split, n, err = r.Reader.Poll(b, most, bad)
	r.records.Add(int64(n))
	return split, n, err
}

// A deriving is a cluster whose job reads files, and takes checkpoints only when the test asks.
type deriving struct {
	*lake
	c             *node.Cluster
	read          atomic.Int64
	written, keys int64
}

func newDeriving(t *testing.T, views string) *deriving {
	d := &deriving{lake: newLake(t), keys: min(*derivedRows/10, 50_000)}
	d.write(*derivedRows)
	d.restart()
	t.Cleanup(func() { d.c.Close() })
	_, err := d.c.Run(t.Context(), d.request(views))
	rig.Check(t, err)
	return d
}

func (d *deriving) restart() {
	if d.c != nil {
		rig.Check(d.t, d.c.Close())
	}
	connectors := builtin.Connectors()
	source := connectors.Source("files")
	source.Driver = countedFiles{source.Driver.(filesdriver.Source), &d.read}
	c, err := node.Start(d.t.Context(), node.Options{Dir: d.dir, CheckpointInterval: -1, Connectors: connectors})
	rig.Check(d.t, err)
	d.c = c
}

func (d *deriving) write(records int64) {
	var text []byte
	for i := range records {
		text = fmt.Appendf(text, "{\"k\":%d,\"x\":2}\n", i%d.keys)
	}
	path := filepath.Join(d.dir, "in", fmt.Sprint(d.written, ".json"))
	rig.Check(d.t, os.Rename(rig.WriteFile(d.t, path+".tmp", string(text)), path))
	d.written += records
}

func (d *deriving) request(views string) node.RunRequest {
	d.build(fmt.Sprintf(`CREATE TABLE e (k BIGINT, x BIGINT) WITH ('connector' = 'filesystem', 'path' = '%s/in/*.json',
		'format' = 'json', 'source.monitor-interval' = '20');`, d.dir) + views)
	return node.RunRequest{Pack: packIn(d.dir), Parallelism: 2, KeyGroups: 8}
}

func (d *deriving) running() (id dataflow.JobID) {
	testenv.Eventually(d.t, "the job to run", func() bool {
		j := d.c.Jobs.Live("views")
		id = j.ID
		return j.Phase == fsm.Running
	})
	return id
}

// upgrade returns the record of the last view, which must take a way.
func (d *deriving) upgrade(way api.Way, views string) api.OutputChange {
	d.t.Helper()
	d.running()
	p, err := d.c.Preview(d.t.Context(), d.request(views), "views")
	if rig.Check(d.t, err); p.Refused != "" || p.Changes[len(p.Changes)-1].Way != way {
		d.t.Fatalf("the plan is %+v, want %s", p, way)
	}
	_, err = d.c.Upgrade(d.t.Context(), d.request(views), "views")
	rig.Check(d.t, err)
	return p.Changes[len(p.Changes)-1]
}

func derivingPatience() time.Duration {
	return testenv.Patience + time.Duration(*derivedRows)*100*time.Microsecond
}

// reads waits until so many records have been read, which is faster without checkpoints.
func (d *deriving) reads(records int64) {
	d.t.Helper()
	testenv.Within(d.t, derivingPatience(), "the input", func() error {
		if n := d.read.Load(); n < records {
			return fmt.Errorf("%d of %d records were read", n, records)
		}
		return nil
	})
}

// sums waits until the last column of a view has a sum, and no view is staged.
func (d *deriving) sums(view string, want int64) {
	d.t.Helper()
	testenv.Within(d.t, derivingPatience(), view, func() error {
		if _, err := d.c.Jobs.Checkpoint(d.t.Context(), d.running(), false); err != nil {
			return err // a handover refuses it
		}
		if sqljob.Rebuilding(&d.c.Jobs.Live("views").Graph) != nil {
			return errors.New("a view is staged")
		}
		t, err := deltalake.Open(d.t.Context(), d.store(view), deltalake.TableOptions{})
		if err != nil {
			return err
		}
		var sum int64
		for b, err := range t.Latest().Scan(d.t.Context(), deltalake.ScanOptions{}) {
			rig.Check(d.t, err)
			for _, n := range b.Columns[len(b.Columns)-1].Longs {
				sum += n
			}
		}
		if sum != want {
			return fmt.Errorf("the sum is %d, want %d", sum, want)
		}
		return nil
	})
}

func TestDerivedChangeReadsNoInput(t *testing.T) {
	t.Parallel()
	const view = "CREATE MATERIALIZED VIEW v AS SELECT k, %s FROM e GROUP BY k %s"
	d := newDeriving(t, fmt.Sprintf(view, "sum(x) AS s, count(*) AS n", "HAVING count(*) > 9"))
	d.reads(d.written)
	d.sums("v", d.written)
	before := d.read.Load()
	d.upgrade(api.WayDerive, fmt.Sprintf(view, "sum(x) + count(*) AS total", ""))
	d.sums("v", 3*d.written)
	if again := d.read.Load() - before; again != 0 {
		t.Errorf("%d records were read before the change, and %d for it", before, again)
	}

	// The control: a rebuild is counted.
	c := d.upgrade(api.WayRebuild, fmt.Sprintf(view, "sum(x * x) AS total", ""))
	d.reads(before + d.written)
	d.sums("v", 4*d.written)
	if c.Reads[0].Files != 1 || c.Reads[0].Bytes < d.written {
		t.Errorf("the rebuild was planned as %+v", c.Reads)
	}
}

// Each row counts once, although the first input is gone, records arrive, and the job is restarted and rescaled.
func TestViewsOnViewsAreDerivedAfterRetention(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	views := `CREATE MATERIALIZED VIEW log AS SELECT k, x FROM e;
		CREATE MATERIALIZED VIEW v AS SELECT k, sum(x) AS x FROM e GROUP BY k;`
	d := newDeriving(t, views)
	d.sums("log", 2*d.written)
	rig.Check(t, os.Remove(filepath.Join(d.dir, "in", "0.json")))
	for i, disturb := range []func(){
		func() {},
		d.restart,
		func() { _, _ = d.c.Jobs.Checkpoint(t.Context(), d.running(), false); d.restart() },
		func() { _, _ = d.c.Jobs.Rescale(t.Context(), d.running(), 3) }, // publishing may come first
	} {
		for _, from := range []string{"v", "log"} {
			views += fmt.Sprintf("CREATE MATERIALIZED VIEW %s%d AS SELECT k %% 1%[2]d AS g, sum(x) AS s FROM %[1]s GROUP BY 1;",
				from, i)
		}
		d.write(500)
		d.upgrade(api.WayDerive, views)
		d.write(500)
		disturb()
		d.write(500)
		d.sums(fmt.Sprint("v", i), 2*d.written)
		d.sums(fmt.Sprint("log", i), 2*d.written)
	}
}
