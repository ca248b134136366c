package faults

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// The tills' logs are in the topic once each, though weir is killed in the middle of a file and Kafka
// is away while others come, and then no file is left.
func TestTillLogs(t *testing.T) {
	testenv.Part(t, "faults")
	w := newWorld(t, 1)
	text, err := os.ReadFile(filepath.Join("..", "..", "examples", "flows", "tills.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	spool, file := filepath.Join(w.dir, "spool"), filepath.Join(w.dir, "tills.yaml")
	slow := strings.NewReplacer("steps:\n", "steps:\n  - limit: {rows: 1000}\n    name: slowly\n", "watch: 5s", "watch: 100ms").Replace(string(text))
	if err := os.MkdirAll(spool, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(slow), 0o644); err != nil {
		t.Fatal(err)
	}
	topic := func(args ...string) string {
		out, err := exec.Command(filepath.Join(w.bin, "weir"), append([]string{"topic", args[0], "pos_logs", "--kafka", w.brokers}, args[1:]...)...).CombinedOutput()
		if err != nil {
			return ""
		}
		return string(out)
	}
	topic("create", "--partitions", "2")
	w.flags = []string{"-p", "1", "--param", "folder=" + spool, "--param", "refused=" + filepath.Join(w.dir, "refused")}
	const files, each = 3, 1500
	put := func(n int) {
		var b strings.Builder
		for i := range each {
			fmt.Fprintf(&b, `{"till":"t%d","at":"2026-03-01T12:00:00Z","kind":"sale","cents":%d}`+"\n", n, i+1)
		}
		name, then := filepath.Join(spool, fmt.Sprintf("till-%d.log", n)), time.Now().Add(-time.Minute)
		hidden := filepath.Join(spool, ".new")
		if err := os.WriteFile(hidden, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(hidden, then, then); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(hidden, name); err != nil {
			t.Fatal(err)
		}
	}
	lines := func() []string { return strings.Fields(topic("read")) }
	put(0)
	r := w.startWith([]string{file})
	r.until("some of a file is in the topic", func() bool { return len(lines()) > 0 })
	if n := len(lines()); n >= each {
		t.Logf("the kill comes late, after %d lines", n)
	}
	r.Kill()
	w.stopBroker()
	put(1)
	r = w.startWith([]string{file}) // Kafka is away
	put(2)
	r.until("weir says what it waits for", func() bool { return strings.Contains(r.logged(), w.brokers) })
	w.listen = w.brokers
	w.startBroker()
	r.until("all files are gone", func() bool {
		left, err := filepath.Glob(filepath.Join(spool, "till-*"))
		return err == nil && len(left) == 0
	})
	var seen map[string]int
	r.until("all lines are in the topic", func() bool {
		seen = map[string]int{}
		for _, line := range lines() {
			var row struct {
				Host  string
				Cents int
			}
			if err := json.Unmarshal([]byte(line), &row); err != nil {
				t.Fatal(line, err)
			}
			seen[fmt.Sprint(row.Host, " ", row.Cents)]++
		}
		return len(seen) == files*each
	})
	for line, n := range seen {
		if n != 1 {
			t.Errorf("%s is there %d times", line, n)
		}
	}
}
