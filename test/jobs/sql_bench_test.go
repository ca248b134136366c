package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A bench runs SQL files one after the other. ${dir} in them is its folder.
type bench struct {
	t       *testing.T
	dir     string
	cluster *cluster.Cluster
	kafka   *cluster.Broker // nil without topics

	plans  []*plan.Plan // of the jobs so far
	replay []exec.DeadLetter
}

const maxJobs = 12

func newBench(t *testing.T, topics ...string) *bench {
	return newBenchWith(t, map[string]string{}, topics...)
}

func newBenchWith(t *testing.T, settings map[string]string, topics ...string) *bench {
	b := &bench{t: t, dir: t.TempDir(), plans: make([]*plan.Plan, 0, maxJobs)}
	o := node.Options{Dir: b.dir, Jobs: map[string]node.Build{}, Settings: settings, CheckpointInterval: 200 * time.Millisecond}
	if topics != nil {
		b.kafka = cluster.StartBroker(t, 2, topics...)
		maps.Copy(settings, b.kafka.Settings())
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
	b.cluster = cluster.Start(t, o)
	return b
}

func (b *bench) snapshot(name string) *deltalake.Snapshot {
	return b.cluster.Table(strings.ReplaceAll(name, ".", "/"))
}

// Table implements streaming.Lake.
func (b *bench) Table(name string) (*streaming.LakeTable, error) {
	s := b.snapshot(name)
	if s == nil {
		return nil, nil
	}
	info, isView := view.Describe(s.Protocol(), s.Metadata())
	return &streaming.LakeTable{Schema: s.Schema(), View: isView, AppendOnly: info.AppendOnly}, nil
}

// request compiles a file, and returns the request to run its stored plan.
func (b *bench) request(text string, bounded bool) (node.RunRequest, error) {
	job, err := streaming.Compile("job.sql", text, streaming.Options{Connectors: builtin.Connectors(), Lake: b, Params: map[string]string{"dir": b.dir}})
	if err != nil {
		return node.RunRequest{}, err
	}
	stored, err := job.Plan.Encode()
	rig.Check(b.t, err)
	plan, err := plan.Decode(stored, dialect.Kernels())
	rig.Check(b.t, err)
	name := fmt.Sprint("job", len(b.plans))
	b.plans = append(b.plans, plan)
	return node.RunRequest{Pack: name, KeyGroups: 4, Parallelism: 2, Bounded: bounded}, nil
}

// try runs a file until its inputs end.
func (b *bench) try(text string) error {
	r, err := b.request(text, true)
	if err != nil {
		return err
	}
	return b.cluster.TryToEnd(r)
}

func (b *bench) run(text string) {
	b.t.Helper()
	rig.Check(b.t, b.try(text))
}

func (b *bench) write(name string, lines ...string) {
	rig.WriteFile(b.t, filepath.Join(b.dir, name), strings.Join(lines, "\n")+"\n")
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
		b.kafka.Produce(r)
	}
}

// lines returns those of all files in a folder.
func (b *bench) lines(folder string) []string {
	return rig.Lines(b.t, filepath.Join(b.dir, folder, "[^._]*"))
}

// remaining returns the rows that are left of the Debezium changes in a folder.
func (b *bench) remaining(folder string) (all []string) {
	counts := map[string]int{}
	for _, line := range b.lines(folder) {
		var change struct{ Before, After json.RawMessage }
		rig.Check(b.t, json.Unmarshal([]byte(line), &change))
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
func (b *bench) rows(table string) []string {
	b.t.Helper()
	return cluster.Rows(b.t, b.snapshot(table))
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
