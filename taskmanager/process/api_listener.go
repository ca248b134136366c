package process

import (
	"net"
	"net/http"
	"sync"

	"github.com/weirstream/weir/internal/conns"
)

// This file lets the processes of scheduled tasks call the cluster's REST API through their own task manager. Each task
// authenticates with a token of its own.
//
// The listener is bound to the loopback interface only, and is opened once, when the first task starts.

// An apiListener is an HTTP server that starts on demand.
type apiListener struct {
	api  http.Handler
	open func() (address string, err error) // starts the server at the first call, and returns its URL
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
