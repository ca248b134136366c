// Package hms serves a catalog to programs that ask a Hive Metastore where tables are:
// Spark, Trino, Java programs, Python. It speaks their Thrift protocol and answers what
// they are known to call for databases, tables, partitions and views.
//
// Concurrency: connections are independent. Durability: that of package catalog.
package hms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/internal/conns"
)

// maxMessage bounds what a client sends at once.
const maxMessage = 64 << 20

// A Server answers connections.
type Server struct {
	Catalog *catalog.Catalog
	Log     *slog.Logger
	// Who returns who says a token; nil: nobody is asked.
	Who func(ctx context.Context, token string) (catalog.Person, error)
	// Audit records drops, unless it is nil. The caller closes it.
	Audit *audit.Log

	locks  locks
	alters sync.Mutex // held while a table is compared and altered
}

// Serve answers connections until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	return conns.Serve(ctx, l, func(ctx context.Context, c net.Conn) {
		if err := s.serve(ctx, c); err != nil && ctx.Err() == nil && !errors.Is(err, io.EOF) {
			s.Log.Info("hive metastore: a connection ended", "from", c.RemoteAddr(), "reason", err)
		}
	})
}

// serve answers the calls of one connection.
func (s *Server) serve(ctx context.Context, c net.Conn) error {
	conf := &thrift.TConfiguration{MaxMessageSize: maxMessage, MaxFrameSize: maxMessage}
	who := &caller{ask: s.Who, from: c.RemoteAddr().String()}
	carried, err := who.transport(c, conf)
	if err != nil {
		return err
	}
	p := thrift.NewTBinaryProtocolConf(carried, conf)
	for {
		name, kind, seq, err := p.ReadMessageBegin(ctx)
		if err != nil {
			if e, ok := errors.AsType[thrift.TTransportException](err); ok && e.TypeId() == thrift.END_OF_FILE {
				return io.EOF
			}
			return err
		}
		args, err := hive.ReadStruct(ctx, p)
		if err == nil {
			err = p.ReadMessageEnd(ctx)
		}
		if err != nil {
			return err
		}
		if kind == thrift.ONEWAY {
			continue // shutdown, which a client says when it leaves
		}
		if err := s.reply(ctx, p, who, name, seq, args); err != nil {
			return err
		}
	}
}

func (s *Server) reply(ctx context.Context, p thrift.TProtocol, who *caller, name string, seq int32, args Struct) error {
	call, ok := calls[name]
	if !ok {
		call, ok = newer[name]
	}
	if !ok {
		call, ok = partitionCalls[strings.TrimSuffix(name, "_with_environment_context")]
	}
	if !ok {
		s.Log.Info("hive metastore: a client asks for what is not known here", "method", name)
		return raise(ctx, p, name, seq, thrift.NewTApplicationException(thrift.UNKNOWN_METHOD, fmt.Sprintf("Weir's metastore does not know %s", name)))
	}
	var result any
	person, err := who.person(ctx)
	ctx = s.Audit.Watch(ctx, audit.Actor{Who: cmp.Or(person.Name, "anyone"), ID: person.ID, From: who.from})
	if err == nil || name == "set_ugi" {
		result, err = call.run(&request{ctx, s.Catalog, args, who, &s.locks, &s.alters})
	}
	answer := Struct{}
	switch {
	case err != nil && call.exception(err) == 0:
		return raise(ctx, p, name, seq, thrift.NewTApplicationException(thrift.INTERNAL_ERROR, err.Error()))
	case err != nil:
		answer[call.exception(err)] = Struct{1: err.Error()}
	case result != nil:
		answer[0] = result
	}
	if err := p.WriteMessageBegin(ctx, name, thrift.REPLY, seq); err != nil {
		return err
	}
	if err := hive.WriteStruct(ctx, p, answer); err != nil {
		return err
	}
	return errors.Join(p.WriteMessageEnd(ctx), p.Flush(ctx))
}

// raise answers a call with an exception that its result does not declare.
func raise(ctx context.Context, p thrift.TProtocol, name string, seq int32, e thrift.TApplicationException) error {
	if err := p.WriteMessageBegin(ctx, name, thrift.EXCEPTION, seq); err != nil {
		return err
	}
	if err := e.Write(ctx, p); err != nil {
		return err
	}
	return errors.Join(p.WriteMessageEnd(ctx), p.Flush(ctx))
}
