package node

import (
	"context"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/schedule/book"
)

// raftState is what a cluster's log decides.
type raftState struct {
	machines  *cluster.Machines // all of the following
	jobs      *jobmanager.Replica
	tokens    *token.Book
	level     *cluster.Level
	schedules *book.Book
}

// newRaftState returns that of a process that knows entries up to a version.
func newRaftState(known int) *raftState {
	s := &raftState{jobs: jobmanager.NewReplica(), tokens: new(token.Book), level: cluster.NewLevel(known), schedules: book.New()}
	s.machines = cluster.NewMachines(s.jobs)
	s.machines.Add(token.Machine, s.tokens)
	s.machines.Add(cluster.LevelMachine, s.level)
	s.machines.Add(book.Machine, s.schedules)
	s.machines.Add(recovery.Machine, recovery.NewState(s.tokens, s.schedules))
	return s
}

// Tokens returns who keeps the users' tokens. secret is the cluster's own; without one nobody
// is asked for anything.
func (c *Cluster) Tokens(secret string) *token.Keeper {
	k := newTokenKeeper(c.tokens, c.backups, secret, c.opts.ClusterSecrets, c.book)
	k.Upgraded = func() error {
		return c.versions.RequireLevel(context.Background(), control.Identities, "rotate tokens or use single sign-on")
	}
	return k
}

// Tokens is as that of Cluster, on a job manager that need not lead. It is only for reading.
func (j *JobManager) Tokens(secret string) *token.Keeper {
	return newTokenKeeper(j.state.tokens, j.log, secret, j.opts.ClusterSecrets, j.state.schedules)
}

// submitterOf returns the current identity of whoever is recorded as the submitter of a DAG.
func (c *Cluster) submitterOf(by string) (token.Caller, error) {
	return c.Tokens(c.opts.Secret).Rights(by)
}
