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

// A lease is the time until which the workers of a host may run, by the machine's monotonic clock. It lies in
// memory that they share: a renewal wakes nobody and waits behind no message, and a host that stands still renews nothing.
type lease struct {
	file   *os.File
	memory []byte
}

const leaseBytes = 8

// newLease returns one that is over.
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

// openLease takes over the file of one.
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
	now := machineTime() // first, for this process may stand still in between
	return time.Duration(l.expiry().Load()) - now
}

func (l *lease) close() error { return errors.Join(unix.Munmap(l.memory), l.file.Close()) }

// machineTime is the same in all processes. It goes on while the machine is suspended.
func machineTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic(err) // every Linux has it
	}
	return time.Duration(t.Nano())
}

// enforceLease ends this process when the lease behind a file descriptor is over, as a crash would: others may have its
// key groups from then on, and an orderly end would wait for the job's code.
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

// exitMessageTimeout is how long they wait for a host that reads no more.
const exitMessageTimeout = 10 * time.Millisecond

// Renew lets the workers run for so long from now, if Options.Lease is set. It must not be called during or after Close.
func (w *Workers) Renew(left time.Duration) {
	if w.lease != nil {
		w.lease.renew(left)
	}
}
