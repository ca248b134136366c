package node

import (
	"slices"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/health"
)

// This file computes the readiness of job managers and task managers, as a Kubernetes readiness probe reports it. A
// rolling update stops the next node as soon as the previous one is ready. So a job manager is ready only if it could
// replace another one: it knows a leader, has caught up with the Raft log, and is not waiting to become a voter.
//
// The decisions are pure functions of small views, so that tests can cover them without a cluster.

// Readiness reports whether this job manager can answer users and replace another one.
func (j *JobManager) Readiness() health.State {
	members, err := j.log.Voters()
	if err != nil {
		return health.Stopping // the log is closed
	}
	return replicaView{
		self: j.log.Self().Node, members: members, applied: j.log.KeepsUp(), hasJobs: j.Leads() != nil,
		sick: j.opts.disks.Report().Sick != "",
	}.readiness()
}

// A replicaView is what a job manager knows about its own role in the cluster.
type replicaView struct {
	self    string
	members []cluster.Voter
	applied bool // it has applied every entry that it knows to be committed
	hasJobs bool // it has taken the jobs over as the leader
	sick    bool // it cannot write to its disks
}

func (v replicaView) readiness() health.State {
	// One that still leads has nobody to leave that to, and a load balancer must not cut users off from it.
	if v.sick && !v.hasJobs {
		return health.Sick
	}
	i := slices.IndexFunc(v.members, func(m cluster.Voter) bool { return m.Node == v.self })
	if i < 0 {
		return health.Starting
	}
	// A standby that will get no vote, such as the second of two job managers, must not wait for one.
	awaitsVote := len(cluster.Votes(v.members, func(node string) bool { return node == v.self })) > 0
	switch leads := v.members[i].Leads; {
	case !slices.ContainsFunc(v.members, func(m cluster.Voter) bool { return m.Leads }):
		return health.NoLeader
	case leads && !v.hasJobs, !leads && (!v.applied || awaitsVote):
		return health.CatchingUp
	}
	return health.Ready
}

// A taskManagerView is what a task manager knows about its own role in the cluster.
type taskManagerView struct {
	joined    bool // a leader has accepted it at least once
	connected bool // it is connected to a leader now
	ingress   bool // it has the label ingress
	listening bool // it has opened the webhooks that the lake lists
	sick      bool // it cannot write to its disks
}

func (v taskManagerView) readiness() health.State {
	switch {
	case v.sick && v.ingress: // it cannot store webhooks, so the load balancer must send them to others
		return health.Sick
	case !v.joined, v.ingress && !v.listening:
		return health.Starting
	case !v.connected && !v.ingress: // an ingress node accepts webhooks without a leader, so it stays in its load balancer
		return health.NoLeader
	}
	return health.Ready
}
