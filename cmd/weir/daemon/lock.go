package daemon

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// LockDir takes the folder of a process, which a flag says, until unlock, or the end of this one,
// and makes it if need be. A second process over the same files would damage them.
func LockDir(flag, dir string) (unlock func() error, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("--%s: %w", flag, err)
	}
	if errors.Is(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		return nil, errors.Join(fmt.Errorf("another weir runs in %s: stop it, or choose another folder with --%s", dir, flag), f.Close())
	}
	return f.Close, nil // where folders cannot be locked, the Raft log still is
}
