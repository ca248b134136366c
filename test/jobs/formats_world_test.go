package jobs

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/linkedin/goavro/v2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/local"
	"github.com/weirstream/weir/project/jobfile"
)

// A world is what a job needs around it, in this process.
type world struct {
	Lake, Brokers string
	Registry      string                 // its URL; it may be replaced before the first job
	Jobs          map[string]local.Build // in Go; they are added before the first job

	t        *testing.T
	ctx      context.Context
	dir      string
	registry *srfake.Registry
	client   *kgo.Client
	cluster  *local.Cluster
	job      dataflow.JobID // the last one
	restarts int            // of the cluster, since that was started
}

// newWorld starts a world with some topics of two partitions.
func newWorld(t *testing.T, topics ...string) *world {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(1+len(topics)/10)*time.Minute)
	t.Cleanup(cancel)
	w := &world{t: t, ctx: ctx, dir: t.TempDir(), Lake: t.TempDir(), registry: srfake.New(srfake.WithGlobalCompat(sr.CompatNone))}
	t.Cleanup(w.registry.Close)
	b, err := broker.Start(broker.Options{})
	w.Check(err)
	t.Cleanup(func() { w.Check(b.Close()) })
	w.Brokers, w.Registry = b.Addr(), w.registry.URL()
	w.client, err = kgo.NewClient(kgo.SeedBrokers(w.Brokers), kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.Check(err)
	t.Cleanup(w.client.Close)
	_, err = kadm.NewClient(w.client).CreateTopics(ctx, 2, 1, nil, topics...)
	w.Check(err)
	return w
}

// Check ends the test at an error.
func (w *world) Check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// Frame registers a schema, and returns a value with its ID.
func (w *world) Frame(kind sr.SchemaType, schema, value string) string {
	w.t.Helper()
	id, _, err := w.registry.RegisterSchema(kind.String(), sr.Schema{Schema: schema, Type: kind})
	w.Check(err)
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id))) + value
}

// Avro is Frame for a value in Avro's JSON encoding, which goavro converts.
func (w *world) Avro(schema, value string) string {
	w.t.Helper()
	c, err := goavro.NewCodec(schema)
	w.Check(err)
	native, _, err := c.NativeFromTextual([]byte(value))
	w.Check(err)
	data, err := c.BinaryFromNative(nil, native)
	w.Check(err)
	return w.Frame(sr.TypeAvro, schema, string(data))
}

// Send writes values to partition 0 of a topic.
func (w *world) Send(topic string, values ...string) {
	w.t.Helper()
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(value)})
	}
	w.Produce(records...)
}

// Produce writes records.
func (w *world) Produce(records ...*kgo.Record) {
	w.t.Helper()
	w.Check(w.client.ProduceSync(w.ctx, records...).FirstErr())
}

// StartFile starts the flow or the SQL job in a file.
func (w *world) StartFile(path string) {
	w.t.Helper()
	text, err := os.ReadFile(path)
	w.Check(err)
	w.StartText(path, string(text))
}

// StartText is StartFile for the text of a file.
func (w *world) StartText(name, text string) {
	w.t.Helper()
	d, err := jobfile.Compile(w.ctx, name, []byte(text), jobfile.Options{})
	w.Check(err)
	pack := filepath.Join(w.t.TempDir(), d.Pipeline()+".weir")
	w.Check(jobfile.Pack(d, pack, ""))
	w.Start(pack)
}

// Start starts a pack, or one of Jobs, with two subtasks.
func (w *world) Start(pack string) {
	w.t.Helper()
	if w.cluster == nil {
		w.startCluster()
		w.t.Cleanup(func() { w.Check(w.cluster.Close()) })
	}
	id, err := w.cluster.Run(w.ctx, local.RunRequest{Pack: pack, Parallelism: 2, KeyGroups: 4})
	w.Check(err)
	w.job, w.restarts = id, 0
}

func (w *world) startCluster() {
	w.t.Helper()
	c, err := local.Start(w.ctx, local.Options{Dir: w.dir, Slots: 8, Jobs: w.Jobs, Log: slog.New(slog.DiscardHandler), Settings: map[string]string{
		"lake.root": w.Lake, "connections.kafka.default.bootstrap.servers": w.Brokers, "connections.kafka.default.schema.registry.url": w.Registry,
	}})
	w.Check(err)
	w.cluster = c
}

// Restart closes the cluster without a checkpoint, and starts it again. Its jobs continue from their last checkpoints.
func (w *world) Restart() {
	w.t.Helper()
	w.Check(w.cluster.Close())
	w.restarts++
	w.startCluster()
}

const pause = 10 * time.Millisecond

// Until waits for a condition. It ends the test if the last job fails or restarts meanwhile.
func (w *world) Until(done func() bool) {
	w.t.Helper()
	for !done() {
		j, err := w.cluster.Jobs.Job(string(w.job))
		w.Check(err)
		if j.Restarts > w.restarts || j.Phase == fsm.Failed {
			w.t.Fatalf("the job has failed: %s %s", j.Reason, j.Trouble)
		}
		if clock.Sleep(w.ctx, clock.Wall(), pause) != nil {
			w.t.Errorf("timeout while the job is %s", j.Phase)
			return
		}
	}
}

func (w *world) finished() bool {
	j, err := w.cluster.Jobs.Job(string(w.job))
	return err == nil && j.Phase == fsm.Finished
}

// Finish waits for the end of the last job.
func (w *world) Finish() {
	w.t.Helper()
	w.Until(w.finished)
}

// Expect takes checkpoints until some columns of a table have the wanted rows, as JSON and in any order. No columns
// stand for all.
func (w *world) Expect(table, columns string, want ...string) {
	w.t.Helper()
	slices.Sort(want)
	var got []string
	w.Until(func() bool {
		_, _ = w.cluster.Jobs.Checkpoint(w.ctx, w.job, false) // it fails unless the job is running
		over := w.finished()
		got = w.Rows(table, columns)
		return over || slices.Equal(got, want)
	})
	if !slices.Equal(got, want) {
		w.t.Fatalf("%s has\n%.4000s\nwant\n%.4000s", table, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Table returns the newest version of a table, or nil.
func (w *world) Table(path string) *deltalake.Snapshot {
	w.t.Helper()
	t, err := deltalake.Open(w.t.Context(), deltalake.NewFolderStore(filepath.Join(w.Lake, path)), deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil
	}
	w.Check(err)
	return t.Latest()
}

// Rows returns the sorted rows of a table as JSON, or nil while it lacks one of the columns.
func (w *world) Rows(table, columns string) (rows []string) {
	w.t.Helper()
	snap, names := w.Table(table), slices.Collect(strings.FieldsSeq(columns))
	if snap == nil || slices.ContainsFunc(names, func(name string) bool { return snap.Schema().Index(name) < 0 }) {
		return nil
	}
	asJSON, err := formats.Codec("json", reflect.TypeFor[record.Row]())
	w.Check(err)
	for b, err := range snap.Scan(w.t.Context(), deltalake.ScanOptions{Columns: names}) {
		w.Check(err)
		for _, row := range record.All(b) {
			text, err := asJSON.Append(nil, unsafe.Pointer(&row))
			w.Check(err)
			rows = append(rows, string(text))
		}
	}
	slices.Sort(rows)
	return rows
}

// ExpectColumns compares the columns of a table with a text such as "id:long,name:string".
func (w *world) ExpectColumns(table, want string) {
	w.t.Helper()
	if got := w.Table(table).Schema().Struct().String(); got != "struct<"+want+">" {
		w.t.Errorf("%s has the columns\n%s, want\nstruct<%s>", table, got, want)
	}
}
