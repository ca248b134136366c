package driver

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

// A slotRange is a range of a cluster's hash slots, with both ends.
type slotRange struct {
	first, last int
	nodes       []string // the addresses of its primary and then of the replicas
}

// nodeOf returns the address of the node that is believed to have a key.
func (c *client) nodeOf(key string) string {
	slot := redisc.Slot(key)
	for _, r := range c.slots {
		if r.first <= slot && slot <= r.last && len(r.nodes) > 0 {
			return r.nodes[0]
		}
	}
	return c.address()
}

// loadSlots switches to the cluster protocol, with the topology from the first of some nodes that reports it.
func (c *client) loadSlots(ctx context.Context, nodes []string) (err error) {
	for _, node := range nodes {
		c.slots, err = c.askSlots(ctx, node)
		if err == nil {
			return nil
		}
	}
	return fmt.Errorf("no node of the cluster reports its slots: %v", err)
}

// askSlots returns the topology as a node sees it, and remembers the nodes in it.
func (c *client) askSlots(ctx context.Context, node string) ([]slotRange, error) {
	conn, err := c.connection(ctx, node)
	if err != nil {
		return nil, err
	}
	ranges, err := redis.Values(conn.call(ctx, "CLUSTER", "SLOTS")) // Redis 6 does not have CLUSTER SHARDS
	if err != nil {
		return nil, err
	}
	slots := make([]slotRange, len(ranges))
	var others []string
	for i, reply := range ranges {
		slots[i], err = parseSlotRange(reply, node)
		if err != nil {
			return nil, fmt.Errorf("the reply to CLUSTER SLOTS: %w", err)
		}
		for _, address := range slots[i].nodes {
			if address != c.address() && !slices.Contains(others, address) {
				others = append(others, address)
			}
		}
	}
	c.nodes = others
	return slots, nil
}

// parseSlotRange reads [first, last, [host, port, ...], ...], which the node at origin has sent.
func parseSlotRange(reply any, origin string) (r slotRange, err error) {
	fields, _ := reply.([]any)
	nodes, err := redis.Scan(fields, &r.first, &r.last)
	if err != nil {
		return r, err
	}
	for _, node := range nodes {
		var host string
		var port int
		fields, _ = node.([]any)
		if _, err := redis.Scan(fields, &host, &port); err != nil {
			return r, err
		}
		r.nodes = append(r.nodes, reachableAt(fmt.Sprint(host, ":", port), origin))
	}
	return r, nil
}

// reachableAt returns the address to dial for one that the node at origin has announced. Nodes write IPv6 addresses
// without brackets, may name their own machine by a loopback address or not at all, and give the port 0 if they only
// speak TLS.
func reachableAt(announced, origin string) string {
	colon := strings.LastIndexByte(announced, ':')
	if colon < 0 {
		return announced
	}
	host, port := strings.Trim(announced[:colon], "[]"), announced[colon+1:]
	originHost, originPort, _ := net.SplitHostPort(origin) // it was dialed
	local := net.ParseIP(originHost).IsLoopback() || strings.EqualFold(originHost, "localhost")
	if host == "" || net.ParseIP(host).IsLoopback() && !local {
		host = originHost
	}
	if port == "0" {
		port = originPort
	}
	return net.JoinHostPort(host, port)
}
