package faults

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// newWorldInOne makes a world whose broker is the embedded one of weir dev: whatever
// kills weir kills both, as the end of a container does.
func newWorldInOne(t *testing.T, keys int64) *world {
	t.Helper()
	beside(t)
	bin := binFolder(t)
	w := &world{t: t, bin: bin, dir: filepath.Join(scratch(t), "weir"), keys: keys, brokers: rig.FreeAddress(t)}
	w.at = filepath.Join(w.dir, "lake", "gold", "out")
	w.flags = []string{"--kafka", "", "--broker-listen", w.brokers}
	if err := os.MkdirAll(w.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	var err error
	if w.log, err = os.OpenFile(filepath.Join(w.dir, "weir.log"), os.O_CREATE|os.O_RDWR, 0o644); err != nil {
		t.Fatal(err)
	}
	first := w.startWith(nil)
	for _, topic := range []string{"in", "out"} {
		if _, err := first.weir("topic", "create", topic, "--partitions", strconv.Itoa(partitions)); err != nil {
			w.fatalf(first, "%v", err)
		}
	}
	w.log.Close()
	w.open()
	first.interrupt()
	return w
}

// brokerOf finds the embedded broker of a weir; 0 if there is none now.
func brokerOf(pid int) int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, l := range lists {
		children, _ := os.ReadFile(l)
		for _, c := range strings.Fields(string(children)) {
			line, _ := os.ReadFile("/proc/" + c + "/cmdline")
			if args := strings.Split(string(line), "\x00"); len(args) > 1 && args[1] == "broker" {
				child, _ := strconv.Atoi(c)
				return child
			}
		}
	}
	return 0
}

// killBrokers kills the broker alone, at random moments, until done is closed. The pauses grow within one life of
// weir, so that a slow machine still completes checkpoints between them.
func (w *world) killBrokers(r *rand.Rand, done <-chan struct{}) (kills int) {
	struck := map[*run]time.Duration{} // what the kills in a life add to its pauses
	for {
		select {
		case <-done:
			return kills
		case <-time.After(struck[w.now.Load()] + time.Second + time.Duration(r.Int64N(int64(3*time.Second)))):
		}
		if life := w.now.Load(); life != nil && restLine.MatchString(life.Output()) { // it has begun
			if pid := brokerOf(life.Pid()); pid != 0 && syscall.Kill(pid, syscall.SIGKILL) == nil {
				kills++
				struck[life] += time.Second
			}
		}
	}
}

// A job dies together with its broker, and the broker dies alone, and yet every number
// is in the table and in the topic once, with the state that it must have met.
func TestExactlyOnceTogetherWithBroker(t *testing.T) {
	testenv.QuickPart(t, "faults")
	testenv.Python(t)
	w := newWorldInOne(t, 997)
	w.env = []string{failpoint.EnvSpoil + "=3"}
	p := plan{kills: 6, rate: 2000, seed: uint64(time.Now().UnixNano())}
	p.points = []failpoint.Point{failpoint.KafkaPrepared, failpoint.KafkaBeforeEndTxn, failpoint.KafkaAfterEndTxn}
	if os.Getenv("WEIR_FAULTS") == "full" {
		p.kills, p.rate, p.least = 40, 5000, 1_000_000
		p.points = failpoint.Points()
	}
	killing, stop := context.WithCancel(t.Context())
	alone := make(chan int, 1)
	go func() { alone <- w.killBrokers(rand.New(rand.NewPCG(p.seed, 9)), killing.Done()) }()
	w.settled = func() bool { // a job that a kill restarts would refuse the drain
		stop()
		t.Logf("the broker was killed alone %d times", <-alone)
		return true
	}
	n := w.torture(p)

	judged := exec.Command(filepath.Join(w.bin, "weir"), "broker", "--dir", filepath.Join(w.dir, "broker"), "--listen", w.brokers)
	rig.Start(t, judged)
	w.mustBeClean(n)

	// The judge would have noticed.
	row, err := command("", filepath.Join(w.bin, "weir"), "topic", "read", "out", "-n", "1", "--kafka", w.brokers)
	if err != nil {
		t.Fatal(err)
	}
	again := exec.Command(filepath.Join(w.bin, "weir"), "topic", "write", "out", "--kafka", w.brokers)
	again.Stdin = strings.NewReader(row)
	rig.Run(t, again)
	if v := w.again(n).judge(n); v.Twice != 1 {
		t.Errorf("a row that was written twice is not noticed: %s", v)
	}
}
