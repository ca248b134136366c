package node

import (
	"testing"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/health"
)

func TestJobManagerReadiness(t *testing.T) {
	leader, voter, standby := cluster.Voter{Node: "a", Leads: true}, cluster.Voter{Node: "b"}, cluster.Voter{Node: "c", Standby: true}
	type members = []cluster.Voter
	for _, tt := range []struct {
		name string
		view replicaView
		want health.State
	}{
		{"not admitted yet", replicaView{self: "c", members: members{leader}, applied: true}, health.Starting},
		{"during an election", replicaView{self: "b", members: members{{Node: "a"}, voter}}, health.NoLeader},
		{"deposed, but still with the jobs", replicaView{self: "b", members: members{{Node: "a"}, voter}, hasJobs: true}, health.NoLeader},
		{"elected, but without the jobs", replicaView{self: "a", members: members{leader, voter}, applied: true}, health.CatchingUp},
		{"a leader that is applying an entry", replicaView{self: "a", members: members{leader, voter}, hasJobs: true}, health.Ready},
		{"a follower that replays the log", replicaView{self: "b", members: members{leader, voter}}, health.CatchingUp},
		{"a sick follower", replicaView{self: "b", members: members{leader, voter}, applied: true, sick: true},
			health.Sick},
		{"sick, but nobody can take over", replicaView{self: "a", members: members{leader}, hasJobs: true, sick: true},
			health.Ready},
		{"a follower", replicaView{self: "b", members: members{leader, voter}, applied: true}, health.Ready},
		{"a standby that is due for a vote", replicaView{self: "c", members: members{leader, voter, standby}, applied: true}, health.CatchingUp},
		{"the second of two", replicaView{self: "c", members: members{leader, standby}, applied: true}, health.Ready},
	} {
		if got := tt.view.readiness(); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestTaskManagerReadiness(t *testing.T) {
	for _, tt := range []struct {
		name string
		view taskManagerView
		want health.State
	}{
		{"not joined yet", taskManagerView{}, health.Starting},
		{"joined", taskManagerView{joined: true, connected: true}, health.Ready},
		{"sick", taskManagerView{joined: true, connected: true, sick: true}, health.Ready},
		{"sick ingress", taskManagerView{joined: true, ingress: true, listening: true, sick: true}, health.Sick},
		{"the leader is lost", taskManagerView{joined: true}, health.NoLeader},
		{"ingress before its ports are open", taskManagerView{joined: true, connected: true, ingress: true}, health.Starting},
		{"ingress without a leader", taskManagerView{joined: true, ingress: true, listening: true}, health.Ready},
	} {
		if got := tt.view.readiness(); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
