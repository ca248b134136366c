package hms

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
)

// lockFor is how long a lock stays without a heartbeat.
const lockFor = 5 * time.Minute

// States of a lock, as Hive has them.
const (
	lockAcquired = int32(1)
	lockWaiting  = int32(2)
)

// locks are those that clients of a server asked for, by their ids: the table of each.
type locks struct {
	mu  sync.Mutex
	all map[int64][2]string
}

// table returns what a lock is of.
func (l *locks) table(id int64) ([2]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t, ok := l.all[id]
	if !ok {
		return t, fmt.Errorf("lock %d: %w", id, catalog.ErrNotFound)
	}
	return t, nil
}

// lock takes one table, which is what writers of Iceberg ask for.
func lock(r *request) (any, error) {
	parts, _ := r.Child(1)[1].(hive.List)
	if len(parts.Items) != 1 {
		return nil, fmt.Errorf("a lock of %d tables is not known here: one table can be locked", len(parts.Items))
	}
	part, _ := parts.Items[0].(Struct)
	table := [2]string{plain(part.Str(3)), strings.ToLower(part.Str(4))}
	if err := r.may(table[0], catalog.Modify); err != nil {
		return nil, err
	}
	var chance [8]byte
	rand.Read(chance[:]) // it never fails
	id := int64(binary.BigEndian.Uint64(chance[:]) >> 1)
	r.locks.mu.Lock()
	if r.locks.all == nil {
		r.locks.all = map[int64][2]string{}
	}
	r.locks.all[id] = table
	r.locks.mu.Unlock()
	return r.held(id, table)
}

// held tries to take a table.
func (r *request) held(id int64, table [2]string) (any, error) {
	got, err := r.Lock(r, table[0], table[1], fmt.Sprint(id), lockFor)
	state := lockWaiting
	if got {
		state = lockAcquired
	}
	return Struct{1: id, 2: state}, err
}

// checkLock asks again for a lock, as a heartbeat does.
func checkLock(r *request) (any, error) {
	id := r.Child(1).Int64(1)
	table, err := r.locks.table(id)
	if err != nil {
		return nil, err
	}
	return r.held(id, table)
}

func heartbeat(r *request) (any, error) {
	answer, err := checkLock(r)
	if s, _ := answer.(Struct); err == nil && s[2] != lockAcquired {
		err = fmt.Errorf("lock %d was taken over: %w", r.Child(1).Int64(1), catalog.ErrNotFound)
	}
	return nil, err
}

func unlock(r *request) (any, error) {
	id := r.Child(1).Int64(1)
	table, err := r.locks.table(id)
	if err != nil {
		return nil, err
	}
	r.locks.mu.Lock()
	delete(r.locks.all, id)
	r.locks.mu.Unlock()
	return nil, r.Unlock(r, table[0], table[1], fmt.Sprint(id))
}
