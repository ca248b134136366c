package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// This file removes a job manager from the Raft cluster.
//
// A node is removed only if the rest has a quorum at that moment: a majority of the remaining voters must have answered
// a heartbeat that was sent for this check. For example, if one of three voters is down, only that one can be removed.
// Raft does not check this itself. It would switch to the new configuration at once, and could then commit nothing, not
// even the entry that would undo the change.

// A MajorityError reports that a node was not removed, because the remaining voters could not elect a leader.
type MajorityError struct {
	Node      string
	Remaining int      // the number of voters without Node
	Silent    []string // those of them that do not answer
}

// Error names the voters that do not answer, and says what the user can do.
func (e *MajorityError) Error() string {
	if e.Remaining == 0 {
		return fmt.Sprintf("%s is the only job manager with a vote, and a standby cannot take over: add job managers until three vote", e.Node)
	}
	return fmt.Sprintf("removing %s would leave the cluster without a majority: it needs %d of the %d remaining job managers, and there is no answer from %s: start or remove those first",
		e.Node, e.Remaining/2+1, e.Remaining, strings.Join(e.Silent, ", "))
}

// Remove takes a node out of the cluster. It returns a *MajorityError unless a majority of the remaining voters answers.
func (l *Log) Remove(node string) error {
	// Two concurrent removals could each pass the check by counting on the other's node.
	l.removing.Lock()
	defer l.removing.Unlock()
	all, err := l.Voters()
	if err != nil {
		return err
	}
	remaining := slices.DeleteFunc(all, func(v Voter) bool { return v.Standby || v.Node == node })
	unresponsive, err := l.findUnresponsive(remaining)
	if err != nil {
		return err
	}
	if 2*len(unresponsive) >= len(remaining) {
		return &MajorityError{node, len(remaining), unresponsive}
	}
	return configChangeError(l.raft.RemoveServer(raft.ServerID(node), 0, configChangeTimeout).Error())
}

// findUnresponsive sends heartbeats until a majority of the given voters has answered, or for two election timeouts. It
// returns "NODE at ADDRESS" for each voter that has not answered. Voter.Missing is not enough for this, because it
// takes seconds to notice a process that hangs.
func (l *Log) findUnresponsive(voters []Voter) (names []string, _ error) {
	since, deadline := l.acks.nextSeq(), clock.Wall().Monotonic()+2*l.elections.base
	for {
		if err := configChangeError(l.raft.VerifyLeader().Error()); err != nil { // sends heartbeats at once
			return nil, err
		}
		names = nil
		for _, v := range voters {
			if v.Node != l.self.Node && !l.acks.ackedSince(raft.ServerID(v.Node), since) {
				names = append(names, strings.TrimSuffix(v.Node+" at "+v.Address, " at "))
			}
		}
		if len(names) == 0 || 2*len(names) < len(voters) || clock.Wall().Monotonic() > deadline {
			return names, nil
		}
		_ = clock.Sleep(context.Background(), clock.Wall(), l.elections.base/20) // this context is never cancelled
	}
}
