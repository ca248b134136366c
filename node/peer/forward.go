package peer

import (
	"context"
	"net/http"
	"net/http/httputil"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

const (
	// fromPeer marks a request that a job manager has forwarded. It is not forwarded again.
	fromPeer = "Weir-From-Peer"
	// FromUser marks a request for the REST API, and has the address of the user who made it.
	FromUser = "Weir-From-User"
)

// leaderEvery is how often a forwarded request checks that its job manager still leads.
const leaderEvery = 100 * time.Millisecond

// ServeUser answers a request for the REST API, or lets the leader answer it.
func (s *Server) ServeUser(w http.ResponseWriter, r *http.Request) {
	if h, left := s.jm.API(); h != nil {
		h.ServeHTTP(&leaderResponse{ResponseWriter: w, left: left}, r)
		return
	}
	s.forward(w, r, r.RemoteAddr)
}

// forward sends a request to the leader. user is "" for the request of a node.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, user string) {
	leader := s.jm.Leader()
	if r.Header.Get(fromPeer) != "" || leader == "" || leader == s.jm.Address {
		why := "if they are lost see weir jobmanager recover --help"
		if s.jm.WhyNoLeader != nil && s.jm.WhyNoLeader() != "" {
			why = "repair this: " + s.jm.WhyNoLeader()
		}
		api.Errorf(api.Unavailable, "no job manager leads: one is elected within seconds if more than half of them "+
			"run; ask again, or %s", why).Write(w)
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go func() { // a leader that hangs never says that it leads no more
		for clock.Sleep(ctx, clock.Wall(), leaderEvery) == nil {
			if s.jm.Leader() != leader {
				cancel()
			}
		}
	}()
	proxy(s.transport, "the job manager that leads does not answer, another may be elected", func(r *httputil.ProxyRequest) {
		r.Out.URL.Host = leader
		r.Out.Header.Set(fromPeer, s.jm.Address)
		r.Out.Header.Del(FromUser)
		if user != "" {
			r.Out.Header.Set(FromUser, user)
		}
	}).ServeHTTP(w, r.WithContext(ctx))
}

// Gateway returns what the processes of a task manager reach the REST API by. The transport dials a job manager.
func Gateway(transport http.RoundTripper) http.Handler {
	return proxy(transport, "no job manager answers", func(r *httputil.ProxyRequest) {
		r.Out.URL.Host = "cluster"
		r.Out.Header.Set(FromUser, r.In.RemoteAddr) // it may ask what users may
	})
}

func proxy(transport http.RoundTripper, failure string, rewrite func(*httputil.ProxyRequest)) http.Handler {
	return &httputil.ReverseProxy{
		Transport: transport,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http"
			rewrite(r)
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			api.Errorf(api.Unavailable, "%s: ask again: %w", failure, err).Write(w)
		},
		FlushInterval: -1,
	}
}

// A leaderResponse replaces the error of a job manager that stopped leading during the request. That error says
// nothing about the request, which the next leader may well serve.
type leaderResponse struct {
	http.ResponseWriter
	left     func() bool
	replaced bool
}

// Unwrap is for http.ResponseController.
func (l *leaderResponse) Unwrap() http.ResponseWriter { return l.ResponseWriter }

func (l *leaderResponse) WriteHeader(status int) {
	if status >= http.StatusBadRequest && l.left() {
		l.replaced = true
		api.Errorf(api.Unavailable, "the job manager that was at it does not lead any more: look what came of it, and ask again").Write(l.ResponseWriter)
		return
	}
	l.ResponseWriter.WriteHeader(status)
}

func (l *leaderResponse) Write(b []byte) (int, error) {
	if l.replaced {
		return len(b), nil
	}
	return l.ResponseWriter.Write(b)
}
