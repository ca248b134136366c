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

// A RefusedError is the no of a process that was asked; to ask again is of no use.
type RefusedError struct{ Address, Reason string }

// Error names the address and the reason.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("%s refuses this process: %s", e.Address, e.Reason)
}

// An notServedError reports a process of the cluster that does not take a kind of connection: it is still starting, has
// another role or is older.
type notServedError struct{ address, reason string }

func (e *notServedError) Error() string { return e.address + ": " + e.reason }

// Dial connects to the Port at address.
func Dial(ctx context.Context, keys *Keys, address, kind string) (net.Conn, error) {
	return DialAs(ctx, keys, "", address, kind)
}

// DialAs is Dial for a member of a cluster, which a refusal is to name.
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

// clientHandshake greets the Port at the other end of raw, which it closes if that comes to nothing.
func clientHandshake(ctx context.Context, raw net.Conn, keys *Keys, name, address, kind string) (net.Conn, error) {
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	c := keys.wrapClient(raw)
	line := ""
	_, err := io.WriteString(c, greetingPrefix+kind+" "+keys.proof()+"\n")
	if err == nil {
		line, err = readLine(c)
	}
	if strings.HasPrefix(line, replyRefused) {
		_, _ = io.WriteString(c, name+"\n") // an older weir has closed already
	}
	if !stop() {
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

// Vacant reports whether a machine says that nobody listens at the address of a Port. Silence says nothing.
func Vacant(ctx context.Context, address string) bool {
	network, rest := splitAddress(address)
	c, err := new(net.Dialer).DialContext(ctx, network, rest)
	if err == nil {
		c.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENOENT)
}
