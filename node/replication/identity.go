package replication

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/datasets"
)

// This file adds the identity of the cluster to the settings of each deployment. Two clusters that run the same job must
// not share a PostgreSQL replication slot, a MySQL server id or Kafka's transactional ids.
//
//	cluster.id             is empty in a cluster of one process, and is new after a recovery
//	cluster.store          stands for the checkpoint store, and so outlasts a recovery and weir dev --fresh
//	pipeline.checkpointed  says whether the pipeline has ever begun a checkpoint here

// An Identity has the settings that tell one cluster from another.
type Identity map[string]string

// NewIdentity returns the identity of a cluster, given its id and the location of its checkpoint store.
func NewIdentity(cluster, store string) Identity {
	return Identity{"cluster.id": cluster, "cluster.store": storeID(store)}
}

// AddTo adds the identity to a deployment. It returns any other message as it is.
func (id Identity) AddTo(m control.Message) control.Message {
	d, ok := m.(control.Deploy)
	if !ok {
		return m
	}
	d.Settings = control.MergeSettings(control.MergeSettings(d.Settings, id), map[string]string{
		"pipeline.checkpointed": strconv.FormatBool(d.LastEpoch > 0),
	})
	return d
}

// ReadsDatabase reports whether an operator is a change data capture source.
func ReadsDatabase(op dataflow.Operator) bool {
	return op.Kind == dataflow.KindSource && op.Connector != nil &&
		(op.Connector.Kind == postgres.Kind || op.Connector.Kind == mysql.Kind)
}

// storeID returns a hash of where a store is. It does not depend on credentials.
func storeID(location string) string {
	options, _ := objstore.PublicOptions(location)
	at, server := datasets.Normalize(datasets.WithoutAccess(location)), options.Get("endpoint")+options.Get("account")
	// The same local path on two machines means two stores.
	if !strings.Contains(at, "://") {
		server, _ = os.Hostname() // without a host name, the path alone identifies the folder
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(server+" "+at)))
}
