package jobs

import (
	"context"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/linkedin/goavro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A world is a broker, a schema registry, a lake, and a cluster that starts with the first job.
type world struct {
	*cluster.Broker
	Lake     string
	Registry string                // its URL; it may be replaced before the first job
	Jobs     map[string]node.Build // in Go; they are added before the first job

	t        *testing.T
	registry *srfake.Registry
	cluster  *cluster.Cluster
	job      dataflow.JobID // the last one
	restarts int            // of the cluster, since that was started
}

// newWorld starts a world with some topics of two partitions.
func newWorld(t *testing.T, topics ...string) *world {
	t.Helper()
	w := &world{t: t, Lake: t.TempDir(), registry: srfake.New(srfake.WithGlobalCompat(sr.CompatNone))}
	t.Cleanup(w.registry.Close)
	w.Broker, w.Registry = cluster.StartBroker(t, 2, topics...), w.registry.URL()
	return w
}

// Frame registers a schema, and returns a value with its ID.
func (w *world) Frame(kind sr.SchemaType, schema, value string) string {
	w.t.Helper()
	id, _, err := w.registry.RegisterSchema(kind.String(), sr.Schema{Schema: schema, Type: kind})
	rig.Check(w.t, err)
	return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id))) + value
}

// Avro is Frame for a value in Avro's JSON encoding, which goavro converts.
func (w *world) Avro(schema, value string) string {
	w.t.Helper()
	c, err := goavro.NewCodec(schema)
	rig.Check(w.t, err)
	native, _, err := c.NativeFromTextual([]byte(value))
	rig.Check(w.t, err)
	data, err := c.BinaryFromNative(nil, native)
	rig.Check(w.t, err)
	return w.Frame(sr.TypeAvro, schema, string(data))
}

// StartFile starts the flow or the SQL job in a file.
func (w *world) StartFile(path string) {
	w.t.Helper()
	w.StartText(path, rig.ReadFile(w.t, path))
}

// StartText is StartFile for the text of a file.
func (w *world) StartText(name, text string) {
	w.t.Helper()
	d, err := jobfile.Compile(w.t.Context(), builtin.Connectors(), name, []byte(text), jobfile.Options{})
	rig.Check(w.t, err)
	pack := filepath.Join(w.t.TempDir(), d.Pipeline()+".weir")
	rig.Check(w.t, jobfile.Pack(d, pack, ""))
	w.Start(pack)
}

// Start starts a pack, or one of Jobs, with two subtasks.
func (w *world) Start(pack string) {
	w.t.Helper()
	if w.cluster == nil {
		settings := w.Settings()
		settings["connections.kafka.default.schema.registry.url"] = w.Registry
		w.cluster = cluster.Start(w.t, node.Options{Lake: w.Lake, Slots: 8, Jobs: w.Jobs, Settings: settings})
	}
	w.job, w.restarts = w.cluster.Submit(node.RunRequest{Pack: pack, Parallelism: 2, KeyGroups: 4}), 0
}

// Restart restarts the cluster, which does not count as a failure of the job.
func (w *world) Restart() {
	w.t.Helper()
	w.restarts++
	w.cluster.Restart()
}

// finished reports whether the last job has finished. It ends the test if that job has failed or restarted.
func (w *world) finished() bool {
	w.t.Helper()
	j := w.cluster.Job(w.job)
	if j.Restarts > w.restarts || j.Phase == fsm.Failed {
		w.t.Fatalf("the job has failed: %s %s", j.Reason, j.Trouble)
	}
	return j.Phase == fsm.Finished
}

// Finish waits for the end of the last job.
func (w *world) Finish() {
	w.t.Helper()
	w.cluster.Eventually("the end of the job", w.finished)
}

// Expect takes checkpoints until some columns of a table have the wanted rows, as JSON and in any order. No columns
// stand for all.
func (w *world) Expect(table, columns string, want ...string) {
	w.t.Helper()
	slices.Sort(want)
	ctx, cancel := context.WithTimeout(w.t.Context(), testenv.Patience)
	defer cancel()
	testenv.Within(w.t, testenv.Patience, "the rows", func() error {
		_, _ = w.cluster.Jobs.Checkpoint(ctx, w.job, false) // it fails unless the job is running
		over := w.finished()
		got := w.Rows(table, columns)
		if slices.Equal(got, want) {
			return nil
		}
		err := fmt.Errorf("%s has\n%.4000s\nwant\n%.4000s", table, strings.Join(got, "\n"), strings.Join(want, "\n"))
		if over {
			w.t.Fatal(err)
		}
		return err
	})
}

// Rows returns the sorted rows of a table as JSON, or nil while it lacks one of the columns.
func (w *world) Rows(table, columns string) (rows []string) {
	w.t.Helper()
	snap, names := w.cluster.Table(table), slices.Collect(strings.FieldsSeq(columns))
	if snap == nil || slices.ContainsFunc(names, func(name string) bool { return snap.Schema().Index(name) < 0 }) {
		return nil
	}
	asJSON, err := formats.Codec("json", reflect.TypeFor[record.Row]())
	rig.Check(w.t, err)
	for b, err := range snap.Scan(w.t.Context(), deltalake.ScanOptions{Columns: names}) {
		rig.Check(w.t, err)
		for _, row := range record.All(b) {
			text, err := asJSON.Append(nil, unsafe.Pointer(&row))
			rig.Check(w.t, err)
			rows = append(rows, string(text))
		}
	}
	slices.Sort(rows)
	return rows
}

// ExpectColumns compares the columns of a table with a text such as "id:long,name:string".
func (w *world) ExpectColumns(table, want string) {
	w.t.Helper()
	if got := w.cluster.Table(table).Schema().Struct().String(); got != "struct<"+want+">" {
		w.t.Errorf("%s has the columns\n%s, want\nstruct<%s>", table, got, want)
	}
}
