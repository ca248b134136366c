package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/conns"
)

// ServeAPI serves users at an address, encrypted if there are keys for it, and returns the
// URL.
func ServeAPI(listen string, keys *cluster.Keys, h http.Handler) (stop func(), at string, err error) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, "", fmt.Errorf("--listen %s: %w: another weir may be running there; choose another address", listen, err)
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
