package faults

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// mixed are flows that run in one process. Each moves ids from another kind of source to another
// kind of sink.
var mixed = []struct{ name, source, steps, sink string }{
	{"spooled", `files: {path: "SPOOL", watch: 100ms, after: delete, fields: {id: string}}`, "", `kafka: {topic: out}`},
	{"polled", `http: {url: "POLL/items?at={tick}", every: 1s, missed: all, items: "$.items[*]", fields: {id: string}}`, "", `delta: {table: bronze/polled}`},
	{"posted", `webhook: {address: "HOOK", path: /ids, fields: {id: string}}`, `{dedupe: {by: id, within: 24h}, name: once}, `, `delta: {table: bronze/posted}`}, // a sender that did not hear the answer sends twice
	{"consumed", `kafka: {topic: in, fields: {id: string}}`, "", `files: {path: "FILES"}`},
}

// A mix is the flows with their inputs, which go on until finish.
type mix struct {
	*world
	flows []string
	stop  chan struct{}
	ended sync.WaitGroup

	mu   sync.Mutex
	sent map[string][]string // ids by flow, in order
}

func newMix(t *testing.T, env ...string) *mix {
	testenv.Python(t)
	m := &mix{world: newWorld(t, 1), stop: make(chan struct{}), sent: map[string][]string{}}
	m.env, m.flags = env, []string{"-p", "1"}
	hook := rig.FreeAddress(t)
	server := httptest.NewServer(http.HandlerFunc(m.answer))
	t.Cleanup(server.Close)
	spool := filepath.Join(m.dir, "spool")
	if err := os.MkdirAll(spool, 0o755); err != nil {
		t.Fatal(err)
	}
	places := strings.NewReplacer("SPOOL", spool, "POLL", server.URL, "HOOK", hook, "FILES", filepath.Join(m.dir, "consumed"))
	m.jobs = nil
	for _, f := range mixed {
		text := fmt.Sprintf("flow: %s\nsource: {%s}\nsteps: [%sselect: {id: id}]\nsink: {%s}\n", f.name, f.source, f.steps, f.sink)
		file := filepath.Join(m.dir, f.name+".yaml")
		if err := os.WriteFile(file, []byte(places.Replace(text)), 0o644); err != nil {
			t.Fatal(err)
		}
		m.jobs, m.flows = append(m.jobs, f.name), append(m.flows, file)
	}
	m.startFeed(500, 0)
	m.every(50*time.Millisecond, func(n int) { m.spool(spool, n) })
	m.every(time.Millisecond, func(n int) { m.post(hook, n) })
	t.Cleanup(m.quiet)
	return m
}

// every calls a function with 0, 1, 2 and so on until the inputs end.
func (m *mix) every(pause time.Duration, put func(n int)) {
	m.ended.Go(func() {
		tick := time.NewTicker(pause)
		defer tick.Stop()
		for n := 0; ; n++ {
			select {
			case <-tick.C:
				put(n)
			case <-m.stop:
				return
			}
		}
	})
}

// quiet ends the inputs.
func (m *mix) quiet() {
	m.mu.Lock()
	defer m.mu.Unlock()
	select {
	case <-m.stop:
	default:
		close(m.stop)
	}
}

func (m *mix) note(flow string, ids ...string) {
	m.mu.Lock()
	m.sent[flow] = append(m.sent[flow], ids...)
	m.mu.Unlock()
}

// spool puts a file of ids into a folder.
func (m *mix) spool(dir string, n int) {
	var ids []string
	var text strings.Builder
	for i := range 20 {
		ids = append(ids, fmt.Sprint(n, "/", i))
		fmt.Fprintf(&text, "{\"id\":%q}\n", ids[i])
	}
	hidden, then := filepath.Join(dir, ".new"), time.Now().Add(-time.Minute)
	err := os.WriteFile(hidden, []byte(text.String()), 0o644)
	if err == nil {
		err = os.Chtimes(hidden, then, then)
	}
	if err == nil {
		err = os.Rename(hidden, filepath.Join(dir, fmt.Sprintf("%08d.jsonl", n)))
	}
	if err != nil {
		m.t.Error(err)
		return
	}
	m.note("spooled", ids...)
}

// post sends an id until it hears that it was taken.
func (m *mix) post(address string, n int) {
	for m.t.Context().Err() == nil {
		resp, err := http.Post("http://"+address+"/ids", "application/json", strings.NewReader(fmt.Sprintf(`{"id":"%d"}`, n)))
		if err != nil {
			pause(10 * time.Millisecond) // weir needs the processor to start
			continue
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusNoContent {
			m.note("posted", fmt.Sprint(n))
			return
		}
	}
}

// answer gives ten ids for each second that it is asked for, the same ones each time, and none for
// those after the end.
func (m *mix) answer(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at, err := time.Parse(time.RFC3339Nano, r.FormValue("at"))
	if err != nil {
		m.t.Error(err)
	}
	of := func(second int64) (ids []string) {
		for i := range 10 {
			ids = append(ids, fmt.Sprint(second, "/", i))
		}
		return ids
	}
	last := at.Unix() - 1
	if sent := m.sent["polled"]; len(sent) > 0 {
		fmt.Sscan(sent[len(sent)-1], &last)
	}
	items := []map[string]string{}
	select {
	case <-m.stop:
	default:
		for ; last < at.Unix(); last++ { // also those that it should have asked for and did not
			m.sent["polled"] = append(m.sent["polled"], of(last+1)...)
		}
	}
	if at.Unix() <= last {
		for _, id := range of(at.Unix()) {
			items = append(items, map[string]string{"id": id})
		}
	}
	if err := json.NewEncoder(w).Encode(map[string]any{"items": items}); err != nil {
		m.t.Log(err)
	}
}

// outputs returns the ids that came out of each flow, by who read them.
func (m *mix) outputs() map[string]map[string][]string {
	return map[string]map[string][]string{
		"spooled": {"read_committed": m.topic("out")}, "polled": m.table("polled"), "posted": m.table("posted"), "consumed": {"files": m.files("consumed")},
	}
}

// table lets delta-rs and DuckDB read the ids of a table.
func (m *mix) table(name string) map[string][]string {
	out := map[string][]string{}
	at := filepath.Join(m.dir, "lake", "bronze", name)
	if _, err := os.Stat(filepath.Join(at, "_delta_log")); err != nil {
		return out
	}
	text, err := exec.Command(testenv.Python(m.t), "testdata/column.py", at, "id").Output()
	if err != nil {
		m.t.Fatalf("readers of %s: %v: %s", at, err, text)
	}
	for d := json.NewDecoder(strings.NewReader(string(text))); ; {
		var answer struct {
			Reader string
			Values []string
		}
		if err := d.Decode(&answer); err == io.EOF {
			return out
		} else if err != nil {
			m.t.Fatal(err)
		}
		out[answer.Reader] = answer.Values
	}
}

// files reads the ids of a folder of JSON Lines.
func (w *world) files(name string) (ids []string) {
	names, err := filepath.Glob(filepath.Join(w.dir, name, "part-*"))
	if err != nil {
		w.t.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			w.t.Fatal(err)
		}
		ids = append(ids, idsOf(w.t, text)...)
	}
	return ids
}

// topic reads the ids of a topic that are committed.
func (w *world) topic(name string) (ids []string) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.brokers), kgo.ConsumeTopics(name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	if err != nil {
		w.t.Fatal(err)
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListCommittedOffsets(w.t.Context(), name)
	if err != nil {
		w.t.Fatal(err)
	}
	left := map[int32]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			left[o.Partition] = o.Offset
		}
	})
	for len(left) > 0 && w.t.Context().Err() == nil {
		cl.PollFetches(w.t.Context()).EachRecord(func(r *kgo.Record) {
			if !r.Attrs.IsControl() {
				ids = append(ids, idsOf(w.t, r.Value)...)
			}
			if r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		})
	}
	return ids
}

func idsOf(t *testing.T, lines []byte) (ids []string) {
	for _, line := range strings.Fields(string(lines)) {
		var row struct{ ID string }
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		ids = append(ids, row.ID)
	}
	return ids
}

// finish ends the inputs, waits until the last id of each is out, and returns what is wrong with the rest.
func (m *mix) finish() (faults []string) {
	m.mu.Lock()
	polled, posted := len(m.sent["polled"]), len(m.sent["posted"])
	m.mu.Unlock()
	r := m.startWith(m.flows)
	r.until("each flow runs, and has an id that no earlier start can have lost", func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return r.checkpointed() == len(m.flows) && len(m.sent["polled"]) > polled && len(m.sent["posted"]) > posted
	})
	m.quiet()
	m.ended.Wait()
	for id := range m.finishFeed(true) {
		m.note("consumed", fmt.Sprint(id))
	}
	r.until("the last id of each flow is out", func() bool {
		for flow, readers := range m.outputs() {
			if len(readers) == 0 {
				return false
			}
			for _, ids := range readers {
				if !slices.Contains(ids, m.sent[flow][len(m.sent[flow])-1]) {
					return false
				}
			}
		}
		return true
	})
	r.drain()
	for flow, readers := range m.outputs() {
		for reader, ids := range readers {
			times := map[string]int{}
			for _, id := range ids {
				times[id]++
			}
			lost, twice := 0, len(ids)-len(times)
			for _, id := range m.sent[flow] {
				if times[id] == 0 {
					lost++
				}
				delete(times, id)
			}
			m.t.Logf("%s, read by %s: %d sent, %d rows, %d lost, %d twice, %d of nobody", flow, reader, len(m.sent[flow]), len(ids), lost, twice, len(times))
			if lost+twice+len(times) > 0 {
				faults = append(faults, flow)
			}
		}
	}
	return faults
}

// Flows of all kinds are killed together at random moments, and yet each record that went into one
// comes out of it once.
func TestMixOfFlowsIsKilled(t *testing.T) {
	testenv.QuickPart(t, "faults")
	kills := 4
	if os.Getenv("WEIR_FAULTS") == "full" {
		kills = 100
	}
	m := newMix(t)
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 1))
	t.Logf("seed %d", seed)
	for kill := range kills {
		r := m.startWith(m.flows)
		if kill == 0 || random.IntN(4) > 0 { // others while they start
			r.until("a checkpoint is complete", func() bool { n, _, _ := r.epochs(); return n >= len(m.flows) })
		}
		select {
		case <-time.After(time.Duration(random.Int64N(int64(1500 * time.Millisecond)))):
		case <-r.Done():
			m.fatalf(r, "weir ended by itself: %v", r.Wait())
		}
		r.Kill()
	}
	if faults := m.finish(); len(faults) > 0 {
		t.Errorf("not once each: %v", faults)
	}
}

// Without the ack chain rows of an epoch that was aborted are lost: the judges of the mix see that.
func TestMixWithoutAckChainIsSeen(t *testing.T) {
	testenv.QuickPart(t, "faults")
	m := newMix(t, failpoint.EnvGuards+"="+string(failpoint.AckChain), failpoint.EnvSpoil+"=2")
	m.setCheckpointTimeout(lostAckTimeout)
	r := m.startWith(m.flows)
	r.until("epochs came to nothing", func() bool { _, n, _ := r.epochs(); return n >= 2*len(m.flows) })
	r.Kill()
	m.env[1] = failpoint.EnvSpoil + "="
	if faults := m.finish(); len(faults) == 0 {
		t.Error("rows of aborted epochs are lost, and nobody sees it")
	}
}
