// Package busy tells whether threads of this machine wait for a processor at this moment.
//
// Work that is in no hurry asks, and rests while they do. A low priority would do the same for it, but a
// goroutine that the system keeps waiting holds up the collector and whoever wants its locks, and so all others.
package busy

import (
	"bytes"
	"os"
	"strconv"
	"sync"
)

// A Machine is one whose counts are read from two files of the kernel.
type Machine struct {
	load       *os.File // nil: nothing is known
	processors int
}

// Here returns this machine: all of it, also where the process may use a part only.
var Here = sync.OnceValue(func() *Machine { return open("/proc/stat", "/proc/loadavg") })

func open(stat, load string) *Machine {
	all, _ := os.ReadFile(stat) // without it there are no processors
	m := &Machine{processors: bytes.Count(all, []byte("\ncpu"))}
	if m.processors > 0 {
		m.load, _ = os.Open(load) // without it nothing waits
	}
	return m
}

// CPUContended reports whether more threads want to run than there are processors, the caller's among them. It takes
// some microseconds. Any goroutine.
func (m *Machine) CPUContended() bool {
	if m.load == nil {
		return false
	}
	var buf [128]byte
	n, _ := m.load.ReadAt(buf[:], 0) // it ends before buf does
	line, _, _ := bytes.Cut(buf[:n], []byte("/"))
	running, err := strconv.Atoi(string(line[bytes.LastIndexByte(line, ' ')+1:]))
	return err == nil && running > m.processors
}
