package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/conns"
)

// ServeAPI serves users at an address, encrypted if there are keys for it, and returns the
// URL.
func ServeAPI(listen string, keys *cluster.Keys, h http.Handler) (stop func(), at string, err error) {
	l, err := net.Listen("tcp", listen)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, "", fmt.Errorf("--listen %s: %w: stop the weir or other program that uses it, or choose another port",
			listen, syscall.EADDRINUSE)
	}
	if err != nil {
		return nil, "", fmt.Errorf("--listen %s: %w: give HOST:PORT with an address of this machine", listen, err)
	}
	at = "http://" + l.Addr().String()
	if t := keys.API(); t != nil {
		l, at = tls.NewListener(l, t), "https://"+l.Addr().String()
	}
	s := conns.HTTP(h)
	go s.Serve(l)
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		s.Shutdown(ctx)
	}, at, nil
}
