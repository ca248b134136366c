package pgwire

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/internal/journal"
)

// maxActivityText bounds the texts in pg_stat_activity, as in PostgreSQL.
const maxActivityText = 1024

// An activity is what other connections see of one. Only its own goroutine writes it.
type activity struct {
	user      journal.User // constant
	connected time.Time    // constant
	queued    atomic.Bool
	lookups   atomic.Int64

	mu  sync.Mutex
	now status
}

type status struct {
	state, application, query           string
	transaction, queryStart, lastChange time.Time // zero: none
}

// begin notes a statement.
func (a *activity) begin(text string) {
	if len(text) > 64<<10 { // too long to keep while idle
		text = strings.Clone(journal.Redact(text))
	}
	now := clock.Wall().Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.now.state, a.now.query, a.now.queryStart, a.now.lastChange = "active", text, now, now
	if a.now.transaction.IsZero() {
		a.now.transaction = now
	}
}

// end notes a ReadyForQuery.
func (a *activity) end(txStatus byte, application string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.now.application, a.now.lastChange = application, clock.Wall().Now()
	switch txStatus {
	case 'T':
		a.now.state = "idle in transaction"
	case 'E':
		a.now.state = "idle in transaction (aborted)"
	default:
		a.now.state, a.now.transaction = "idle", time.Time{}
	}
}

// An observer sees and cancels the statements of one user, or those of all if that is an admin. The query history has
// the same rule.
type observer struct {
	server *Server
	user   journal.User
	admin  bool
	denied atomic.Bool // a cancel was refused
}

var errMayNotCancel = faultf("42501", "the connection is another user's: only that user or an admin may cancel it")

func (c *conn) newObserver(ctx context.Context) (*observer, error) {
	who, err := c.who(ctx)
	return &observer{server: c.server, user: c.activity.user, admin: who.Admin}, err
}

func (o *observer) controls(c *conn) bool { return o.admin || o.user.Is(c.activity.user) }

// cancel is pg_cancel_backend. It reports whether there is such a connection.
func (o *observer) cancel(pid int64) (bool, error) {
	target := o.server.find(uint32(pid))
	switch {
	case target == nil || int64(target.id) != pid:
		return false, nil
	case !o.controls(target):
		o.denied.Store(true)
		return false, errMayNotCancel
	}
	target.stop()
	return true, nil
}

// rows returns those of pgc.activity.
func (o *observer) rows() (rows []string) {
	for _, c := range o.server.connections() {
		a := &c.activity
		a.mu.Lock()
		now := a.now
		a.mu.Unlock()
		private := "'<insufficient privilege>'" + strings.Repeat(", NULL", 10)
		if o.controls(c) {
			address := "NULL, NULL"
			if tcp, ok := c.peer.RemoteAddr().(*net.TCPAddr); ok {
				address = fmt.Sprintf("'%s', %d", tcp.IP, tcp.Port)
			}
			private = fmt.Sprintf("%s, '%s', %t, %s, %s, %s, %s, %s, %d, %t",
				shortLiteral(journal.Redact(now.query)), now.state, a.queued.Load(), address,
				timeLiteral(a.connected), timeLiteral(now.transaction), timeLiteral(now.queryStart),
				timeLiteral(now.lastChange), a.lookups.Load(), c.engine.counted.Load())
		}
		row := fmt.Sprintf("(%d, %s, %s, %s)", c.id, shortLiteral(a.user.Name), shortLiteral(now.application), private)
		rows = append(rows, row)
	}
	return rows
}

// shortLiteral quotes a client's text, whatever bytes it has.
func shortLiteral(text string) string {
	text = strings.ReplaceAll(text[:min(len(text), maxActivityText)], "\x00", "")
	return quote(strings.ToValidUTF8(text, ""))
}

func timeLiteral(t time.Time) string {
	if t.IsZero() {
		return "NULL"
	}
	return quote(string(zonedText(t.UTC())))
}
