package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node/erasures"
	keyedstate "github.com/weirstream/weir/state"
)

const erasedName = "zz-canary-customer"

// An erasedShop runs a job from the topic orders to the keyed topic totals.
type erasedShop struct {
	*testing.T
	erasures.JobEraser
	c         *Cluster
	dir, addr string
	kafka     *kgo.Client
	totals    map[string]int
}

func (s *erasedShop) ok(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func newErasedShop(t *testing.T) *erasedShop {
	s := &erasedShop{T: t, dir: t.TempDir(), totals: map[string]int{}}
	brokers, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "totals"))
	s.ok(nil, err)
	t.Cleanup(brokers.Close)
	s.addr = brokers.ListenAddrs()[0]
	s.kafka, err = kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.DefaultProduceTopic("orders"), kgo.ConsumeTopics("totals"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	s.ok(nil, err)
	t.Cleanup(s.kafka.Close)
	s.c = start(t, s.dir, s.addr, testLog(t))
	s.Options = new(erasureOptions(s.c))
	t.Cleanup(func() { s.c.Close() })
	return s
}

func (s *erasedShop) order(id int, who string) {
	r := kgo.KeyStringRecord(fmt.Sprintf(`{"id":%d}`, id), fmt.Sprintf(`{"id":%d,"who":%q}`, id, who))
	s.ok(nil, s.kafka.ProduceSync(s.Context(), r).FirstErr())
}

func (s *erasedShop) await(want map[string]int) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Minute)
	defer cancel()
	for !maps.Equal(s.totals, want) {
		if ctx.Err() != nil {
			s.Fatalf("the sink has %v, want %v", s.totals, want)
		}
		for _, r := range s.kafka.PollFetches(ctx).Records() {
			var row struct {
				Who string
				N   int
			}
			s.ok(nil, json.Unmarshal(r.Key, &row))
			delete(s.totals, row.Who)
			if r.Value != nil {
				s.ok(nil, json.Unmarshal(r.Value, &row))
				s.totals[row.Who] = row.N
			}
		}
	}
}

// names reports whether a file of a checkpoint has the erased name, even in a superseded row.
func (s *erasedShop) names(p dataflow.Pipeline, e dataflow.Epoch) (found bool) {
	from, err := s.c.Jobs.Source(s.Context(), p, e)
	s.ok(nil, err)
	read := func(ctx context.Context, object string, p []byte, at int64) error {
		return objstore.ReadAt(ctx, from.Objects.Store, object, p, at)
	}
	for _, part := range from.Manifest.Parts {
		for i := range part.Files {
			file := keyedstate.NewSnapshot(part.Files[i:i+1], read)
			end := dataflow.AppendRowPrefix(nil, dataflow.MaxKeyGroups, 0)
			rows, err := file.Scan(s.Context(), dataflow.AppendRowPrefix(nil, 0, 0), end)
			s.ok(nil, err)
			for rows.Next() {
				found = found || bytes.Contains(rows.Key, []byte(erasedName)) || bytes.Contains(rows.Value, []byte(erasedName))
			}
			s.ok(nil, rows.Close())
			s.ok(nil, file.Close())
		}
	}
	return found
}

// A person who returns after an erasure starts from nothing, also in a job that restores an earlier savepoint. Each
// step runs twice, as after a crash.
func TestEraseJob(t *testing.T) {
	testenv.Part(t, "faults")
	const keyed = "'connector' = 'upsert-kafka', 'key.format' = 'json', 'value.format' = 'json'"
	s, ctx := newErasedShop(t), t.Context()
	run := RunRequest{Parallelism: 3, Pack: sqlPack(t, `
		CREATE TABLE orders (id BIGINT, who STRING, PRIMARY KEY (id) NOT ENFORCED) WITH (`+keyed+`, 'topic' = 'orders');
		CREATE TABLE totals (who STRING, n BIGINT, PRIMARY KEY (who) NOT ENFORCED) WITH (`+keyed+`, 'topic' = 'totals');
		INSERT INTO totals SELECT who, count(*) FROM orders GROUP BY who`)}
	run.Options.Checkpoint.Interval, run.Options.Retain = time.Second, 1000
	for i, who := range []string{"anna", erasedName, "anna", erasedName, "bert"} {
		s.order(i, who)
	}
	id, err := s.c.Run(ctx, run)
	s.ok(nil, err)
	s.await(map[string]int{"anna": 2, "bert": 1, erasedName: 2})
	saved, err := s.c.Jobs.Checkpoint(ctx, id, true)
	s.ok(nil, err)

	lake, err := cloud.Open(ctx, s.c.opts.Lake)
	s.ok(nil, err)
	r, err := erasure.Begin(ctx, lake, model.Erasure{
		Columns: []model.IdentityColumn{{Identity: "customer", Dataset: "topic:orders", Column: "who"}},
		Steps:   []model.ErasureStep{{Action: model.EraseState, Job: "shop", Began: clock.Wall().Now()}},
	}, map[string][]string{"customer": {erasedName}})
	s.ok(nil, err)
	l, err := erasure.Load(ctx, lake)
	s.ok(nil, err)
	s.ok(nil, lake.PutIfAbsent(ctx, "_erasures/work/1/values.json", []byte(`{"customer":["`+erasedName+`"]}`))) // frozen
	var held dataflow.Epoch
	for range 2 {
		held, err = s.Hold(ctx, "shop")
		s.ok(nil, err)
		s.ok(s.DeleteFromSink(ctx, "shop", l, r, "topic:totals"))
	}
	s.await(map[string]int{"anna": 2, "bert": 1})
	for range 2 {
		s.ok(s.Resume(ctx, "shop", l, r))
	}
	r.Steps[0].Done, r.Finished = clock.Wall().Now(), clock.Wall().Now()
	s.ok(nil, r.Save(ctx, lake))
	for range 2 {
		if left, err := s.Purge(ctx, "shop", r); err != nil || len(left) != 1 || left[0].Name != saved.Key {
			t.Fatalf("the purge has left %v, %v; want only the savepoint", left, err)
		}
	}
	if _, err := s.c.Jobs.Source(ctx, "shop", held); err == nil || s.names("shop", 0) {
		t.Error("a checkpoint still has the name")
	}
	s.ok(nil, filepath.WalkDir(filepath.Join(s.dir, "lake", erasure.Dir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(path, "_erasures/work/1/") {
			t.Errorf("%s is left", path)
		}
		return err
	}))

	s.order(1, "bert") // it was the erased person's, so nothing is retracted
	s.order(2, erasedName)
	s.await(map[string]int{"anna": 1, "bert": 2, erasedName: 1})

	s.ok(s.c.Jobs.Stop(ctx, id, false))
	s.order(5, erasedName)
	s.order(6, "carl")
	run.Name, run.Restore = "restored", saved.Key
	s.ok(s.c.Run(ctx, run))
	s.await(map[string]int{"anna": 1, "bert": 2, "carl": 1, erasedName: 2})
	if !s.names("shop", saved.Epoch) {
		t.Error("the savepoint has changed, or the search finds nothing")
	}
}
