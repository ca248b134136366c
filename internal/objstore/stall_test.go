package objstore

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A transfer fails when the peer stands still, not when it takes longer than that.
func TestStallAfter(t *testing.T) { synctest.Test(t, testStallAfter) }

func testStallAfter(t *testing.T) {
	const patience, pause = 200 * time.Millisecond, 50 * time.Millisecond
	connect := func() (c, peer net.Conn) {
		near, peer := net.Pipe()
		dial := func(context.Context, string, string) (net.Conn, error) { return near, nil }
		c, err := StallAfter(patience, dial)(t.Context(), "pipe", "")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close(); peer.Close() })
		return c, peer
	}

	c, peer := connect()
	go func() {
		for range 10 { // half a second in all
			if clock.Sleep(t.Context(), clock.Wall(), pause) != nil {
				return
			}
			if _, err := peer.Write([]byte("x")); err != nil {
				return
			}
		}
	}()
	if n, err := io.ReadFull(c, make([]byte, 10)); err != nil {
		t.Errorf("a slow answer broke off after %d bytes: %v", n, err)
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a silent peer: %v", err)
	}

	c, _ = connect()
	if _, err := c.Write(make([]byte, 2*stepBytes)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a peer that reads nothing: %v", err)
	}
}
