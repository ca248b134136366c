// Package conns answers the connections of a listener, and bounds what callers can take of a server.
//
// Concurrency: each connection has a goroutine of its own. Durability: none.
package conns

import (
	"context"
	"net"
	"sync"
)

// Serve calls answer with each connection of l, which it closes then, until ctx ends. It
// returns when all have ended.
func Serve(ctx context.Context, l net.Listener, answer func(ctx context.Context, c net.Conn)) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { l.Close() })
	defer stop()
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		c, err := Accept(l)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			cancel()
			return err
		}
		wg.Go(func() {
			defer c.Close()
			ends := context.AfterFunc(ctx, func() { c.Close() })
			defer ends()
			answer(ctx, c)
		})
	}
}
