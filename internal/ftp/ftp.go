// Package ftp accesses the files of an FTP or FTPS server, in passive mode.
//
// A Server connects with its first call. If the connection is lost, it reconnects and repeats the call, so a call that
// had an effect may find it done.
//
// Concurrency: a Server is safe for concurrent use, and runs one call at a time.
//
// Durability: FTP has no fsync. A file is as durable as the server makes it before it confirms the transfer.
package ftp

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/jlaffaye/ftp"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

// ErrLost reports that the server cannot be reached, or failed temporarily.
var ErrLost = errors.New("the connection was lost")

// ErrLogin reports that the server rejected the account. Trying again soon may lock it.
var ErrLogin = errors.New("the server rejected the login")

// silence is how long a server may take to answer.
const silence = 30 * time.Second

// Options name a server and an account.
type Options struct {
	Address  string // host or host:port
	User     string
	Password secret.Value
	TLS      bool
	Implicit bool   // TLS starts with the connection, not with AUTH TLS
	CAFile   string // PEM certificates that replace those of the system
	Backoff  objstore.Backoff
}

// A Server is the client of one server. Relative names start in the login folder.
type Server struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex // held for a whole call
	conn    *ftp.ServerConn
	home    string
	listAll bool             // the server has no MLSD, and its LIST needs -a to show hidden files
	listing *strings.Builder // during a listing: gets a copy of what the data connection reads
}

// New returns a client that has not connected yet.
func New(o Options) *Server {
	if _, _, err := net.SplitHostPort(o.Address); err != nil {
		port := "21"
		if o.Implicit {
			port = "990"
		}
		o.Address = net.JoinHostPort(strings.Trim(o.Address, "[]"), port)
	}
	s := &Server{o: o}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close closes all connections, which interrupts a running call.
func (s *Server) Close() error {
	s.cancel()
	return nil
}

func (o Options) tlsConfig() (*tls.Config, error) {
	host, _, err := net.SplitHostPort(o.Address)
	// Many servers require data connections to resume the session of the control connection.
	config := &tls.Config{ServerName: host, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	if o.CAFile == "" {
		return config, err
	}
	text, err := os.ReadFile(o.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %v", err) // not wrapped: it is not a missing file of the server
	}
	config.RootCAs = x509.NewCertPool()
	if !config.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("ca_file %s has no certificate in PEM format", o.CAFile)
	}
	return config, nil
}

// A socket is a connection that closes with its Server.
type socket struct {
	net.Conn
	release func() bool
}

func (c socket) Close() error {
	c.release()
	return c.Conn.Close()
}

// A dataConn is an encrypted data connection.
type dataConn struct{ *tls.Conn }

// Close reads what the server has sent, such as session tickets. Closing a socket with unread data resets the connection,
// and the server would lose the end of an upload.
func (c dataConn) Close() error {
	if c.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, c.Conn, 1<<16) // the control connection reports the outcome
	}
	return c.NetConn().Close()
}

func (s *Server) dial() (*ftp.ServerConn, error) {
	config, err := s.o.tlsConfig()
	if err != nil {
		return nil, err
	}
	dialed := 0
	options := []ftp.DialOption{ftp.DialWithForceListHidden(s.listAll), ftp.DialWithDialFunc(func(network, address string) (net.Conn, error) {
		raw, err := objstore.StallAfter(silence, (&net.Dialer{Timeout: silence}).DialContext)(s.ctx, network, address)
		if err != nil {
			return nil, err
		}
		conn := socket{raw, context.AfterFunc(s.ctx, func() { raw.Close() })}
		dialed++
		switch {
		case s.o.TLS && dialed > 1:
			return s.recorded(dataConn{tls.Client(conn, config)}), nil
		case s.o.Implicit:
			return tls.Client(conn, config), nil
		}
		return s.recorded(conn), nil
	})}
	if s.o.Implicit {
		options = append(options, ftp.DialWithTLS(config))
	} else if s.o.TLS {
		options = append(options, ftp.DialWithExplicitTLS(config))
	}
	return ftp.Dial(s.o.Address, options...)
}

func (s *Server) connect() (err error) {
	s.conn, err = s.dial()
	if err != nil {
		return err
	}
	err = s.conn.Login(s.o.User, s.o.Password.Reveal())
	switch {
	case errors.As(err, new(*tls.CertificateVerificationError)):
		err = fmt.Errorf("%w: set ca_file if a private authority signed it", err)
	case status(err) == ftp.StatusNotLoggedIn:
		err = fmt.Errorf("%w of %s: check the password: %v", ErrLogin, s.o.User, err)
	case err == nil && !s.listAll && !s.conn.IsTimePreciseInList():
		s.disconnect()
		s.listAll = true
		return s.connect()
	case err == nil:
		s.home, err = s.conn.CurrentDir()
	}
	if err != nil {
		s.disconnect()
	}
	return err
}

func (s *Server) disconnect() {
	if s.conn != nil {
		_ = s.conn.Quit() // it closes the socket in any case
		s.conn = nil
	}
}

// status returns the reply code in an error, or 0.
func status(err error) int {
	if reply, ok := errors.AsType[*textproto.Error](err); ok {
		return reply.Code
	}
	return 0
}

func (s *Server) absolute(name string) string {
	if path.IsAbs(name) {
		return name
	}
	return path.Join(s.home, name)
}

// do calls f with the absolute name while s.conn is connected.
func (s *Server) do(op, name string, f func(name string) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.o.Backoff.While(s.ctx, func(err error) bool { return errors.Is(err, ErrLost) }, func() (err error) {
		if s.conn == nil {
			err = s.connect()
		}
		if err == nil {
			err = f(s.absolute(name))
		}
		if status(err)/100 == 4 || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*net.OpError)) {
			s.disconnect()
			return fmt.Errorf("%w: %v", ErrLost, err) // not wrapped: it may be io.EOF
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("FTP server %s: %s %q: %w", s.o.Address, op, name, err)
	}
	return nil
}
