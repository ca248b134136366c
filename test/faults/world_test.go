package faults

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// binFolder returns the folder of weir and of the job's pack.
func binFolder(t *testing.T) string {
	t.Helper()
	return filepath.Dir(testenv.Pack(t, pipeline))
}

const (
	pipeline   = "faults"
	partitions = 4
)

// command is rig.Output in a folder. After a failure, the output includes the standard error.
func command(dir, name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := rig.Output(cmd)
	if err != nil {
		out += stderr.String()
	}
	return out, err
}

// scriptOutput runs a script of deploy/real.
func scriptOutput(name string, args ...string) (string, error) {
	out, err := rig.Output(exec.Command("../../deploy/real/"+name, args...))
	return strings.TrimSpace(out), err
}

// A world is a broker in its own process, a folder for weir, and what is known of
// both.
type world struct {
	t       *testing.T
	bin     string // folder of weir and the packs
	dir     string // of weir
	brokers string
	env     []string // of every weir
	flags   []string // of every weir dev
	keys    int64
	feed    *feed
	sent    func() int64 // how much was put into topics
	seen    func() int64 // how much of it has come out, for good
	jobs    []string     // names of the pipelines, whose packs lie in bin
	flow    string       // file of the one that runs instead; "": none
	broker  *rig.Process
	listen  string // where the next broker listens; "": at any free port
	at      string // folder or URL of the table
	folder  string // where a server keeps it, if at is a URL

	stores map[string]string // URLs in place of the folders checkpoints and lake

	patient time.Duration // for anything that must happen; 2 minutes
	settled func() bool   // what torture waits for before it lets weir finish; nil: nothing
	sink    *tally        // what a read_committed consumer sees
	now     atomic.Pointer[run]
	log     *os.File
}

// beside lets a test run beside others, for most of the time they wait. At their full size they do not,
// because then they write as much as they can.
func beside(t *testing.T) {
	if os.Getenv("WEIR_FAULTS") == "" {
		t.Parallel()
	}
}

func newWorld(t *testing.T, keys int64) *world {
	t.Helper()
	beside(t)
	return openWorld(t, keys, scratch(t))
}

// openWorld starts a broker over what dir holds, if anything.
func openWorld(t *testing.T, keys int64, dir string) *world {
	t.Helper()
	bin := binFolder(t)
	w := &world{t: t, bin: bin, dir: filepath.Join(dir, "weir"), keys: keys}
	w.at = filepath.Join(w.dir, "lake", "gold", "out")
	w.brokers = w.startBroker()
	w.open()
	return w
}

func (w *world) patience() time.Duration { return cmp.Or(w.patient, 2*time.Minute) }

// open makes the folder and begins to read the topic out.
func (w *world) open() {
	w.t.Helper()
	if err := os.MkdirAll(w.dir, 0o755); err != nil {
		w.t.Fatal(err)
	}
	var err error
	if w.log, err = os.OpenFile(filepath.Join(w.dir, "weir.log"), os.O_CREATE|os.O_RDWR, 0o644); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { w.log.Close() })
	w.serveStores(rig.SlowStore(w.t))
	w.jobs = []string{pipeline}
	w.sink = consume(w.t, w.brokers, "out", w.keys)
	w.sent, w.seen = func() int64 { return w.feed.sent.Load() }, w.sink.distinct
}

// scratch is a folder that a failed test leaves behind if WEIR_FAULTS_DIR says where.
func scratch(t *testing.T) string {
	t.Helper()
	base := os.Getenv("WEIR_FAULTS_DIR")
	if base == "" {
		return t.TempDir()
	}
	dir := filepath.Join(base, t.Name())
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	return dir
}

// startBroker starts the broker, which ends with the test.
func (w *world) startBroker() string {
	w.t.Helper()
	cmd := exec.Command(filepath.Join(w.bin, "weir"), "broker", "--dir", filepath.Join(filepath.Dir(w.dir), "broker"),
		"--listen", cmp.Or(w.listen, "127.0.0.1:0"), "--topic", "in:"+strconv.Itoa(partitions), "--topic", "out:"+strconv.Itoa(partitions), "--topic", "copy:1")
	w.broker = rig.Start(w.t, cmd)
	return w.broker.Find(`^\S+:\d+$`)[0]
}

// stopBroker ends the broker in order. No transaction may be open in it.
func (w *world) stopBroker() { _ = w.broker.Stop(syscall.SIGTERM) }

// A run is one life of a weir process.
type run struct {
	*rig.Process
	w    *world
	from int64 // where its part of weir.log begins
}

// start starts weir dev with its jobs. It dies with the test.
func (w *world) start(env ...string) *run {
	w.t.Helper()
	if w.flow != "" {
		return w.startWith([]string{w.flow}, env...)
	}
	var packs []string
	for _, j := range w.jobs {
		packs = append(packs, filepath.Join(w.bin, j+".wj"))
	}
	return w.startWith(packs, env...)
}

// startWith starts weir dev with some packs, or none.
func (w *world) startWith(packs []string, env ...string) *run {
	w.t.Helper()
	args := append([]string{"dev", "--dir", w.dir, "--kafka", w.brokers, "--listen", "127.0.0.1:0", "--checkpoint-interval", "500ms",
		"--checkpoint-timeout", "3s", "-p", "2"}, w.flags...)
	return w.launch(append(args, packs...), env...)
}

// setCheckpointTimeout is for tests whose checkpoints must not time out on a busy machine. A job keeps the timeout
// of its first start.
func (w *world) setCheckpointTimeout(d time.Duration) {
	w.flags = append(w.flags, "--checkpoint-timeout", d.String())
}

// launch starts weir. It dies with the test.
func (w *world) launch(args []string, env ...string) *run {
	w.t.Helper()
	return w.launchIn(0, args, env...)
}

// launchIn is launch with a group id, unless that is 0.
func (w *world) launchIn(group uint32, args []string, env ...string) *run {
	w.t.Helper()
	end, err := w.log.Seek(0, 2)
	if err != nil {
		w.t.Fatal(err)
	}
	cmd := exec.Command(filepath.Join(w.bin, "weir"), w.withStores(args)...)
	cmd.Env = append(append(os.Environ(), w.env...), env...)
	if group != 0 {
		user := &syscall.Credential{Uid: uint32(os.Getuid()), Gid: group, NoSetGroups: true}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	}
	r := &run{Process: rig.StartLogged(w.t, cmd, filepath.Dir(w.dir)), w: w, from: end}
	w.now.Store(r)
	return r
}

// children returns the processes that it has started, and that have not ended.
func (r *run) children() (pids []int) {
	all, _ := filepath.Glob("/proc/[0-9]*") // the pattern is right
	for _, dir := range all {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if state, parent := stateOf(pid); parent == r.Pid() && state != "Z" {
			pids = append(pids, pid)
		}
	}
	return pids
}

// stateOf returns the letter that ps has for a process; that of one that is gone is Z, too.
func stateOf(pid int) (state string, parent int) {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fmt.Sscan(string(b[bytes.LastIndexByte(b, ')')+1:]), &state, &parent)
	return cmp.Or(state, "Z"), parent
}

// interrupt is a user's Ctrl-C, which comes twice where a program like npm passes it on; it waits for the orderly end.
func (r *run) interrupt() {
	r.w.t.Helper()
	first := time.Now()
	r.Signal(syscall.SIGINT)
	<-time.After(20 * time.Millisecond)
	if time.Since(first) < 50*time.Millisecond { // a late copy would count as a second Ctrl-C, which aborts
		r.Signal(syscall.SIGINT)
	}
	r.until("it has stopped after an interrupt", r.Exited)
	if r.Wait() != nil {
		r.w.fatalf(r, "weir ended with %v after an interrupt", r.Wait())
	}
}

// logged is what this life wrote to weir.log.
func (r *run) logged() string {
	b, err := os.ReadFile(filepath.Join(r.w.dir, "weir.log"))
	if err != nil || int64(len(b)) < r.from {
		return ""
	}
	return string(b[r.from:])
}

var (
	completeLine = regexp.MustCompile(`msg="checkpoint complete".* epoch=(\d+)`)
	abortedLine  = regexp.MustCompile(`msg="checkpoint aborted".* epoch=(\d+)`)
	restLine     = regexp.MustCompile(`REST http://(\S+)`)
)

// epochs returns how many epochs this life completed and aborted, and the last
// complete one.
func (r *run) epochs() (complete, aborted int, last int64) {
	log := r.logged()
	for _, m := range completeLine.FindAllStringSubmatch(log, -1) {
		complete++
		last, _ = strconv.ParseInt(m[1], 10, 64)
	}
	return complete, len(abortedLine.FindAllString(log, -1)), last
}

var completedJob = regexp.MustCompile(`msg="checkpoint complete" job=(\S+)`)

// checkpointed returns how many jobs have completed a checkpoint in this life. An idle job completes only one.
func (r *run) checkpointed() int {
	jobs := map[string]bool{}
	for _, m := range completedJob.FindAllStringSubmatch(r.logged(), -1) {
		jobs[m[1]] = true
	}
	return len(jobs)
}

// until is Within with the world's patience, and with the end of the log after a failure.
func (r *run) until(what string, is func() bool) {
	r.w.t.Helper()
	failed := true
	defer func() {
		if failed {
			r.w.t.Log(r.logTail())
		}
	}()
	r.Within(r.w.patience(), "the moment when "+what, is)
	failed = false
}

// rest returns the address of the REST API.
func (r *run) rest() (addr string) {
	r.until("its address is known", func() bool {
		m := restLine.FindStringSubmatch(r.Output())
		if m != nil {
			addr = m[1]
		}
		return m != nil
	})
	return addr
}

// weir runs a client command against this life.
func (r *run) weir(args ...string) (string, error) {
	return command("", filepath.Join(r.w.bin, "weir"), append(args, "--job-manager", r.rest())...)
}

func (r *run) logTail() string {
	log := strings.Split(r.logged(), "\n")
	return "last lines of its log:\n" + strings.Join(log[max(0, len(log)-40):], "\n")
}

func (w *world) fatalf(r *run, format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s\nit said: %s\n%s", fmt.Sprintf(format, args...), r.Output(), r.logTail())
}

// A feed writes numbers to the topic in at a steady rate.
type feed struct {
	sent atomic.Int64 // ids below it were handed to the broker
	stop context.CancelFunc
	done chan error
}

// startFeed begins to write rate numbers a second, at most limit (0: no limit).
func (w *world) startFeed(rate int, limit int64) {
	w.t.Helper()
	w.feedFrom(0, rate, limit)
}

// feedFrom is startFeed with a first number.
func (w *world) feedFrom(first int64, rate int, limit int64) {
	w.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(w.brokers), kgo.DefaultProduceTopic("in"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	f := &feed{stop: stop, done: make(chan error, 1)}
	w.feed = f
	w.t.Cleanup(func() { stop(); cl.Close() })
	go func() {
		var failed atomic.Pointer[error]
		const every = 20 * time.Millisecond
		tick := time.NewTicker(every)
		defer tick.Stop()
		start, id := time.Now(), first
		for ctx.Err() == nil && (limit == 0 || id < limit) {
			due := first + int64(float64(rate)*time.Since(start).Seconds())
			if limit != 0 {
				due = min(due, limit)
			}
			for ; id < due; id++ {
				key := id % w.keys
				cl.Produce(context.Background(), &kgo.Record{Partition: int32(key % partitions), Value: fmt.Appendf(nil, `{"id":%d,"key":%d}`, id, key)}, func(_ *kgo.Record, err error) {
					if err != nil {
						failed.Store(&err)
					}
				})
			}
			f.sent.Store(id)
			select {
			case <-tick.C:
			case <-ctx.Done():
			}
		}
		err := cl.Flush(context.Background())
		if p := failed.Load(); p != nil {
			err = errors.Join(err, *p)
		}
		f.done <- err
	}()
}

// finish ends the feed and returns how many numbers it wrote.
func (w *world) finishFeed(now bool) int64 {
	w.t.Helper()
	if now {
		w.feed.stop()
	}
	if err := <-w.feed.done; err != nil {
		w.t.Fatalf("the input could not be written: %v", err)
	}
	return w.feed.sent.Load()
}
