package memtune

import (
	"runtime"
	"runtime/metrics"
	"testing"
)

// State and the rest of the process fit into every container, and where there is none
// nothing changes.
func TestMemoryOfContainers(t *testing.T) {
	const mib = 1 << 20
	for _, tt := range []struct{ container, budget, limit int64 }{
		{0, 512 * mib, (448 + 240) * mib},
		{8192 * mib, 512 * mib, (448 + 240) * mib},
		{1024 * mib, 256 * mib, (224 + 240) * mib},
		{512 * mib, 128 * mib, (112 + 240) * mib},
		{256 * mib, 64 * mib, 256*mib/10*9 - 8*mib},
		{32 * mib, 16 * mib, 32*mib/10*9 - 2*mib},
	} {
		if got := budgetWithin(tt.container); got != tt.budget {
			t.Errorf("in %d MiB the state gets %d MiB, want %d", tt.container/mib, got/mib, tt.budget/mib)
		}
		if got := memoryLimit(tt.budget, tt.container); got != tt.limit {
			t.Errorf("in %d MiB the collector keeps to %d, want %d", tt.container/mib, got, tt.limit)
		}
	}
}

// Only a budget that is too small for the parallelism is spoken of, and with it one that
// is enough.
func TestSmallStateBudget(t *testing.T) {
	if s := SmallStateBudget(512<<20, 16); s != "" {
		t.Error(s)
	}
	want := "--state-budget 4MiB is too little for 2 keyed subtasks to move freely: every row will wait for the disk; give them 11MiB or more"
	if s := SmallStateBudget(4<<20, 2); s != want {
		t.Error(s)
	}
	if s := SmallStateBudget(11<<20, 2); s != "" {
		t.Error(s)
	}
}

// A server may allocate 64 MiB more between two collections, unless its operator has tuned the garbage collector.
func TestTuneServer(t *testing.T) {
	live := func(gogc string) int64 {
		t.Setenv("GOGC", gogc)
		t.Setenv("GOMEMLIMIT", "")
		defer TuneServer()()
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	if more := live("") - live("100"); more < 60<<20 {
		t.Errorf("the garbage collector counts %d bytes more, want 64 MiB", more)
	}
}
