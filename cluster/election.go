package cluster

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// This file adjusts the timeouts of hashicorp/raft at run time, so that a lost leader is replaced both reliably and
// fast.
//
//   - While there is no leader, the election timeout grows. Each vote waits for several disk writes on two nodes. If
//     these took longer than a fixed timeout, no candidate would ever win.
//   - A follower gives up a silent leader after about 1.5 timeouts. The library alone checks only every one to two
//     timeouts, so it may need three. Until then the follower refuses its vote to other candidates, which retry only
//     after up to two more timeouts.
//
// The timeouts stay between the configured base and maxTimeoutFactor times that, and return to the base as soon as a
// leader is known. Only timing changes, so Raft's safety is not affected.

// An electionTuner adjusts the timeouts of one Raft node.
type electionTuner struct {
	raft       *raft.Raft
	base       time.Duration // the election and heartbeat timeout while there is a leader
	stop       context.CancelFunc
	leaderLost chan struct{} // wakes extendTimeouts; has a buffer of one

	mu        sync.Mutex // guards hasLeader, and serializes changes of the timeouts
	hasLeader bool
}

// maxTimeoutFactor limits the timeouts to this multiple of the base. The limit matters after a network partition,
// because voters need about one such timeout to elect a leader once they reach each other again.
const maxTimeoutFactor = 8

// newElectionTuner starts to watch a node. A node that is alone has no leader to wait for, and starts its election at
// once.
func newElectionTuner(r *raft.Raft, base time.Duration, alone bool) *electionTuner {
	ctx, stop := context.WithCancel(context.Background())
	t := &electionTuner{raft: r, base: base, stop: stop, leaderLost: make(chan struct{}, 1)}
	r.RegisterObserver(raft.NewObserver(nil, false, t.observe))
	// The observer only sees changes from now on.
	leader, _ := r.LeaderWithID()
	t.setHasLeader(leader != "")
	if alone {
		t.mu.Lock()
		t.forceLeaderCheck()
		t.mu.Unlock()
	} else {
		go t.watchLeaderContact(ctx)
	}
	go t.extendTimeouts(ctx)
	return t
}

// observe is a raft.FilterFn that is used as a callback. It returns false, because the observer has no channel.
func (t *electionTuner) observe(o *raft.Observation) bool {
	if o, ok := o.Data.(raft.LeaderObservation); ok {
		t.setHasLeader(o.LeaderAddr != "")
	}
	return false
}

func (t *electionTuner) setHasLeader(hasLeader bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hasLeader = hasLeader
	if hasLeader {
		t.setTimeouts(t.base)
		return
	}
	select {
	case t.leaderLost <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// setTimeouts sets the heartbeat and the election timeout. t.mu must be held.
func (t *electionTuner) setTimeouts(d time.Duration) {
	c := t.raft.ReloadableConfig()
	if c.ElectionTimeout != d {
		c.HeartbeatTimeout, c.ElectionTimeout = d, d
		_ = t.raft.ReloadConfig(c) // it cannot fail: Raft has accepted base, and d is not below that
	}
}

// forceLeaderCheck makes a follower check now whether its leader has timed out. The library has no call for that, but
// it checks whenever the timeout gets shorter, so the timeout is raised by a nanosecond and lowered again. t.mu must be
// held.
func (t *electionTuner) forceLeaderCheck() {
	t.setTimeouts(t.base + 1)
	t.setTimeouts(t.base)
}

// extendTimeouts keeps the timeouts at a quarter of the time that has passed without a leader, within their bounds. It
// runs until ctx ends.
func (t *electionTuner) extendTimeouts(ctx context.Context) {
	for {
		select {
		case <-t.leaderLost:
		case <-ctx.Done():
			return
		}
		for since := clock.Wall().Monotonic(); clock.Sleep(ctx, clock.Wall(), t.base) == nil; {
			t.mu.Lock()
			hasLeader := t.hasLeader
			if !hasLeader {
				t.setTimeouts(min(max(t.base, (clock.Wall().Monotonic()-since)/4), maxTimeoutFactor*t.base))
			}
			t.mu.Unlock()
			if hasLeader {
				break
			}
		}
	}
}

// watchLeaderContact forces a check when the leader has been silent for 1.5 to 1.75 timeouts. It runs until ctx ends.
func (t *electionTuner) watchLeaderContact(ctx context.Context) {
	r := rand.New(rand.NewPCG(uint64(clock.Wall().Now().UnixNano()), 0))
	for left := t.base; clock.Sleep(ctx, clock.Wall(), left) == nil; {
		// The random share keeps two followers from becoming candidates at once and splitting the vote.
		maxSilence := t.base*3/2 + time.Duration(r.Int64N(int64(t.base/4)))
		left = maxSilence - clock.Wall().Now().Sub(t.raft.LastContact())
		if left > 0 {
			continue
		}
		t.mu.Lock()
		left = t.base
		if t.hasLeader && t.raft.State() == raft.Follower {
			t.forceLeaderCheck()
		}
		t.mu.Unlock()
	}
}
