package node

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/node/audits"
)

// This file connects the leader's Auditor to the nodes that run the processes of DAG tasks.

func auditOptions(c *Cluster) audits.Options {
	s := c.Scheduler
	return audits.Options{
		Jobs: c.Jobs, Settings: c.settings, Datasets: c.datasets, Store: c.store, Log: c.opts.Log, Tasks: taskLink{s},
		Erasures: func(ctx context.Context) (*erasure.Ledger, error) { return c.erasures.Ledger(ctx) },
		Nodes: func() (names []string) {
			for _, n := range s.taskNodes() {
				switch {
				case n.Places == 0:
				case n.Name != s.localNodeName():
					names = slices.Insert(names, 0, n.Name)
				case c.opts.Apart != nil: // otherwise this program is not weir, but one that embeds a cluster
					names = append(names, n.Name)
				}
			}
			return names
		},
		Env: func(node string) map[string]string {
			checkpoints := c.opts.Checkpoints
			_ = makeAbsolute(&checkpoints) // a process that cannot open the store says so
			env := map[string]string{audits.CheckpointsVariable: checkpoints}
			if node == s.localNodeName() { // other nodes have their own folder, which is the default in images
				env["WEIR_SECRETS"], _ = filepath.Abs(c.opts.Secrets.Dir())
			}
			return env
		},
	}
}
