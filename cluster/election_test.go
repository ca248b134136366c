package cluster

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
)

// A slowStore is on a disk that others keep busy: each write takes half an election.
type slowStore struct {
	logStore
	slow *atomic.Bool
}

func (s slowStore) write(then func() error) error {
	if s.slow.Load() {
		clock.Sleep(context.Background(), clock.Wall(), electionAfter/2)
	}
	return then()
}

func (s slowStore) Set(k, v []byte) error {
	return s.write(func() error { return s.logStore.Set(k, v) })
}

func (s slowStore) SetUint64(k []byte, v uint64) error {
	return s.write(func() error { return s.logStore.SetUint64(k, v) })
}

func (s slowStore) StoreLogs(l []*raft.Log) error {
	return s.write(func() error { return s.logStore.StoreLogs(l) })
}

// When the leader dies another one is elected though the votes take longer than an election
// should, and then all time-outs are as before.
func TestVotesTakeLong(t *testing.T) {
	var slow atomic.Bool
	all := openThree(t, func(s logStore) logStore { return slowStore{s, &slow} })
	slow.Store(true)
	all[0].close(t)
	testenv.Eventually(t, "another one leads, and both know", func() bool {
		_, one := all[1].Leads()
		_, other := all[2].Leads()
		return one != other && all[1].Leader() == all[2].Leader()
	})
	for _, v := range all[1:] {
		testenv.Eventually(t, "the usual time-outs", func() bool {
			c := v.raft.ReloadableConfig()
			return c.ElectionTimeout == electionAfter && c.HeartbeatTimeout == electionAfter
		})
		defer v.close(t)
	}
}

// Followers give up a dead leader though Raft's own next look is an hour away.
func TestSilenceIsNoticed(t *testing.T) {
	all := openThree(t, func(s logStore) logStore { return s })
	for _, v := range all[1:] {
		defer v.close(t)
		testenv.Eventually(t, "it knows who leads", func() bool { return v.Leader() != "" })
		v.elections.mu.Lock()
		v.elections.setTimeouts(2 * time.Hour)
		v.elections.setTimeouts(time.Hour)
		v.elections.mu.Unlock()
	}
	all[0].close(t)
	testenv.Eventually(t, "another one leads", func() bool {
		_, one := all[1].Leads()
		_, other := all[2].Leads()
		return one || other
	})
}
