package cluster

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/testenv"
)

// A sickStore is on a disk that is full, or that hangs while the lock is held.
type sickStore struct {
	logStore
	full  atomic.Bool
	hangs sync.RWMutex
}

func (s *sickStore) write(then func() error) error {
	s.hangs.RLock()
	defer s.hangs.RUnlock()
	if s.full.Load() {
		return syscall.ENOSPC
	}
	return then()
}

func (s *sickStore) Set(k, v []byte) error {
	return s.write(func() error { return s.logStore.Set(k, v) })
}

func (s *sickStore) SetUint64(k []byte, v uint64) error {
	return s.write(func() error { return s.logStore.SetUint64(k, v) })
}

func (s *sickStore) StoreLogs(l []*raft.Log) error {
	return s.write(func() error { return s.logStore.StoreLogs(l) })
}

func openOnSickStores(t *testing.T, n int) (all []voter, stores []*sickStore) {
	all = openVoters(t, n, func(s logStore) logStore {
		stores = append(stores, &sickStore{logStore: s})
		return stores[len(stores)-1]
	})
	return all, stores
}

func appendEntry(t *testing.T, to []voter, entry string) (leader int) {
	t.Helper()
	return asLeader(t, to, "the entry "+entry, func(l voter) error {
		_, err := l.Append([]byte(entry))
		return err
	})
}

// A leader whose disk hangs keeps sending heartbeats. Once it abstains, its callers return and another one leads.
func TestHangingLeaderAbstains(t *testing.T) {
	t.Parallel()
	all, stores := openOnSickStores(t, 3)
	at := appendEntry(t, all, "before")
	sick, others := all[at], slices.Delete(slices.Clone(all), at, at+1)
	stores[at].hangs.Lock()
	appended := make(chan error)
	go func() {
		_, err := sick.Append([]byte("hangs"))
		appended <- err
	}()
	sick.Abstain(true)
	if err := <-appended; !errors.Is(err, ErrNotLeader) {
		t.Errorf("the append: %v", err)
	}
	if _, leads := sick.Leads(); leads || sick.Verify() == nil {
		t.Error("it still leads")
	}
	appendEntry(t, others, "meanwhile")

	// With its disk back it follows, but is not elected even when it is asked to take over.
	stores[at].hangs.Unlock()
	testenv.Eventually(t, "it catches up", func() bool { return slices.Contains(sick.got.read(), "meanwhile") })
	transfer := func(l voter) error {
		id, address := raft.ServerID(sick.Self().Node), raft.ServerAddress(sick.port.Address())
		return l.raft.LeadershipTransferToServer(id, address).Error()
	}
	term := sick.Term()
	asLeader(t, others, "its campaign", func(l voter) error {
		if _ = transfer(l); sick.Term() == term {
			return errors.New("it has not begun")
		}
		return nil
	})
	appendEntry(t, others, "after its campaign")
	if sick.raft.State() == raft.Leader {
		t.Error("it was elected")
	}
	sick.Abstain(false)
	asLeader(t, all, "it leads again", func(l voter) error {
		if l.Log != sick.Log {
			return errors.Join(transfer(l), ErrNotLeader)
		}
		return l.Verify()
	})
	for _, v := range all {
		v.close(t)
	}
}

// The only voter survives elections on a full disk, at which the library alone panics, and leads again afterwards.
func TestElectionsOnAFullDisk(t *testing.T) {
	t.Parallel()
	all, stores := openOnSickStores(t, 1)
	only := all[0]
	defer only.close(t)
	appendEntry(t, all, "before")
	term := only.Term()
	stores[0].full.Store(true)
	if _, err := only.Append([]byte("refused")); err == nil {
		t.Error("an entry was appended")
	}
	testenv.Eventually(t, "an election", func() bool { return only.Term() > term })
	stores[0].full.Store(false)
	appendEntry(t, all, "after")
	if stored, err := stores[0].GetUint64(termKey); err != nil || stored <= term {
		t.Errorf("the stored term is %d, and was %d: %v", stored, term, err)
	}
}

// A term that could not be stored is stored before the next vote or entry.
func TestLateTermComesFirst(t *testing.T) {
	disk := &sickStore{logStore: closable{raft.NewInmemStore()}}
	var failure error
	s := &lateTermStore{logStore: disk, failed: func(err error) { failure = err }}
	for term, write := range map[uint64]func() error{
		7: func() error { return s.SetUint64([]byte("LastVoteTerm"), 7) },
		8: func() error { return s.StoreLogs([]*raft.Log{{Index: 1, Term: 8}}) },
	} {
		disk.full.Store(true)
		if err := s.SetUint64(termKey, term); err != nil || write() == nil || failure == nil {
			t.Errorf("on a full disk: the term gives %v, and the failure is %v", err, failure)
		}
		disk.full.Store(false)
		err := write()
		if stored, _ := disk.GetUint64(termKey); err != nil || stored != term {
			t.Errorf("the stored term is %d, want %d: %v", stored, term, err)
		}
	}
}

type closable struct{ *raft.InmemStore }

func (closable) Close() error { return nil }
