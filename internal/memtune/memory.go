package memtune

import (
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// containerMemory returns the memory that this process may have by the control group it
// is in and those above that one, of either version; 0 if there is no limit.
var containerMemory = sync.OnceValue(func() int64 {
	n, err := memlimit.FromCgroup()
	if err != nil || n > math.MaxInt64 {
		return 0 // most likely there is none; GOMEMLIMIT helps where it was not found
	}
	return int64(n)
})

// ForJobs returns the memory that the jobs in this process may have together: three quarters of the container's or the
// machine's, or 0 if neither is known.
func ForJobs() int64 {
	machine, _ := memlimit.FromSystem() // 0 after an error
	all := containerMemory()
	if all == 0 || machine != 0 && int64(machine) < all {
		all = int64(machine)
	}
	return all / 4 * 3
}

// working is what a process needs beside state: batches, file buffers, the rest.
const working = 240 << 20

// DefaultStateBudget returns the memory for keyed state where none was asked for:
// 512 MiB, in a container a quarter of its memory at most.
func DefaultStateBudget() ByteSize { return ByteSize(budgetWithin(containerMemory())) }

func budgetWithin(container int64) int64 {
	const most, least = 512 << 20, 16 << 20
	if container == 0 {
		return most
	}
	return min(most, max(least, container/4&^(1<<20-1)))
}

// CheckStateBudget refuses a budget that cannot be had in this container.
func CheckStateBudget(b ByteSize) error {
	if all := containerMemory(); all > 0 && int64(b) > all/4*3 {
		limit := ByteSize(all)
		return fmt.Errorf("--state-budget %s is more than three quarters of the %s that this container may have: lower it, or raise the container's limit", &b, &limit)
	}
	return nil
}

// CheckJobLimits refuses what no job could run within.
func CheckJobLimits(memory ByteSize, cpus int) error {
	if least := ByteSize(128 << 20); memory != 0 && memory < least {
		return fmt.Errorf("--job-memory %s is too little for the process of any job: give it %s or more, or leave it out for no limit", &memory, &least)
	}
	if cpus < 0 {
		return fmt.Errorf("--job-cpus %d: say how many processors a job may use at a time, or leave it out for all", cpus)
	}
	return nil
}

// SmallStateBudget returns what a user should know who gives a budget to jobs of that
// parallelism that is less than they need to move; "" if it is not.
func SmallStateBudget(b ByteSize, parallelism int) string {
	const each = 4 << 20 // some ten thousand rows that were just read or are about to be written
	need := (ByteSize(parallelism)*each*4/3 + 1<<20 - 1) &^ (1<<20 - 1)
	if b >= need {
		return ""
	}
	return fmt.Sprintf("--state-budget %s is too little for %d keyed subtasks to move freely: every row will wait for the disk; give them %s or more",
		&b, parallelism, &need)
}

// TuneMemory lets the collector use what the state budget leaves: it works little
// while memory is there and hard before the budget plus 240 MiB is reached, or a
// quarter more than lives if that is more, and always before nine tenths of what the
// container may have. Pebble's block cache, an eighth of the budget, is C memory that the
// collector does not see. GOGC and GOMEMLIMIT, where set, rule. It is for processes that
// are all Weir's.
func TuneMemory(stateBudget int64) { tune(stateBudget, containerMemory()) }

// tune is TuneMemory for a process that may have so many bytes; 0: any.
func tune(stateBudget, most int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		heap.between(memoryLimit(stateBudget, most), memoryCeiling(stateBudget, most))
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// TuneCommand is for a short command that makes much garbage and keeps little. GOGC, where set, rules.
func TuneCommand() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// TuneServer is for a server that keeps little but answers many small requests. With a heap of a few MiB it would
// collect several times a second, and each collection slows the requests beside it. Until end is called, 64 MiB more
// may be allocated between two. A higher GOGC would multiply a large heap too. GOGC and GOMEMLIMIT, where set, rule.
func TuneServer() (end func()) {
	var ballast []byte // it counts as live, but is never touched and so takes no memory
	if os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		ballast = make([]byte, 64<<20)
	}
	return func() { runtime.KeepAlive(ballast) }
}

// TuneSmall is TuneMemory for a process that is to be small: its limit follows what lives. GOMEMLIMIT, where set, rules.
func TuneSmall() {
	if os.Getenv("GOMEMLIMIT") == "" {
		heap.between(32<<20, math.MaxInt64)
	}
}

func memoryLimit(stateBudget, container int64) int64 {
	return min(stateBudget-stateBudget/8+working, memoryCeiling(stateBudget, container))
}

// memoryCeiling is what the collector must keep to however much lives.
func memoryCeiling(stateBudget, container int64) int64 {
	if container == 0 {
		return math.MaxInt64
	}
	return max(container/10*9-stateBudget/8, container/2)
}

// TuneWorker is TuneMemory for a worker with a share of the budget: a small share is
// no reason to collect for ever what a job without state has in its hands.
func TuneWorker(share, limit int64) {
	if all := containerMemory(); limit == 0 || all > 0 && all < limit {
		limit = all
	}
	tune(max(share, 128<<20), limit)
}
