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
	// peerWithin is how long the search for other job managers waits for one that may be gone.
	peerWithin = 2 * time.Second
	// reportWithin is how long a job manager with other settings waits for a leader that can show the reason to users.
	reportWithin = 10 * time.Second
	// complainAfter is how long a job manager waits for the others before it logs that.
	complainAfter = 5 * time.Second
)

// seeds returns the addresses at which other job managers may be, without what gossip says.
func (j *JobManager) seeds() []string {
	return j.distinct(j.others(), j.opts.Join, j.directory.addresses())
}

// candidates returns all addresses at which other job managers may be.
func (j *JobManager) candidates() []string { return j.distinct(j.seeds(), j.gossip.JobManagers()) }

func (j *JobManager) distinct(lists ...[]string) []string {
	all := j.without(slices.Concat(lists...))
	slices.Sort(all)
	return slices.Compact(all)
}

// findPeers asks who is at each of the candidates, and tells the log. It returns the other job managers of this cluster
// by address, and why some candidates gave no answer.
func (j *JobManager) findPeers() (map[string]agreement, error) {
	ctx, cancel := context.WithTimeout(j.ctx, peerWithin)
	defer cancel()
	said, err := j.askAll(ctx, j.candidates())
	self := j.log.Self()
	maps.DeleteFunc(said, func(_ string, a agreement) bool { return a.Cluster != self.Cluster || a.Node == self.Node })
	for address, a := range said {
		if a.Node != "" {
			j.log.Found(a.Node, address)
		}
	}
	return said, err
}

// takePart connects the log to the other job managers if the settings agree, and keeps it connected. It ends the job
// manager if they do not.
func (j *JobManager) takePart() {
	err := j.awaitAgreement()
	if err == nil && j.ctx.Err() == nil {
		j.log.Connect()
		j.wg.Go(j.announce)
		err = j.followLeaders()
	}
	if err != nil {
		j.fail(err)
	}
}

// awaitAgreement returns when this job manager may take part in elections, with an error if it never may.
func (j *JobManager) awaitAgreement() error {
	began, complained := clock.Wall().Monotonic(), false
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
		ours := j.agreement()
		if slices.Equal(voters, []string{ours.Node}) { // it alone decides what the settings are
			return nil
		}
		others, unanswered := j.findPeers()
		may, conflict := ours.mayConnect(others, voters)
		waited := clock.Wall().Monotonic() - began
		if may || conflict != nil && (j.tellAny(others, conflict) || waited > reportWithin) {
			return conflict
		}
		if waited > complainAfter && !complained {
			complained = true
			reasons := []error{unanswered}
			for _, address := range slices.Sorted(maps.Keys(others)) {
				reasons = append(reasons, ours.conflict(address, others[address]))
			}
			j.opts.Log.Warn("this job manager waits until a majority of the job managers runs with the same settings", "reason", errors.Join(reasons...))
		}
		pause := enterEvery
		if complained {
			pause = announceEvery
		}
		if clock.Sleep(j.ctx, clock.Wall(), pause) != nil {
			return nil
		}
	}
}

// tellAny reports whether the leader of some job managers has heard why this one cannot join.
func (j *JobManager) tellAny(others map[string]agreement, why error) bool {
	for _, a := range others {
		if a.Leader != "" && j.tell(a.Leader, why) {
			return true
		}
	}
	return false
}

// followLeaders looks for job managers that have moved while there is no leader, and compares its settings with those
// of each new leader.
func (j *JobManager) followLeaders() error {
	for compared := uint64(0); clock.Rest(j.ctx, announceEvery) == nil; {
		leader, term := j.log.Leader(), j.log.Term()
		if leader == "" {
			_, _ = j.findPeers() // Raft logs whom it cannot reach
			continue
		}
		if leader == j.Address() || term == compared {
			continue
		}
		theirs, ok := j.members(j.ctx, []string{leader})[leader]
		if !ok || theirs.Cluster != j.log.Self().Cluster {
			continue
		}
		if err := j.agreement().mayFollow(leader, theirs); err != nil {
			j.tell(leader, err)
			return err
		}
		compared = term
	}
	return nil
}
