package cluster

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// electionTuner gives elections more time the longer there is no leader. Each vote waits for several
// writes of two disks: where these take longer than an election, nobody would ever win one.
type electionTuner struct {
	raft       *raft.Raft
	base       time.Duration // an election's time-out, and a leader's to be heard, as long as all is well
	stop       context.CancelFunc
	leaderLost chan struct{} // has something when the leader was lost

	mu        sync.Mutex // held while the time-outs change
	hasLeader bool       // there is one
}

// maxTimeoutFactor is how many times as long as usual an election may take. Voters that were all cut
// off from one another need as long to find a leader when they hear each other again.
const maxTimeoutFactor = 8

// newElectionTuner starts to watch a node. One that is alone has no leader to wait for, and stands for election at once.
func newElectionTuner(r *raft.Raft, base time.Duration, alone bool) *electionTuner {
	ctx, stop := context.WithCancel(context.Background())
	p := &electionTuner{raft: r, base: base, stop: stop, leaderLost: make(chan struct{}, 1)}
	r.RegisterObserver(raft.NewObserver(nil, false, p.observe))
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

// observe is a raft.FilterFn: what Raft tells ends here.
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
		p.setTimeouts(p.base) // who leads is heard that often from now on
		return
	}
	select {
	case p.leaderLost <- struct{}{}:
	default:
	}
}

// setTimeouts sets the time-outs; mu is held.
func (p *electionTuner) setTimeouts(d time.Duration) {
	c := p.raft.ReloadableConfig()
	if c.ElectionTimeout != d {
		c.HeartbeatTimeout, c.ElectionTimeout = d, d
		_ = p.raft.ReloadConfig(c) // none is below base, which was taken
	}
}

// forceLeaderCheck makes a follower check for its leader now, as Raft does when its time-out gets shorter; mu is held.
func (p *electionTuner) forceLeaderCheck() {
	p.setTimeouts(p.base + 1)
	p.setTimeouts(p.base)
}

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

// watchLeaderContact lets a follower give up a leader that is silent for half as long again as it may be. Raft looks only every one
// to two time-outs, so one follower may refuse its vote to the other for three, and that one asks again after up to two.
func (p *electionTuner) watchLeaderContact(ctx context.Context) {
	r := rand.New(rand.NewPCG(uint64(clock.Wall().Now().UnixNano()), 0))
	for left := p.base; clock.Sleep(ctx, clock.Wall(), left) == nil; {
		maxSilence := p.base*3/2 + time.Duration(r.Int64N(int64(p.base/4))) // two that stand at once would both lose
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
