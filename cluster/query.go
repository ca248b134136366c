package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
)

// maxQueryResponse bounds what a process tells about itself.
const maxQueryResponse = 1 << 20

// serveQuery answers every connection of a kind with one JSON value, until the listener or the port is closed.
func (p *Port) serveQuery(kind string, answer func() any) net.Listener {
	l := p.Take(kind)
	p.wg.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				_ = json.NewEncoder(c).Encode(answer()) // the caller may be gone
			}()
		}
	})
	return l
}

// query reads what the process at an address tells for a kind.
func (p *Port) query(ctx context.Context, address, kind string, answer any) error {
	c, err := p.Dial(ctx, address, kind)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if err := json.NewDecoder(io.LimitReader(c, maxQueryResponse)).Decode(answer); err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return nil
}
