package node

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/disk"
)

// This file takes work away from nodes that cannot write. Each node probes its own disks (package internal/disk), and
// gossips the result.
//
//	a sick task manager   the leader tells the jobs, which fail over if the others have room
//	a sick job manager    abstains from leading if the others can elect a leader without it

// watchDisks starts to probe the data folder of a node. The subfolders are those that may be volumes of their own.
func watchDisks(log *slog.Logger, dir string) *disk.Watcher {
	return disk.Watch(log, dir, "raft", "state", "workers", "inbox", "packs", "plugins", "tasks", "bundles", "sort")
}

// sicknessInterval is how often a job manager looks at what it knows of disks.
const sicknessInterval = time.Second

// A diskView is what a leader knows of the disks of all nodes.
type diskView struct{ *Cluster }

// reports returns the state of each node's disks, by address. That of the leader also has the key "".
func (v diskView) reports() map[string]disk.Report {
	all := map[string]disk.Report{}
	if v.gossip != nil {
		all = v.gossip.Disks()
	}
	all[""] = v.opts.disks.Report()
	if v.rows != nil { // the address of the leader's own slots, which does not gossip
		all[v.rows.Address()] = all[""]
	}
	return all
}

// sick returns why nodes cannot write, with the keys of reports.
func (v diskView) sick() map[string]string {
	sick := map[string]string{}
	for address, r := range v.reports() {
		if r.Sick != "" {
			sick[address] = r.Sick
		}
	}
	return sick
}

// follow tells the jobs when a node gets sick or recovers, until stop is called.
func (v diskView) follow() (stop func()) {
	var told map[string]string
	return background.Every(sicknessInterval, func(context.Context, int) {
		sick := v.sick()
		if !maps.Equal(sick, told) {
			told = sick
			v.Jobs.NotifyNodesChanged()
		}
	})
}

// NodeDisks is the state of the disks of one node.
type NodeDisks struct {
	Node, Role string
	disk.Report
}

// Disks returns the state of the disks of the leader, and of the task managers that report it.
func (c *Cluster) Disks() []NodeDisks {
	reports := diskView{c}.reports()
	all := []NodeDisks{{c.raft.Self().Node, cluster.JobManagerRole, reports[""]}}
	for _, m := range c.memberList() {
		r := reports[m.Rows]
		if m.Node != "" && (r.Sick != "" || r.Disks != nil) {
			all = append(all, NodeDisks{m.Name, cluster.TaskManagerRole, r})
		}
	}
	return all
}

// Disks is like Cluster.Disks on the leader. A follower returns only its own.
func (j *JobManager) Disks() []NodeDisks {
	c := j.Leads()
	if c != nil {
		return c.Disks()
	}
	return []NodeDisks{{j.log.Self().Node, cluster.JobManagerRole, j.opts.disks.Report()}}
}

// abstainWhileSick keeps this job manager from leading while it is sick and the healthy voters are a majority.
// Otherwise every entry needs its disk whoever leads, and it serves what it can.
func (j *JobManager) abstainWhileSick() {
	for clock.Rest(j.ctx, sicknessInterval) == nil {
		voters, _ := j.log.Voters() // none if the log is closed
		abstain := j.opts.disks.Report().Sick != "" && healthyMajority(voters, j.log.Self().Node, j.gossip.Disks())
		j.log.Abstain(abstain)
		// runLeaderLoop ends the term too, but it may wait for the disk that hangs, if only to log. The task managers
		// would keep their leases here, and never look for the next leader.
		was := j.leadership.Load()
		if abstain && was != nil {
			j.leadership.CompareAndSwap(was, nil)
			was.members.Disconnect()
		}
	}
}

// healthyMajority reports whether the voters that gossip has as alive and not sick are a majority without self.
func healthyMajority(members []cluster.Voter, self string, alive map[string]disk.Report) bool {
	margin := 0
	for _, v := range members {
		r, isAlive := alive[v.Address]
		switch {
		case v.Standby:
		case v.Node != self && isAlive && r.Sick == "":
			margin++
		default:
			margin--
		}
	}
	return margin > 0
}

// whyNoLeader returns what this job manager knows of the reason why none leads, or "".
func (j *JobManager) whyNoLeader() string {
	var causes []string
	reports := j.gossip.Disks()
	for _, address := range slices.Sorted(maps.Keys(reports)) {
		if reports[address].Sick != "" && slices.Contains(j.gossip.JobManagers(), address) {
			causes = append(causes, "the job manager at "+address+" is sick: "+reports[address].Sick)
		}
	}
	_, elected := j.log.Leads()
	failure := *cmp.Or(j.leadFailure.Load(), new(""))
	if elected && failure != "" {
		causes = append(causes, "the one at "+j.Address()+" was elected and cannot lead: "+failure)
	}
	return strings.Join(causes, "; ")
}
