package faults

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
)

// Kafka goes away and comes back, so does the folder behind it, and weir is killed meanwhile: each row is in the topic or in
// one of two folders, once, and new rows go to the best sink that is well.
func TestFailover(t *testing.T) {
	testenv.Part(t, "faults")
	w := newWorld(t, 1)
	spool, second, third, file := filepath.Join(w.dir, "spool"), filepath.Join(w.dir, "second"), filepath.Join(w.dir, "third"), filepath.Join(w.dir, "numbers.yaml")
	text := fmt.Sprintf(`flow: numbers
source: {files: {path: %q, watch: 100ms, fields: {n: long}}}
steps: [{select: {n: n}}]
sink: {kafka: {topic: out, key: n}, failover: {files: %q, failover: {files: %q}}}
`, filepath.Join(spool, "*.jsonl"), second, third)
	for path, text := range map[string]string{file: text, filepath.Join(spool, "none"): ""} {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const each = 5000
	put := func(part int) {
		var b strings.Builder
		for i := range each {
			fmt.Fprintf(&b, "{\"n\":%d}\n", part*each+i)
		}
		hidden := filepath.Join(spool, ".new")
		if err := os.WriteFile(hidden, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(hidden, filepath.Join(spool, fmt.Sprint(part, ".jsonl"))); err != nil {
			t.Fatal(err)
		}
	}
	away := filepath.Join(w.dir, "away")
	swap := func(steps ...func() error) {
		for _, step := range steps {
			if err := step(); err != nil {
				t.Fatal(err)
			}
		}
	}
	all := func() []int64 { return slices.Concat(posted(t, second), posted(t, away)) } // of the second sink, wherever it is

	topic := committed(t, w.brokers, "out")
	r := w.startWith([]string{file})
	put(0)
	r.until("the first rows are in the topic", func() bool { return len(topic()) == each })
	w.stopBroker()
	put(1)
	r.until("the folder takes over", func() bool { return len(posted(t, second)) > 0 })
	put(2)
	r.Kill()
	r = w.startWith([]string{file}) // Kafka is still away
	put(3)
	r.until("the folder has all since", func() bool { return len(posted(t, second)) == 3*each })

	put(4)
	swap(func() error { return os.Rename(second, away) }, func() error { return os.WriteFile(second, nil, 0o644) }) // as when a disk is not there
	r.until("the third takes over", func() bool { return len(posted(t, third)) > 0 })
	if said, err := r.weir("list"); err != nil || !strings.Contains(said, "instead of kafka and files rows go to files") {
		t.Errorf("weir list: %s, %v", said, err)
	}
	r.Kill()
	r = w.startWith([]string{file})
	put(5)
	r.until("the third has all since", func() bool { return len(all())+len(posted(t, third)) >= 5*each })
	swap(func() error { return os.Remove(second) }, func() error { return os.Rename(away, second) })
	r.until("the folder is well again", func() bool { return strings.Contains(r.logged(), "takes rows again") })
	was := len(posted(t, third))
	put(6)
	r.until("new rows are in the folder", func() bool { return len(posted(t, second))+len(posted(t, third)) == 6*each })
	if now := len(posted(t, third)); now != was {
		t.Errorf("the third sink got %d rows though the second was well", now-was)
	}

	w.listen = w.brokers
	w.startBroker()
	r.until("the topic is well again", func() bool { return strings.Count(r.logged(), "takes rows again") == 2 })
	put(7)
	r.until("new rows are in the topic", func() bool { return len(topic()) == 2*each })
	first, files := topic(), slices.Concat(posted(t, second), posted(t, third))
	if bad := notOnce(8*each, first, files); bad != "" {
		t.Error(bad)
	}
	for what, broken := range map[string][]int64{"a row in both": append(slices.Clone(files), first[0]), "a row in none": files[1:]} {
		if notOnce(8*each, first, broken) == "" {
			t.Errorf("%s is not found", what)
		}
	}
}

// notOnce tells which of the numbers from 0 to n are not in just one of two places.
func notOnce(n int, a, b []int64) string {
	times := make([]int, n)
	for _, x := range slices.Concat(a, b) {
		times[x]++
	}
	var bad []string
	for x, k := range times {
		if k != 1 {
			bad = append(bad, fmt.Sprintf("%d is there %d times", x, k))
		}
	}
	return strings.Join(bad[:min(len(bad), 10)], ", ")
}

// committed returns what tells the numbers that a topic has given so far, as others see them.
func committed(t *testing.T, brokers, topic string) func() []int64 {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var all []int64
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				row := struct{ N int64 }{-1}
				if err := json.Unmarshal(r.Value, &row); err != nil {
					t.Errorf("%s: %v", r.Value, err)
				}
				mu.Lock()
				all = append(all, row.N)
				mu.Unlock()
			})
		}
	}()
	t.Cleanup(func() { stop(); <-ended; client.Close() })
	return func() []int64 {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(all)
	}
}
