package node

import (
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/schedule/book"
)

// This file assembles the state machines that the Raft log replicates: jobs, tokens, DAGs and the protocol level. Every
// job manager has them and keeps them across terms, so a follower can authenticate users, and a new leader starts with
// the current state. The file also gives access to the tokens in that state.

// raftState is the result of applying a cluster's Raft log.
type raftState struct {
	machines  *cluster.Machines // dispatches each entry to its state machine
	jobs      *jobmanager.Replica
	tokens    *token.Book
	level     *cluster.Level
	schedules *book.Book
}

// newRaftState returns the empty state of a process that understands entries up to the protocol version known.
func newRaftState(known int) *raftState {
	s := &raftState{jobs: jobmanager.NewReplica(), tokens: new(token.Book), level: cluster.NewLevel(known), schedules: book.New()}
	s.machines = cluster.NewMachines(s.jobs)
	s.machines.Add(token.Machine, s.tokens)
	s.machines.Add(cluster.LevelMachine, s.level)
	s.machines.Add(book.Machine, s.schedules)
	s.machines.Add(recovery.Machine, recovery.NewState(s.tokens, s.schedules))
	return s
}

// Tokens returns the keeper of the users' tokens. secret is the cluster secret. If it is empty, users are not
// authenticated.
func (c *Cluster) Tokens(secret string) *token.Keeper {
	return newTokenKeeper(c.tokens, c.backups, secret, c.opts.ClusterSecrets, c.book)
}

// Tokens is like Cluster.Tokens, but also works on a follower. The result is only for reading.
func (j *JobManager) Tokens(secret string) *token.Keeper {
	return newTokenKeeper(j.state.tokens, j.log, secret, j.opts.ClusterSecrets, j.state.schedules)
}

// submitterOf returns the current identity of whoever is recorded as the submitter of a DAG.
func (c *Cluster) submitterOf(by string) (token.Caller, error) {
	return c.Tokens(c.opts.Secret).Rights(by)
}
