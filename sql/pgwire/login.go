package pgwire

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql"
)

// toEnter is how long a client may take to say who it is.
const toEnter = 30 * time.Second

// greeted reads what a client says first. It returns the user's name, "" where the client only
// cancels or says nothing, and the connection, which may have become an encrypted one.
func (s *Server) greeted(c *conn, n net.Conn) (user string, _ net.Conn, err error) {
	if err := n.SetDeadline(clock.Wall().Now().Add(toEnter)); err != nil {
		return "", n, err
	}
	for sealed := false; ; {
		wire := socket{n, c}
		c.Backend = pgproto3.NewBackend(wire, wire) // anew once it is encrypted: what came before it does not count
		c.SetMaxBodyLen(maxMessage)
		first, err := c.ReceiveStartupMessage()
		if errors.Is(err, io.EOF) { // a probe, which only checks that the port is open
			return "", n, nil
		}
		if err != nil {
			return "", n, err
		}
		switch m := first.(type) {
		case *pgproto3.SSLRequest:
			answer := byte('N')
			if sealed = s.TLS != nil && !sealed; sealed {
				answer = 'S'
			}
			if _, err := n.Write([]byte{answer}); err != nil {
				return "", n, err
			}
			if sealed {
				n = tls.Server(n, s.TLS)
			}
		case *pgproto3.GSSEncRequest:
			if _, err := n.Write([]byte{'N'}); err != nil {
				return "", n, err
			}
		case *pgproto3.CancelRequest:
			s.cancel(m.ProcessID, m.SecretKey)
			return "", n, nil
		case *pgproto3.StartupMessage:
			if s.TLS != nil && !sealed {
				err := errors.New("this server speaks TLS alone: say sslmode=require, or verify-full with sslrootcert")
				c.refuse("FATAL", fault("28000", err))
				return "", n, errors.Join(err, c.Flush())
			}
			c.startup = m.Parameters
			return cmp.Or(m.Parameters["user"], "nobody"), n, nil
		default:
			return "", n, fmt.Errorf("a client begins with %T", m)
		}
	}
}

// login asks a client for its token. It returns the name that the token is of, and tells the session's
// options what says later whether it still counts.
func (s *Server) login(ctx context.Context, c *conn, o *sql.Options) (name string, err error) {
	c.Send(&pgproto3.AuthenticationCleartextPassword{})
	if err := c.Flush(); err != nil {
		return "", err
	}
	if err := c.SetAuthType(pgproto3.AuthTypeCleartextPassword); err != nil {
		return "", err
	}
	m, err := c.Receive()
	if err != nil {
		return "", err
	}
	said, ok := m.(*pgproto3.PasswordMessage)
	if !ok {
		return "", fmt.Errorf("a client answers with %T where its password is asked for", m)
	}
	c.token = said.Password
	o.Person = func(ctx context.Context) (catalog.Person, error) { return s.Who(ctx, said.Password) }
	if s.Resolve != nil {
		o.Resolve = func(ctx context.Context, name string) (string, bool, error) {
			return s.Resolve(ctx, said.Password, name)
		}
	}
	who, err := o.Person(ctx)
	if err != nil {
		return "", fmt.Errorf("the password is a token of the cluster or the output of weir login --print, whatever the user's name: %w", err)
	}
	c.activity.user.ID = who.ID
	return cmp.Or(who.Name, "anyone"), nil
}
