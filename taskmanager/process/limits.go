package process

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Limits are what the process of each job may take of its machine. A zero field means no limit.
type Limits struct {
	Memory int64 // bytes, resident and its own; one that has more is killed
	CPUs   int   // that run its Go code at a time
}

const (
	checkEvery     = 250 * time.Millisecond
	heartbeatEvery = time.Second
	// maxSilentChecks is how many looks may find nothing new said. They are counted, not timed: where
	// the whole machine stood still, so did this process.
	maxSilentChecks = 120
	// minSilence is what a worker has though the lease is shorter.
	minSilence = 5 * heartbeatEvery
)

// heartbeatLine is what a worker says when asked to, whatever its job does.
const heartbeatLine = `{"alive":true}` + "\n"

// environ returns the environment of a worker.
func (l Limits) environ() []string {
	cpus := min(cmp.Or(l.CPUs, runtime.NumCPU()), runtime.NumCPU()) // more would only take memory
	// Of two of a name the later counts.
	env := append([]string{"MALLOC_ARENA_MAX=" + strconv.Itoa(1+cpus/cpusPerArena)}, os.Environ()...)
	if l.CPUs != 0 {
		env = append(env, "GOMAXPROCS="+strconv.Itoa(cpus))
	}
	return env
}

// cpusPerArena share an arena of glibc's malloc, in which Pebble has its block cache. By itself glibc has eight for each. Goroutines go
// from thread to thread, and so the cache from arena to arena: it takes three times its size, and rows wait for ever new pages.
const cpusPerArena = 8

// stateBudget returns what a worker may have of its share: the collector and the rows under way
// need the rest.
func (l Limits) stateBudget(share int64) int64 {
	if l.Memory == 0 {
		return share
	}
	return min(share, l.Memory/2)
}

// A watchdog decides, look by look, whether a worker is to be killed.
type watchdog struct {
	Limits
	lease        time.Duration // 0: there is none
	heartbeats   int64         // at the last look
	silentChecks int           // looks since that changed
}

// check returns why, "" if it is not. A worker of an older weir never beats. One that is urged holds up
// its job's restart, and has no more time for that than a machine that stands still.
func (w *watchdog) check(resident, heartbeats int64, stopPending bool) string {
	w.silentChecks++
	if heartbeats != w.heartbeats || heartbeats == 0 {
		w.heartbeats, w.silentChecks = heartbeats, 0
	}
	switch silence := time.Duration(w.silentChecks) * checkEvery; {
	case w.Memory > 0 && resident > w.Memory:
		return fmt.Sprintf("it took %d MiB of memory, where a job may have %d here: let it keep less outside its state, or raise --job-memory of the task manager", (resident+1<<20-1)>>20, w.Memory>>20)
	case w.silentChecks >= maxSilentChecks, stopPending && w.lease > 0 && silence >= max(w.lease, minSilence):
		return fmt.Sprintf("it stood still for %v and was killed: see whether the machine swaps", silence)
	}
	return ""
}

// watch kills the process of p when it takes too much or stands still.
func (w *Workers) watch(p *worker, pid int) {
	tick := time.NewTimer(clock.InStep(clock.Wall(), checkEvery))
	defer tick.Stop()
	for dog := (watchdog{Limits: w.opts.Limits, lease: w.opts.Lease}); ; {
		select {
		case <-tick.C:
			tick.Reset(clock.InStep(clock.Wall(), checkEvery))
		case <-p.ctx.Done():
			return
		}
		var rss int64
		if dog.Memory > 0 {
			rss = resident(pid)
		}
		why := dog.check(rss, p.heartbeats.Load(), p.stopPending.Load())
		if why != "" {
			w.opts.Log.Error("a worker process is killed", "job", p.job, "pid", pid, "reason", why)
			p.kill(why)
			return
		}
	}
}

// kill ends the process for a reason of the host's. Any goroutine.
func (p *worker) kill(why string) {
	p.killReason.CompareAndSwap(nil, &why)
	_ = p.cmd.Process.Kill() // it may be dead already
}

// resident returns the bytes of memory that a process has besides its files; 0 if it is gone.
func resident(pid int) int64 {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, b, _ = bytes.Cut(b, []byte("\nRssAnon:"))
	var kib int64
	_, _ = fmt.Sscan(string(b), &kib)
	return kib << 10
}

// sendHeartbeats tells the host that this process runs, until done is closed.
func (w *lineWriter) sendHeartbeats(done <-chan struct{}) {
	tick := time.NewTimer(clock.InStep(clock.Wall(), heartbeatEvery))
	defer tick.Stop()
	for {
		w.mu.Lock()
		_, _ = w.to.Write([]byte(heartbeatLine)) // if the host is gone the input ends, too
		w.mu.Unlock()
		select {
		case <-tick.C:
			tick.Reset(clock.InStep(clock.Wall(), heartbeatEvery))
		case <-done:
			return
		}
	}
}
