package faults

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Two sinks stand still while 240 MB wait for them, Kafka and a server that does not answer. Meanwhile
// memory stays flat and weir says what it waits for; then each row comes once.
func TestSinksStandStill(t *testing.T) {
	testenv.Part(t, "faults")
	hold := 5 * time.Second
	if os.Getenv("WEIR_FAULTS") == "full" {
		hold = 10 * time.Minute
	}
	w := newWorld(t, 1)
	w.jobs, w.flags = []string{"tokafka", "toserver"}, []string{"-p", "1"}
	w.patient = 5 * time.Minute
	const rows = 600_000
	in, all := filepath.Join(w.dir, "in"), filepath.Join(w.dir, "all.jsonl")
	if err := os.MkdirAll(in, 0o755); err != nil {
		t.Fatal(err)
	}
	write := func(file string, from, to int) {
		f, err := os.Create(file)
		if err != nil {
			t.Fatal(err)
		}
		text, pad := bufio.NewWriter(f), strings.Repeat("x", 380)
		for id := from; id < to; id++ {
			fmt.Fprintf(text, "{\"id\":\"%d\",\"pad\":%q}\n", id, pad)
		}
		if err := errors.Join(text.Flush(), f.Close()); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(in, "some.jsonl"), 0, 1000)
	write(all, 1000, rows)

	answer := make(chan struct{})
	var mu sync.Mutex
	came := map[string][]string{} // ids by key of the batch
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var batch []struct{ ID string }
		if err := json.NewDecoder(r.Body).Decode(&batch); err != nil {
			t.Error(err)
		}
		select {
		case <-answer:
		case <-r.Context().Done():
			return
		}
		mu.Lock()
		defer mu.Unlock()
		var ids []string
		for _, row := range batch {
			ids = append(ids, row.ID)
		}
		came[r.Header.Get("Idempotency-Key")] = ids
	}))
	t.Cleanup(server.Close)
	t.Cleanup(func() { w.broker.Signal(syscall.SIGCONT) })

	var flows []string
	for i, sink := range []string{"kafka: {topic: out}", fmt.Sprintf("http: {url: %q, batch: 5000}", server.URL)} {
		flows = append(flows, filepath.Join(w.dir, w.jobs[i]+".yaml"))
		text := fmt.Sprintf("flow: %s\nsource: {files: {path: %q, watch: 1s, fields: {id: string}}}\nsteps: [where: id >= '']\nsink: {%s}\n", w.jobs[i], in, sink)
		if err := os.WriteFile(flows[i], []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	r := w.startWith(flows)
	r.until("some rows are in the topic", func() bool { return len(w.topic("out")) > 0 })
	w.broker.Signal(syscall.SIGSTOP)
	rig.Check(t, os.Rename(all, filepath.Join(in, "all.jsonl")))
	says := func(job, words string) {
		r.until(fmt.Sprintf("weir why %s says %q", job, words), func() bool {
			said, err := r.weir("why", job, "source")
			return err == nil && strings.Contains(said, words)
		})
	}
	says("tokafka", "rows on the way from 1 where to sink wait for kafka out to take rows")
	resp, err := http.Post("http://"+r.rest()+"/jobs/tokafka/edges/1%20where/sink/sample", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	var sample struct{ Rows []string }
	if err := json.NewDecoder(resp.Body).Decode(&sample); err != nil || len(sample.Rows) != 10 || !strings.HasPrefix(sample.Rows[0], `{"id":"`) {
		t.Errorf("the rows that wait are %q, %v", sample.Rows, err)
	}
	resp.Body.Close()
	says("toserver", "output waits to be committed: sink \"sink\" has not committed epoch")
	says("toserver", "source has read all that there is")
	least, most := r.memory(), 0
	for over := time.After(hold); over != nil; {
		select {
		case <-time.After(100 * time.Millisecond):
			most = max(most, r.memory())
		case <-over:
			over = nil
		}
	}
	t.Logf("%d MB at first, %d MB at most in %v", least>>20, most>>20, hold)
	if most > least+128<<20 {
		t.Errorf("memory grew from %d to %d MB while the sinks stood still", least>>20, most>>20)
	}
	w.broker.Signal(syscall.SIGCONT)
	close(answer)
	var ids []string
	r.until("the server has all rows", func() bool {
		mu.Lock()
		defer mu.Unlock()
		ids = slices.Concat(slices.Collect(maps.Values(came))...)
		return len(ids) >= rows
	})
	once(t, "the server", ids, rows)
	r.until("the topic has all rows", func() bool {
		ids = w.topic("out")
		return len(ids) >= rows
	})
	once(t, "the topic", ids, rows)
}

func once(t *testing.T, where string, ids []string, rows int) {
	t.Helper()
	n := len(ids)
	slices.Sort(ids)
	if n != rows || len(slices.Compact(ids)) != rows {
		t.Errorf("%s has %d rows with %d ids, want each of %d once", where, n, len(slices.Compact(ids)), rows)
	}
}

// memory returns the bytes that the process holds.
func (r *run) memory() (bytes int) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", r.Pid()))
	if err != nil {
		r.w.t.Fatal(err)
	}
	var all, resident int
	if _, err := fmt.Sscan(string(text), &all, &resident); err != nil {
		r.w.t.Fatal(err)
	}
	return resident * os.Getpagesize()
}
