package jobs

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A pricedProject has a view that looks the price of each record up. Each version of the table has another price, so a
// row shows which version its record has met.
type pricedProject struct {
	*numbersProject
	t      *testing.T
	prices *deltalake.Table
	client *kgo.Client

	price, sent int64
	factor      int             // that makes each text of the query another one
	want        map[int64]int64 // the price of each record, once it is known
	checked     int64           // the last version of the view that was compared with want
}

// With this TTL, each batch of records loads the table first.
const pricedView = `CREATE TABLE n (id BIGINT, k BIGINT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'n');
CREATE TABLE prices (k BIGINT, v BIGINT)
  WITH ('connector' = 'delta', 'table' = 's.prices', 'lookup.cache.ttl' = '1 ms');
CREATE MATERIALIZED VIEW s.priced AS SELECT id, v
FROM n JOIN prices FOR SYSTEM_TIME AS OF n.at AS p ON n.k = p.k WHERE id > -%d`

func newPricedProject(t *testing.T, settings string) *pricedProject {
	p := &pricedProject{numbersProject: newNumbersProject(t), t: t, price: 1, want: map[int64]int64{}, checked: -1}
	p.configure("topics: {n: {partitions: 1}}", settings+"external: [s.prices]\ntopics: {n: {partitions: 2}}")
	p.prod("sql", "CREATE SCHEMA s; CREATE TABLE s.prices AS SELECT 0::BIGINT AS k, 1::BIGINT AS v")
	p.prices = must(p.table("prices"))(t)
	p.client = must(kgo.NewClient(kgo.SeedBrokers(p.broker), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite()))(t)
	t.Cleanup(p.client.Close)
	p.edit()
	p.apply()
	return p
}

func (p *pricedProject) edit() {
	p.factor++
	p.Write("a.sql", fmt.Sprintf(pricedView, p.factor))
}

func (p *pricedProject) raise() error {
	p.price++
	b := column.NewBatch(p.prices.Latest().Schema())
	b.Len = 1
	b.Columns[0].AppendLong(0)
	b.Columns[1].AppendLong(p.price)
	_, err := p.prices.Overwrite(p.Context(), deltalake.Batches(b), deltalake.OverwriteOptions{})
	return err
}

// produce writes two records to each partition.
func (p *pricedProject) produce() error {
	var records []*kgo.Record
	for i := range int32(4) {
		p.sent++
		records = append(records, &kgo.Record{Topic: "n", Partition: i % 2, Value: fmt.Appendf(nil, `{"id":%d,"k":0}`, p.sent)})
	}
	return p.client.ProduceSync(p.Context(), records...).FirstErr()
}

// rounds changes the table, and waits for records that must meet that version.
func (p *pricedProject) rounds(n int) {
	p.Helper()
	for range n {
		rig.Check(p, p.raise())
		for id := range int64(4) {
			p.want[p.sent+1+id] = p.price
		}
		rig.Check(p, p.produce())
		p.settle()
	}
}

// during changes the table and writes records for as long as f runs. Their prices depend on timing.
func (p *pricedProject) during(f func()) {
	ctx, stop := context.WithCancel(p.Context())
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := 0; ctx.Err() == nil && n < 1500; n++ {
			if err := cmp.Or(p.raise(), p.produce()); err != nil {
				p.Error(err)
				return
			}
		}
	})
	defer wg.Wait()
	defer stop()
	f()
}

// settle waits until the view has each record once. It fails if any version has had another price for a record than an
// earlier version, or than want.
func (p *pricedProject) settle() {
	p.Helper()
	testenv.Within(p, testenv.Patience, "all records", func() error {
		view, err := p.table("priced")
		if err != nil {
			return err
		}
		var ids []int64
		for p.checked = max(p.checked, 0); ; p.checked++ {
			ids = ids[:0]
			for b, err := range must(view.At(p.Context(), p.checked))(p.t).Scan(p.Context(), deltalake.ScanOptions{}) {
				rig.Check(p, err)
				for i, id := range b.Column("id").Longs[:b.Len] {
					price := b.Column("v").Longs[i]
					if want, known := p.want[id]; known && price != want {
						p.Fatalf("record %d has the price %d in version %d, want %d", id, price, p.checked, want)
					}
					p.want[id], ids = price, append(ids, id)
				}
			}
			if p.checked == view.Latest().Version() {
				break
			}
		}
		slices.Sort(ids)
		if want := slices.Sorted(maps.Keys(p.want)); int64(len(ids)) != p.sent || !slices.Equal(ids, want) {
			return fmt.Errorf("the view has %d rows, want %d", len(ids), p.sent)
		}
		return nil
	})
}

// rebuilds runs a command, and checks that it replaces the files of the view.
func (p *pricedProject) rebuilds(args ...string) string {
	p.Helper()
	before := must(p.table("priced"))(p.t).Latest().Files()
	run := func(args ...string) (string, error) { return p.Try("", append(args, "--env", "prod")...) }
	out := must(rig.Accepting(run, args...))(p.t)
	for _, a := range must(p.table("priced"))(p.t).Latest().Files() {
		if slices.ContainsFunc(before, func(old *deltalake.AddFile) bool { return old.Path == a.Path }) {
			p.Fatalf("the view was not rebuilt: %s", out)
		}
	}
	return out
}

func TestARebuildMeetsTheFirstVersionsOfALookup(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newPricedProject(t, "")
	p.rounds(2)
	p.prod("rescale", "a", "-p", "2")
	p.rounds(2)
	p.cluster.Kill()
	p.start()
	p.rounds(1)

	rig.Check(t, p.raise())
	p.edit()
	if out := p.rebuilds("apply", "--yes"); strings.Contains(out, "looked up") {
		t.Errorf("the plan warns: %s", out)
	}
	p.rounds(1)
	p.during(func() { p.rebuilds("rebuild", "s.priced", "--yes") })
	p.settle()
	p.coverage("exact", "priced")

	p.edit()
	p.killedAt(failpoint.DeltaAfterPut, "apply", "--yes")
	p.rounds(1)
	p.apply("--yes")
	p.prod("rescale", "a", "-p", "1")
	p.rounds(1)
	p.rebuilds("rebuild", "s.priced", "--yes")
	p.settle()
	p.coverage("exact", "priced")
}

func TestARebuildMeetsTheFirstVersionsThroughTheArchive(t *testing.T) {
	testenv.Part(t, "projects")
	p := newPricedProject(t, "archive: true\njobs: {p-archive: {checkpoint_interval: 500ms}}\n")
	p.rounds(3)
	testenv.Within(p, testenv.Patience, "the archive", func() error {
		store := deltalake.NewFolderStore(p.home.Path("weir-data/lake/_archive/n"))
		archive, err := deltalake.Open(p.Context(), store, deltalake.TableOptions{})
		if err != nil {
			return err
		}
		if rows, _ := archive.Latest().NumRows(); rows != p.sent {
			return fmt.Errorf("it has %d rows", rows)
		}
		return nil
	})
	p.expire()
	p.rounds(1)
	p.edit()
	p.rebuilds("apply", "--yes")
	p.settle()
	p.coverage("exact", "priced")
}

func TestVacuumedVersionsOfALookupAreAnException(t *testing.T) {
	testenv.QuickPart(t, "projects")
	p := newPricedProject(t, "")
	p.rounds(2)
	must(p.prices.Vacuum(t.Context(), deltalake.VacuumOptions{Force: true, None: true}))(t)
	p.rounds(2)

	// Only the records of the first round have lost their version. They get the current one.
	for id := range int64(4) {
		p.want[1+id] = p.price
	}
	p.edit()
	shows(t, p.rebuilds("apply", "--yes"), "not all records can meet their first version of s.prices again: version 1")
	p.checked = must(p.table("priced"))(t).Latest().Version()
	p.settle()
	if e := p.coverage("limited[]", "priced"); e[0].Cause != coverage.LookupVersions {
		t.Errorf("the exception is %v", e)
	}
}

// The offsets of the new topic are in the log, and its records must not meet the versions of the old ones.
func TestALookupTellsARecreatedTopicFromTheOldOne(t *testing.T) {
	testenv.Part(t, "projects")
	p := newPricedProject(t, "")
	p.Edit("a.sql", "'topic' = 'n'", "'topic' = 'n', 'properties.auto.offset.reset' = 'earliest'")
	p.apply("--yes")
	p.rounds(2)
	admin := kadm.NewClient(p.client)
	must(admin.DeleteTopic(t.Context(), "n"))(t)
	must(admin.CreateTopic(t.Context(), 2, 1, nil, "n"))(t)
	p.client.PurgeTopicsFromClient("n")
	p.cluster.Kill()
	p.start()
	p.rounds(2)
}

// The versions that the records have met have the person, so neither the erasure nor a later rebuild may read them.
func TestOldVersionsOfALookupDoNotUndoAnErasure(t *testing.T) {
	testenv.Part(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics:", "identities: {person: [s.people.name]}\nexternal: [s.people]\ntopics:")
	p.prod("sql", "CREATE SCHEMA s; CREATE TABLE s.people AS FROM (VALUES (1, 'zzcanary'), (2, 'other')) AS t (k, name)")
	p.Write("a.sql", `CREATE TABLE n (k INT, v BIGINT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'n');
CREATE MATERIALIZED VIEW s.named AS SELECT max(name) AS name, sum(v) AS v
FROM n JOIN s.people FOR SYSTEM_TIME AS OF n.at AS p ON n.k = p.k`)
	p.apply("--yes")
	p.send(`{"k": 1, "v": 100}`, `{"k": 2, "v": 1}`)
	p.sums("101", "named")
	report := p.prod("erase", "person=zzcanary", "--yes")
	p.sums("1", "named")
	p.prod("rebuild", "s.named", "--yes")
	p.sums("1", "named")
	if found := p.filesWith("zzcanary"); len(found) > 0 {
		t.Errorf("the person is in %v after\n%s", found, report)
	}
	p.coverage("limited[]", "named")
}

// Once the erasure has cut the versions that other people's records have met, no rebuild is exact. So the erasure makes
// none, and that of a user says so.
func TestAnErasureKeepsTheLookupsOfOthers(t *testing.T) {
	testenv.Part(t, "projects")
	p := newNumbersProject(t)
	p.configure("topics:", "identities: {person: [s.people.name]}\nexternal: [s.people]\ntopics:")
	p.prod("sql", "CREATE SCHEMA s; "+
		"CREATE TABLE s.people AS FROM (VALUES (1, 'zzcanary', 100), (2, 'other', 1)) AS t (k, name, v)")
	p.Write("a.sql", `CREATE TABLE n (k INT, at AS PROCTIME()) WITH ('connector' = 'kafka', 'topic' = 'n');
CREATE MATERIALIZED VIEW s.named AS SELECT max(name) AS name, sum(v) AS v
FROM n JOIN s.people FOR SYSTEM_TIME AS OF n.at AS p ON n.k = p.k`)
	p.apply("--yes")
	p.send(`{"k": 1}`, `{"k": 2}`)
	p.sums("101", "named")
	p.prod("sql", "UPDATE s.people SET v = 5 WHERE k = 2")
	report := p.prod("erase", "person=zzcanary", "--yes")
	shows(t, report, "could change the rows of other people in s.named")
	p.sums("101", "named")
	p.follows(report, "s.named")
	p.sums("5", "named")
	p.coverage("limited[]", "named")
	p.erases("zzcanary")
}

// A letter is looked up when it is replayed, and the log has no place for that.
func TestAReplayedDeadLetterEndsTheProofOfALookup(t *testing.T) {
	testenv.Part(t, "projects")
	p := newPricedProject(t, "")
	p.Edit("a.sql", "CREATE TABLE n", "SET 'errors' = 'delta'; SET 'errors.table' = 's.errors'; CREATE TABLE n")
	p.apply("--yes")
	p.rounds(1)
	p.send(`{"id": "five", "k": 0}`)
	letter := p.letters("a", 1)[0]
	p.sent++
	rig.Check(t, p.raise())
	p.want[p.sent] = p.price
	p.prod("errors", "replay", "a", letter.ID, "--record", `{"id": 5, "k": 0}`)
	p.settle()
	p.Edit("a.sql", "id > -1", "id > -2")
	shows(t, p.apply("--dry-run"), "dead letters were looked up when they were replayed")
}

// BenchmarkLookupLog compares the CPU time of a node that catches up with a lookup, with and without its log. A union
// with an empty topic keeps the lookup from having one. The broker runs in another process.
func BenchmarkLookupLog(b *testing.B) {
	const records, keys = 3_000_000, 10_000
	broker, f := rig.FreeAddress(b), newFolder(b)
	newFolder(b).dev("--broker-listen", broker).REST()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	rig.Check(b, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopics(b.Context(), 2, 1, nil, "n", "empty")
	rig.Check(b, err)
	for id := range records {
		value := fmt.Appendf(nil, `{"id":%d,"k":%d,"text":"a record of about sixty bytes"}`, id, id*7%keys)
		client.Produce(b.Context(), &kgo.Record{Topic: "n", Value: value}, nil)
	}
	rig.Check(b, client.Flush(b.Context()))
	node, runs := f.dev(), 0
	rest := node.REST()
	cluster, err := api.NewClient(api.Options{Addresses: []string{rest}})
	rig.Check(b, err)
	f.Weir("sql", "--lake", f.Path("weir-data/lake"), fmt.Sprintf(
		"CREATE SCHEMA s; CREATE TABLE s.prices AS SELECT range AS k, range %% 10 AS v FROM range(%d)", keys))
	ticks := func() (n float64) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", node.Pid()))
		rig.Check(b, err)
		for _, field := range strings.Fields(string(stat))[13:15] {
			part, _ := strconv.ParseFloat(field, 64)
			n += part
		}
		return n
	}
	run := func(input string) float64 {
		text, before := "", ticks()
		for _, topic := range []string{"n", "empty"} {
			text += fmt.Sprintf("CREATE TABLE %s (k BIGINT) WITH ('connector' = 'kafka', 'topic' = '%[1]s', "+
				"'properties.bootstrap.servers' = '%s');\n", topic, broker)
		}
		runs++
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW s.v%d AS SELECT v, count(*) AS c FROM (SELECT k, PROCTIME() AS p "+
			"FROM %s) AS e JOIN s.prices FOR SYSTEM_TIME AS OF e.p AS t ON e.k = t.k GROUP BY v", runs, input)
		f.Weir("run", f.Write(fmt.Sprintf("v%d.sql", runs), text), "--job-manager", rest, "--bounded")
		testenv.Within(b, testenv.Patience, "the end of the job", func() error {
			job, err := cluster.Job(b.Context(), fmt.Sprint("v", runs))
			if err == nil && job.Phase != "finished" {
				err = fmt.Errorf("it is %s", job.Phase)
			}
			return err
		})
		spent := ticks() - before
		stored, err := cluster.Flow(b.Context(), fmt.Sprint("v", runs))
		if err != nil || strings.Contains(string(stored.Text), "lookup_logs") != (input == "n") {
			b.Fatalf("the job over %s is %s, %v", input, stored.Text, err)
		}
		return spent
	}
	var ratios []float64
	for b.Loop() {
		with, without := run("n"), run("(SELECT k FROM n UNION ALL SELECT k FROM empty)")
		b.Logf("%v ticks with the log, %v without", with, without)
		ratios = append(ratios, with/without)
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "ratio")
}
