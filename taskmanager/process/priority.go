package process

import (
	"runtime"
	"sync"
	"syscall"
	"time"
)

// This file sets the CPU priority (niceness) of worker processes during a handover, in which a job moves from an old
// process to a new one. The process that has the job's rows comes first: the new one runs at a low priority while it
// prepares, and at a high one just after it takes over. The old one drops to a low one when it is done.
//
// Invariants:
//   - The priority of a process that still has work is lowered only if the host has the right to raise it again.
//   - The priorities for preparing and for taking over expire by themselves, so no job stays starved or favoured.

// A priority is a temporary niceness, relative to that of the host.
type priority struct {
	niceDelta int
	lasts     time.Duration
}

var (
	// preparingPriority is for a process that starts and downloads state beside the running job. It expires, because a
	// job that uses all CPU time would otherwise delay its own handover forever.
	preparingPriority = priority{10, 15 * time.Second}
	// takeoverPriority is for a process that handles its first rows with cold caches, while others complete the
	// checkpoint and clean up.
	takeoverPriority = priority{-8, time.Second}
	normalPriority   = priority{}
)

// retiredNiceness is the niceness of a worker that only has to exit.
const retiredNiceness = 15

// niceness returns the niceness of this process, and whether it may lower a raised niceness back to that value. That
// needs CAP_SYS_NICE, or systemd's LimitNICE. It finds out by trying it on a throwaway thread.
var niceness = sync.OnceValues(func() (own int, canRestore bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so the thread ends with the goroutine
		thread := syscall.Gettid()
		own, canRestore = nicenessOf(thread)
		canRestore = canRestore && syscall.Setpriority(syscall.PRIO_PROCESS, thread, own+1) == nil &&
			syscall.Setpriority(syscall.PRIO_PROCESS, thread, own) == nil
	}()
	<-done
	return own, canRestore
})

func nicenessOf(thread int) (nice int, ok bool) {
	raw, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread)
	return 20 - raw, err == nil // the system call returns 20 minus the niceness
}

// setPriority changes the priority of a worker's process group, if the change can be undone. w.mu is held.
func (w *Workers) setPriority(p *worker, r priority) {
	own, canRestore := niceness()
	if !canRestore || p.cmd == nil || p.ctx.Err() != nil || p.priority == r {
		return
	}
	p.priority = r
	// There are two calls, because a niceness below the host's may be refused, and because a thread that is created
	// during the first call may miss it.
	for _, nice := range []int{own + max(r.niceDelta, 0), own + r.niceDelta} {
		_ = syscall.Setpriority(syscall.PRIO_PGRP, p.cmd.Process.Pid, nice) // only an optimization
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
