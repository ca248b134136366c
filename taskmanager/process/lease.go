package process

import (
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/internal/failpoint"
)

// This file fences worker processes with a lease. When a node loses contact with the job manager, its subtasks are
// restarted elsewhere, and the old worker must not keep running as a zombie. The task manager (the host) renews the
// lease while it has contact, and a worker exits as soon as the lease expires.
//
// The lease is an expiry time in memory that the host shares with all its workers. A renewal therefore wakes no process
// and cannot be delayed behind other messages, and a host that is frozen renews nothing. The time is that of
// CLOCK_BOOTTIME, so a lease also expires while the machine is suspended.

// A lease is a mapping of the shared expiry time. The host writes it, and workers read it.
type lease struct {
	file   *os.File
	memory []byte
}

const leaseBytes = 8

// newLease returns a lease that has already expired.
func newLease() (*lease, error) {
	fd, err := unix.MemfdCreate("weir-lease", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	f := os.NewFile(uintptr(fd), "lease")
	if err := f.Truncate(leaseBytes); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return openLease(f, unix.PROT_READ|unix.PROT_WRITE)
}

// openLease maps the file of a lease, and takes ownership of the file.
func openLease(f *os.File, access int) (*lease, error) {
	memory, err := unix.Mmap(int(f.Fd()), 0, leaseBytes, access, unix.MAP_SHARED)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lease: %w", err), f.Close())
	}
	return &lease{f, memory}, nil
}

func (l *lease) expiry() *atomic.Int64 { return (*atomic.Int64)(unsafe.Pointer(&l.memory[0])) }

func (l *lease) renew(left time.Duration) { l.expiry().Store(int64(machineTime() + left)) }

func (l *lease) remaining() time.Duration {
	now := machineTime() // read first, so that a pause here cannot make a renewed lease look expired
	return time.Duration(l.expiry().Load()) - now
}

func (l *lease) close() error { return errors.Join(unix.Munmap(l.memory), l.file.Close()) }

// machineTime returns a monotonic time that is the same in all processes and advances during a suspend.
func machineTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic(err) // every Linux has it
	}
	return time.Duration(t.Nano())
}

// enforceLease makes this process exit when the lease behind a file descriptor expires. It exits without cleanup, like
// a crash: another node may own its key groups from then on, and an orderly shutdown would wait for the job's code.
func enforceLease(fd int) error {
	unix.CloseOnExec(fd)
	l, err := openLease(os.NewFile(uintptr(fd), "lease"), unix.PROT_READ)
	if err != nil || failpoint.Off(failpoint.Lease) {
		return err
	}
	go func() {
		for left := l.remaining(); left > 0; left = l.remaining() {
			<-time.After(left)
		}
		time.AfterFunc(exitMessageTimeout, func() { os.Exit(1) })
		fmt.Fprintln(os.Stderr, "its lease ran out: the task manager stands still, or hears no job manager")
		os.Exit(1)
	}()
	return nil
}

// exitMessageTimeout bounds the write of the last message, which blocks if the host no longer reads the pipe.
const exitMessageTimeout = 10 * time.Millisecond

// Renew lets the workers run for the given time from now, if Options.Lease is set. It must not be called during or
// after Close.
func (w *Workers) Renew(left time.Duration) {
	if w.lease != nil {
		w.lease.renew(left)
	}
}
