// Package health answers the liveness and readiness probes of a server.
//
// Liveness (/healthz) says only that the process answers. It never depends on other nodes, because a restart cures
// neither a missing leader nor a long drain. Readiness (/readyz) says whether the process does its part in the cluster.
// Both answer without authentication, so their bodies are fixed words.
//
// Concurrency: a Status may be used from any goroutine. Durability: none.
package health

import (
	"fmt"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/weirstream/weir/internal/conns"
)

// A State is the body of an answer to /readyz.
type State string

// The states. Only Ready is answered with status 200.
const (
	Ready      State = "ok"
	Starting   State = "starting"    // the process has not joined its cluster yet
	NoLeader   State = "no leader"   // it has joined, but is not in contact with a leader now
	CatchingUp State = "catching up" // a job manager has yet to apply the Raft log, get its vote or take the jobs over
	Sick       State = "sick"        // it cannot write to its disks
	Stopping   State = "stopping"    // it was asked to exit
)

// A Status is the readiness of one process. The zero value is Starting.
type Status struct {
	source   atomic.Pointer[func() State]
	stopping atomic.Bool
}

// Follow makes source decide the state from now on, until Stop. source must not block.
func (s *Status) Follow(source func() State) { s.source.Store(&source) }

// Stop makes the state Stopping for good.
func (s *Status) Stop() { s.stopping.Store(true) }

// State returns the current state.
func (s *Status) State() State {
	source := s.source.Load()
	switch {
	case s.stopping.Load():
		return Stopping
	case source == nil:
		return Starting
	}
	return (*source)()
}

// Routes returns the handlers of both probes by their http.ServeMux patterns.
func Routes(readiness func() State) map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /healthz": func(w http.ResponseWriter, _ *http.Request) { answer(w, Ready) },
		"GET /readyz":  func(w http.ResponseWriter, _ *http.Request) { answer(w, readiness()) },
	}
}

func answer(w http.ResponseWriter, state State) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	if state != Ready {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	fmt.Fprintln(w, state)
}

// Serve answers the probes, and nothing else, on l until stop is called.
func Serve(l net.Listener, readiness func() State) (stop func()) {
	mux := http.NewServeMux()
	for pattern, handler := range Routes(readiness) {
		mux.Handle(pattern, handler)
	}
	server := conns.HTTP(mux)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l) // it returns when the server is closed
	}()
	return func() {
		_ = server.Close() // a probe that is cut off is repeated
		<-done
	}
}
