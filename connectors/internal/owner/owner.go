// Package owner identifies the pipeline that uses something in an outside system which two must not share, such as a
// replication slot or a transactional id. Connectors store an Owner in that system, as JSON.
package owner

import "github.com/weirstream/weir/stream/spi"

// An Owner is a pipeline of a cluster.
type Owner struct {
	Pipeline string `json:"pipeline"`
	Cluster  string `json:"cluster,omitempty"`
	Store    string `json:"store"` // identifies the checkpoint store; empty outside a cluster
}

// Of returns the pipeline that a connector runs in.
func Of(env spi.Env) Owner {
	return Owner{string(env.Pipeline), env.Settings["cluster.id"], env.Settings["cluster.store"]}
}

// SameCluster reports whether two owners run in one cluster. Its id changes in a recovery, and its store can move.
func (o Owner) SameCluster(other Owner) bool {
	return o.Store == other.Store || o.Cluster != "" && o.Cluster == other.Cluster
}

// Is reports whether two owners are the same pipeline of one cluster.
func (o Owner) Is(other Owner) bool { return o.Pipeline == other.Pipeline && o.SameCluster(other) }
