package local

import (
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/node/savepoints"
)

// This file keeps the released API of Cluster. Its methods were once those of one type, and now belong to the parts of
// a leader in and below package node. Cluster embeds those parts, so that each method keeps its name and needs no
// forwarding. The other methods and the fields that the parts promote are Weir's own, and may change.

// A Cluster is a running cluster in one process, or the leader of a larger one.
type Cluster struct {
	Jobs *jobmanager.Manager

	*leader
	*guard
	*savepointService
	*projectService
	*planner
	*rebuilds
}

// These aliases keep the embedded fields unexported.
type (
	leader           = node.Cluster
	guard            = access.Guard
	savepointService = savepoints.Service
	projectService   = projects.Service
	planner          = queries.Planner
	rebuilds         = queries.Rebuilds
)

func newCluster(c *node.Cluster) *Cluster {
	return &Cluster{
		Jobs: c.Jobs, leader: c, guard: c.Access, savepointService: c.Savepoints, projectService: c.ProjectService,
		planner: c.Queries, rebuilds: c.Rebuilds,
	}
}
