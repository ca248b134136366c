package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
)

// This file is the client side of a connection between two processes of a cluster. port.go has the server side.
//
// The client connects, with TLS if it has certificates, and sends one line with the kind of connection that it wants
// and a proof that it knows the cluster secret. A connection is returned only if the server replies "ok". The two other
// replies become different errors, because callers treat them differently: "no" (RefusedError) is permanent, and "wait"
// (notServedError) may pass. Connecting and the handshake together take at most handshakeTimeout.

// A RefusedError reports that the other process has rejected this one, for example for a wrong secret. Retrying does
// not help.
type RefusedError struct{ Address, Reason string }

// Error names the address and the reason.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s refuses this process: %s", e.Address, e.Reason)
}

// A notServedError reports that a process of the cluster has no listener for a kind of connection. It may still be
// starting, or have another role.
type notServedError struct{ address, reason string }

func (e *notServedError) Error() string { return e.address + ": " + e.reason }

// Dial opens a connection of the given kind to the Port at address.
func Dial(ctx context.Context, keys *Keys, address, kind string) (net.Conn, error) {
	return DialAs(ctx, keys, "", address, kind)
}

// DialAs is Dial for a process that has a name. If it is refused, the other side reports it under that name.
func DialAs(ctx context.Context, keys *Keys, name, address, kind string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	network, rest := splitAddress(address)
	var d net.Dialer
	raw, err := d.DialContext(ctx, network, rest)
	if err != nil {
		return nil, err
	}
	return clientHandshake(ctx, raw, keys, name, address, kind)
}

// clientHandshake performs the handshake with the Port at the other end of raw. It closes raw if that fails.
func clientHandshake(ctx context.Context, raw net.Conn, keys *Keys, name, address, kind string) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { raw.Close() }) // interrupts the reads and writes below
	c := keys.wrapClient(raw)
	line := ""
	_, err := io.WriteString(c, greetingPrefix+kind+" "+keys.proof()+"\n")
	if err == nil {
		line, err = readLine(c)
	}
	if strings.HasPrefix(line, replyRefused) {
		_, _ = io.WriteString(c, name+"\n") // an older version has already closed the connection
	}
	if !stop() { // ctx has ended and raw is closed, whatever was read
		if err = ctx.Err(); errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("it does not answer")
		}
	}
	if reason, ok := strings.CutPrefix(line, replyRefused); ok && err == nil {
		err = &RefusedError{address, reason}
	} else if err != nil {
		err = fmt.Errorf("%s: %w", address, keys.explainDialError(err))
	} else if reason, ok := strings.CutPrefix(line, replyWait); ok {
		err = &notServedError{address, reason}
	} else if line != replyAccepted {
		err = fmt.Errorf("%s is no process of a Weir cluster: job managers are joined at their --task-managers, 6123 if not given, and the port of their REST API and page is another", address)
	}
	if err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}

// Vacant reports whether it is certain that nothing listens at an address: the connection is refused, or the unix
// socket does not exist. A timeout proves nothing, and gives false.
func Vacant(ctx context.Context, address string) bool {
	network, rest := splitAddress(address)
	c, err := new(net.Dialer).DialContext(ctx, network, rest)
	if err == nil {
		c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENOENT)
}
