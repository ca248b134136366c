package memtune

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"github.com/weirstream/weir/internal/testenv"
)

// The advice outlasts the memory that it was given for, takes none itself, and leaves the begin of the heap alone.
// That rests on how the runtime maps its heap, which a new Go may change.
func TestHeapIsAdvised(t *testing.T) {
	if _, err := os.Stat("/sys/kernel/mm/transparent_hugepage"); err != nil {
		testenv.NotApplicable(t, "this system has no huge pages")
	}
	if os.Getenv("WEIR_TEST_HEAP") == "" { // other tests have used the heap of this process
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHeapIsAdvised$")
		cmd.Env = append(os.Environ(), "WEIR_TEST_HEAP=1")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	adviseHeap(1 << 60)              // is refused, and not fatal
	used = make([]byte, smallHeap/8) // and free again: the addresses that are advised begin with these
	used = nil
	runtime.GC()
	before := peakMemory(t)
	adviseHeap(4 * smallHeap)
	if grown := peakMemory(t) - before; grown > smallHeap/2 {
		t.Errorf("the advice touched %d bytes", grown)
	}
	var m runtime.MemStats
	if runtime.ReadMemStats(&m); m.HeapSys-m.HeapReleased > smallHeap/2 {
		t.Errorf("the heap holds %d bytes", m.HeapSys-m.HeapReleased)
	}
	var heap [3 * smallHeap >> 20][]byte
	for i := range heap {
		heap[i] = make([]byte, 1<<20)
	}
	if first, last := isAdvised(t, heap[0]), isAdvised(t, heap[len(heap)-1]); first || !last {
		t.Errorf("huge pages are asked for the first MiB: %v, for the last: %v", first, last)
	}
	runtime.KeepAlive(&heap)
}

var used []byte

// peakMemory returns the most bytes that this process has had resident.
func peakMemory(t *testing.T) int64 {
	t.Helper()
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		t.Fatal(err)
	}
	var kib int64
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscan(peak, &kib); err != nil {
		t.Fatal(err)
	}
	return kib << 10
}

// isAdvised asks the system whether b may have huge pages.
func isAdvised(t *testing.T, b []byte) bool {
	t.Helper()
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	at, here := uintptr(unsafe.Pointer(&b[0])), false
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x ", &from, &to); err == nil {
			here = from <= at && at < to
		} else if here && strings.HasPrefix(line, "VmFlags:") {
			return strings.Contains(line, " hg")
		}
	}
	t.Fatalf("nothing is mapped at %x", at)
	return false
}
