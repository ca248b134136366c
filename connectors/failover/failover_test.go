package failover

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/connectors/files"
	weirhttp "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// While a server refuses rows that are to be tried for an hour, only so many wait in the lake: then the next
// checkpoint is not committed and the writer takes nothing. All come once when the server is well.
func TestWaitingRowsAreBounded(t *testing.T) {
	var well atomic.Bool
	var came atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !well.Load() {
			http.Error(w, "not now", http.StatusServiceUnavailable)
			return
		}
		var rows []json.RawMessage
		if err := json.NewDecoder(r.Body).Decode(&rows); err != nil {
			t.Error(err)
		}
		came.Add(int64(len(rows)))
	}))
	defer server.Close()
	s := &chain{sinks: targets("http,files", weirhttp.To(server.URL, weirhttp.Batch(100)), files.Sink(t.TempDir(), "json")), patience: Retry{Times: 30, Within: time.Hour}, most: 1 << 20}
	w, c := openChain(t, s)
	now := clock.NewFake(time.Unix(0, 0))
	c.clock = now

	schema := &column.Schema{Fields: []column.Field{column.Col("text", column.Of(column.KindString))}}
	taken := 0
	epoch := func(e dataflow.Epoch) []dataflow.CommitHandle { // of 300 KB
		made := column.NewBatch(schema)
		for range 300 {
			made.Columns[0].AppendString(strings.Repeat("x", 1000))
			made.Len++
		}
		b := &rowBatch{rows: record.All(made)}
		b.head.Times = make([]int64, made.Len)
		n, handles := prepare(t, w, e, b)
		taken += n
		w.Completed(e)
		return handles
	}
	for e := range dataflow.Epoch(2) {
		if _, err := c.Commit(t.Context(), e+1, epoch(e+1)); err != nil {
			t.Fatalf("epoch %d: %v", e+1, err)
		}
		w.Finished(e + 1)
	}
	third := epoch(3)
	if _, err := c.Commit(t.Context(), 3, third); err == nil || !strings.Contains(err.Error(), "1 MB of rows wait for http, and no more may") || !strings.Contains(err.Error(), "503") {
		t.Fatalf("a third epoch: %v", err)
	}
	well.Store(true)
	now.Advance(time.Hour)
	if _, err := c.Commit(t.Context(), 3, third); err != nil {
		t.Fatal(err)
	}
	if came.Load() != int64(taken) || taken != 900 {
		t.Errorf("%d rows came of %d, want 900", came.Load(), taken)
	}
}

// targets gives sinks their names, which are separated by commas.
func targets(names string, sinks ...stream.Sink) (all []Target) {
	for i, name := range strings.Split(names, ",") {
		all = append(all, Target{Name: name, Sink: sinks[i]})
	}
	return all
}

// openChain opens both halves of a sink with another one behind it, for http.
func openChain(t *testing.T, s *chain) (spi.Bounded, *chooser) {
	t.Helper()
	s.connectors = registry.WithoutMySQLDrivers(nil)
	for i := range s.sinks {
		if s.sinks[i].Err != nil {
			t.Fatal(s.sinks[i].Err)
		}
	}
	env := spi.Env{Pipeline: "p", Operator: "sink", Parallelism: 1, Elem: reflect.TypeFor[Row](), Settings: map[string]string{"lake.root": t.TempDir()},
		Connector: dataflow.Connector{Kind: KindPrefix + "http", Options: s.declared("http").Options}, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Wake: func() {}, Count: func(string, int64) {}}
	w, err := s.writer(t.Context(), env, stagedBytes, stagedAway)
	if err != nil {
		t.Fatal(err)
	}
	c, err := s.chooser(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	return w, c
}

// prepare writes rows, and returns how many were taken and what a checkpoint has of them.
func prepare(t *testing.T, w spi.Writer, e dataflow.Epoch, b *rowBatch) (taken int, handles []dataflow.CommitHandle) {
	t.Helper()
	taken, err := w.Write(b, 0)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan spi.Prepared, 1)
	w.Prepare(e, false, func(p spi.Prepared, err error) {
		if err != nil {
			t.Error(err)
		}
		done <- p
	})
	for _, h := range (<-done).Handles {
		handles = append(handles, dataflow.CommitHandle{Epoch: e, Data: h})
	}
	return taken, handles
}

// Of rows of one checkpoint some cannot be written at all and others are refused by the server: each comes to the errors with
// its own reason, and the rest to the server.
func TestWriterAndServerRefuse(t *testing.T) {
	var came []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		if strings.Contains(string(text), "-") {
			http.Error(w, "below zero", http.StatusBadRequest)
			return
		}
		came = append(came, string(text))
	}))
	defer server.Close()
	refused := map[string]string{}
	s := &chain{sinks: targets("http,the errors", weirhttp.To(server.URL, weirhttp.Batch(1)), files.Sink(t.TempDir(), "json")), alone: true, most: 1 << 20,
		turned: func(rows []Row, whys []error) []Row {
			out := column.NewBatch(&column.Schema{Fields: []column.Field{column.Col("text", column.Of(column.KindString))}})
			for i, r := range rows {
				refused[r.Value(0).Text()] = whys[min(i, len(whys)-1)].Error()
				out.Columns[0].AppendString("refused")
				out.Len++
			}
			return record.All(out)
		}}
	w, c := openChain(t, s)
	made := column.NewBatch(&column.Schema{Fields: []column.Field{column.Col("x", column.Of(column.KindDouble))}})
	for _, x := range []float64{1, math.NaN(), 2, -3, math.Inf(1), 4, -5} {
		made.Columns[0].AppendDouble(x)
		made.Len++
	}
	b := &rowBatch{rows: record.All(made)}
	b.head.Times = make([]int64, made.Len)
	_, handles := prepare(t, w, 1, b)
	if _, err := c.Commit(t.Context(), 1, handles); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(came, " "), `{"x":1} {"x":2} {"x":4}`; got != want {
		t.Errorf("the server has %s, want %s", got, want)
	}
	for value, why := range map[string]string{"NaN": "no NaN", "Infinity": "no +Inf", "-3.0": "below zero", "-5.0": "below zero"} {
		if !strings.Contains(refused[value], why) {
			t.Errorf("%s is refused for %q, want %s; all: %v", value, refused[value], why, refused)
		}
	}
	if len(refused) != 4 {
		t.Errorf("refused: %v", refused)
	}
}

// Of three sinks each gets the rows that those before it refuse, one by one or all, and gives back none. A decision of an
// earlier version, which did not write down the kinds of sinks, still holds, and one for another sink stops the flow.
func TestRowsGoDown(t *testing.T) {
	t.Run("one life", func(t *testing.T) { rowsGoDown(t, false) })
	t.Run("a life for each checkpoint", func(t *testing.T) { rowsGoDown(t, true) })
}

func rowsGoDown(t *testing.T, dies bool) {
	var well [2]atomic.Bool
	var urls []string
	var mu sync.Mutex
	got := make([][]string, 2)
	for k, sign := range []string{"-", "-3"} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			text, err := io.ReadAll(r.Body)
			switch {
			case err != nil:
				t.Error(err)
			case !well[k].Load():
				http.Error(w, "not now", http.StatusServiceUnavailable)
			case strings.Contains(string(text), sign):
				http.Error(w, "never", http.StatusBadRequest)
			default:
				mu.Lock()
				got[k] = append(got[k], string(text))
				mu.Unlock()
			}
		}))
		defer server.Close()
		urls = append(urls, server.URL)
	}
	third := t.TempDir()
	s := &chain{sinks: targets("a,b,files", weirhttp.To(urls[0], weirhttp.Batch(1)), weirhttp.To(urls[1], weirhttp.Batch(1)), files.Sink(third, "json")), most: 1 << 20}
	w, c := openChain(t, s)
	now := clock.NewFake(time.Unix(0, 0))
	c.clock = now
	epoch := dataflow.Epoch(0)
	commit := func(want string, all ...float64) {
		t.Helper()
		made := column.NewBatch(&column.Schema{Fields: []column.Field{column.Col("x", column.Of(column.KindDouble))}})
		for _, x := range all {
			made.Columns[0].AppendDouble(x)
			made.Len++
		}
		b := &rowBatch{rows: record.All(made)}
		b.head.Times = make([]int64, made.Len)
		epoch++
		_, handles := prepare(t, w, epoch, b)
		said, err := c.Commit(t.Context(), epoch, handles)
		if err != nil || !strings.HasPrefix(said, want) {
			t.Errorf("epoch %d: %q, %v, want %s", epoch, said, err, want)
		}
		bypassed := map[string]int{"instead of a rows go to b": 1, "instead of a and b rows go to files": 2}[want]
		if got := spi.Failover(c).Bypassed(); got != bypassed {
			t.Errorf("epoch %d bypassed %d sinks, want %d", epoch, got, bypassed)
		}
		if dies { // what it knew is in the lake
			if c, err = s.chooser(t.Context(), c.env); err != nil {
				t.Fatal(err)
			}
			c.clock = now
		}
	}
	has := func(k int, want string) {
		t.Helper()
		if text := strings.Join(got[k], " "); text != want {
			t.Errorf("server %d has %s, want %s", k, text, want)
		}
	}
	well[0].Store(true)
	well[1].Store(true)
	commit("2 rows", 1, -2, -3, 4)
	has(0, `{"x":1} {"x":4}`)
	has(1, `{"x":-2}`)
	well[0].Store(false) // it may have taken these, which wait for it
	commit("instead of a rows go to b", 5, 6)
	commit("instead of a rows go to b", 7, -8, -3)
	has(1, `{"x":-2} {"x":7} {"x":-8}`)
	well[1].Store(false)
	commit("instead of a and b rows go to files", 9, -10)
	commit("instead of a and b rows go to files", 11)
	well[1].Store(true)
	now.Advance(time.Hour)
	commit("instead of a rows go to b", 12)
	well[0].Store(true)
	now.Advance(time.Hour)
	commit("", 13)
	has(0, `{"x":1} {"x":4} {"x":5} {"x":6} {"x":13}`)
	has(1, `{"x":-2} {"x":7} {"x":-8} {"x":9} {"x":-10} {"x":12}`)
	var rows []string
	names, err := filepath.Glob(filepath.Join(third, "part-*"))
	for _, name := range names {
		text, rerr := os.ReadFile(name)
		err = errors.Join(err, rerr)
		rows = append(rows, strings.Fields(string(text))...)
	}
	if slices.Sort(rows); err != nil || strings.Join(rows, " ") != `{"x":-3} {"x":-3} {"x":11}` || len(c.queue) > 0 {
		t.Errorf("the files have %v, %d epochs wait, %v", rows, len(c.queue), err)
	}

	put := func(name, text string) {
		if err := c.box.Put(t.Context(), c.box.Folder+name, []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	put("00000000000000000099.note", `{"epoch":99,"objects":["`+c.box.Folder+`0-gone.rows"],"bytes":9}`)
	for decided, want := range map[string]string{
		`[{"sink":1,"handles":[]}]`:                              "",
		`[{"sink":1,"kind":"kafka","handles":[]}]`:               "rows of checkpoint 99 wait for kafka, which was its second sink",
		`[{"sink":3,"kind":"delta","handles":["eyJ4IjoxfQ=="]}]`: "rows of checkpoint 99 wait for delta, which was its 4th sink",
	} {
		put("00000000000000000099.decided", decided)
		if _, err := s.chooser(t.Context(), c.env); want == "" && err != nil || want != "" && (!errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", decided, err, want)
		}
	}
}

// Rows that a sink cannot have, for nobody listens at its address, go to the next one at once; those that it may have wait for
// it, also when it is gone afterwards. With patience it is tried again first.
func TestNeverReached(t *testing.T) {
	var busy atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "not now", http.StatusServiceUnavailable)
		busy.Store(true)
	}))
	for _, tt := range []struct {
		name     string
		gone     bool
		patience Retry
		want     int // rows in the files
	}{
		{"it may have them", false, Retry{}, 0}, {"nobody listens", true, Retry{}, 2}, {"nobody listens yet", true, Retry{Times: 3, Within: time.Hour}, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			second := t.TempDir()
			s := &chain{sinks: targets("http,files", weirhttp.To(server.URL, weirhttp.Batch(1)), files.Sink(second, "json")), patience: tt.patience, most: 1 << 20}
			w, c := openChain(t, s)
			now := clock.NewFake(time.Unix(0, 0))
			c.clock = now
			made := column.NewBatch(&column.Schema{Fields: []column.Field{column.Col("x", column.Of(column.KindDouble))}})
			for range 2 {
				made.Columns[0].AppendDouble(1)
				made.Len++
			}
			b := &rowBatch{rows: record.All(made)}
			b.head.Times = make([]int64, made.Len)
			_, handles := prepare(t, w, 1, b)
			if _, err := c.Commit(t.Context(), 1, handles); err != nil {
				t.Fatal(err)
			}
			if !tt.gone { // a connection that is refused now says nothing of the one before
				server.Close()
				now.Advance(time.Hour)
				if _, err := c.Commit(t.Context(), 2, nil); err != nil || !busy.Load() {
					t.Fatal(err)
				}
			}
			names, err := filepath.Glob(filepath.Join(second, "part-*"))
			rows := 0
			for _, name := range names {
				text, rerr := os.ReadFile(name)
				err = errors.Join(err, rerr)
				rows += strings.Count(string(text), "\n")
			}
			if err != nil || rows != tt.want || len(c.queue) > 0 != (tt.want == 0) {
				t.Errorf("the files have %d rows, want %d; %d epochs wait, %v", rows, tt.want, len(c.queue), err)
			}
		})
	}
}

// A chain asks for checkpoints only while rows wait or a sink is down.
func TestIdleChainRetries(t *testing.T) {
	var status atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(status.Load()))
	}))
	defer server.Close()
	sinks := targets("http,files", weirhttp.To(server.URL), files.Sink(t.TempDir(), "json"))
	w, c := openChain(t, &chain{sinks: sinks, most: 1 << 20})
	now := clock.NewFake(time.Unix(0, 0))
	c.clock = now
	_, handles := prepare(t, w, 1, textRow())
	for i, answer := range []int64{http.StatusServiceUnavailable, http.StatusServiceUnavailable, http.StatusOK} {
		status.Store(answer)
		now.Advance(time.Hour)
		_, err := c.Commit(t.Context(), dataflow.Epoch(i+1), handles)
		handles = nil
		if needs := w.(spi.Idler).NeedsCheckpoint() || c.NeedsCheckpoint(); err != nil || needs == (answer == http.StatusOK) {
			t.Errorf("commit %d got status %d, and needs another: %v: %v", i+1, answer, needs, err)
		}
	}
}

// The error policy gets the rows that the last failover rejects, and none of an outage.
func TestErrorsBehindFailover(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status := map[string]int{"/ok": 200, "/bad": 400, "/gone": 404, "/down": 503}
		w.WriteHeader(status[r.URL.Path])
	}))
	defer server.Close()
	made := column.NewBatch(column.NewSchema(column.Col("x", column.Of(column.KindDouble))))
	for _, x := range []float64{1, math.NaN()} { // the writers reject the second
		made.Columns[0].AppendDouble(x)
		made.Len++
	}
	for path, want := range map[string]int{"/ok": 1, "/bad": 2, "/gone": 1, "/down": 1} {
		for _, queue := range []bool{false, true} {
			got := 0
			config := Config{Targets: targets("a,b", weirhttp.To(server.URL+"/bad"), weirhttp.To(server.URL+path))}
			if queue {
				config.DeadLetters = &DeadLetters{Sink: files.Sink(t.TempDir(), "json"), Convert: func(rows []Row, _ []error) []Row {
					got += len(rows)
					return slices.Repeat(textRow().rows[:1], len(rows))
				}}
			} else {
				config.Dropped = func(n int, _ error) { got += n }
			}
			w, c := openChain(t, Declare("sink", config).Driver.(*chain))
			_, handles := prepare(t, w, 1, &rowBatch{rows: record.All(made), head: spi.Head{Times: make([]int64, made.Len)}})
			if _, err := c.Commit(t.Context(), 1, handles); got != want || (err != nil) != (path == "/gone" || path == "/down") {
				t.Errorf("%s, queue %v: %d bad records, want %d: %v", path, queue, got, want, err)
			}
			old := Declare("sink", Config{Targets: config.Targets})
			if s := c.storedIn(dataflow.Connector{Options: old.Options}); queue && (len(s.sinks) != 2 || s.turned != nil) {
				t.Errorf("a graph that was stored without the queue has the sinks %v", s.names(len(s.sinks)))
			}
		}
	}
}

// answering returns the address of a server that answers every request with one status.
func answering(t *testing.T, status int) string {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	t.Cleanup(server.Close)
	return server.URL
}

func TestFailoverDropsNoBulkRequest(t *testing.T) {
	url := answering(t, http.StatusBadRequest)
	index := weirhttp.Bulk(url, "rows")
	config := Config{Targets: targets("a,b", weirhttp.To(url), index)}
	config.Dropped = func(n int, why error) { t.Errorf("dropped %d rows: %v", n, why) }
	w, c := openChain(t, Declare("sink", config).Driver.(*chain))
	_, handles := prepare(t, w, 1, textRow())
	if _, err := c.Commit(t.Context(), 1, handles); !errors.Is(err, spi.ErrStop) || errors.Is(err, errSecond) {
		t.Errorf("got %v, want the rejection of the request", err)
	}
}

func TestBufferDropsOnlyForContent(t *testing.T) {
	for status, want := range map[int]int{400: 1, 401: 0, 404: 0} {
		got := 0
		sinks := targets("http,the errors", weirhttp.To(answering(t, status)), stream.Sink{})
		w, c := openChain(t, &chain{sinks: sinks, alone: true, most: 1 << 20, dropped: func(n int, _ error) { got += n }})
		_, handles := prepare(t, w, 1, textRow())
		_, err := c.Commit(t.Context(), 1, handles)
		if got != want || len(c.queue) != 1-want || errors.Is(err, spi.ErrStop) != (want == 0) {
			t.Errorf("status %d: dropped %d rows, want %d; %d epochs wait: %v", status, got, want, len(c.queue), err)
		}
	}
}
