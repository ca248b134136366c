package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file is the leader's side of task manager registration, like that of Flink's ResourceManager. It sends each task
// manager the configuration of the cluster, and keeps the job manager's list of nodes up to date. Package
// internal/control/remote has the connections and leases.
//
// The configuration must mean the same on every node. So its folders are absolute, and a marker object in the
// checkpoint store lets each task manager verify that it sees the same store (see store_marker.go).

// sharedConfig is the configuration that a task manager receives when it joins.
type sharedConfig struct {
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	Mark        string            `json:"mark"` // markerKey; a task manager replaces it with the key of its cluster
	Lease       time.Duration     `json:"lease"`
}

// markerKey is the object that marks a checkpoint store as used by any distributed cluster. See isStoreUnused.
const markerKey = "cluster/mark"

// openMembers prepares the leader for task managers of other processes. mark is the key of this cluster's marker.
func (c *Cluster) openMembers(ctx context.Context, up control.Link, mark string, others func() []string) error {
	if err := cmp.Or(putMarker(ctx, c.store, markerKey), putMarker(ctx, c.store, mark)); err != nil {
		return err
	}
	config, err := c.opts.marshalSharedConfig()
	if err != nil {
		return err
	}
	c.packs.FetchFrom(context.Background(), c.store)
	o := remote.MembersOptions{
		Term: c.Jobs.Term(), Speaks: supportedProtocols(c.opts.protocols), Lease: c.opts.Lease, Up: up,
		Config: config, Mark: mark, Log: c.opts.Log, Others: others, Refused: c.Jobs.Refused,
		Changed: func(all []remote.Member) { c.Jobs.SetNodes(c.nodesOf(all)) },
	}
	// If nothing listens at its address, a task manager has exited, and its worker processes have died with it.
	o.Ended = func(ctx context.Context, m remote.Member) bool { return cluster.Vacant(ctx, m.Rows) }
	if c.opts.Slots > 0 { // the leader's own slots count as one more task manager
		o.Here, o.HereSelf = c.agent, remote.Member{Name: "job manager", Slots: c.opts.Slots, Rows: c.rows.Address(), Speaks: o.Speaks}
	}
	c.members = remote.NewMembers(o)
	c.Jobs.SetNodes(c.nodesOf(c.members.List()))
	return nil
}

// marshalSharedConfig makes the folders in the options absolute, and returns the sharedConfig as JSON.
func (o *Options) marshalSharedConfig() ([]byte, error) {
	lake := o.Settings["lake.root"]
	if err := errors.Join(makeAbsolute(&o.Checkpoints), makeAbsolute(&lake)); err != nil {
		return nil, err
	}
	o.Settings = maps.Clone(o.Settings) // copies of the options share the old map
	o.Settings["lake.root"] = lake
	return json.Marshal(sharedConfig{o.Checkpoints, o.Settings, markerKey, o.Lease})
}

// controlKind is the kind of connection that task managers request at the cluster port.
const controlKind = "control"

// acceptTaskManagers passes the connection of each task manager to take, until the port is closed.
func acceptTaskManagers(port *cluster.Port, take func(net.Conn)) {
	for l := port.Take(controlKind); ; {
		c, err := l.Accept()
		if err != nil {
			return
		}
		take(c)
	}
}

// makeAbsolute makes the path of a folder independent of the working directory. It leaves a URL as it is.
func makeAbsolute(location *string) (err error) {
	if !strings.Contains(*location, "://") {
		*location, err = filepath.Abs(*location)
	}
	return err
}

// nodesOf converts task managers to the nodes on which the job manager places subtasks.
func (c *Cluster) nodesOf(all []remote.Member) (nodes []job.Node) {
	for _, m := range all {
		nodes = append(nodes, job.Node{
			Name: m.Node, First: m.First, Slots: m.Slots, Version: m.Version, Address: m.Rows,
			Foreign: m.Build != "" && m.Build != c.opts.Build,
		})
	}
	return nodes
}

// Members returns the address at which task managers join, and those that have joined.
func (c *Cluster) Members() (address string, all []remote.Member) {
	if c.members == nil {
		return "", nil
	}
	if c.port != nil { // otherwise a JobManager owns the port
		address = c.port.Address()
	}
	return address, c.members.List()
}

// memberList returns the task managers that have joined.
func (c *Cluster) memberList() []remote.Member {
	_, all := c.Members()
	return all
}

// workingMembers returns the task managers of other processes that are not drained. A sick one is drained too.
func workingMembers(c *Cluster) []remote.Member {
	nodes := c.Jobs.Nodes()
	return slices.DeleteFunc(c.memberList(), func(m remote.Member) bool {
		return m.Node == "" || slices.ContainsFunc(nodes, func(n job.Node) bool { return n.Name == m.Node && n.Drained })
	})
}

// Protocol returns the newest protocol version that all nodes know.
func (c *Cluster) Protocol() int { return c.versions.Common() }
