package process

import (
	"runtime"
	"sync"
	"syscall"
	"time"
)

// A priority is a priority that a worker has for a while, as niceness beside that of its host.
type priority struct {
	niceDelta int
	lasts     time.Duration
}

// In a handover the process comes first that has the job's rows.
var (
	// preparingPriority is of one that starts, fetches and merges beside the job. It ends by itself, for a job that leaves no
	// processor idle is the one that waits for it.
	preparingPriority = priority{10, 15 * time.Second}
	// takeoverPriority is of one whose first rows find nothing in memory, while others complete the checkpoint and clear up.
	takeoverPriority = priority{-8, time.Second}
	normalPriority   = priority{}
)

// retiredNiceness is the niceness of a worker that has nothing left to do but to give its memory back.
const retiredNiceness = 15

// niceness returns that of this process, and whether it may give one that has more the same again. That takes
// CAP_SYS_NICE, or LimitNICE of systemd.
var niceness = sync.OnceValues(func() (own int, canRestore bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // it ends with the goroutine
		thread := syscall.Gettid()
		own, canRestore = nicenessOf(thread)
		canRestore = canRestore && syscall.Setpriority(syscall.PRIO_PROCESS, thread, own+1) == nil && syscall.Setpriority(syscall.PRIO_PROCESS, thread, own) == nil
	}()
	<-done
	return own, canRestore
})

func nicenessOf(thread int) (nice int, ok bool) {
	raw, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread)
	return 20 - raw, err == nil
}

// setPriority gives a process another rank, where that can be undone. w.mu is held.
func (w *Workers) setPriority(p *worker, r priority) {
	own, canRestore := niceness()
	if !canRestore || p.cmd == nil || p.ctx.Err() != nil || p.priority == r {
		return
	}
	p.priority = r
	for _, nice := range []int{own + max(r.niceDelta, 0), own + r.niceDelta} { // less than own may be refused, and a thread be born meanwhile
		_ = syscall.Setpriority(syscall.PRIO_PGRP, p.cmd.Process.Pid, nice) // it works at any
	}
	if r.lasts > 0 {
		time.AfterFunc(r.lasts, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if p.priority == r {
				w.setPriority(p, normalPriority)
			}
		})
	}
}
