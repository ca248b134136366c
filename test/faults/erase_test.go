package faults

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/search"
)

// An erasingShop is a project whose three tables count the orders of each customer: that of a flow, a view of it, and
// a view of the topic. Its dead letters go to a table and to a bucket.
type erasingShop struct {
	*site
	project rig.Folder
	orders  map[string]int64 // what the tables must have
}

func newErasingShop(t *testing.T) erasingShop {
	w := newSQLWorld(t, 1)
	w.patient = 5 * time.Minute
	bucket := rig.ServeFolder(t, meter.New(0), filepath.Join(w.dir, "letters"))
	s := erasingShop{&site{crew: openCrew(w, 1, nil, 5*time.Second), t: t}, rig.NewFolder(t), map[string]int64{}}
	s.awaitWorkers()
	s.project.Timeout = w.patient
	s.project.Write("weir.yaml", `project: shop
external: ["topic:in"]
identities: {customer: ["topic:in.customer"]}
jobs: {orders: &job {checkpoint_interval: 1s, parallelism: 2}, direct: *job, derived: *job}
environments: {test: {cluster: "`+s.managers[0].rest()+`"}}`)
	s.project.Write("orders.yaml", `flow: orders
source: {kafka: {topic: in, fields: {customer: string, n: long}}}
steps: [{select: [customer, n]}]
sink: {delta: orders}
errors: {delta: refused}`)
	s.project.Write("direct.sql", `SET 'errors' = 'files'; SET 'errors.path' = '`+bucket+`';
SET 'errors.compression' = 'gzip';
CREATE TABLE input (customer STRING, n BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in');
CREATE MATERIALIZED VIEW direct AS SELECT customer, sum(n) AS n FROM input GROUP BY customer`)
	s.project.Write("derived.sql",
		"CREATE MATERIALIZED VIEW derived AS SELECT customer, sum(n) AS n FROM orders GROUP BY customer")
	s.project.Weir(s.on("apply", "--yes")...)
	return s
}

func (s erasingShop) on(args ...string) []string {
	return append(args, "--env", "test", "--job-manager", s.managers[0].rest())
}

// order sends an order of each of some customers, and a bad record of the first.
func (s erasingShop) order(prefix string, customers int) {
	lines := fmt.Appendf(nil, `0|{"customer": "%s0", "n": "many"}`+"\n", prefix)
	for i := range customers {
		lines = fmt.Appendf(lines, `%d|{"customer": "%s%[1]d", "n": 1}`+"\n", i, prefix)
		s.orders[fmt.Sprint(prefix, i)]++
	}
	_, err := s.project.Try(string(lines), s.on("topic", "write", "in", "--key-separator", "|", "--kafka", s.w.brokers)...)
	rig.Check(s.t, err)
}

func (s erasingShop) awaitOrders() {
	s.t.Helper()
	for _, table := range []string{"orders", "direct", "derived"} {
		testenv.Within(s.t, s.w.patience(), "the rows of "+table, func() error {
			got := map[string]int64{}
			for _, row := range s.rows(table) {
				got[row["customer"].(string)] += row["n"].(int64)
			}
			for customer, want := range s.orders {
				if got[customer] != want {
					return fmt.Errorf("%s has %d orders, want %d", customer, got[customer], want)
				}
			}
			return nil
		})
	}
}

// awaitFiles waits until a text is in each of some kinds of files.
func (s erasingShop) awaitFiles(text string, patterns ...string) {
	s.t.Helper()
	testenv.Within(s.t, s.w.patience(), "the files with "+text, func() error {
		found, err := search.Files(s.w.dir, text)
		for _, pattern := range patterns {
			if err == nil && !slices.ContainsFunc(found, regexp.MustCompile(pattern).MatchString) {
				err = fmt.Errorf("no %s is among %v", pattern, found)
			}
		}
		return err
	})
}

// awaitRevision returns the record of an erasure when it has reached a revision, or has finished.
func (s erasingShop) awaitRevision(id int, revision int64) (r *erasure.Record) {
	s.until("the erasure goes on", func() bool {
		l, err := erasure.Load(s.t.Context(), deltalake.NewFolderStore(filepath.Join(s.w.dir, "lake")))
		if err != nil || len(l.Records) < id {
			return false
		}
		r = l.Records[id-1]
		return r.Revision >= revision || !r.Finished.IsZero() || r.Error != ""
	})
	if r.Error != "" {
		s.w.fatalf(s.managers[0].run, "the erasure has stopped: %s", r.Error)
	}
	return r
}

// kill kills the job manager or a task manager, or loses the whole cluster, and says which.
func (s erasingShop) kill(r *rand.Rand) string {
	victim := append(s.names(), "jm0", "jm0", "jm0", "all")[r.IntN(8)]
	if victim != "all" {
		s.of(victim).Kill()
		s.again(victim)
		return victim
	}
	for _, name := range slices.Backward(s.names()) {
		s.of(name).Kill()
	}
	rig.Check(s.t, os.RemoveAll(filepath.Join(s.w.dir, "raft")))
	for _, name := range slices.Backward(s.names()) {
		s.again(name)
	}
	s.awaitWorkers()
	s.project.Weir(s.on("recover", "--store", "current")...)
	return victim
}

// Processes are killed while 5,000 customers are erased and others keep ordering. Each erasure finishes by itself, no
// file of the stores has its customers, and no other order is lost or doubled. Those who return keep their new orders.
func TestErasureSurvivesKills(t *testing.T) {
	testenv.Part(t, "projects")
	const customers = 5000
	kills := 6
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 30
	}
	s, r := newErasingShop(t), seeded(t)
	for id := 1; kills > 0; id++ {
		prefix := fmt.Sprintf("zz%dcanary", id)
		s.order("staying", 1000)
		s.order(prefix, customers)
		s.awaitOrders()
		s.awaitFiles(prefix, "^lake/orders/", "^lake/refused/", "^letters/part", "_delta_log", `^checkpoints/.*\.data`)
		var request strings.Builder
		s.order(prefix, customers) // these are still on their way
		for i := range customers {
			fmt.Fprintf(&request, "customer=%s%d\n", prefix, i)
			s.orders[fmt.Sprint(prefix, i)] = 0
		}
		client := s.project.Start(s.on("erase", "--yes", "--from", rig.NewFolder(t).Write("in", request.String()))...)
		client.Find("has begun")
		client.Kill()
		for at := int64(0); ; kills-- {
			record := s.awaitRevision(id, at+3+r.Int64N(8))
			if !record.Finished.IsZero() {
				break
			}
			at = record.Revision
			<-time.After(time.Duration(r.Int64N(int64(50 * time.Millisecond))))
			t.Logf("erasure %d: %s was killed after revision %d", id, s.kill(r), at)
			s.order("staying", 100)
		}
		s.awaitOrders()
		if found, err := search.Files(s.w.dir, prefix); err != nil || found != nil {
			t.Fatalf("the customers are in %v: %v\n%s", found, err, s.project.Weir(s.on("erase", "--report")...))
		}
		// The search may have missed a node that was killed, but must not find what is not there.
		if record := s.awaitRevision(id, math.MaxInt64); record.Search.Found != nil || record.Search.Objects == 0 {
			t.Errorf("the search has found\n%s", s.project.Weir(s.on("erase", "--report")...))
		}
		s.awaitFiles("staying0", "^lake/refused/", "^letters/part")
		s.order(prefix, 10)
		s.awaitOrders()
	}
	s.project.Weir(s.on("rebuild", "orders", "direct", "--yes")...)
	s.awaitOrders()
}
