package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const (
	// peerTimeout is how long the search for other job managers waits for one that may be gone.
	peerTimeout = 2 * time.Second
	// reportTimeout is how long a job manager with other settings waits for a leader that can show the reason to users.
	reportTimeout = 10 * time.Second
	// warnAfter is how long a job manager waits for the others before it logs that.
	warnAfter = 5 * time.Second
)

// seeds returns the addresses at which other job managers may be, without what gossip says.
func (j *JobManager) seeds() []string {
	return j.distinct(j.otherAddresses(), j.opts.Join, j.directory.addresses())
}

// candidates returns all addresses at which other job managers may be.
func (j *JobManager) candidates() []string { return j.distinct(j.seeds(), j.gossip.JobManagers()) }

func (j *JobManager) distinct(lists ...[]string) []string {
	all := j.withoutSelf(slices.Concat(lists...))
	slices.Sort(all)
	return slices.Compact(all)
}

// findPeers asks who is at each of the candidates, and tells the log. It returns the other job managers of this cluster
// by address, and why some candidates gave no answer.
func (j *JobManager) findPeers() (map[string]peerInfo, error) {
	ctx, cancel := context.WithTimeout(j.ctx, peerTimeout)
	defer cancel()
	answers, err := j.describeAll(ctx, j.candidates())
	self := j.log.Self()
	maps.DeleteFunc(answers, func(_ string, a peerInfo) bool { return a.Cluster != self.Cluster || a.Node == self.Node })
	for address, a := range answers {
		if a.Node != "" {
			j.log.Found(a.Node, address)
		}
	}
	return answers, err
}

// connectToPeers connects the log to the other job managers if the settings agree, and keeps it connected. It ends the job
// manager if they do not.
func (j *JobManager) connectToPeers() {
	err := j.awaitMatchingSettings()
	if err == nil && j.ctx.Err() == nil {
		j.log.Connect()
		j.wg.Go(j.announce)
		err = j.followLeaders()
	}
	if err != nil {
		j.fail(err)
	}
}

// awaitMatchingSettings returns when this job manager may take part in elections, with an error if it never may.
func (j *JobManager) awaitMatchingSettings() error {
	began, warned := clock.Wall().Monotonic(), false
	for {
		all, err := j.log.Voters()
		if err != nil {
			return err
		}
		var voters []string
		for _, v := range all {
			if !v.Standby {
				voters = append(voters, v.Node)
			}
		}
		ours := j.describeSelf()
		if slices.Equal(voters, []string{ours.Node}) { // it alone decides what the settings are
			return nil
		}
		others, unanswered := j.findPeers()
		may, conflict := ours.mayConnect(others, voters)
		waited := clock.Wall().Monotonic() - began
		if may || conflict != nil && (j.reportToAnyLeader(others, conflict) || waited > reportTimeout) {
			return conflict
		}
		if waited > warnAfter && !warned {
			warned = true
			reasons := []error{unanswered}
			for _, address := range slices.Sorted(maps.Keys(others)) {
				reasons = append(reasons, ours.conflict(address, others[address]))
			}
			j.opts.Log.Warn("this job manager waits until a majority of the job managers runs with the same settings", "reason", errors.Join(reasons...))
		}
		pause := joinRetryInterval
		if warned {
			pause = announceInterval
		}
		if clock.Sleep(j.ctx, clock.Wall(), pause) != nil {
			return nil
		}
	}
}

// reportToAnyLeader reports whether the leader of some job managers has heard why this one cannot join.
func (j *JobManager) reportToAnyLeader(others map[string]peerInfo, why error) bool {
	for _, a := range others {
		if a.Leader != "" && j.reportOwnRefusal(a.Leader, why) {
			return true
		}
	}
	return false
}

// followLeaders looks for job managers that have moved while there is no leader, and compares its settings with those
// of each new leader.
func (j *JobManager) followLeaders() error {
	for compared := uint64(0); clock.Rest(j.ctx, announceInterval) == nil; {
		leader, term := j.log.Leader(), j.log.Term()
		if leader == "" {
			_, _ = j.findPeers() // Raft logs whom it cannot reach
			continue
		}
		if leader == j.Address() || term == compared {
			continue
		}
		theirs, ok := j.describeReachable(j.ctx, []string{leader})[leader]
		if !ok || theirs.Cluster != j.log.Self().Cluster {
			continue
		}
		if err := j.describeSelf().checkMayFollow(leader, theirs); err != nil {
			j.reportOwnRefusal(leader, err)
			return err
		}
		compared = term
	}
	return nil
}
