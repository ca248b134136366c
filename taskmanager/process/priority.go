package process

import (
	"runtime"
	"sync"
	"syscall"
	"time"
)

// A rank is a priority that a worker has for a while, as niceness beside that of its host.
type rank struct {
	by    int
	lasts time.Duration
}

// In a handover the process comes first that has the job's rows.
var (
	// preparing is of one that starts, fetches and merges beside the job. It ends by itself, for a job that leaves no
	// processor idle is the one that waits for it.
	preparing = rank{10, 15 * time.Second}
	// beginning is of one whose first rows find nothing in memory, while others complete the checkpoint and clear up.
	beginning = rank{-8, time.Second}
	ordinary  = rank{}
)

// leaving is the niceness of a worker that has nothing left to do but to give its memory back.
const leaving = 15

// niceness returns that of this process, and whether it may give one that has more the same again. That takes
// CAP_SYS_NICE, or LimitNICE of systemd.
var niceness = sync.OnceValues(func() (own int, back bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // it ends with the goroutine
		thread := syscall.Gettid()
		own, back = nicenessOf(thread)
		back = back && syscall.Setpriority(syscall.PRIO_PROCESS, thread, own+1) == nil && syscall.Setpriority(syscall.PRIO_PROCESS, thread, own) == nil
	}()
	<-done
	return own, back
})

func nicenessOf(thread int) (nice int, ok bool) {
	kernels, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread)
	return 20 - kernels, err == nil
}

// rank gives a process another rank, where that can be undone. w.mu is held.
func (w *Workers) rank(p *worker, r rank) {
	own, back := niceness()
	if !back || p.cmd == nil || p.ctx.Err() != nil || p.rank == r {
		return
	}
	p.rank = r
	for _, nice := range []int{own + max(r.by, 0), own + r.by} { // less than own may be refused, and a thread be born meanwhile
		_ = syscall.Setpriority(syscall.PRIO_PGRP, p.cmd.Process.Pid, nice) // it works at any
	}
	if r.lasts > 0 {
		time.AfterFunc(r.lasts, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if p.rank == r {
				w.rank(p, ordinary)
			}
		})
	}
}
