package process

import (
	"net"
	"net/http"
	"sync"

	"github.com/weirstream/weir/internal/conns"
)

// A apiListener lets the processes of tasks ask the cluster, each with its own token. It opens on the
// loopback interface when the first one begins.
type apiListener struct {
	api  http.Handler
	open func() (address string, err error)
	stop func()
}

func newAPIListener(api http.Handler) *apiListener {
	d := &apiListener{api: api, stop: func() {}}
	d.open = sync.OnceValues(func() (string, error) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		s := conns.HTTP(api)
		d.stop = func() { s.Close() }
		go s.Serve(l)
		return "http://" + l.Addr().String(), nil
	})
	return d
}
