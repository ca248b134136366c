package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/functions"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/local"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A bench runs SQL files one after the other. ${dir} in them is its folder.
type bench struct {
	t       *testing.T
	dir     string
	cluster *local.Cluster
	kafka   *kgo.Client // nil without topics

	plans  []*plan.Plan // of the jobs so far
	replay []exec.DeadLetter
}

const maxJobs = 12

func newBench(t *testing.T, topics ...string) *bench {
	return newBenchWith(t, map[string]string{}, topics...)
}

func newBenchWith(t *testing.T, settings map[string]string, topics ...string) *bench {
	b := &bench{t: t, dir: t.TempDir(), plans: make([]*plan.Plan, 0, maxJobs)}
	o := local.Options{Dir: b.dir, Jobs: map[string]local.Build{}, Log: slog.New(slog.DiscardHandler), Settings: settings, CheckpointInterval: 200 * time.Millisecond}
	if topics != nil {
		partitions := map[string]int32{}
		for _, topic := range topics {
			partitions[topic] = 2
		}
		server, err := broker.Start(broker.Options{Topics: partitions})
		check(t, err)
		t.Cleanup(func() { check(t, server.Close()) })
		b.kafka, err = kgo.NewClient(kgo.SeedBrokers(server.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		check(t, err)
		t.Cleanup(b.kafka.Close)
		settings["connections.kafka.default.bootstrap.servers"] = server.Addr()
	}
	for i := range maxJobs {
		o.Jobs[fmt.Sprint("job", i)] = func(g *stream.Graph) error {
			if i >= len(b.plans) {
				return errors.New("the job is not compiled yet")
			}
			_, err := exec.Build(g, b.plans[i], exec.Options{Connectors: builtin.Connectors(), Lake: b.dir + "/lake", Replay: b.replay})
			return err
		}
	}
	var err error
	b.cluster, err = local.Start(t.Context(), o)
	check(t, err)
	t.Cleanup(func() { check(t, b.cluster.Close()) })
	return b
}

func (b *bench) snapshot(name string) (*deltalake.Snapshot, error) {
	path := filepath.Join(b.dir, "lake", strings.ReplaceAll(name, ".", "/"))
	if _, err := os.Stat(path); err != nil {
		return nil, nil
	}
	table, err := deltalake.Open(b.t.Context(), deltalake.NewFolderStore(path), deltalake.TableOptions{})
	if err != nil {
		return nil, err
	}
	return table.Latest(), nil
}

// Table implements streaming.Lake.
func (b *bench) Table(name string) (*streaming.LakeTable, error) {
	s, err := b.snapshot(name)
	if s == nil {
		return nil, err
	}
	info, isView := view.Describe(s.Protocol(), s.Metadata())
	return &streaming.LakeTable{Schema: s.Schema(), View: isView, AppendOnly: info.AppendOnly}, nil
}

// start submits the stored plan of a file.
func (b *bench) start(text string, bounded bool) error {
	job, err := streaming.Compile("job.sql", text, streaming.Options{Connectors: builtin.Connectors(), Lake: b, Params: map[string]string{"dir": b.dir}})
	if err != nil {
		return err
	}
	stored, err := job.Plan.Encode()
	check(b.t, err)
	plan, err := plan.Decode(stored, functions.SQL)
	check(b.t, err)
	name := fmt.Sprint("job", len(b.plans))
	b.plans = append(b.plans, plan)
	_, err = b.cluster.Run(b.t.Context(), local.RunRequest{Pack: name, KeyGroups: 4, Parallelism: 2, Bounded: bounded})
	return err
}

// try runs a file until its inputs end.
func (b *bench) try(text string) error {
	if err := b.start(text, true); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	err := b.cluster.Wait(ctx, 5*time.Millisecond, func(jobs []jobmanager.Info) {
		if slices.ContainsFunc(jobs, func(j jobmanager.Info) bool { return j.Phase == fsm.Restarting }) {
			cancel()
		}
	})
	for _, j := range b.cluster.Jobs.Jobs() {
		if j.Phase != fsm.Finished {
			return fmt.Errorf("the job is %s: %s", j.Phase, j.Reason)
		}
	}
	return err
}

func (b *bench) run(text string) {
	b.t.Helper()
	check(b.t, b.try(text))
}

func (b *bench) write(name string, lines ...string) {
	check(b.t, os.WriteFile(filepath.Join(b.dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o644))
}

// produce writes records of the form key|value to a partition. A record without a value is a tombstone.
func (b *bench) produce(topic string, partition int32, records ...string) {
	for _, text := range records {
		r := &kgo.Record{Topic: topic, Partition: partition, Headers: []kgo.RecordHeader{{Key: "from", Value: []byte("test")}}}
		key, value, _ := strings.Cut(text, "|")
		if key != "" {
			r.Key = []byte(key)
		}
		if value != "" {
			r.Value = []byte(value)
		}
		check(b.t, b.kafka.ProduceSync(b.t.Context(), r).FirstErr())
	}
}

// lines returns those of all files in a folder.
func (b *bench) lines(folder string) (all []string) {
	files, err := filepath.Glob(filepath.Join(b.dir, folder, "[^._]*"))
	check(b.t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		check(b.t, err)
		all = append(all, strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")...)
	}
	return all
}

// remaining returns the rows that are left of the Debezium changes in a folder.
func (b *bench) remaining(folder string) (all []string) {
	counts := map[string]int{}
	for _, line := range b.lines(folder) {
		var change struct{ Before, After json.RawMessage }
		check(b.t, json.Unmarshal([]byte(line), &change))
		counts[string(change.Before)]--
		counts[string(change.After)]++
	}
	delete(counts, "null")
	for row, n := range counts {
		if n < 0 {
			b.t.Errorf("%s is deleted more often than it is added", row)
		}
		all = append(all, slices.Repeat([]string{row}, max(n, 0))...)
	}
	return all
}

// rows returns those of a table of the lake.
func (b *bench) rows(table string) (all []string) {
	b.t.Helper()
	s, err := b.snapshot(table)
	if check(b.t, err); s == nil {
		b.t.Fatalf("there is no table %s", table)
	}
	for batch, err := range s.Scan(b.t.Context(), deltalake.ScanOptions{}) {
		check(b.t, err)
		for _, r := range record.All(batch) {
			all = append(all, r.String())
		}
	}
	return all
}

// same compares rows in any order.
func same(t *testing.T, got []string, want ...string) {
	t.Helper()
	if got, want := slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// files returns the options of a table in the bench's folder.
func files(path, format string, more ...string) string {
	return fmt.Sprintf("WITH ('connector' = 'filesystem', 'path' = 'file://${dir}/%s', 'format' = '%s'%s)", path, format, strings.Join(append([]string{""}, more...), ", "))
}
