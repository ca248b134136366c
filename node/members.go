package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/jobmanager/job"
)

// sharedConfig is what a cluster's task managers begin with.
type sharedConfig struct {
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	Mark        string            `json:"mark"` // what a weir looks for that knows nothing of markOf
	Lease       time.Duration     `json:"lease"`
}

// markerKey is the object by which a node knows the store of a cluster of several processes.
const markerKey = "cluster/mark"

// openMembers makes room for task managers of other processes.
func (c *Cluster) openMembers(ctx context.Context, up control.Link, mark string, others func() []string) error {
	if err := cmp.Or(putMarker(ctx, c.store, markerKey), putMarker(ctx, c.store, mark)); err != nil {
		return err
	}
	config, err := c.opts.marshalSharedConfig()
	if err != nil {
		return err
	}
	c.packs.FetchFrom(context.Background(), c.store)
	o := remote.MembersOptions{Term: c.Jobs.Term(), Speaks: supportedProtocols(c.opts.protocols), Lease: c.opts.Lease, Up: up, Config: config, Mark: mark, Log: c.opts.Log, Others: others, Refused: c.Jobs.Refused, Changed: func(all []remote.Member) {
		c.Jobs.SetNodes(c.nodesOf(all))
	}}
	o.Ended = func(ctx context.Context, m remote.Member) bool { return cluster.Vacant(ctx, m.Rows) } // its workers die with it
	if c.opts.Slots > 0 {
		o.Here, o.HereSelf = c.agent, remote.Member{Name: "job manager", Slots: c.opts.Slots, Rows: c.rows.Address(), Speaks: o.Speaks}
	}
	c.members = remote.NewMembers(o)
	c.Jobs.SetNodes(c.nodesOf(c.members.List()))
	return nil
}

// marshalSharedConfig returns what task managers begin with, in words that mean the same everywhere.
func (o *Options) marshalSharedConfig() ([]byte, error) {
	lake := o.Settings["lake.root"]
	if err := errors.Join(makeAbsolute(&o.Checkpoints), makeAbsolute(&lake)); err != nil {
		return nil, err
	}
	o.Settings = maps.Clone(o.Settings) // others read the one before
	o.Settings["lake.root"] = lake
	return json.Marshal(sharedConfig{o.Checkpoints, o.Settings, markerKey, o.Lease})
}

// controlKind is what task managers say to a port that they want.
const controlKind = "control"

// acceptTaskManagers hands on the task managers that connect, until the port is closed.
func acceptTaskManagers(port *cluster.Port, take func(net.Conn)) {
	for l := port.Take(controlKind); ; {
		c, err := l.Accept()
		if err != nil {
			return
		}
		take(c)
	}
}

// makeAbsolute makes a folder mean the same to processes that run elsewhere.
func makeAbsolute(location *string) (err error) {
	if !strings.Contains(*location, "://") {
		*location, err = filepath.Abs(*location)
	}
	return err
}

func (c *Cluster) nodesOf(all []remote.Member) (nodes []job.Node) {
	for _, m := range all {
		nodes = append(nodes, job.Node{Name: m.Node, First: m.First, Slots: m.Slots, Version: m.Version, Address: m.Rows, Foreign: m.Build != "" && m.Build != c.opts.Build,
			NoRounds: m.Speaks.Most < control.Rounds, NoSortedJoins: m.Speaks.Most < control.SortedJoins})
	}
	return nodes
}

// Members returns the address where task managers join, and those that are there.
func (c *Cluster) Members() (address string, all []remote.Member) {
	if c.members == nil {
		return "", nil
	}
	if c.port != nil { // else it is the JobManager's
		address = c.port.Address()
	}
	return address, c.members.List()
}

// memberList returns the task managers that have joined.
func (c *Cluster) memberList() []remote.Member {
	_, all := c.Members()
	return all
}

// Protocol returns the newest protocol version that all nodes know.
func (c *Cluster) Protocol() int { return c.versions.Common() }
