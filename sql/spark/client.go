package spark

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/google/uuid"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/weirstream/weir/sql/connect/wire"
)

const (
	service     = "/" + wire.Service + "/"
	defaultPort = "15002"
	client      = "weir"
)

// A Client is a session of a Spark.
type Client struct {
	conn    *grpc.ClientConn
	address string
	session string
	who     string
	headers metadata.MD
}

// Dial makes a session. The address is what Spark's own clients take as their remote:
// sc://HOST:PORT/;use_ssl=true;token=SECRET;user_id=NAME, and more options that become headers.
func Dial(address string) (*Client, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "sc" || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" && !strings.HasPrefix(u.Path, "/;") {
		return nil, errors.New("the address of a Spark is sc://HOST:PORT, and its options follow as in sc://HOST:PORT/;use_ssl=true;token=SECRET")
	}
	c := &Client{session: uuid.NewString(), headers: metadata.MD{}}
	c.address = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPort))
	if me, err := user.Current(); err == nil {
		c.who = me.Username
	}
	sealed := false
	for option := range strings.SplitSeq(strings.TrimPrefix(u.Path, "/"), ";") {
		name, value, ok := strings.Cut(option, "=")
		switch {
		case option == "":
		case !ok:
			return nil, errors.New("each option of the Spark's address is NAME=VALUE") // it may be a secret
		case name == "use_ssl":
			if sealed, err = strconv.ParseBool(value); err != nil {
				return nil, errors.New("use_ssl of the Spark's address: want true or false")
			}
		case name == "token":
			c.headers.Set("authorization", "Bearer "+value)
		case name == "user_id":
			c.who = value
		case name == "session_id":
			if _, err := uuid.Parse(value); err != nil {
				return nil, errors.New("session_id of the Spark's address: want a UUID")
			}
			c.session = value
		case name == "user_agent": // this client says who it is
		default:
			c.headers.Append(strings.ToLower(name), value)
		}
	}
	safe := insecure.NewCredentials()
	if sealed || c.headers.Len() > 0 && c.headers.Get("authorization") != nil { // a token is never sent in the clear
		safe = credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12})
	}
	c.conn, err = grpc.NewClient("dns:///"+c.address, grpc.WithTransportCredentials(safe), grpc.WithUserAgent(client),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 5 * time.Minute, Timeout: time.Minute}),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(wire.Codec{}), grpc.MaxCallRecvMsgSize(1<<30)))
	return c, err
}

// Close ends the session, with the temporary views that it has.
func (c *Client) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	m := &wire.ReleaseSessionRequest{SessionID: c.session, UserContext: c.me(), ClientType: client}
	_ = c.conn.Invoke(c.with(ctx), service+"ReleaseSession", m, new([]byte)) // Spark ends it after an hour, too
	return c.conn.Close()
}

func (c *Client) me() *wire.UserContext { return &wire.UserContext{UserID: c.who, UserName: c.who} }

// These are the messages of ExecutePlan with their relations left encoded, because Spark may answer with any kind.
type (
	request struct {
		SessionID   string            `pb:"1"`
		UserContext *wire.UserContext `pb:"2"`
		Plan        *plan             `pb:"3"`
		ClientType  string            `pb:"4"`
		OperationID string            `pb:"6"`
	}
	plan struct {
		Root    []byte        `pb:"1"`
		Command *wire.Command `pb:"2"`
	}
	response struct {
		ArrowBatch       *wire.ArrowBatch     `pb:"2"`
		SQLCommandResult *wire.Result[[]byte] `pb:"5"`
	}
)

func (c *Client) with(ctx context.Context) context.Context {
	return metadata.NewOutgoingContext(ctx, c.headers)
}

// Run runs a statement, and gives take the rows of its answer, at least once if it has columns.
// It returns whether it has.
func (c *Client) Run(ctx context.Context, text string, take func(arrow.RecordBatch) error) (answered bool, err error) {
	// What changes something is done at once, and its answer comes back as a relation; of a
	// query the relation is the query itself.
	var relation []byte
	command := &wire.Command{SQLCommand: &wire.SQLCommand{Input: &wire.Relation{SQL: &wire.SQL{Query: text}}}}
	if err := c.execute(ctx, &plan{Command: command}, func(m *response) error {
		if m.SQLCommandResult != nil {
			relation = m.SQLCommandResult.Result
		}
		return nil
	}); err != nil || relation == nil {
		return false, err
	}
	err = c.execute(ctx, &plan{Root: relation}, func(m *response) error {
		if m.ArrowBatch == nil {
			return nil
		}
		r, err := ipc.NewReader(bytes.NewReader(m.ArrowBatch.Data))
		if err != nil {
			return fmt.Errorf("spark: its answer: %w", err)
		}
		defer r.Release()
		if r.Schema().NumFields() == 0 {
			return nil
		}
		answered = true
		for r.Next() {
			if err := take(r.RecordBatch()); err != nil {
				return err
			}
		}
		return r.Err()
	})
	return answered, err
}

// execute runs a plan. When the context ends Spark is told to end it.
func (c *Client) execute(ctx context.Context, p *plan, take func(*response) error) error {
	id := uuid.NewString()
	call, stop := context.WithCancel(c.with(ctx))
	defer stop()
	stream, err := c.conn.NewStream(call, &grpc.StreamDesc{ServerStreams: true}, service+"ExecutePlan")
	if err == nil {
		err = stream.SendMsg(&request{c.session, c.me(), p, client, id})
	}
	if err == nil {
		err = stream.CloseSend()
	}
	for err == nil {
		var data []byte
		var m response
		if err = stream.RecvMsg(&data); err == nil {
			err = wire.UnmarshalDeclared(data, &m)
		}
		if err == nil {
			err = take(&m)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	if ctx.Err() != nil {
		c.interrupt(id)
		return ctx.Err()
	}
	return c.explain(err)
}

// interrupt ends an operation whose caller has gone.
func (c *Client) interrupt(operation string) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	m := &wire.InterruptRequest{
		SessionID: c.session, UserContext: c.me(), ClientType: client,
		InterruptType: wire.InterruptOperationID, OperationID: operation,
	}
	_ = c.conn.Invoke(c.with(ctx), service+"Interrupt", m, new([]byte))
}

// explain returns what Spark says of a mistake, without the plan that follows it.
func (c *Client) explain(err error) error {
	s, ok := status.FromError(err)
	if !ok {
		return err
	}
	switch s.Code() {
	case codes.Unavailable:
		return fmt.Errorf("no Spark Connect answers at %s (%s): --remote sc://HOST:PORT or SPARK_REMOTE says where it is", c.address, s.Message())
	case codes.Unauthenticated, codes.PermissionDenied:
		return fmt.Errorf("the Spark at %s refuses this user: %s", c.address, s.Message())
	}
	text, _, _ := strings.Cut(s.Message(), "\n\n")
	text, _, _ = strings.Cut(text, ";\n'")
	return fmt.Errorf("spark: %s", strings.TrimSpace(text))
}
