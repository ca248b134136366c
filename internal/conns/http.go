package conns

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// What callers may take of a server.
const (
	MostWaiting  = 1024 // connections without a request, handshakes included
	mostRequests = 1024 // at a time
	mostHeader   = 64 << 10
	headerWithin = 10 * time.Second // and a handshake
	idleFor      = 2 * time.Minute
	stallFor     = time.Minute // in the middle of a body, either way
	writeAtOnce  = 64 << 10
)

// HTTP returns a server of the REST API of which callers cannot take all files or memory, nor keep any by saying or
// reading nothing. An answer may take as long as its handler needs.
func HTTP(h http.Handler) *http.Server {
	waiting := NewLobby(MostWaiting)
	return &http.Server{
		Handler: bounded{h, make(chan struct{}, mostRequests)}, MaxHeaderBytes: mostHeader, ReadHeaderTimeout: headerWithin, IdleTimeout: idleFor,
		ConnState: func(c net.Conn, state http.ConnState) {
			if waiting.Leave(c); state == http.StateNew || state == http.StateIdle {
				waiting.Enter(c)
			}
		},
	}
}

// bounded is a handler with room for some requests.
type bounded struct {
	http.Handler
	room chan struct{}
}

func (b bounded) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	conn := http.NewResponseController(w)
	answer := watchedAnswer{w, conn}
	defer answer.renew() // for what the server has yet to write
	if r.Body != http.NoBody {
		body := &watchedBody{ReadCloser: r.Body, conn: conn}
		body.renew()                   // the server reads what the handler leaves
		r = r.WithContext(r.Context()) // a copy, for it wants to find its own body then
		r.Body = body
	}
	select {
	case b.room <- struct{}{}:
		defer func() { <-b.room }()
		b.Handler.ServeHTTP(answer, r)
		if r.Header.Get("Expect") == "" { // else the caller may wait for a word before it sends its body
			_ = r.Body.Close() // waits for the rest of a short one while the request still counts
		} else if body, ok := r.Body.(*watchedBody); ok && !body.over.Load() {
			_ = conn.SetReadDeadline(clock.Wall().Now()) // the server closes the connection behind its answer
		}
	default:
		_ = conn.SetReadDeadline(clock.Wall().Now()) // nor is its body waited for
		w.Header().Set("Connection", "close")
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprintf(w, `{"errors":["%d requests are being answered, which is the most: ask again"],"code":"unavailable"}`+"\n", cap(b.room))
	}
}

// A watchedBody fails when nothing of it has come for stallFor.
type watchedBody struct {
	io.ReadCloser
	conn *http.ResponseController
	over atomic.Bool // the server has taken the deadline away, and another would cancel the request
}

func (b *watchedBody) renew() {
	_ = b.conn.SetReadDeadline(clock.Wall().Now().Add(stallFor)) // the read fails, too
}

func (b *watchedBody) Read(p []byte) (int, error) {
	if !b.over.Load() {
		b.renew()
	}
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.over.Store(true)
	}
	return n, err
}

// A watchedAnswer fails when nothing of it was taken for stallFor.
type watchedAnswer struct {
	http.ResponseWriter
	conn *http.ResponseController
}

// Unwrap is for http.ResponseController.
func (a watchedAnswer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

func (a watchedAnswer) renew() {
	_ = a.conn.SetWriteDeadline(clock.Wall().Now().Add(stallFor)) // the write fails, too
}

func (a watchedAnswer) Write(p []byte) (written int, err error) {
	for part := range slices.Chunk(p, writeAtOnce) {
		a.renew()
		n, err := a.ResponseWriter.Write(part)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}
