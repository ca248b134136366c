package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// copying is a log store that copies its folder before each of its first writes: what a
// process that ends there leaves behind.
type copying struct {
	logStore
	dir string // that is copied
	to  string // where the copies go

	mu     sync.Mutex // guards what follows
	copies int
	err    error
}

const firstWrites = 8

func (c *copying) stop(then func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.copies < firstWrites && c.err == nil {
		c.err = os.CopyFS(filepath.Join(c.to, fmt.Sprint(c.copies)), os.DirFS(c.dir))
		c.copies++
	}
	return then()
}

func (c *copying) Set(k, v []byte) error {
	return c.stop(func() error { return c.logStore.Set(k, v) })
}

func (c *copying) SetUint64(k []byte, v uint64) error {
	return c.stop(func() error { return c.logStore.SetUint64(k, v) })
}

func (c *copying) StoreLog(l *raft.Log) error {
	return c.stop(func() error { return c.logStore.StoreLog(l) })
}

func (c *copying) StoreLogs(l []*raft.Log) error {
	return c.stop(func() error { return c.logStore.StoreLogs(l) })
}

// opens starts a log in dir, appends to it, and does so once more.
func opens(t *testing.T, dir string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // else a log without voters waits for ever
	defer cancel()
	for range 2 {
		l, err := OpenLog(ctx, LogOptions{Dir: dir, ElectionAfter: time.Hour}, &lines{}) // a lone voter does not wait
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Append([]byte("x")); err != nil {
			t.Error(err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A first start may end before any of its writes: the next goes on from there.
func TestFirstStartEndsAnywhere(t *testing.T) {
	t.Parallel()
	dir, to := t.TempDir(), t.TempDir()
	store, err := openLogStore(filepath.Join(dir, "log.db"))
	if err != nil {
		t.Fatal(err)
	}
	c := &copying{logStore: store, dir: dir, to: to}
	l, err := startRaft(LogOptions{Dir: dir}, &lines{}, c)
	if err != nil {
		t.Fatal(err)
	}
	for c.writes() < firstWrites {
		if err := l.awaitLeader(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Append(nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil || c.err != nil {
		t.Fatal(err, c.err)
	}
	for i := range firstWrites {
		t.Run(fmt.Sprintf("before write %d", i), func(t *testing.T) {
			opens(t, filepath.Join(to, fmt.Sprint(i)))
		})
	}
}

func (c *copying) writes() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.copies
}

// The file's own first write may arrive in part, or as zeros after a power cut.
func TestFirstPagesAreTorn(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "whole")
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"empty": nil, "a piece": whole[:100], "one page": whole[:4096], "three pages": whole[:3*4096], "all": whole, "zeros": make([]byte, boltInitialSize),
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "log.db"), b, 0o600); err != nil {
				t.Fatal(err)
			}
			opens(t, dir)
		})
	}
}
