package outbox_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	deltadriver "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/files"
	filesdriver "github.com/weirstream/weir/connectors/files/driver"
	weirhttp "github.com/weirstream/weir/connectors/http"
	httpdriver "github.com/weirstream/weir/connectors/http/driver"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

const (
	epochs    = 5
	epochRows = 6
	copyEnds  = 3 // the epoch in which the mirror's snapshot is complete
)

// A job drives one user of the outbox as the engine does. It writes the numbers below epochs*epochRows.
type job struct {
	User   string // http, failover, buffer or mirror
	Dir    string // has the lake and the checkpoint
	Server string
	Key    string // encrypts the outbox
	// CleanFirst breaks the protocol, for negative controls: Start runs before the restored checkpoint is committed.
	CleanFirst bool

	writer    spi.Writer
	committer spi.Committer
	wake      chan struct{}
}

type checkpoint struct {
	Epoch dataflow.Epoch
	spi.Prepared
}

// connectors returns only those that the jobs use, because the test binary is started again after each crash.
func connectors() *spec.Registry {
	return spec.NewRegistry(deltadriver.Spec(nil), filesdriver.Spec(nil), httpdriver.Spec(nil))
}

func (j *job) lake() string { return filepath.Join(j.Dir, "lake") }

func (j *job) sink() stream.Sink {
	first := failover.Target{Name: "http", Sink: weirhttp.To(j.Server, weirhttp.Batch(4))}
	c := failover.Config{Targets: []failover.Target{first}}
	c.Connectors = connectors()
	switch j.User {
	case "http":
		return first.Sink
	case "failover":
		c.Targets = append(c.Targets, failover.Target{Name: "files", Sink: files.Sink(filepath.Join(j.Dir, "spare"), "json")})
	case "files":
		return files.Sink(filepath.Join(j.Dir, "out"), "json")
	case "continued":
		folder := failover.Target{Name: "files", Sink: files.Sink(filepath.Join(j.Dir, "out"), "json")}
		c.Targets, c.Continues = []failover.Target{folder, first}, true
	case "buffer":
		c.Buffer = 1 << 20
	case "mirror":
		return delta.Mirror("bronze.{table}")
	default:
		panic("unknown user " + j.User)
	}
	return failover.Declare("sink", c)
}

// rows returns the input of an epoch.
func (j *job) rows(epoch dataflow.Epoch) (*batchtest.Batch[record.Row], error) {
	table := &changes.Table{Name: "a", Columns: []changes.Column{{Name: "n", Type: column.Of(column.KindLong), Key: true}}}
	rows := changes.Rows{Many: true}
	var err error
	add := func(t *changes.Table, kind string, values ...changes.Value) {
		err = errors.Join(err, rows.Add(t, kind, changes.Moment{Version: 1}, values))
	}
	kind := changes.Insert
	if j.User == "mirror" && epoch < copyEnds {
		kind = changes.Copy
	}
	if j.User == "mirror" && epoch == 1 {
		add(table, changes.Begin, changes.Value{})
	}
	if j.User == "mirror" && epoch == copyEnds {
		add(&changes.Table{}, changes.Whole)
	}
	for i := range epochRows {
		add(table, kind, changes.Value{Text: []byte(strconv.Itoa(int(epoch-1)*epochRows + i))})
	}
	b := new(batchtest.Batch[record.Row])
	for _, some := range rows.Take() {
		for _, r := range record.All(some) {
			*(*record.Row)(b.Extend(1)) = r
		}
	}
	return b, err
}

// open opens the sink at the stored checkpoint, which it returns.
func (j *job) open(ctx context.Context) (restored checkpoint, err error) {
	text, err := os.ReadFile(filepath.Join(j.Dir, "checkpoint.json"))
	if err == nil {
		err = json.Unmarshal(text, &restored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return restored, err
	}
	to := j.sink()
	if to.Driver == nil {
		to.Driver = connectors().SinkDrivers()[to.Kind]
	}
	j.wake = make(chan struct{}, 1)
	env := spi.Env{
		Pipeline: "p", Operator: "sink", Parallelism: 1, Elem: reflect.TypeFor[record.Row](),
		Connector: dataflow.Connector{Kind: to.Kind, Options: to.Options, Format: to.Format},
		Settings:  map[string]string{"lake.root": j.lake(), seal.KeySetting: j.Key},
		Log:       slog.New(slog.DiscardHandler), Count: func(string, int64) {}, Now: func() int64 { return 1 },
		Wake: func() {
			select {
			case j.wake <- struct{}{}:
			default:
			}
		},
	}
	if env.Value, err = connectors().ValueCodec(dataflow.Operator{Connector: &dataflow.Connector{Format: "json"}}, env.Elem); err != nil {
		return restored, err
	}
	if j.writer, err = to.Driver.OpenWriter(ctx, env, map[int][]byte{0: restored.Writer}); err != nil {
		return restored, err
	}
	if j.committer, err = to.Driver.OpenCommitter(ctx, env); err != nil {
		return restored, err
	}
	return restored, j.committer.Check(ctx, restored.Epoch)
}

// prepare writes the rows of an epoch and waits until they are staged.
func (j *job) prepare(epoch dataflow.Epoch) (checkpoint, error) {
	c := checkpoint{Epoch: epoch}
	b, err := j.rows(epoch)
	for from := 0; from < b.Len() && err == nil; {
		var n int
		n, err = j.writer.Write(b, from)
		from += n
		if n == 0 && err == nil {
			<-j.wake
		}
	}
	if err != nil {
		return c, err
	}
	done := make(chan error)
	j.writer.Prepare(epoch, epoch == epochs, func(p spi.Prepared, err error) {
		c.Prepared = p
		done <- err
	})
	err = <-done
	return c, err
}

// complete stores a checkpoint.
func (j *job) complete(ctx context.Context, c checkpoint) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return deltalake.NewFolderStore(j.Dir).Put(ctx, "checkpoint.json", text)
}

// commit commits a checkpoint. A buffer forwards in the background, and fails the last commit until it is empty.
func (j *job) commit(ctx context.Context, c checkpoint) error {
	var handles []dataflow.CommitHandle
	for i, h := range c.Handles {
		handles = append(handles, dataflow.CommitHandle{Epoch: c.Epoch, Seq: i, Data: h})
	}
	for len(handles) > 0 {
		_, err := j.committer.Commit(ctx, c.Epoch, handles)
		if err == nil {
			break
		}
		if j.User != "buffer" || c.Epoch < epochs || clock.Sleep(ctx, clock.Wall(), 5*time.Millisecond) != nil {
			return err
		}
	}
	j.writer.Finished(c.Epoch)
	return nil
}

// run goes from the stored checkpoint to the end of the input.
func (j *job) run(ctx context.Context) error {
	c, err := j.open(ctx)
	if err != nil {
		return err
	}
	if j.CleanFirst {
		err = j.writer.Start(ctx)
	}
	if err == nil {
		err = j.commit(ctx, c)
	}
	if err == nil {
		err = j.writer.Start(ctx)
	}
	for err == nil && c.Epoch < epochs {
		c, err = j.prepare(c.Epoch + 1)
		if err == nil {
			err = j.complete(ctx, c)
		}
		if err == nil {
			failpoint.Hit(failpoint.RaftAfter)
			err = j.commit(ctx, c)
		}
	}
	return errors.Join(err, j.writer.Close(), j.committer.Close())
}

// A server takes each batch once, by its idempotency key.
type server struct {
	mu      sync.Mutex
	keys    map[string]bool
	numbers []int64
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var rows []struct{ N int64 }
	if err := json.NewDecoder(r.Body).Decode(&rows); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable) // the sender was killed
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key := r.Header.Get("Idempotency-Key")
	if s.keys[key] {
		return
	}
	s.keys[key] = true
	for _, row := range rows {
		s.numbers = append(s.numbers, row.N)
	}
}

func newJob(t *testing.T, user string) (*job, *server) {
	s := &server{keys: map[string]bool{}}
	listener := httptest.NewServer(s)
	t.Cleanup(listener.Close)
	return &job{User: user, Dir: t.TempDir(), Server: listener.URL}, s
}

var errRows = errors.New("rows are lost or duplicated")

// verify checks that each number has arrived once, and that no rows are left in the outbox.
func (j *job) verify(ctx context.Context, s *server) error {
	s.mu.Lock()
	got := slices.Clone(s.numbers)
	s.mu.Unlock()
	if j.User == "mirror" {
		table, err := deltalake.Open(ctx, deltalake.NewFolderStore(filepath.Join(j.lake(), "bronze", "a")), deltalake.TableOptions{})
		if err != nil {
			return err
		}
		for row, err := range table.Latest().Rows(ctx, deltalake.ScanOptions{}) {
			if err != nil {
				return err
			}
			got = append(got, row["n"].(int64))
		}
	}
	slices.Sort(got)
	want := make([]int64, epochs*epochRows)
	for i := range want {
		want[i] = int64(i)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("%w: %v", errRows, got)
	}
	for o, err := range deltalake.NewFolderStore(j.lake()).List(ctx, "_outbox/", "") {
		if err != nil {
			return err
		}
		if ext := filepath.Ext(o.Path); ext == ".rows" || ext == ".json" || ext == ".note" {
			return fmt.Errorf("%s is left", o.Path)
		}
	}
	return nil
}

// A chain that continues a single sink commits what that sink had prepared, as when dead letters gain a failover.
func TestChainContinuesItsFirstSink(t *testing.T) {
	j := &job{User: "files", Dir: t.TempDir()}
	_, err := j.open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c, err := j.prepare(1)
	j.User = "continued"
	err = errors.Join(err, j.writer.Close(), j.committer.Close())
	if err == nil {
		_, err = j.open(t.Context())
	}
	if err == nil {
		err = errors.Join(j.commit(t.Context(), c), j.writer.Close(), j.committer.Close())
	}
	if names, _ := filepath.Glob(filepath.Join(j.Dir, "out", "part-*")); err != nil || len(names) != 1 {
		t.Errorf("published %q: %v", names, err)
	}
}
