package conns

import (
	"container/list"
	"net"
	"sync"
)

// A Lobby has connections that have not said what they want. When it is full the one that has waited longest is
// closed: to refuse the newest would let silent ones keep everybody out. It is safe for concurrent use.
type Lobby struct {
	most int

	mu    sync.Mutex
	line  list.List // of net.Conn, the oldest first
	place map[net.Conn]*list.Element
}

// NewLobby returns an empty one with room for so many.
func NewLobby(most int) *Lobby { return &Lobby{most: most, place: map[net.Conn]*list.Element{}} }

// Enter adds a connection that is not in it.
func (l *Lobby) Enter(c net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.place[c] = l.line.PushBack(c)
	l.keep(l.most)
}

// Leave takes a connection out, if it is in it.
func (l *Lobby) Leave(c net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e := l.place[c]; e != nil {
		l.line.Remove(e)
		delete(l.place, c)
	}
}

// Close closes all that are in it, and those that enter later.
func (l *Lobby) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.most = 0
	l.keep(0)
}

// keep closes all but the newest n. l.mu is held.
func (l *Lobby) keep(n int) {
	for l.line.Len() > n {
		c := l.line.Remove(l.line.Front()).(net.Conn)
		delete(l.place, c)
		if sealed, ok := c.(interface{ NetConn() net.Conn }); ok {
			c = sealed.NetConn() // TLS would wait until its last word is taken
		}
		c.Close()
	}
}
