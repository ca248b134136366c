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

// This file limits the resources of worker processes. CPU use is limited through GOMAXPROCS. A watchdog in the task
// manager (the host) checks each worker four times a second, and kills it if it uses too much memory or stops sending
// heartbeats. The job then fails with that reason, and other jobs on the node are not affected.
//
// The watchdog counts checks instead of measuring time. If the whole machine pauses, the host pauses too, and no worker
// is blamed for the gap. A worker that has never sent a heartbeat is never killed for silence, because older versions
// send none.

// Limits are the resources that each job's process may use. A zero field means no limit.
type Limits struct {
	Memory int64 // bytes of anonymous resident memory, above which the process is killed
	CPUs   int   // its GOMAXPROCS
}

const (
	checkEvery     = 250 * time.Millisecond
	heartbeatEvery = time.Second
	// maxSilentChecks is how many checks in a row may find no new heartbeat, which is 30 s.
	maxSilentChecks = 120
	// minSilence is the silence that is always tolerated, even if the lease is shorter.
	minSilence = 5 * heartbeatEvery
)

// heartbeatLine is sent by a goroutine of its own, so it shows that the process runs, not that its job makes progress.
const heartbeatLine = `{"alive":true}` + "\n"

// environ returns the environment of a worker.
func (l Limits) environ() []string {
	cpus := min(cmp.Or(l.CPUs, runtime.NumCPU()), runtime.NumCPU()) // more would only take memory
	// The later of two entries wins, so the user's environment can override MALLOC_ARENA_MAX but not the CPU limit.
	env := append([]string{"MALLOC_ARENA_MAX=" + strconv.Itoa(1+cpus/cpusPerArena)}, os.Environ()...)
	if l.CPUs != 0 {
		env = append(env, "GOMAXPROCS="+strconv.Itoa(cpus))
	}
	return env
}

// cpusPerArena is how many CPUs share one arena of glibc's malloc, which holds Pebble's block cache. glibc's default is
// eight arenas per CPU. Goroutines move between threads, so the cache would spread over the arenas, take three times
// its size, and keep causing page faults.
const cpusPerArena = 8

// stateBudget caps a worker's share of the state budget at half of its memory limit. The garbage collector and the rows
// in flight need the rest.
func (l Limits) stateBudget(share int64) int64 {
	if l.Memory == 0 {
		return share
	}
	return min(share, l.Memory/2)
}

// A watchdog decides whether a worker must be killed.
type watchdog struct {
	Limits
	lease        time.Duration // 0: there is none
	heartbeats   int64         // the count at the last check
	silentChecks int           // checks since that count changed
}

// check returns the reason to kill the worker, or "". A worker with stopPending is delaying its job's restart, so it
// gets only the lease time, as a frozen node would.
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

// watch runs the watchdog of a worker until its process exits.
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

// kill kills the process and records the first reason. Any goroutine may call it.
func (p *worker) kill(why string) {
	p.killReason.CompareAndSwap(nil, &why)
	_ = p.cmd.Process.Kill() // it may be dead already
}

// resident returns the bytes of a process's resident memory that no file backs, or 0 if the process is gone.
func resident(pid int) int64 {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, b, _ = bytes.Cut(b, []byte("\nRssAnon:"))
	var kib int64
	_, _ = fmt.Sscan(string(b), &kib)
	return kib << 10
}

// sendHeartbeats runs in the worker, and writes heartbeats until done is closed.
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
