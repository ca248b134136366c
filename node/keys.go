package node

import (
	"context"
	"sync"

	"github.com/weirstream/weir/cluster"
)

// This file collects the status of the keys with which the nodes of a cluster authenticate each other, so that an
// operator can follow a key rotation. A node that does not answer is listed with its error.

// NodeKeys returns the keys that this job manager uses and, if it leads, those of each task manager. With all, it also
// asks the other job managers. It returns nothing for a cluster without keys.
func (j *JobManager) NodeKeys(ctx context.Context, all bool) []cluster.NodeKeys {
	if j.opts.Keys == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	self := j.log.Self().Node
	nodes := []cluster.NodeKeys{{Node: self, Role: cluster.JobManagerRole, KeyStatus: j.opts.Keys.Status()}}
	addrs := []string{j.Address()} // addrs[i] is the address of nodes[i]
	voters, _ := j.log.Voters()    // none if the log is closed
	for _, v := range voters {
		if all && v.Node != self {
			nodes = append(nodes, cluster.NodeKeys{Node: v.Node, Role: cluster.JobManagerRole})
			addrs = append(addrs, v.Address)
		}
	}
	c := j.Leads()
	if c != nil {
		for _, m := range c.members.List() {
			nodes = append(nodes, cluster.NodeKeys{Node: m.Name, Role: cluster.TaskManagerRole})
			addrs = append(addrs, m.Rows)
		}
	}
	var wg sync.WaitGroup
	for i := 1; i < len(nodes); i++ { // node 0 is this one
		wg.Go(func() {
			var err error
			nodes[i].KeyStatus, err = j.port.KeysAt(ctx, addrs[i])
			if err != nil {
				nodes[i].Error = err.Error()
			}
		})
	}
	wg.Wait()
	return nodes
}
