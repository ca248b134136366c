package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
)

// This file is a minimal query protocol on top of a Port, by which a process reports a fact about itself, such as its
// node id or the fingerprints of its keys. The kind of the connection is the whole question. After the Port's
// authenticated handshake, the server writes one JSON value and closes the connection.

// maxQueryResponse limits the bytes that are read of a response.
const maxQueryResponse = 1 << 20

// serveQuery responds to every connection of a kind with the result of answer, until the listener or the Port is
// closed.
func (p *Port) serveQuery(kind string, answer func() any) net.Listener {
	l := p.Take(kind)
	p.wg.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				defer c.Close()
				_ = json.NewEncoder(c).Encode(answer()) // the caller may have disconnected
			}()
		}
	})
	return l
}

// query asks the process at an address, and decodes its response into answer.
func (p *Port) query(ctx context.Context, address, kind string, answer any) error {
	c, err := p.Dial(ctx, address, kind)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })() // interrupts the read when ctx ends
	if err := json.NewDecoder(io.LimitReader(c, maxQueryResponse)).Decode(answer); err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return nil
}
