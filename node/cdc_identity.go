package node

import (
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/datasets"
)

// withIdentity tells the database sources of each deployment which cluster they belong to. Two clusters that run the
// same file must not share a replication slot or a server id.
//
//	cluster.id             is empty in a cluster of one process, and is new after a recovery
//	cluster.store          stands for the checkpoint store, and so outlasts a recovery and weir dev --fresh
//	pipeline.checkpointed  says whether the pipeline has ever begun a checkpoint here
func (c *Cluster) withIdentity(next control.Link) control.Link {
	identity := c.identity()
	return linkFunc(func(m control.Message) {
		if d, ok := m.(control.Deploy); ok && slices.ContainsFunc(d.Plan.Graph.Operators, readsDatabase) {
			d.Settings = control.MergeSettings(control.MergeSettings(d.Settings, identity), map[string]string{
				"pipeline.checkpointed": strconv.FormatBool(d.LastEpoch > 0),
			})
			m = d
		}
		next.Send(m)
	})
}

func (c *Cluster) identity() map[string]string {
	return map[string]string{"cluster.id": c.decides.Self().Cluster, "cluster.store": storeID(c.opts.Checkpoints)}
}

func readsDatabase(op dataflow.Operator) bool {
	return op.Kind == dataflow.KindSource && op.Connector != nil &&
		(op.Connector.Kind == postgres.Kind || op.Connector.Kind == mysql.Kind)
}

// storeID returns a hash of where a store is. It does not depend on credentials.
func storeID(location string) string {
	options, _ := objstore.PublicOptions(location)
	at, server := datasets.Normalize(withoutAccess(location)), options.Get("endpoint")+options.Get("account")
	if !strings.Contains(at, "://") {
		server, _ = os.Hostname() // without one, the path alone identifies the folder
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(server+" "+at)))
}
