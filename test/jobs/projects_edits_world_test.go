package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

var errNeedlessException = errors.New("it has an exception in spite of the archive")

// An editWorld applies the edits of a history to a running project. Only the command runs on another goroutine.
type editWorld struct {
	*editOracle
	r   *rand.Rand
	off []string

	site     draftSite
	broker   *cluster.Broker
	cluster  *editCluster
	client   *api.Client
	database *shopDatabase
	sinks    *keyedStore
	readers  map[string]*tableReader // by the id of the dataset
	inFlight map[string]int64        // likewise: a marker that may vanish for a moment
	mayLose  map[string]bool         // likewise: the last edit may have taken old rows away for good

	dir       string
	files     map[string]string
	applied   *draft
	revisions []uint64 // of the project's record after each edit
	took      time.Duration

	round     int     // the edit of the newest markers
	flawed    bool    // the topic gets bad records
	partition []int32 // of each record
	retained  int     // the first record that the topic has
	expirable [2]int  // the records and the events of shops that retention may delete
	lastRound [2]int  // those that were sent before the last markers
	gap       int     // the records that were gone before the first apply

	coverage map[string]*coverage.Coverage // by the name of the table
	verdicts verdict
	seen     map[string]bool // the exceptions that are counted
	counts   map[string]int
	story    strings.Builder
}

func newEditWorld(t *testing.T, duck *oracle, seed uint64, archive bool, off []string) *editWorld {
	w := &editWorld{
		editOracle: newEditOracle(t, duck), r: rand.New(rand.NewPCG(seed, 7)), off: off, dir: t.TempDir(),
		applied: new(draft), readers: map[string]*tableReader{}, took: time.Second,
		seen: map[string]bool{}, counts: map[string]int{},
	}
	w.site = draftSite{partitions: pick(w.r, 1, 2), parallelism: pick(w.r, 1, 1, 1, 2), archive: archive}
	w.broker = cluster.StartBroker(t, int32(w.site.partitions), "orders", "shops", "online")
	w.database, w.sinks = newShopDatabase(t, w.broker, &w.site), newKeyedStore(t, w.broker, &w.site)
	w.shops = w.database.query
	w.cluster = startEditCluster(t, w.broker)
	w.site.cluster = w.cluster.address
	w.client = must(api.NewClient(api.Options{Addresses: []string{w.site.cluster}}))(t)
	return w
}

func (w *editWorld) logf(format string, args ...any) { fmt.Fprintf(&w.story, format+"\n", args...) }

// explainFailure prints the edits with their plans, the jobs and the end of the cluster's log, if the test has failed.
func (w *editWorld) explainFailure() {
	if !w.t.Failed() && os.Getenv("WEIR_EDIT_STORY") == "" {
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
		accepts := slices.DeleteFunc(r.plan.accepts(), func(flag string) bool { return slices.Contains(r.command, flag) })
		switch {
		case len(wanted) > 0:
			r.named = append(r.named, wanted...)
			r.command = append(r.command, "--lose-history", strings.Join(wanted, ","))
		case len(accepts) > 0 && r.err == nil && !slices.Contains(more, "--dry-run"):
			r.err = errNoConsent
			return r
		case len(accepts) > 0:
			r.command = append(r.command, accepts...)
		case r.plan.losses() == nil || slices.Contains(r.command, "--yes"):
			return r
		case slices.Contains(more, "--dry-run"):
			r.command = append(r.command, "--yes")
			return r
		case r.err == nil && !slices.ContainsFunc(r.command, isNamedConsent):
			r.err = errNoConsent
			return r
		case r.err == nil || !strings.Contains(r.err.Error(), "give --yes"):
			return r
		default:
			r.command = append(r.command, "--yes")
		}
	}
}

func isNamedConsent(flag string) bool {
	return flag == "--lose-history" || strings.HasPrefix(flag, "--accept=")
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

// play applies an edit with the consent that its plan asks for, and checks the rows and what readers saw.
func (w *editWorld) play(e edit) {
	number := len(w.revisions)
	w.logf("== edit %d, at record %d: %s", number, len(w.partition), e.kind)
	w.database.alter(e.draft.shops)
	if number == 0 {
		w.begin(e)
	}
	if e.expire {
		w.expire()
	}
	partition := w.r.IntN(w.site.partitions)
	w.poison(partition, marker(number, poisonMarker))
	w.write(e)
	r := w.apply(e.draft, w.command(e), func() {
		w.send(partition, 0, marker(number, midMarker))
		w.changeShop()
	}, func() { w.send(partition, w.someShop(), 0) })
	w.logf("%v\n%sthe apply ends at record %d", r.command[2:], r.plan, len(w.partition))
	if r.err == nil {
		w.accept(e.draft, r.named)
	} else if e.kind != "fail-now" || !strings.Contains(r.err.Error(), "has no result") {
		w.t.Fatalf("the apply failed: %v", r.err)
	}
	revision := w.revision()
	if e.kind == "database" {
		w.database.rewrite()
	}
	w.sendRound(number)
	w.settle()
	if r.err == nil && e.kind != "fail-later" {
		w.repair()
	}
	w.revisions = append(w.revisions, revision)
	w.count(e, r)
	if r.err == nil && (number == editsPerHistory || w.r.IntN(8) == 0) {
		if again := w.dryRun(w.command(e)).plan; len(again.Steps) > 0 {
			w.t.Fatalf("the apply has left work for a second one:\n%s", again)
		}
	}
}

// accept makes a draft the one that the outputs are compared with. named are the tables that may lose history.
func (w *editWorld) accept(next *draft, named []string) {
	w.inFlight, w.mayLose = map[string]int64{}, map[string]bool{}
	for _, d := range next.datasets {
		if was := w.applied.dataset(d.id); was == nil || was.partner != shopsLookup {
			w.lookups[d.id] = len(w.revisions)
		}
		// Two inputs have no common position, so the new one may still lack what arrived during the apply, or is in
		// an open window.
		if slices.ContainsFunc(next.chain(d), w.hasOtherInput) {
			w.inFlight[d.id] = -marker(w.round, lastMarker)
		}
		// An inner join with a new input also drops the rows whose partners are gone.
		w.mayLose[d.id] = slices.ContainsFunc(next.chain(d), func(d *dataset) bool {
			was := w.applied.dataset(d.id)
			joins := was != nil && d.join == "JOIN" && (was.join != d.join || was.partner != d.partner)
			return joins || w.hasOtherInput(d) || slices.Contains(named, d.name)
		})
	}
	w.applied = next
	w.checkReplaced()
}

func (w *editWorld) hasOtherInput(d *dataset) bool {
	was := w.applied.dataset(d.id)
	return was != nil && was.input != d.input
}

// repair runs weir rebuild, with the archive, for each flow and appending INSERT that has the rows of an old query.
// After that, the archive has left no reason for most kinds of exception.
func (w *editWorld) repair() {
	if !w.site.archive {
		return
	}
	var tables []string
	for _, d := range w.applied.where(func(d *dataset) bool { return d.kind <= appendDataset }) {
		isOwn := func(e coverage.Exception) bool { return e.Cause == coverage.Continued && e.From == "" }
		if slices.ContainsFunc(w.exceptions(d), isOwn) {
			tables = append(tables, d.name)
		}
	}
	if tables != nil {
		w.logf("weir rebuild %v", tables)
		w.counts["rebuilds of flows and appending INSERTs"]++
		ctx, cancel := context.WithTimeout(w.t.Context(), 3*testenv.Patience)
		defer cancel()
		out, err := w.cluster.weir(ctx, append([]string{"rebuild", "--yes"}, tables...)...)
		if err != nil {
			w.t.Fatalf("the rebuild failed: %v\n%s", err, out)
		}
		w.settle(w.checkCauses)
	}
	rig.Check(w.t, w.checkCauses())
}

// checkCauses returns an error for an exception that the archive should have prevented.
func (w *editWorld) checkCauses() error {
	for _, d := range w.applied.tables() {
		for _, e := range w.exceptions(d) {
			switch e.Cause {
			case coverage.LookupVersions, coverage.CDCHistory, coverage.PartialRebuild, coverage.SkippedCommits:
			default:
				if e.Cause != coverage.MissingInput || w.gap == 0 {
					return fmt.Errorf("%s: %w: %s: %s", d.name, errNeedlessException, e.Cause, e)
				}
			}
		}
	}
	return nil
}

// poison sends a marker if a running query fails at it, and waits for that failure.
func (w *editWorld) poison(partition int, marker int64) {
	for _, d := range w.applied.where(func(d *dataset) bool { return d.trap == marker }) {
		job := func() api.Job { return must(w.client.Job(w.t.Context(), w.applied.jobs[d.job].name))(w.t) }
		before := job()
		w.send(partition, 0, marker)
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
	for _, d := range p.tables() {
		if w.readers[d.id] == nil {
			w.readers[d.id] = new(tableReader)
		}
		r := w.readers[d.id]
		if r.name != d.name && w.applied.dataset(d.id) == nil { // it is new, or was removed under another name
			*r = tableReader{name: d.name}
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

// settle waits until all outputs have the newest markers, equal their queries within their coverage, and pass some more
// checks.
func (w *editWorld) settle(checks ...func() error) {
	checks = append([]func() error{w.checkCaughtUp, w.checkRows}, checks...)
	testenv.Within(w.t, testenv.Patience, "the rows of the queries", func() error {
		for _, check := range checks {
			if err := check(); err != nil {
				return err
			}
		}
		return nil
	})
	for _, d := range w.applied.tables() {
		r := w.readers[d.id]
		kept := int64(-1)
		if w.mayLose[d.id] {
			kept = r.markers[len(r.markers)-1]
		}
		rig.Check(w.t, r.check(kept&^w.inFlight[d.id]))
	}
}

// checkCaughtUp requires the newest markers of each table, whatever its coverage excuses.
func (w *editWorld) checkCaughtUp() error {
	w.poll(w.applied)
	for _, d := range w.applied.tables() {
		want := marker(w.round, freshMarker)
		for partition := range w.site.partitions {
			if w.applied.origin(d) == ordersTopic {
				want += marker(w.round, lastMarker+partition)
			}
		}
		r := w.readers[d.id]
		if r.latest == nil {
			return fmt.Errorf("the table %s does not exist", d.name)
		} else if has := r.markers[len(r.markers)-1]; has < want {
			return fmt.Errorf("%s has the markers %x, and lacks some of %x", d.name, has, want)
		}
	}
	return nil
}

// checkRows reads the coverage from the status, and returns the first difference that it does not excuse.
func (w *editWorld) checkRows() error {
	status, err := w.client.ProjectStatus(w.t.Context(), "shop")
	if err != nil {
		return err
	}
	w.coverage, w.verdicts = map[string]*coverage.Coverage{}, verdict{}
	for _, d := range status.Datasets {
		w.coverage[d.Dataset.Name] = d.Coverage
	}
	for _, d := range w.applied.datasets {
		if d.kind != sinkDataset && d.kind != mirrorDataset && w.coverage[d.name] == nil {
			return fmt.Errorf("%s: %w", d.name, errNoCoverage)
		}
		got, err := w.rowsOf(d)
		if err != nil {
			return err
		}
		v, err := w.compare(w.applied, d, got, w.exceptions(d))
		if err != nil {
			return err
		}
		sum := w.verdicts
		w.verdicts = verdict{sum.exact + v.exact, sum.afterSince + v.afterSince, sum.someColumns + v.someColumns,
			sum.excused + v.excused}
	}
	return nil
}

// exceptions returns those of a dataset. A coverage that is unknown excuses nothing. A sink outside the lake has none,
// and reads only tables, so it may differ for as long as those do.
func (w *editWorld) exceptions(d *dataset) (all []coverage.Exception) {
	if d.kind != sinkDataset {
		return cmp.Or(w.coverage[d.name], new(coverage.Coverage)).Exceptions
	}
	for _, in := range w.applied.where(func(in *dataset) bool { return in.id == d.input || in.id == d.partner }) {
		for _, e := range w.exceptions(in) {
			isUsed := func(c *syntax.Column) bool { return slices.Contains(e.Columns, c.Name[1].Name) }
			if e.Columns == nil || hasNode(d.tree, isUsed) {
				e.Columns = nil
				all = append(all, e)
			}
		}
	}
	return all
}

func (w *editWorld) rowsOf(d *dataset) ([]string, error) {
	if d.kind != sinkDataset {
		return w.readers[d.id].rows, w.readers[d.id].checkColumns(d)
	}
	got := w.sinks.rows(d.name)
	i := slices.Index(got, foreignRow)
	if i < 0 {
		return nil, fmt.Errorf("%s has lost a key that no job wrote", d.name)
	}
	return slices.Delete(got, i, i+1), nil
}

func (w *editWorld) count(e edit, r applyRun) {
	w.counts["rows checked: exact"] += w.verdicts.exact
	w.counts["rows checked: after the time of each exception"] += w.verdicts.afterSince
	w.counts["rows checked: in some columns"] += w.verdicts.someColumns
	w.counts["rows excused"] += w.verdicts.excused
	for _, d := range w.applied.tables() {
		if c := w.coverage[d.name]; c != nil {
			w.counts["coverage: "+string(c.State)]++
		}
		for _, x := range w.exceptions(d) {
			if key := fmt.Sprint(d.id, x.Cause, x.Since); x.From == "" && !w.seen[key] {
				w.seen[key] = true
				w.counts["exceptions: "+string(x.Cause)+map[bool]string{true: " in a view"}[d.kind == viewDataset]]++
				w.logf("%s has the exception %s: %s", d.name, x.Cause, x)
			}
		}
	}
	if e.kind == "create" {
		return
	}
	w.counts["edits"]++
	w.counts["edits: "+e.kind]++
	switch {
	case r.named != nil:
		w.counts["consent: --lose-history"]++
	case r.plan.losses() != nil:
		w.counts["consent: --accept or --yes"]++
	default:
		w.counts["consent: none"]++
	}
	for _, s := range r.plan.Steps {
		for _, c := range s.Datasets {
			w.counts[fmt.Sprint("way: ", c.Way)]++
		}
	}
}
