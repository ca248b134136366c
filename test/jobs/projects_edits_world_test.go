package jobs

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// An editWorld applies the edits of a history to a running project. Only the command runs on another goroutine.
type editWorld struct {
	*editOracle
	r   *mathrand.Rand
	off []string

	site     draftSite
	broker   *cluster.Broker
	cluster  *editCluster
	client   *api.Client
	database *shopDatabase
	sinks    *keyedStore
	readers  map[string]*tableReader // by the id of the dataset

	dir       string
	files     map[string]string
	applied   *draft
	revisions []uint64 // of the project's record after each edit
	partition []int32  // of each record
	expirable int      // the first marker of the last closed window, which retention spares
	minuteAt  int      // the first record of the open window
	took      time.Duration

	counts map[string]int
	story  strings.Builder
}

func newEditWorld(t *testing.T, duck *oracle, seed uint64, off []string) *editWorld {
	w := &editWorld{
		editOracle: &editOracle{
			t: t, duck: duck, orders: "orders_" + rand.Text(), minute: int(graphOrigin.Unix() / 60),
			promises: map[string][]promise{}, answers: map[string][]string{},
		},
		r: mathrand.New(mathrand.NewPCG(seed, 7)), off: off, dir: t.TempDir(), applied: new(draft),
		readers: map[string]*tableReader{}, counts: map[string]int{}, took: time.Second,
	}
	duck.exec("CREATE TABLE %s (id BIGINT, shop BIGINT, qty INT, price INT, tag TEXT, w BIGINT, minute BIGINT)",
		w.orders)
	w.site = draftSite{partitions: pick(w.r, 1, 2), parallelism: pick(w.r, 1, 1, 1, 2)}
	w.broker = cluster.StartBroker(t, int32(w.site.partitions), "orders", "shops", "online", "recent")
	w.database, w.sinks = newShopDatabase(t, w.broker, &w.site), newKeyedStore(t, w.broker, &w.site)
	w.cluster = startEditCluster(t, w.broker)
	w.site.cluster = w.cluster.address
	w.client = must(api.NewClient(api.Options{Addresses: []string{w.site.cluster}}))(t)
	return w
}

func (w *editWorld) logf(format string, args ...any) { fmt.Fprintf(&w.story, format+"\n", args...) }

// explainFailure prints the edits with their plans, the jobs and the end of the cluster's log, if the test has failed.
func (w *editWorld) explainFailure() {
	if !w.t.Failed() {
		return
	}
	listed, err := w.client.Jobs(w.t.Context())
	w.logf("== the jobs (%v)", err)
	for _, j := range listed.Jobs {
		w.logf("%s is %s after %d restarts: %s %s", j.ID, j.Phase, j.Restarts, j.Reason, j.Trouble)
	}
	log := rig.ReadFile(w.t, w.cluster.program.Path("log"))
	fmt.Fprintf(w.t.Output(), "%s== the log\n%s\n", &w.story, log[max(0, len(log)-6000):])
}

// send writes a record, which is a marker unless that is 0. The shop 0 always exists, and the shop 5 never.
func (w *editWorld) send(partition int, marker int64) {
	shop, qty, price, tag := w.r.IntN(6), fmt.Sprint(w.r.IntN(9)), w.r.IntN(20), pick(w.r, "a", "b")
	if marker != 0 {
		shop = 0
	} else if qty == "0" {
		qty = "null"
	}
	w.broker.Produce(&kgo.Record{Topic: "orders", Partition: int32(partition), Value: fmt.Appendf(nil,
		`{"id": %d, "shop": %d, "qty": %s, "price": %d, "tag": %q, "w": %d, "ts": %q}`,
		w.sent, shop, qty, price, tag, marker, w.eventTime())})
	w.duck.exec("INSERT INTO %s VALUES (%d, %d, %s, %d, '%s', %d, %d)",
		w.orders, w.sent, shop, qty, price, tag, marker, w.minute)
	w.sent, w.partition = w.sent+1, append(w.partition, int32(partition))
	clear(w.answers)
}

func (w *editWorld) changeShop() { w.database.put(1+w.r.IntN(4), w.r.IntN(12)-4) }

// endMinute sends some records, and then to each partition a marker that closes their window.
func (w *editWorld) endMinute(edit, records int) {
	for range records {
		w.send(w.r.IntN(w.site.partitions), 0)
	}
	w.minute++
	w.expirable, w.minuteAt = w.minuteAt, w.sent
	for partition := range w.site.partitions {
		w.send(partition, marker(edit, lastMarker+partition))
	}
}

// expire deletes the oldest records of the topic, as its retention would.
func (w *editWorld) expire() {
	w.retained = max(w.retained, w.expirable-w.r.IntN(4))
	w.logf("retention deletes the records before %d", w.retained)
	w.counts["retention passes"]++
	var offsets kadm.Offsets
	starts := make([]int64, w.site.partitions)
	for _, partition := range w.partition[:w.retained] {
		starts[partition]++
	}
	for partition, start := range starts {
		offsets.AddOffset("orders", int32(partition), start, -1)
	}
	rig.Check(w.t, must(kadm.NewClient(w.broker.Client).DeleteRecords(w.t.Context(), offsets))(w.t).Error())
}

// write replaces the files of the project. For an edit that goes back, it only notes the difference.
func (w *editWorld) write(e edit) {
	files := e.draft.files(w.site)
	both := maps.Clone(files)
	maps.Copy(both, w.files)
	for _, name := range slices.Sorted(maps.Keys(both)) {
		was, now := strings.Split(w.files[name], "\n"), strings.Split(files[name], "\n")
		w.story.WriteString(linesNotIn("- "+name+": ", was, now) + linesNotIn("+ "+name+": ", now, was))
	}
	if w.files = files; e.kind != "go-back" {
		rig.Check(w.t, os.RemoveAll(w.dir))
		for name, text := range files {
			rig.WriteFile(w.t, filepath.Join(w.dir, name), text)
		}
	}
}

// An applyRun is a weir apply with the consent that its plan has asked for.
type applyRun struct {
	command []string
	named   []string // by --lose-history
	plan    *editPlan
	err     error
}

// consent runs a command, and gives what it asks for as long as it stops for lack of consent.
func (c *editCluster) consent(ctx context.Context, command []string, more ...string) applyRun {
	r := applyRun{command: slices.Clip(command)}
	for {
		var out []byte
		out, r.err = c.weir(ctx, slices.Concat(r.command, more)...)
		r.plan = new(editPlan)
		if err := json.Unmarshal(out, r.plan); err != nil {
			r.err = cmp.Or(r.err, err)
			return r
		}
		wanted := slices.DeleteFunc(r.plan.wantedNames(), func(n string) bool { return slices.Contains(r.named, n) })
		switch {
		case len(wanted) > 0:
			r.named = append(r.named, wanted...)
			r.command = append(r.command, "--lose-history", strings.Join(wanted, ","))
		case r.plan.losses() == nil || slices.Contains(r.command, "--yes"):
			return r
		case slices.Contains(more, "--dry-run"):
			r.command = append(r.command, "--yes")
			return r
		case r.err == nil || !strings.Contains(r.err.Error(), "give --yes"):
			r.err = cmp.Or(r.err, errNoConsent)
			return r
		default:
			r.command = append(r.command, "--yes")
		}
	}
}

func (w *editWorld) dryRun(command []string) applyRun {
	r := w.cluster.consent(w.t.Context(), command, "--dry-run")
	if r.err != nil {
		w.t.Fatalf("the dry run failed: %v%s", r.err, r.plan)
	}
	return r
}

func (w *editWorld) command(e edit) []string {
	command := []string{"apply", w.dir, "--env", "prod", "-o", "json"}
	if e.kind == "go-back" {
		command = append(command, "--revision", fmt.Sprint(w.revisions[e.back]))
	}
	return command
}

// revision returns that of the project's record, or 0.
func (w *editWorld) revision() (revision uint64) {
	for _, p := range must(w.client.Projects(w.t.Context()))(w.t).Projects {
		revision = uint64(p.Revision)
	}
	return revision
}

// play applies an edit with the consent that its plan asks for, and checks the plan, the rows and what readers saw.
func (w *editWorld) play(e edit) {
	number := len(w.revisions)
	w.logf("== edit %d, at record %d: %s", number, w.sent, e.kind)
	w.database.alter(e.draft.dataset("shops"))
	if number == 0 {
		w.fillShops()
		w.endMinute(-1, 8)
	}
	if e.expire {
		w.expire()
	}
	first, partition := w.sent, w.r.IntN(w.site.partitions) // in one partition, the records of an apply have an order
	w.poison(partition, marker(number, poisonMarker))
	w.write(e)
	r := w.apply(e.draft, w.command(e), func() {
		w.send(partition, marker(number, midMarker))
		if !w.mayFreezeJoin() {
			w.changeShop()
		}
	}, func() { w.send(partition, 0) })
	plan, named, err := r.plan, r.named, r.err
	w.logf("%v\n%sthe apply ends at record %d", r.command[2:], plan, w.sent)
	if err == nil {
		if err := (planReview{plan, w.applied, e.draft, w.retained > 0, named}).check(); err != nil {
			w.t.Errorf("edit %d: %v", number, err)
		}
		rig.Check(w.t, w.accept(e.draft, plan, first, w.shops))
		w.applied = e.draft
		w.checkReplaced()
	} else if e.kind != "fail-now" || !strings.Contains(err.Error(), "has no result") {
		w.t.Fatalf("the apply failed: %v", err)
	}
	w.revisions = append(w.revisions, w.revision())
	if e.kind == "database" {
		w.fillShops()
	}
	w.changeShop()
	w.endMinute(number, 2)
	w.settle()
	w.count(e, plan, named)
	if err == nil && (number == editsPerHistory || w.r.IntN(8) == 0) {
		if again := w.dryRun(w.command(e)).plan; len(again.Steps) > 0 {
			w.t.Fatalf("the apply has left work for a second one:\n%s", again)
		}
	}
}

func (w *editWorld) fillShops() {
	for shop := range 5 {
		w.database.put(shop, w.r.IntN(8))
	}
}

// mayFreezeJoin reports whether an apply may leave joined rows as they are. The oracle must then know the database of
// that moment.
func (w *editWorld) mayFreezeJoin() bool {
	joinsTopic := func(d *dataset) bool { return d.join != "" && w.applied.readsTopic(d) }
	return w.retained > 0 && slices.ContainsFunc(w.applied.datasets, joinsTopic)
}

// poison sends a marker if a running query fails at it, and waits for that failure.
func (w *editWorld) poison(partition int, marker int64) {
	for _, d := range w.applied.where(func(d *dataset) bool { return d.trap == marker }) {
		job := func() api.Job { return must(w.client.Job(w.t.Context(), w.applied.jobs[d.job].name))(w.t) }
		before := job()
		w.send(partition, marker)
		testenv.Eventually(w.t, "the failure of "+d.name, func() bool {
			j := job()
			return (j.Restarts != before.Restarts || j.Phase != before.Phase) &&
				strings.Contains(j.Reason, "has no result")
		})
	}
}

// apply runs a command while input arrives and the tables are polled. It may kill the node, which the command must
// outlast, or the command, which is then repeated. A kill comes after the apply has recorded its start.
func (w *editWorld) apply(next *draft, command []string, arrivals ...func()) applyRun {
	victim := pick(w.r, "node", "node", "client", "", "", "", "", "", "", "")
	if slices.Contains(w.off, "kill-"+victim) {
		victim = ""
	}
	moment, revision := time.Duration(w.r.Float64()*float64(w.took)), w.revision()
	patience, cancel := context.WithTimeout(w.t.Context(), 3*testenv.Patience)
	defer cancel()
	ctx, killClient := context.WithCancel(patience)
	defer killClient()
	done := make(chan applyRun, 1)
	run := func(ctx context.Context) { done <- w.cluster.consent(ctx, command) }
	if victim == "client" { // a killed command prints no plan, and the repeated one gets no further consent
		r := w.dryRun(command)
		run = func(ctx context.Context) {
			var out []byte
			out, r.err = w.cluster.weir(ctx, r.command...)
			if last := new(editPlan); r.err != nil && json.Unmarshal(out, last) == nil {
				r.err = fmt.Errorf("%w%s", r.err, last)
			}
			done <- r
		}
	}
	go run(ctx)
	began, pause := clock.Wall().Monotonic(), w.took/2
	elapsed, nextArrival := time.Duration(0), time.Duration(w.r.Float64()*float64(pause))
	for ; len(done) == 0; elapsed = clock.Wall().Monotonic() - began {
		if len(arrivals) > 0 && elapsed >= nextArrival {
			arrivals[0]()
			arrivals, nextArrival = arrivals[1:], nextArrival+pause
		}
		if victim != "" && elapsed >= moment && w.revision() != revision {
			w.logf("the %s is killed after %v", victim, elapsed)
			w.counts["kills of the "+victim+" during an apply"]++
			if victim == "node" {
				w.cluster.kill()
				w.cluster.start()
			} else {
				killClient()
				<-done
				go run(patience)
			}
			victim = ""
		}
		w.poll(next)
		rig.Check(w.t, clock.Sleep(w.t.Context(), clock.Wall(), 100*time.Millisecond))
	}
	if patience.Err() != nil {
		r := <-done
		w.t.Fatalf("the apply does not end: %v%s", r.err, r.plan)
	}
	w.took = (2*w.took + min(elapsed, 3*w.took)) / 3
	for _, arrive := range arrivals {
		arrive()
	}
	if victim == "node" {
		w.logf("the node is killed after the apply")
		w.counts["kills of the node after an apply"]++
		w.cluster.kill()
		w.cluster.start()
	}
	return <-done
}

// poll reads the tables of a draft.
func (w *editWorld) poll(p *draft) {
	for _, d := range p.where(func(d *dataset) bool { return d.kind != topicDataset && d.kind != sinkDataset }) {
		if w.readers[d.id] == nil {
			w.readers[d.id] = new(tableReader)
		}
		r := w.readers[d.id]
		if r.name != d.name && w.applied.dataset(d.id) == nil { // it is new, or was removed under another name
			*r = tableReader{name: d.name}
			delete(w.promises, d.id)
		}
		if err := r.follow(&lake{w.t, w.cluster.program.Dir}, d.name); err != nil {
			w.t.Fatalf("a reader of %s fails: %v", d.name, err)
		}
	}
}

// checkReplaced requires that the changed views have their new names and columns when the command has ended.
func (w *editWorld) checkReplaced() {
	w.poll(w.applied)
	for _, d := range w.applied.where(func(d *dataset) bool { return d.kind == viewDataset }) {
		if r := w.readers[d.id]; r.name != d.name {
			w.t.Fatalf("the command has ended, but %s still has the name %s", d.name, r.name)
		} else if r.latest != nil {
			if err := r.checkColumns(d); err != nil {
				w.t.Fatalf("the command has ended, but %v", err)
			}
		}
	}
}

// settle waits until all outputs are as promised. Each needs the newest markers for that, so none can merely lag.
func (w *editWorld) settle() {
	testenv.Within(w.t, testenv.Patience, "the promised rows", w.compare)
	for _, d := range w.applied.outputs() {
		if r := w.readers[d.id]; r != nil {
			rig.Check(w.t, r.check(r.markers[len(r.markers)-1]))
		}
	}
}

// compare returns the first difference from the promises. If there is none, it forgets those that do not hold.
func (w *editWorld) compare() (err error) {
	w.poll(w.applied)
	promises := maps.Clone(w.promises)
	for _, d := range w.applied.datasets[1:] {
		if err = w.compareDataset(d); err != nil {
			w.promises = promises
			break
		}
	}
	return err
}

func (w *editWorld) compareDataset(d *dataset) (err error) {
	var got, want []string
	switch r := w.readers[d.id]; {
	case d.kind == sinkDataset:
		got = w.sinks.rows(d.name)
		i := slices.Index(got, foreignRow)
		if i < 0 {
			return fmt.Errorf("%s has lost a key that no job wrote", d.name)
		}
		got = slices.Delete(got, i, i+1)
	case r.table == nil:
		return fmt.Errorf("the table %s does not exist", d.name)
	default:
		if err := r.checkColumns(d); err != nil {
			return err
		}
		got = r.rows
	}
	if d.kind != mirrorDataset {
		w.promises[d.id], err = w.matching(w.applied, d, got)
		return err
	}
	want, w.shops = w.database.snapshot()
	isDropped := func(field string) bool { // a mirror may keep such a column
		return !slices.ContainsFunc(d.columns, func(c draftColumn) bool { return strings.HasPrefix(field, c.name+"=") })
	}
	got = slices.Clone(got)
	for i, row := range got {
		got[i] = strings.Join(slices.DeleteFunc(strings.Fields(row), isDropped), " ")
	}
	slices.Sort(got)
	return compareRows(d, got, want)
}

func (w *editWorld) count(e edit, plan *editPlan, named []string) {
	if e.kind == "create" {
		return
	}
	w.counts["edits"]++
	w.counts["edits: "+e.kind]++
	switch {
	case named != nil:
		w.counts["consent: --lose-history"]++
	case plan.losses() != nil:
		w.counts["consent: --yes"]++
	default:
		w.counts["consent: none"]++
	}
	for _, s := range plan.Steps {
		for _, c := range s.Datasets {
			w.counts[fmt.Sprint("way: ", c.Way)]++
		}
	}
}
