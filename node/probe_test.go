package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

type number struct{ ID int64 }

type numberText struct{ ID string }

type numberChange struct {
	ID   int64
	Kind string `weir:"_change_type"`
}

// numbers writes rows to a table for ever.
func numbers[T any](row func(int64) T, more func(*stream.Graph)) Build {
	return func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "in", gen.Sequence(gen.Forever, row, gen.Rate(1000))), "out", delta.Table("numbers"))
		if more != nil {
			more(g)
		}
		return nil
	}
}

// A running job is not stopped for a version that could not begin: the tables and topics of that
// are looked at before, and what is refused is said by a plan and by an upgrade.
func TestUpgradeLooksFirst(t *testing.T) {
	t.Parallel()
	plain := func(i int64) number { return number{i} }
	jobs := map[string]Build{
		"v1":     numbers(plain, nil),
		"column": numbers(func(int64) numberText { return numberText{"a"} }, nil),
		"feed": numbers(plain, func(g *stream.Graph) {
			stream.Discard(stream.Read(g, "changes", delta.Read[numberChange]("numbers", delta.Changes())), "nowhere")
		}),
		"topic": numbers(plain, func(g *stream.Graph) {
			stream.Discard(stream.Read(g, "orders", kafka.Topic("ordres", stream.JSON[number]())), "nowhere")
		}),
		"v2": numbers(func(i int64) number { return number{-i} }, nil),
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c, err := Start(ctx, Options{Dir: t.TempDir(), Log: testLog(t), Jobs: jobs, Settings: map[string]string{"connections.kafka.default.bootstrap.servers": broker(t, 1)}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	id, err := c.Run(ctx, RunRequest{Pack: "v1", Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the first rows", func() bool { return rowsIn(t, c.opts.Dir, "numbers") > 0 })
	before, err := c.Jobs.Job(string(id))
	if err != nil {
		t.Fatal(err)
	}
	for pack, want := range map[string]string{
		"column": `operator "out": delta sink: table "numbers" does not fit rows of node.numberText`,
		"feed":   `operator "changes": delta source: table "numbers": it keeps no change feed`,
		"topic":  `operator "orders": kafka: topic "ordres" does not exist`,
		"v2":     "",
	} {
		if pack == "topic" && testing.Short() {
			continue // Kafka is asked for seconds whether the topic appears
		}
		p, err := c.Preview(ctx, RunRequest{Pack: pack}, "v1")
		if err != nil || want == "" && p.Refused != "" || !strings.Contains(p.Refused, want) {
			t.Errorf("the plan of %s: %v, refused with %q, want %q", pack, err, p.Refused, want)
		}
		if want == "" {
			continue
		}
		if _, err := c.Upgrade(ctx, RunRequest{Pack: pack}, "v1"); err == nil || !strings.Contains(err.Error(), "the job goes on as it was: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("the upgrade to %s: %v, want %q", pack, err, want)
		}
	}
	if now, err := c.Jobs.Job(string(id)); err != nil || now.Phase != fsm.Running || now.Attempt != before.Attempt {
		t.Errorf("the job is %s in attempt %d, was in %d: %v", now.Phase, now.Attempt, before.Attempt, err)
	}
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "v2"}, "v1"); err != nil {
		t.Error(err)
	}
}

// The next version is looked at with its secrets, and one that no node has keeps the job as it is.
func TestUpgradeHasSecrets(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "table"), []byte("numbers"), 0o600); err != nil {
		t.Fatal(err)
	}
	plain := func(i int64) number { return number{i} }
	jobs := map[string]Build{"v1": numbers(plain, nil), "v2": numbers(plain, func(g *stream.Graph) {
		stream.Discard(stream.Read(g, "again", delta.Read[number](stream.Param(g, "table", ""))), "nowhere")
	})}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c, err := Start(ctx, Options{Dir: t.TempDir(), Log: testLog(t), Jobs: jobs, Secrets: secret.New(dir)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	id, err := c.Run(ctx, RunRequest{Pack: "v1", Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the first rows", func() bool { return rowsIn(t, c.opts.Dir, "numbers") > 0 })
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "v2", Params: map[string]string{"table": "secret:none"}}, string(id)); err == nil || !strings.Contains(err.Error(), "secret") {
		t.Errorf("with a secret that is not there: %v", err)
	}
	if _, err := c.Upgrade(ctx, RunRequest{Pack: "v2", Params: map[string]string{"table": "secret:table"}}, string(id)); err != nil {
		t.Errorf("with one that is: %v", err)
	}
}

type tally struct{ N int64 }

func (a *tally) Receive(stream.Context[number], number) { a.N++ }

// tallying is a version of a job with one keyed operator of that name.
func tallying(name string) Build {
	return func(g *stream.Graph) error {
		in := stream.Read(g, "in", gen.Sequence(gen.Forever, func(i int64) number { return number{i % 10} }, gen.Rate(1000)))
		stream.Discard(stream.Actors(stream.KeyBy(in, func(n number) int64 { return n.ID }), name, func() *tally { return new(tally) }), "out")
		return nil
	}
}

// The next version takes over what the running one holds, whichever made the newest checkpoint. What was
// given up once is no loss any more.
func TestUpgradeIsJudgedByWhatRuns(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c, err := Start(ctx, Options{Dir: t.TempDir(), Log: testLog(t), Jobs: map[string]Build{"a": tallying("a"), "b": tallying("b")}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	seldom := fsm.Options{Checkpoint: checkpoint.Options{Interval: time.Hour}}
	id, err := c.Run(ctx, RunRequest{Pack: "a", Name: "job", Options: seldom})
	if err != nil {
		t.Fatal(err)
	}
	runs := func() {
		t.Helper()
		testenv.Eventually(t, "the job to run", func() bool {
			j, err := c.Jobs.Job(string(id))
			if err != nil || j.Phase.Terminal() {
				t.Fatalf("the job is %s: %s: %v", j.Phase, j.Reason, err)
			}
			return j.Phase == fsm.Running
		})
	}
	for _, step := range []struct {
		when, pack, lost string
		agreed, atOnce   bool
	}{
		{when: "before the first checkpoint", pack: "b", lost: "[a]"},
		{when: "with the user's word", pack: "b", agreed: true},
		{when: "back, while the next attempt starts", pack: "a", lost: "[b]", atOnce: true},
		{when: "back, before a checkpoint of b", pack: "a", lost: "[b]"},
		{when: "to the same, before a checkpoint of b", pack: "b"},
		{when: "to the same, behind one", pack: "b"},
		{when: "back, behind one", pack: "a", lost: "[b]"},
		{when: "back, with the user's word", pack: "a", agreed: true},
	} {
		r := RunRequest{Pack: step.pack, Options: seldom, SkipState: step.agreed}
		if !step.atOnce {
			runs()
			if p, err := c.Preview(ctx, r, "job"); err != nil || (p.Refused == "") != (step.lost == "") || !strings.Contains(p.Refused, step.lost) {
				t.Fatalf("the plan %s: %+v, %v; want the loss of %q", step.when, p, err, step.lost)
			}
		}
		if _, err := c.Upgrade(ctx, r, "job"); (err == nil) != (step.lost == "") || err != nil && !strings.Contains(err.Error(), step.lost) {
			t.Fatalf("the upgrade %s: %v; want the loss of %q", step.when, err, step.lost)
		}
	}
	runs()
}
