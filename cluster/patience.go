package cluster

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// patience gives elections more time the longer there is no leader. Each vote waits for several
// writes of two disks: where these take longer than an election, nobody would ever win one.
type patience struct {
	raft *raft.Raft
	base time.Duration // an election's time-out, and a leader's to be heard, as long as all is well
	stop context.CancelFunc
	lost chan struct{} // has something when the leader was lost

	mu     sync.Mutex // held while the time-outs change
	leader bool       // there is one
}

// mostPatience is how many times as long as usual an election may take. Voters that were all cut
// off from one another need as long to find a leader when they hear each other again.
const mostPatience = 8

// newPatience starts to watch a node. One that is alone has no leader to wait for, and stands for election at once.
func newPatience(r *raft.Raft, base time.Duration, alone bool) *patience {
	ctx, stop := context.WithCancel(context.Background())
	p := &patience{raft: r, base: base, stop: stop, lost: make(chan struct{}, 1)}
	r.RegisterObserver(raft.NewObserver(nil, false, p.observe))
	leader, _ := r.LeaderWithID()
	p.found(leader != "")
	if alone {
		p.mu.Lock()
		p.hurry()
		p.mu.Unlock()
	} else {
		go p.listen(ctx)
	}
	go p.run(ctx)
	return p
}

// observe is a raft.FilterFn: what Raft tells ends here.
func (p *patience) observe(o *raft.Observation) bool {
	if o, ok := o.Data.(raft.LeaderObservation); ok {
		p.found(o.LeaderAddr != "")
	}
	return false
}

func (p *patience) found(leader bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leader = leader
	if leader {
		p.wait(p.base) // who leads is heard that often from now on
		return
	}
	select {
	case p.lost <- struct{}{}:
	default:
	}
}

// wait sets the time-outs; mu is held.
func (p *patience) wait(d time.Duration) {
	c := p.raft.ReloadableConfig()
	if c.ElectionTimeout != d {
		c.HeartbeatTimeout, c.ElectionTimeout = d, d
		_ = p.raft.ReloadConfig(c) // none is below base, which was taken
	}
}

// hurry makes a follower check for its leader now, as Raft does when its time-out gets shorter; mu is held.
func (p *patience) hurry() {
	p.wait(p.base + 1)
	p.wait(p.base)
}

func (p *patience) run(ctx context.Context) {
	for {
		select {
		case <-p.lost:
		case <-ctx.Done():
			return
		}
		for since := clock.Wall().Monotonic(); clock.Sleep(ctx, clock.Wall(), p.base) == nil; {
			p.mu.Lock()
			leader := p.leader
			if !leader {
				p.wait(min(max(p.base, (clock.Wall().Monotonic()-since)/4), mostPatience*p.base))
			}
			p.mu.Unlock()
			if leader {
				break
			}
		}
	}
}

// listen lets a follower give up a leader that is silent for half as long again as it may be. Raft looks only every one
// to two time-outs, so one follower may refuse its vote to the other for three, and that one asks again after up to two.
func (p *patience) listen(ctx context.Context) {
	r := rand.New(rand.NewPCG(uint64(clock.Wall().Now().UnixNano()), 0))
	for left := p.base; clock.Sleep(ctx, clock.Wall(), left) == nil; {
		due := p.base*3/2 + time.Duration(r.Int64N(int64(p.base/4))) // two that stand at once would both lose
		left = due - clock.Wall().Now().Sub(p.raft.LastContact())
		if left > 0 {
			continue
		}
		p.mu.Lock()
		left = p.base
		if p.leader && p.raft.State() == raft.Follower {
			p.hurry()
		}
		p.mu.Unlock()
	}
}
