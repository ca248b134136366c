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
	p := &electionTuner{raft: r, base: base, stop: stop, leaderLost: make(chan struct{}, 1)}
	r.RegisterObserver(raft.NewObserver(nil, false, p.observe))
	// The observer only sees changes from now on.
	leader, _ := r.LeaderWithID()
	p.setHasLeader(leader != "")
	if alone {
		p.mu.Lock()
		p.forceLeaderCheck()
		p.mu.Unlock()
	} else {
		go p.watchLeaderContact(ctx)
	}
	go p.extendTimeouts(ctx)
	return p
}

// observe is a raft.FilterFn that is used as a callback. It returns false, because the observer has no channel.
func (p *electionTuner) observe(o *raft.Observation) bool {
	if o, ok := o.Data.(raft.LeaderObservation); ok {
		p.setHasLeader(o.LeaderAddr != "")
	}
	return false
}

func (p *electionTuner) setHasLeader(hasLeader bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasLeader = hasLeader
	if hasLeader {
		p.setTimeouts(p.base)
		return
	}
	select {
	case p.leaderLost <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// setTimeouts sets the heartbeat and the election timeout. p.mu must be held.
func (p *electionTuner) setTimeouts(d time.Duration) {
	c := p.raft.ReloadableConfig()
	if c.ElectionTimeout != d {
		c.HeartbeatTimeout, c.ElectionTimeout = d, d
		_ = p.raft.ReloadConfig(c) // it cannot fail: Raft has accepted base, and d is not below that
	}
}

// forceLeaderCheck makes a follower check now whether its leader has timed out. The library has no call for that, but
// it checks whenever the timeout gets shorter, so the timeout is raised by a nanosecond and lowered again. p.mu must be
// held.
func (p *electionTuner) forceLeaderCheck() {
	p.setTimeouts(p.base + 1)
	p.setTimeouts(p.base)
}

// extendTimeouts keeps the timeouts at a quarter of the time that has passed without a leader, within their bounds. It
// runs until ctx ends.
func (p *electionTuner) extendTimeouts(ctx context.Context) {
	for {
		select {
		case <-p.leaderLost:
		case <-ctx.Done():
			return
		}
		for since := clock.Wall().Monotonic(); clock.Sleep(ctx, clock.Wall(), p.base) == nil; {
			p.mu.Lock()
			hasLeader := p.hasLeader
			if !hasLeader {
				p.setTimeouts(min(max(p.base, (clock.Wall().Monotonic()-since)/4), maxTimeoutFactor*p.base))
			}
			p.mu.Unlock()
			if hasLeader {
				break
			}
		}
	}
}

// watchLeaderContact forces a check when the leader has been silent for 1.5 to 1.75 timeouts. It runs until ctx ends.
func (p *electionTuner) watchLeaderContact(ctx context.Context) {
	r := rand.New(rand.NewPCG(uint64(clock.Wall().Now().UnixNano()), 0))
	for left := p.base; clock.Sleep(ctx, clock.Wall(), left) == nil; {
		// The random share keeps two followers from becoming candidates at once and splitting the vote.
		maxSilence := p.base*3/2 + time.Duration(r.Int64N(int64(p.base/4)))
		left = maxSilence - clock.Wall().Now().Sub(p.raft.LastContact())
		if left > 0 {
			continue
		}
		p.mu.Lock()
		left = p.base
		if p.hasLeader && p.raft.State() == raft.Follower {
			p.forceLeaderCheck()
		}
		p.mu.Unlock()
	}
}
