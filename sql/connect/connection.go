package connect

import (
	"context"

	"google.golang.org/grpc/stats"
)

// A connection is the TCP connection of some calls. Its end is the only sign of a script that was killed.
type connection struct {
	address string
	open    context.Context
	close   context.CancelFunc
}

// connections is the stats.Handler that tracks them, and the key of a call's connection in its context.
type connections struct{}

func connectionOf(ctx context.Context) *connection { return ctx.Value(connections{}).(*connection) }

func (connections) TagConn(ctx context.Context, info *stats.ConnTagInfo) context.Context {
	c := &connection{address: info.RemoteAddr.String()}
	c.open, c.close = context.WithCancel(ctx)
	return context.WithValue(ctx, connections{}, c)
}

func (connections) HandleConn(ctx context.Context, event stats.ConnStats) {
	if _, ended := event.(*stats.ConnEnd); ended {
		connectionOf(ctx).close()
	}
}

func (connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (connections) HandleRPC(context.Context, stats.RPCStats)                       {}
