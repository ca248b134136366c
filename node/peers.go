package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// This file finds the other job managers, and keeps one with the wrong settings out of Raft elections. Any job manager
// may become the leader, and all jobs would then run with its settings.
//
// A job manager therefore starts with its Raft replica isolated, and connects it only after a comparison with its peers
// has succeeded. From then on it compares its settings with those of each new leader, and fails at a conflict.
// shared_settings.go has the rules of both comparisons.
//
// Addresses may change at any restart. They come from the Raft configuration, --join, the checkpoint store and gossip,
// and Raft is given a new one only after the node there has named this cluster.

const (
	// peerTimeout is how long the search for other job managers waits for one that may be gone.
	peerTimeout = 2 * time.Second
	// reportTimeout is how long a job manager with other settings waits for a leader that can show the reason to users.
	reportTimeout = 10 * time.Second
	// warnAfter is how long a job manager waits for the others before it logs a warning.
	warnAfter = 5 * time.Second
)

// seeds returns the addresses at which other job managers may be, except those from gossip, which starts from these.
func (j *JobManager) seeds() []string {
	return j.distinct(j.otherAddresses(), j.opts.Join, j.directory.addresses())
}

// candidates returns all addresses at which other job managers may be.
func (j *JobManager) candidates() []string { return j.distinct(j.seeds(), j.gossip.JobManagers()) }

// distinct merges lists of addresses, without duplicates and without this job manager's own.
func (j *JobManager) distinct(lists ...[]string) []string {
	all := j.withoutSelf(slices.Concat(lists...))
	slices.Sort(all)
	return slices.Compact(all)
}

// findPeers asks who is at each candidate address, and passes the addresses of members to the Raft log. It returns the
// other job managers of this cluster by address, and why some candidates gave no answer.
func (j *JobManager) findPeers() (map[string]peerInfo, error) {
	ctx, cancel := context.WithTimeout(j.ctx, peerTimeout)
	defer cancel()
	answers, err := j.describeAll(ctx, j.candidates())
	self := j.log.Self()
	maps.DeleteFunc(answers, func(_ string, a peerInfo) bool { return a.Cluster != self.Cluster || a.Node == self.Node })
	for address, a := range answers {
		j.log.Found(a.Node, address)
	}
	return answers, err
}

// connectToPeers connects the Raft replica to the other job managers if the settings agree, and keeps it connected. It
// fails the job manager if they do not.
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

// awaitMatchingSettings blocks until this job manager may take part in elections, or is closed. It returns an error if
// the settings conflict.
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
		if slices.Equal(voters, []string{ours.Node}) { // the only voter decides what the settings are
			return nil
		}
		others, unanswered := j.findPeers()
		may, conflict := ours.mayConnect(others, voters)
		waited := clock.Wall().Monotonic() - began
		// A conflict is fatal, but it is first reported to a leader if possible, so that users can see it.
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

// reportToAnyLeader tells the leader of any of the others why this job manager cannot join, and reports success.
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
	// compared is the last term whose leader has passed the comparison.
	for compared := uint64(0); clock.Rest(j.ctx, announceInterval) == nil; {
		leader, term := j.log.Leader(), j.log.Term()
		if leader == "" {
			_, _ = j.findPeers() // Raft already logs the peers that it cannot reach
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
