package journal_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
)

// world is a checkpoint store and a clock.
type world struct {
	t     *testing.T
	store *objstore.Mem
	now   int64
}

func newWorld(t *testing.T) *world {
	return &world{t: t, store: objstore.NewMem(func() time.Time { return time.Unix(0, 0) })}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) keys(prefix string) (keys []string) {
	for info, err := range objstore.All(w.t.Context(), w.store, prefix, "") {
		w.must(err)
		keys = append(keys, info.Key)
	}
	return keys
}

// A leader is a job manager in one term.
type leader struct {
	*world
	*journal.Cluster
	log     *fsm.Machine
	term    dataflow.Term
	applied func(fsm.Command) // called after each command; may be nil
}

// elect returns a leader over a log.
func (w *world) elect(log *fsm.Machine) *leader { return w.electOn(w.store, log) }

// electOn is elect for a leader that reaches the store through another one.
func (w *world) electOn(store objstore.Store, log *fsm.Machine) *leader {
	w.now++
	l := &leader{world: w, log: log, term: dataflow.Term(w.now)}
	l.Cluster = journal.New(journal.Options{
		Store:  store,
		Append: func(_ context.Context, c fsm.Command) error { return l.apply(c).Err },
		Look:   func(f func(*fsm.Machine)) { f(log) },
		Now:    func() time.Time { return time.UnixMicro(w.now) },
		Random: func() string { w.now++; return fmt.Sprint("random-", w.now) },
	})
	l.do(fsm.Command{Lead: &fsm.Lead{}})
	return l
}

func (l *leader) apply(c fsm.Command) fsm.Result {
	l.now++
	c.At, c.Term = l.now, l.term
	b, err := json.Marshal(c)
	l.must(err)
	r := l.log.ApplyBytes(b)
	if l.applied != nil {
		l.applied(c)
	}
	return r
}

func (l *leader) do(c fsm.Command) fsm.Result {
	l.t.Helper()
	r := l.apply(c)
	l.must(r.Err)
	return r
}

// snapshot returns a copy of the log.
func (l *leader) snapshot() *fsm.Machine {
	b, err := l.log.Snapshot()
	l.must(err)
	m := fsm.New()
	l.must(m.Restore(b))
	return m
}

func (l *leader) claim(p dataflow.Pipeline) error  { return l.Pipeline(p).Claim(l.t.Context()) }
func (l *leader) record(p dataflow.Pipeline) error { return l.Pipeline(p).Record(l.t.Context()) }

func (l *leader) takeOver(p dataflow.Pipeline) {
	l.t.Helper()
	l.must(l.Pipeline(p).TakeOver(l.t.Context(), func(*journal.History) error { return nil }))
}

// run starts a job.
func (l *leader) run(p dataflow.Pipeline) {
	l.t.Helper()
	l.must(l.claim(p))
	id := l.do(fsm.Command{Submit: &fsm.Submit{Job: fsm.Job{Pipeline: p, PackHash: "code", Plan: dataflow.Plan{KeyGroups: 8}}}}).Job
	l.do(fsm.Command{Attempt: &fsm.NewAttempt{Job: id}})
	l.do(fsm.Command{Phase: &fsm.SetPhase{Job: id, Phase: fsm.Running}})
	l.must(l.record(p))
}

// publish opens an epoch and writes its manifest.
func (l *leader) publish(p dataflow.Pipeline) checkpoint.Ref {
	l.t.Helper()
	e := l.do(fsm.Command{Open: &fsm.OpenEpoch{Job: l.log.Newest(p).ID}}).Epoch
	m := &checkpoint.Manifest{Version: 1, Pipeline: p, Epoch: e, Kind: checkpoint.Periodic, TimeMicros: l.now, Attempt: l.log.Pipeline(p).Attempt, Plan: dataflow.Plan{KeyGroups: 8}}
	ref, err := checkpoint.Objects{Store: l.store}.Publish(l.t.Context(), m)
	l.must(err)
	return ref
}

// checkpoint completes an epoch, and returns an error if the sinks may not commit it.
func (l *leader) checkpoint(p dataflow.Pipeline) error {
	l.t.Helper()
	ref := l.publish(p)
	l.do(fsm.Command{Complete: &fsm.CompleteEpoch{Job: l.log.Newest(p).ID, Ref: ref}})
	if err := l.record(p); err != nil {
		return err
	}
	return checkpoint.Objects{Store: l.store}.Mark(l.t.Context(), p, ref)
}

// busy takes many checkpoints, and trims the journal.
func (l *leader) busy(p dataflow.Pipeline) {
	l.t.Helper()
	for range 40 {
		l.must(l.checkpoint(p))
		l.must(l.Pipeline(p).Tend(l.t.Context(), 0))
	}
}

func (l *leader) wantAt(p dataflow.Pipeline, e dataflow.Epoch, phase fsm.Phase) {
	l.t.Helper()
	if last, j := l.log.Pipeline(p).Latest(), l.log.Newest(p); last == nil || last.Epoch != e || j.Phase != phase {
		l.t.Fatalf("the log has %+v and a job that is %s, want epoch %d and %s", last, j.Phase, e, phase)
	}
}

func (w *world) wantRefusal(err error, words ...string) {
	w.t.Helper()
	if !errors.Is(err, fsm.ErrNotOwner) || slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(err.Error(), word) }) {
		w.t.Fatalf("got %v, want a refusal with %q", err, words)
	}
}

func TestNextLeaderKeepsWhatOnlyTheLogHas(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	a.do(fsm.Command{Complete: &fsm.CompleteEpoch{Job: "job-000001", Ref: a.publish("p")}}) // and dies before the journal has it
	b := w.elect(a.log)
	w.must(b.claim("p"))
	b.wantAt("p", 1, fsm.Running)
	if err := a.record("p"); !errors.Is(err, fsm.ErrStale) {
		t.Fatalf("the former leader records with %v, want it to learn that it leads no more", err)
	}
	w.must(b.checkpoint("p"))
}

func TestOlderLogCatchesUp(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	w.must(a.checkpoint("p"))
	backup := a.snapshot()
	w.must(a.checkpoint("p"))
	a.run("later")
	w.must(a.checkpoint("later"))

	b := w.elect(backup)
	w.must(b.claim("p"))
	b.wantAt("p", 2, fsm.Restarting)
	if inherited, err := b.Pipeline("later").Check(t.Context()); !inherited || err != nil {
		t.Fatalf("the job that was submitted after the copy: inherited %v, %v", inherited, err)
	}
	b.wantAt("later", 1, fsm.Restarting)
	if p := b.log.Pipeline("p"); p.Epoch < 2+fsm.EpochGap {
		t.Errorf("the next owner counts on from epoch %d", p.Epoch)
	}

	// The original still runs. It is fenced, and no later leader of it takes the pipeline back.
	w.wantRefusal(a.checkpoint("p"), "taken over")
	w.wantRefusal(w.elect(a.log).claim("p"))
	w.must(b.checkpoint("p"))
}

// Both logs have made the same number of changes since they parted, so counting does not tell them apart.
func TestDivergedLogIsNotTakenForCurrent(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	b := w.elect(a.snapshot())
	w.must(b.claim("p"))
	w.must(b.checkpoint("p"))
	for range 5 {
		a.do(fsm.Command{Open: &fsm.OpenEpoch{Job: "job-000001"}})
	}
	back := w.elect(a.log)
	w.must(back.claim("p"))
	back.wantAt("p", 1, fsm.Restarting)
}

func TestSecondClusterMustTakeOver(t *testing.T) {
	w := newWorld(t)
	a, b := w.elect(fsm.New()), w.elect(fsm.New())
	a.run("p")
	w.must(a.checkpoint("p"))
	b.run("its own") // which has the id of the other job
	w.wantRefusal(b.claim("p"), a.ID(), checkpoint.ManifestKey("p", 1), "weir recover", "--take-over")
	refused := errors.New("not this one")
	if err := b.Pipeline("p").TakeOver(t.Context(), func(*journal.History) error { return refused }); !errors.Is(err, refused) {
		t.Fatal(err)
	}
	w.must(a.checkpoint("p")) // refusals take nothing away

	b.takeOver("p")
	b.wantAt("p", 2, fsm.Restarting)
	if id := b.log.Newest("p").ID; id != "job-000002" {
		t.Errorf("the job is %s, want the next free id", id)
	}
	b.busy("p")
	for range 40 {
		b = w.elect(b.log)
		w.must(b.claim("p"))
	}
	b.busy("p")
	if n := len(w.keys("journal/pipelines/p/")); n > 45 {
		t.Errorf("the journal has %d entries", n)
	}
	w.wantRefusal(a.checkpoint("p"), b.ID()) // however long it has slept
}

func TestIdleOwnerNoticesTakeover(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	w.must(a.Pipeline("p").Tend(t.Context(), 0))
	w.elect(fsm.New()).takeOver("p")
	w.wantRefusal(a.Pipeline("p").Tend(t.Context(), 0))
}

func TestSlowTakeoverDoesNotLandInTrimmedPlace(t *testing.T) {
	w := newWorld(t)
	a, b := w.elect(fsm.New()), w.elect(fsm.New())
	a.run("p")
	b.applied = func(fsm.Command) { // between its read and its write
		b.applied = nil
		a.busy("p")
	}
	b.takeOver("p")
	b.wantAt("p", 40, fsm.Restarting)
	w.wantRefusal(a.checkpoint("p"))
}

// Whoever can write to the store can make a well-formed entry, but not one that a cluster runs by itself.
func TestForgedEntryIsNotInherited(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	keys := w.keys("journal/pipelines/p/")
	b, err := objstore.ReadAll(t.Context(), w.store, keys[len(keys)-1])
	w.must(err)
	var stored map[string]json.RawMessage
	w.must(json.Unmarshal(b, &stored))
	stored["entry"] = bytes.Replace(bytes.Replace(stored["entry"], []byte(`"code"`), []byte(`"evil"`), 1), []byte(`"revision":`), []byte(`"revision":9`), 1)
	stored["sha256"] = fmt.Appendf(nil, "%q", checkpoint.HashOf(stored["entry"]))
	b, err = json.Marshal(stored)
	w.must(err)
	w.must(objstore.PutBytes(t.Context(), w.store, keys[len(keys)-1], b))
	w.wantRefusal(w.elect(a.log).claim("p"))
	if code := a.log.Newest("p").PackHash; code != "code" {
		t.Fatalf("the log has the pack %q", code)
	}
}

func TestDamagedEntryIsNamed(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	key := w.keys("journal/pipelines/p/")[1]
	whole, err := objstore.ReadAll(t.Context(), w.store, key)
	w.must(err)
	for _, damaged := range [][]byte{nil, whole[:len(whole)/2], bytes.Replace(whole, []byte("code"), []byte("coda"), 1)} {
		w.must(objstore.PutBytes(t.Context(), w.store, key, damaged))
		if bad, ok := errors.AsType[*journal.DamagedError](w.elect(a.log).claim("p")); !ok || bad.Key != key {
			t.Fatalf("got %v for %q", bad, damaged)
		}
	}
	w.must(w.store.Delete(t.Context(), key)) // as the message says
	w.must(w.elect(a.log).claim("p"))
}

func TestLogDoesNotFollowStoreThatWasRolledBack(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	a.run("p")
	before := w.keys("journal/")
	for range 3 {
		a = w.elect(a.log)
		w.must(a.claim("p"))
		w.must(a.checkpoint("p"))
	}
	for _, key := range w.keys("journal/")[len(before):] {
		w.must(w.store.Delete(t.Context(), key))
	}
	a = w.elect(a.log)
	w.must(a.claim("p"))
	a.wantAt("p", 3, fsm.Running)
}

// olderCluster returns one that writes no journal until upgrade is called, with two
// checkpoints of which the first is committed.
func olderCluster(w *world) (l *leader, backup *fsm.Machine, upgrade func()) {
	l = w.elect(fsm.New())
	upgrade = failpoint.SwitchOff(failpoint.Journal)
	w.t.Cleanup(upgrade)
	l.run("p")
	w.must(l.checkpoint("p"))
	backup = l.snapshot()
	w.must(checkpoint.Objects{Store: w.store}.MarkFinished(w.t.Context(), "p", l.log.Pipeline("p").Latest().Ref))
	w.must(l.checkpoint("p"))
	if keys := w.keys("journal/"); len(keys) > 0 {
		w.t.Fatalf("a cluster with an older job manager wrote %q", keys)
	}
	return l, backup, upgrade
}

func TestUpgradedClusterStartsJournal(t *testing.T) {
	w := newWorld(t)
	a, _, upgrade := olderCluster(w)
	a.publish("p") // and is aborted
	upgrade()
	w.must(a.checkpoint("p"))
	b := w.elect(fsm.New())
	b.takeOver("p")
	b.wantAt("p", 4, fsm.Restarting)
}

func TestStoreOfOlderVersion(t *testing.T) {
	w := newWorld(t)
	a, backup, upgrade := olderCluster(w)
	upgrade()
	w.wantRefusal(w.elect(backup).claim("p"), checkpoint.ManifestKey("p", 2), "--take-over")
	b := w.elect(fsm.New())
	w.wantRefusal(b.claim("p"), checkpoint.ManifestKey("p", 2), "--take-over")
	if names, err := b.Unjournaled(t.Context()); err != nil || !slices.Equal(names, []dataflow.Pipeline{"p"}) {
		t.Errorf("pipelines without a journal: %q, %v", names, err)
	}

	a.publish("p") // without a marker, though sinks may have committed it
	w.wantRefusal(b.claim("p"), "epoch 3", "--restore")
	b.takeOver("p")
	p := b.log.Pipeline("p")
	if _, err := p.Start(); err == nil {
		t.Error("a job may resume from before an epoch that may be committed")
	}
	if len(p.Epochs) != 2 || !p.Epochs[0].Finished || p.Epochs[1].Finished || p.KeyGroups != 8 || p.Epoch < 3 {
		t.Errorf("the pipeline is %+v", p)
	}
	for e := range dataflow.Epoch(3) {
		if p.Dead(e + 1) {
			t.Errorf("epoch %d of the other cluster may be swept", e+1)
		}
	}
}

func TestNamesThatAreAlike(t *testing.T) {
	w := newWorld(t)
	a := w.elect(fsm.New())
	want := []dataflow.Pipeline{"a", "a b", "a-b", "a.b", "a0", "ab", "ü"}
	for _, name := range want {
		a.run(name)
	}
	if got, err := a.Names(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
