package connect

import (
	"cmp"
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/wire"
)

// maxMessage bounds a request. It is also the client's own limit.
const maxMessage = 128 << 20

// A Server answers the calls of Spark Connect. The fields that pgwire.Server has too mean the same.
type Server struct {
	SQL sql.Options
	// Secret, if it is set, makes the server private to one script, which sends it as a header. The script then has
	// the rights of the process, as weir sql has: any path, and Python. Otherwise sessions keep to the lake.
	Secret   string
	Sessions int           // at a time
	Slots    chan struct{} // a request runs while it has sent a value
	Cluster  Cluster       // runs streams
	TLS      *tls.Config
	Log      *slog.Logger
	Audit    *audit.Log
	Who      func(ctx context.Context, token string) (catalog.Person, error)
	Resolve  func(ctx context.Context, token, name string) (id string, known bool, err error)
	Sinks    func(ctx context.Context, token string) []catalog.Sink
	Zone     func(ctx context.Context, token string) (string, error)
	// MaySubmit fails unless the holder of a token may run code on the cluster; nil: nobody may.
	MaySubmit func(ctx context.Context, token string) error
	// Observe, which may be nil, returns the Observer of a session, given its user and the name of its application.
	Observe func(user, app string) Observer

	sessions sessions
}

func (s *Server) private() bool { return s.Secret != "" }

// Serve answers calls until ctx ends, and then ends all sessions.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	s.SQL.Dialect, s.SQL.Confined, s.SQL.Lazy = "spark", !s.private(), true
	s.sessions = sessions{ctx: ctx, server: s, open: map[sessionKey]*session{}}
	defer s.sessions.endAll()
	return s.answer(ctx, l, nil)
}

// answer serves a listener until ctx ends. With an owner, the listener is private to a worker of that session.
func (s *Server) answer(ctx context.Context, l net.Listener, owner *session) error {
	handle := func(_ any, stream grpc.ServerStream) error {
		return s.handle(&call{ServerStream: stream, server: s, owner: owner})
	}
	options := []grpc.ServerOption{
		grpc.UnknownServiceHandler(handle), grpc.ForceServerCodec(wire.Codec{}), grpc.StatsHandler(connections{}),
		grpc.MaxRecvMsgSize(maxMessage), grpc.WaitForHandlers(true),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: time.Minute}),
	}
	if s.TLS != nil && owner == nil {
		options = append(options, grpc.Creds(credentials.NewTLS(s.TLS)))
	}
	server := grpc.NewServer(options...)
	defer server.Stop()
	defer context.AfterFunc(ctx, server.Stop)()
	if err := server.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

// A call is one gRPC call of a known user.
type call struct {
	grpc.ServerStream
	server *Server
	user   catalog.Person
	token  string   // for the cluster; empty on a private server
	owner  *session // of the worker that calls; nil for a client
}

func (s *Server) handle(c *call) error {
	if err := c.login(); err != nil {
		return status.Error(codes.Unauthenticated, err.Error())
	}
	err := sql.Unbroken(c.route)
	if broken, ok := errors.AsType[*sql.BrokenError](err); ok {
		s.Log.Error("spark connect: a request broke off", "panic", broken.Panic, "stack", string(broken.Stack))
	}
	return statusOf(err)
}

// login checks the token of each call, so a revoked one ends the use of its sessions.
func (c *call) login() (err error) {
	header := strings.Join(metadata.ValueFromIncomingContext(c.Context(), "authorization"), "")
	token := strings.TrimPrefix(header, "Bearer ")
	if c.owner != nil { // a worker holds no token, and follows when the client replaces its own
		token = cmp.Or(c.server.Secret, c.owner.token())
	}
	switch s := c.server; {
	case s.private() && subtle.ConstantTimeCompare([]byte(token), []byte(s.Secret)) != 1:
		return errors.New("this server belongs to one script: start yours with weir run")
	case !s.private() && s.Who != nil:
		c.token = token
		if c.user, err = s.Who(c.Context(), token); err != nil {
			return fmt.Errorf("connect to sc://HOST:PORT/;token=TOKEN with a token of the cluster: %w", err)
		}
	}
	return nil
}

func (c *call) route() error {
	method, _ := grpc.MethodFromServerStream(c.ServerStream)
	switch method = strings.TrimPrefix(method, "/"+wire.Service+"/"); method {
	case "ExecutePlan":
		return receive(c, c.execute)
	case "ReattachExecute":
		return receive(c, c.reattach)
	case "ReleaseExecute":
		return receive(c, c.release)
	case "Interrupt":
		return receive(c, c.interrupt)
	case "AnalyzePlan":
		return receive(c, c.analyze)
	case "Config":
		return receive(c, c.configure)
	case "ReleaseSession":
		return receive(c, c.releaseSession)
	case "AddArtifacts", "ArtifactStatus":
		return wire.Unsupported("artifacts", "put modules beside the script, and start it with weir run")
	}
	return wire.Unsupported("the call "+method, wire.UseSpark)
}

// receive passes the request of a call to its handler.
func receive[Request any](c *call, handler func(*Request) error) error {
	var data []byte
	if err := c.RecvMsg(&data); err != nil {
		return err
	}
	var m Request
	if err := wire.Unmarshal(data, &m); err != nil {
		return err
	}
	return handler(&m)
}
