package memtune

import (
	"bytes"
	"os"
	"runtime/debug"
	"strings"
	"syscall"
	"unsafe"
)

// smallHeap is how much of a heap stays in small pages, so that a job with little state takes no more memory than it uses.
const smallHeap = 64 << 20

// hugeOnRequest reports whether the system has huge pages for those alone who ask for them, as Ubuntu does.
// Where it has them for all, or for none, there is nothing to do.
func hugeOnRequest() bool {
	mode, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled") // without it there are none
	return bytes.Contains(mode, []byte("[madvise]")) && !strings.Contains(os.Getenv("GODEBUG"), "disablethp=1")
}

// adviseHeap asks for huge pages for what the heap grows by between smallHeap and so many bytes. Keys are looked up all over
// it, and with small pages each look also waits for the page tables, and each new page for the system.
//
// The runtime has no setting for it. But it never unmaps what it has mapped, and uses the lowest free address: so the
// addresses are taken once, untouched, and given back with the advice on them.
func adviseHeap(size int64) {
	if size <= smallHeap {
		return
	}
	// Where the system refuses that much the runtime would end the process.
	trial, err := syscall.Mmap(-1, 0, int(2*size), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_PRIVATE|syscall.MAP_ANON)
	if err != nil || syscall.Munmap(trial) != nil {
		return
	}
	// make would clear, and so touch, all of them if the first had been used before. A Builder clears nothing.
	var room strings.Builder
	room.Grow(int(size))
	room.WriteByte(0)
	_ = syscall.Madvise(unsafe.Slice(unsafe.StringData(room.String()), size)[smallHeap:], syscall.MADV_HUGEPAGE) // small pages work as well
	debug.FreeOSMemory()
}
