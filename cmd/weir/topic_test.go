package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/cmd/weir/topic"
	"github.com/weirstream/weir/internal/testenv"
)

// topicBroker is a broker, and a cluster that names it.
type topicBroker struct {
	t    *testing.T
	addr string
}

func newTopicBroker(t *testing.T) *topicBroker {
	t.Helper()
	b, err := broker.Start(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"connections": [{"kind": "kafka", "name": "default", "bootstrap.servers": %q}]}`, b.Addr())
	}))
	t.Cleanup(cluster.Close)
	t.Setenv("WEIR_JOB_MANAGER", cluster.URL)
	return &topicBroker{t, b.Addr()}
}

// run is weir topic.
func (w *topicBroker) run(ctx context.Context, in string, out io.Writer, args ...string) error {
	cmd := topic.Command()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetIn(strings.NewReader(in))
	cmd.SetOut(out)
	cmd.SetErr(out)
	cmd.SetArgs(args)
	return cmd.ExecuteContext(ctx)
}

func (w *topicBroker) must(in string, args ...string) string {
	w.t.Helper()
	var out bytes.Buffer
	if err := w.run(w.t.Context(), in, &out, args...); err != nil {
		w.t.Fatalf("weir topic %v: %v", args, err)
	}
	return out.String()
}

func (w *topicBroker) client(opts ...kgo.Opt) *kgo.Client {
	w.t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.addr), kgo.DisableClientMetrics(), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(cl.Close)
	return cl
}

func sorted(lines string) []string {
	out := strings.Split(strings.TrimSuffix(lines, "\n"), "\n")
	slices.Sort(out)
	return out
}

// What is written is read, with key, partition and time where they are asked for.
func TestWriteAndRead(t *testing.T) {
	w := newTopicBroker(t)
	w.must("", "create", "orders", "--partitions", "3", "--config", "max.message.bytes=2000000")
	w.must("", "create", "big", "--config", "max.message.bytes=2000000")
	before := time.Now().Add(-time.Second)
	if got := w.must("a:1\nb:2:3\n:4\n", "write", "orders", "--key-separator", ":"); got != "3 records written\n" {
		t.Error(got)
	}
	w.must("5\n", "produce", "orders")
	w.must(strings.Repeat("x", 1_900_000)+"\n", "write", "big")
	if got, want := sorted(w.must("", "read", "orders")), []string{"1", "2:3", "4", "5"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
	keys := map[string]string{}
	for _, l := range sorted(w.must("", "read", "orders", "--long")) {
		f := strings.Split(l, "\t")
		at, err := time.Parse("2006-01-02T15:04:05.000Z07:00", f[2])
		if len(f) != 5 || err != nil || at.Before(before) {
			t.Fatalf("line %q: %v", l, err)
		}
		keys[f[4]] = f[3]
	}
	if want := map[string]string{"1": "a", "2:3": "b", "4": "", "5": "null"}; fmt.Sprint(keys) != fmt.Sprint(want) {
		t.Errorf("keys %v, want %v", keys, want)
	}
	for _, l := range sorted(w.must("", "read", "orders", "-o", "json", "-n", "2")) {
		var record struct {
			Partition, Offset int64
			Time              time.Time
			Key, Value        *string
		}
		if err := json.Unmarshal([]byte(l), &record); err != nil {
			t.Error(err)
		}
	}
	for from, want := range map[string]int{"end": 0, "0": 4, "99": 0, "1h": 4, "0s": 0, before.Format(time.RFC3339): 4} {
		if got := strings.Count(w.must("", "read", "orders", "--from", from), "\n"); got != want {
			t.Errorf("--from %s: %d records, want %d", from, got, want)
		}
	}
	if got := w.must("", "list"); got != "TOPIC   PARTITIONS\nbig     4\norders  3\n" {
		t.Error(got)
	}
	var d api.Topic
	if err := json.Unmarshal([]byte(w.must("", "describe", "orders", "-o", "json")), &d); err != nil || len(d.Partitions) != 3 || d.Config["max.message.bytes"] != "2000000" {
		t.Errorf("%+v, %v", d, err)
	}
	w.must("", "delete", "orders", "big")
	if got := w.must("", "list", "-o", "json"); got != "[]\n" {
		t.Error(got)
	}
}

// Reading ends where committed records end, though records that are not shown stand
// there: aborted ones with another transaction open behind them.
func TestReadEnds(t *testing.T) {
	w := newTopicBroker(t)
	w.must("", "create", "orders", "--partitions", "1")
	w.must("a\n", "write", "orders")
	ctx := t.Context()
	first, second := w.client(kgo.TransactionalID("first")), w.client(kgo.TransactionalID("second"))
	for _, cl := range []*kgo.Client{first, second} {
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("never")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if err := first.EndTransaction(ctx, kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	if got := w.must("", "read", "orders"); got != "a\n" {
		t.Errorf("read %q", got)
	}
}

// A reader that follows sees what comes, in partitions that come as well.
func TestTopicFollow(t *testing.T) {
	w := newTopicBroker(t)
	w.must("", "create", "orders", "--partitions", "2")
	w.must("old\n", "write", "orders")
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	r, out := io.Pipe()
	done := make(chan error, 1)
	go func() { done <- w.run(ctx, "", out, "read", "orders", "--follow", "--from", "end", "-n", "3") }()
	got := make(chan string, 1)
	go func() { b, _ := io.ReadAll(r); got <- string(b) }()
	for n := 0; ; n++ { // it may not be there yet
		w.must(fmt.Sprintf("new %d\n", n), "write", "orders")
		select {
		case err := <-done:
			out.Close()
			if s := <-got; err != nil || strings.Count(s, "new") != 3 || strings.Contains(s, "old") {
				t.Errorf("%q, %v", s, err)
			}
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// Mistakes are told in one sentence with the cure.
func TestRefusals(t *testing.T) {
	w := newTopicBroker(t)
	w.must("", "create", "orders")
	for _, tt := range []struct{ in, args, want string }{
		{"", "read nothing", `topic "nothing" does not exist on ` + w.addr + ": create it with weir topic create"},
		{"", "delete orders nothing", `topic "nothing" does not exist`},
		{"", "create orders", `topic "orders"`},
		{"", "create a/b", "want up to 249 letters"},
		{"", "create x --partitions 0", "--partitions 0: want at least 1"},
		{"", "create x --config retention=1", `a topic has no setting "retention"`},
		{"", "read orders --from yesterday", `--from "yesterday": want start, end, an offset`},
		{"", "read orders --partition 7", `--partition 7: topic "orders" has partitions 0 to 3`},
		{"", "list --kafka 127.0.0.1:1", "no Kafka answers at 127.0.0.1:1"},
		{"", "list --job-manager 127.0.0.1:1", "no job manager answers at 127.0.0.1:1"},
		{"a\n" + strings.Repeat("x", 1<<20), "write orders", "line 2 has 1048576 bytes, more than the topic takes: its setting max.message.bytes is 1048588; 1 records are written"},
		{"a:1\nb\n", "write orders --key-separator :", `line 2 has no ":" after a key; 1 records are written`},
	} {
		err := w.run(t.Context(), tt.in, io.Discard, strings.Fields(tt.args)...)
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("weir topic %s: %v, want one sentence with %q", tt.args, err, tt.want)
		}
	}
	if got := w.must("", "list"); !strings.Contains(got, "orders") {
		t.Error("a refused deletion has deleted")
	}
}

// A broker that dies while records are written is no reason to wait for ever.
func TestWriteGivesUp(t *testing.T) {
	b, err := broker.Start(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("WEIR_JOB_MANAGER", "")
	t.Setenv("WEIR_KAFKA", b.Addr())
	w := &topicBroker{t, b.Addr()}
	w.must("", "create", "orders")
	o := topic.WriteOptions{Topic: "orders", MaxBytes: 16 << 20, Patience: 100 * time.Millisecond}
	cl := w.client()
	lines := io.MultiReader(strings.NewReader("a\n"), closing{b}, strings.NewReader("b\n"))
	n, err := topic.Write(t.Context(), cl, lines, o)
	if n > 1 || err == nil || err.Error() != "no broker took a record for 100ms" {
		t.Errorf("%d records are written, and it says %v", n, err)
	}
}

// closing ends a broker when it is read.
type closing struct{ b *broker.Broker }

func (c closing) Read([]byte) (int, error) { return 0, cmp.Or(c.b.Close(), io.EOF) }

// The file alone leads weir dev, its job and weir topic to the brokers.
func TestPastedClientProperties(t *testing.T) {
	c := must(kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"),
		kfake.EnableSASL(), kfake.Superuser("PLAIN", "ann", "walnut")))
	defer c.Close()
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_PLAINTEXT\nsasl.username=ann\nsasl.password=walnut\nbootstrap.servers="
	if err := os.WriteFile(file, []byte(text+c.ListenAddrs()[0]), 0o600); err != nil {
		t.Fatal(err)
	}
	job := filepath.Join(t.TempDir(), "job.sql")
	text = `CREATE TABLE t (n INT) WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json'); INSERT INTO t VALUES (7)`
	if err := os.WriteFile(job, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	said, err := exec.CommandContext(t.Context(), testenv.Weir(t), "dev", job, "--until-done", "--dir", t.TempDir(), "--listen=",
		"--secrets", filepath.Dir(file), "--set", "connections.kafka.default.client.properties=secret:client.properties").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	var out bytes.Buffer
	cmd := topic.Command()
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"read", "orders", "--kafka-config", file})
	if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), `{"n":7}`) {
		t.Errorf("got %q, %v", &out, err)
	}
}
