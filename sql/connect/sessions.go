package connect

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/connect/wire"
)

// These count from the end of a session's last connection. A client closes that after half an hour without a call.
const (
	abandonAfter = 15 * time.Second // its executions and streams stop
	expireAfter  = 30 * time.Minute // it ends
)

// A sessionKey includes the user, so nobody can enter another's session by its id.
type sessionKey struct{ user, userID, id string }

// sessions has those of a server, and decides when they end.
type sessions struct {
	ctx    context.Context
	server *Server
	live   sync.WaitGroup // until a session is closed

	mu   sync.Mutex // also guards the presence of each session
	open map[sessionKey]*session
}

// presence says whether a session's client is still there.
type presence struct {
	connections map[*connection]func() bool // each with what stops watching it
	timers      []clock.Timer               // run while there is none
}

func (p *presence) stopTimers() {
	for _, t := range p.timers {
		t.Stop()
	}
	p.timers = nil
}

// The client runs a plan again if its session is "not found". That could repeat a write, so this has another class.
var errSessionEnded = wire.Errorf(wire.SparkException, "INVALID_HANDLE.SESSION_CHANGED",
	"the session has ended, or the server was restarted: create a new SparkSession")

func (c *call) key(id string) sessionKey { return sessionKey{c.user.Name, c.user.ID, id} }

// session returns the session of a call, and opens it unless the client has observed an earlier one.
func (c *call) session(id, observed string) (_ *session, err error) {
	all, conn := &c.server.sessions, connectionOf(c.Context())
	var zone *defaultZone
	if observed == "" && all.find(c.key(id)) == nil { // the cluster is asked without the lock
		zone = c.defaultZone()
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.open[c.key(id)]
	switch {
	case observed != "" && (s == nil || s.serverID != observed), s == nil && zone == nil:
		return nil, errSessionEnded
	case s == nil && len(all.open) >= c.server.Sessions:
		return nil, fmt.Errorf("there are %d sessions already: stop one, or raise --connections", len(all.open))
	case s == nil:
		if s, err = newSession(all.ctx, c, id, zone); err != nil {
			return nil, err
		}
		all.open[s.key] = s
		all.live.Add(1)
	}
	s.lastToken.Store(c.token)
	s.plans.Store(max(s.plans.Load(), c.definedPlans()))
	// A worker's connection does not count, or its query would never stop after the client has gone.
	if s.presence.connections[conn] == nil && !c.server.private() && s != c.owner {
		s.presence.stopTimers()
		s.presence.connections[conn] = context.AfterFunc(conn.open, func() { all.disconnected(s, conn) })
	}
	return s, nil
}

func (all *sessions) find(key sessionKey) *session {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.open[key]
}

func (all *sessions) disconnected(s *session, conn *connection) {
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(s.presence.connections, conn)
	if len(s.presence.connections) == 0 && all.open[s.key] == s {
		s.presence.timers = []clock.Timer{
			clock.Wall().AfterFunc(abandonAfter, s.abandon),
			clock.Wall().AfterFunc(expireAfter, func() { all.end(s.key) }),
		}
	}
}

// end closes a session, if it is open.
func (all *sessions) end(key sessionKey) {
	all.mu.Lock()
	s := all.open[key]
	if s != nil {
		delete(all.open, key)
		s.presence.stopTimers()
		for _, stop := range s.presence.connections {
			stop()
		}
	}
	all.mu.Unlock()
	if s != nil {
		defer all.live.Done()
		s.close()
	}
}

// endAll is called after the last call has returned.
func (all *sessions) endAll() {
	all.mu.Lock()
	for key := range all.open {
		go all.end(key)
	}
	all.mu.Unlock()
	all.live.Wait()
}

func (c *call) releaseSession(m *wire.ReleaseSessionRequest) error {
	c.server.sessions.end(c.key(m.SessionID))
	return c.SendMsg(&wire.ReleaseSessionResponse{SessionID: m.SessionID})
}
