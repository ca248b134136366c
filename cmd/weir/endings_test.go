package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/kafka/fetch"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/test/rig"
)

// endingFlow has every kind of sink that buffers. The sink "seen" shows without a checkpoint that a row was read.
const endingFlow = `flow: shop
source: SOURCE
steps: [{select: {id: id, n: "cast(n as int)"}}]
sinks:
  rolled: {files: {path: DIR/rolled, roll_interval: 2h}}
  plain: {files: DIR/plain}
  outbox: {http: {url: "SERVER/outbox"}}
  chain: {http: {url: "SERVER/chain"}, failover: {files: DIR/spare}}
  table: {delta: DIR/table}
  topic: {kafka: letters}
  seen: {kafka: {topic: in, guarantee: at_least_once}}
errors: {files: {path: DIR/errors, roll_interval: 3h}}
`

// consumingSources forget their input after a checkpoint.
var consumingSources = map[string]string{
	"delete":  "{files: {path: DIR/in, watch: 20ms, after: delete, FIELDS}}",
	"move":    "{files: {path: DIR/in, watch: 20ms, after: move, move_to: DIR/done, FIELDS}}",
	"webhook": `{webhook: {address: "ADDRESS", path: /in, FIELDS}}`,
	"lines":   `{lines: {address: "ADDRESS", format: json, acknowledge: true, FIELDS}}`,
}

// The statuses with which the HTTP server answers until an ending repairs it. While the sink "outbox" cannot commit the
// first checkpoint, no sink commits the second.
const sinkUp, sinkDown, sinkRefuses = http.StatusOK, http.StatusServiceUnavailable, http.StatusForbidden

// An ending ends or changes a job that has two complete checkpoints. After it, every sink must have their rows once.
type ending struct {
	status int32
	do     func(r *endingRig)
}

var renameSinks = []string{
	"rolled:", "r2:", "plain:", "p2:", "outbox:", "o2:", "chain:", "c2:", "table:", "t2:", "  topic:", "  k2:",
}

// withoutFlush is the ending that switches a guard off for the whole process, so no other may run beside it.
const withoutFlush = "cancel without a flush and fresh"

var endings = map[string]ending{
	"cancel":  {sinkUp, func(r *endingRig) { r.says("canceled", "cancel", "shop") }},
	"stop":    {sinkUp, func(r *endingRig) { r.says("", "stop", "shop") }}, // as weir apply removes a job
	"drain":   {sinkUp, func(r *endingRig) { r.says("", "stop", "shop", "--drain") }},
	"suspend": {sinkUp, func(r *endingRig) { r.must(r.Suspend(r.Context())) }},
	"rescale": {sinkUp, func(r *endingRig) { r.says("", "rescale", "shop", "-p", "3") }},

	"upgrade":               {sinkUp, func(r *endingRig) { r.upgrade("cast(n as", "cast(trim(n) as") }},
	"upgrade roll_interval": {sinkUp, func(r *endingRig) { r.upgrade(", roll_interval: 2h", "", "3h", "4h") }},
	"upgrade path":          {sinkUp, func(r *endingRig) { r.upgrade("/rolled", "/a", "/plain", "/b", "/errors", "/c") }},
	"upgrade names":         {sinkUp, func(r *endingRig) { r.upgrade(renameSinks...) }},
	"upgrade removes": {sinkUp, func(r *endingRig) {
		r.upgrade("rolled:", "#", "plain:", "#", "outbox:", "#", "chain:", "#", "table:", "#", "  topic:", "#", "errors:", "#")
	}},
	"cancel and fresh": {sinkUp, func(r *endingRig) {
		r.says("", "cancel", "shop")
		r.run("--fresh")
		r.says("", "stop", "shop")
	}},
	"restore": {sinkUp, func(r *endingRig) {
		savepoint := must(r.Jobs.Checkpoint(r.Context(), r.Jobs.Live("shop").ID, true))
		r.says("", "cancel", "shop")
		r.run("--restore", savepoint.Key)
		r.says("", "stop", "shop")
	}},
	"kill": {sinkDown, func(r *endingRig) {
		r.stop()
		r.status.Store(sinkUp)
		r.startProcess()
		r.settle()
	}},
	"cancel in an outage": {sinkDown, func(r *endingRig) {
		r.says("", "cancel", "shop")
		r.resume()
	}},
	"fresh or removal in an outage": {sinkDown, func(r *endingRig) {
		r.awaitInfo("could not commit")
		r.refuses("cannot commit its output", "upgrade", "shop", r.flow(renameSinks...), "-n")
		r.says("", "cancel", "shop")
		r.refuses("cannot be read again", "run", r.flow(), "--fresh")
		r.refuses("has no such sink", "run", r.flow(renameSinks...), "-n")
		r.resume()
	}},
	"upgrade repairs the sink": {sinkDown, func(r *endingRig) {
		r.upgrade("/outbox", "/outbox?repaired", "/chain", "/chain?repaired")
		r.settle()
	}},
	"failure": {sinkDown, func(r *endingRig) {
		r.status.Store(sinkRefuses)
		r.awaitInfo("weir run repeats the commit")
		r.resume()
	}},
	"failure and a sink given up": {sinkDown, func(r *endingRig) {
		r.status.Store(sinkRefuses)
		r.awaitInfo("--allow-lost-output")
		r.status.Store(sinkUp)
		r.says("", "run", "-d", r.flow("outbox:", "o2:"), "-n", "--allow-lost-output")
		r.givenUp = "outbox"
		r.settle()
	}},
	withoutFlush: {sinkUp, func(r *endingRig) {
		r.eventually("the commits", func() bool { return len(r.wrong()) == 2 })
		restore := failpoint.SwitchOff(failpoint.Publish)
		_, err := r.try("cancel", "shop")
		restore()
		r.must(err)
		r.run("--fresh")
		r.settle()
	}},
}

// The rows of complete checkpoints are published, however their job ends or changes.
func TestEndings(t *testing.T) {
	sample := []string{"cancel/delete", "upgrade removes/lines", "fresh or removal in an outage/webhook"}
	for _, name := range slices.Sorted(maps.Keys(endings)) {
		for _, source := range slices.Sorted(maps.Keys(consumingSources)) {
			if testing.Short() && !slices.Contains(sample, name+"/"+source) {
				continue
			}
			t.Run(name+"/"+source, func(t *testing.T) {
				if name != withoutFlush {
					t.Parallel()
				}
				r := newEndingRig(t, source, endings[name].status, name == "kill")
				endings[name].do(r)
				testenv.Within(t, testenv.Patience, "all rows", r.published)
			})
		}
	}
}

// Negative control: without the guard, a cancel loses buffered rows, and rows that wait for their commit.
func TestEndingsWithoutGuard(t *testing.T) {
	defer failpoint.SwitchOff(failpoint.Publish)()
	r := newEndingRig(t, "webhook", sinkDown, false)
	r.says("", "cancel", "shop")
	r.status.Store(sinkUp)
	r.run("--fresh")
	r.says("", "stop", "shop")
	if lost := r.wrong(); len(lost) != 7 {
		t.Errorf("every sink should lack rows, and only these do: %v", lost)
	}
}

// An endingRig runs endingFlow, and takes checkpoints only on demand.
type endingRig struct {
	*cliRig
	source, address, server string
	givenUp                 string // a sink that need not have the rows
	status                  atomic.Int32
	posted                  sync.Map // bodies by path and idempotency key
}

func newEndingRig(t *testing.T, source string, status int32, process bool) *endingRig {
	r := &endingRig{cliRig: newKafkaRig(t), source: source}
	r.options.CheckpointInterval, r.options.Log = 0, slog.New(slog.DiscardHandler)
	r.status.Store(status)
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.server = server.URL
	r.must(os.Mkdir(r.path("in"), 0o777))
	if process {
		r.startProcess()
	} else {
		r.start()
	}
	r.address = rig.FreeAddress(t)
	r.run()
	for i := range 2 {
		id := fmt.Sprint("row-", i)
		r.feed(id, `{"id": "`+id+`", "n": "many"}`, `{"id": "`+id+`", "n": "1"}`)
		r.eventually("the row is read", func() bool { return strings.Contains(r.topic("in"), id) })
		r.says("", "checkpoint", "shop")
	}
	r.eventually("the input is gone", func() bool { return len(must(os.ReadDir(r.path("in")))) == 0 })
	return r
}

func (r *endingRig) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if status := r.status.Load(); status != sinkUp && req.URL.RawQuery != "repaired" {
		w.WriteHeader(int(status))
	} else if err == nil {
		r.posted.Store([2]string{req.URL.Path[1:], req.Header.Get("Idempotency-Key")}, string(body))
	}
}

// flow writes endingFlow with some replacements, and returns its file.
func (r *endingRig) flow(edits ...string) string {
	text := strings.NewReplacer(append(edits, "SOURCE", consumingSources[r.source])...).Replace(endingFlow)
	text = strings.NewReplacer("DIR", r.dir, "SERVER", r.server, "ADDRESS", r.address,
		"FIELDS", "fields: {id: string, n: string}").Replace(text)
	r.must(os.WriteFile(r.path("shop.yaml"), []byte(text), 0o666))
	return r.path("shop.yaml")
}

func (r *endingRig) run(flags ...string) {
	subtasks := "2"
	if r.status.Load() != sinkUp && !r.readsFiles() {
		subtasks = "1" // a subtask without a listener ends, which causes more checkpoints than may wait for a commit
	}
	r.says("", append([]string{"run", r.flow(), "-d", "-p", subtasks, "--checkpoint-interval", "5m"}, flags...)...)
}

func (r *endingRig) upgrade(edits ...string) { r.says("", "upgrade", "shop", r.flow(edits...), "-n") }

func (r *endingRig) resume() {
	r.status.Store(sinkUp)
	r.run()
	r.settle()
}

// settle takes checkpoints until the running job has published everything.
func (r *endingRig) settle() {
	testenv.Within(r.T, testenv.Patience, "all rows", func() error {
		_, err := r.try("checkpoint", "shop")
		return errors.Join(err, r.published())
	})
}

// published returns an error unless each sink has both rows once.
func (r *endingRig) published() error {
	if wrong := r.wrong(); len(wrong) > 0 {
		return errors.Join(fmt.Errorf("these sinks are wrong: %v", wrong), jobList{r.cliRig})
	}
	return nil
}

func (r *endingRig) awaitInfo(text string) {
	r.eventually(text, func() bool {
		j := must(r.Jobs.Job("shop"))
		return strings.Contains(j.Trouble+j.Reason, text)
	})
}

func (r *endingRig) readsFiles() bool { return r.source == "delete" || r.source == "move" }

func (r *endingRig) feed(name string, records ...string) {
	if r.readsFiles() {
		r.must(os.WriteFile(r.path(name), []byte(strings.Join(records, "\n")+"\n"), 0o666))
		r.must(os.Chtimes(r.path(name), time.Unix(1e9, 0), time.Unix(1e9, 0)))
		r.must(os.Rename(r.path(name), r.path("in/"+name+".jsonl")))
		return
	}
	for _, record := range records {
		r.eventually("an acknowledgement", func() bool { return r.send(record) })
	}
}

func (r *endingRig) send(record string) bool {
	if r.source == "webhook" {
		res, err := http.Post("http://"+r.address+"/in", "application/json", strings.NewReader(record))
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusNoContent
	}
	conn, err := net.Dial("tcp", r.address)
	if err != nil {
		return false
	}
	defer conn.Close()
	fmt.Fprintln(conn, record)
	return bufio.NewScanner(conn).Scan()
}

// topic returns the committed records of a topic.
func (r *endingRig) topic(name string) (text string) {
	cl := must(fetch.Connect(r.Context(), kgo.SeedBrokers(r.broker.Addr)))
	defer cl.Close()
	t := must(browse.OpenTopic(r.Context(), cl, name))
	r.must(t.Read(r.Context(), fetch.ReadOptions{Spans: must(t.Spans(r.Context()))}, func(rec *kgo.Record) error {
		text += string(rec.Value)
		return nil
	}))
	return text
}

var endingIDs = regexp.MustCompile(`"(row-\d)\\?"`)

// wrong returns the rows of each sink that does not have both rows exactly once.
func (r *endingRig) wrong() map[string][]string {
	folder := func(name string) string { return strings.Join(linesIn(r.T, r.path(name)), "") }
	texts := map[string]string{
		"rolled": folder("rolled"), "plain": folder("plain"), "errors": folder("errors"), "chain": folder("spare"),
		"topic": r.topic("letters"), "outbox": "", "table": "",
	}
	for key, body := range r.posted.Range {
		texts[key.([2]string)[0]] += body.(string)
	}
	table, err := deltalake.Open(r.Context(), deltalake.NewFolderStore(r.path("table")), deltalake.TableOptions{})
	if err == nil {
		for b, err := range table.Latest().Scan(r.Context(), deltalake.ScanOptions{}) {
			r.must(err)
			for i := range b.Len {
				texts["table"] += fmt.Sprintf("%q", b.Column("id").Bytes(i))
			}
		}
	}
	wrong := map[string][]string{}
	for sink, text := range texts {
		var ids []string
		for _, match := range endingIDs.FindAllStringSubmatch(text, -1) {
			ids = append(ids, match[1])
		}
		slices.Sort(ids)
		if sink != r.givenUp && !slices.Equal(ids, []string{"row-0", "row-1"}) {
			wrong[sink] = ids
		}
	}
	return wrong
}
