// Package driver implements the socket connector: syslog messages and lines that others send.
//
// What comes is written to a log of the node, many records with one sync, and read from there (package taken).
// TCP has no answer that would tell a syslog sender what arrived: while the log is full nothing more is read of a
// connection, and what was read of it is in the log before the process ends in order.
//
// Concurrency: an intake has a goroutine for each connection, and two for datagrams. Durability: the log's.
package driver

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/stream/spi"
)

// Logs are those of a process, with what fills them.
type Logs = taken.Logs

// Source is the spi.SourceDriver of the kinds "syslog" and "lines". All of a process share Logs.
type Source struct {
	Logs  *Logs
	Clock clock.Clock // nil: the wall clock
}

// NodeBound implements spi.NodeBound: the port and the write-ahead log are on the node.
func (Source) NodeBound(dataflow.Connector) bool { return true }

// A plan is a declaration that was read.
type plan struct {
	option.Set
	kind  string
	match *regexp.Regexp // nil: none
	zone  *time.Location
}

func read(c dataflow.Connector) (p plan, err error) {
	p.kind = c.Kind
	if p.Set, err = option.Read(c.Kind+" source", options[c.Kind], c.Options, nil); err != nil {
		return p, err
	}
	if p.zone, err = time.LoadLocation(p.Text("zone")); err != nil {
		return p, fmt.Errorf("%s source: there is no time zone %q: want one such as Europe/Berlin", c.Kind, p.Text("zone"))
	}
	if p.Has("match") {
		if p.match, err = regexp.Compile(p.Text("match")); err != nil {
			return p, fmt.Errorf("%s source: option \"match\": %w", c.Kind, err)
		}
	}
	return p, socket.CheckDoor(c.Kind, c.Options)
}

// Check refuses unknown options and wrong types, and doors that are open to anybody.
func (Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := read(c)
	return err
}

// Bound implements spi.Bounder.
func (Source) Bound(c dataflow.Connector) (map[string]string, error) {
	return nil, fmt.Errorf("%s source: nobody knows what will still be sent, so that a bounded run would never stop", c.Kind)
}

// Open listens, if this is the first subtask.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	p, err := read(env.Connector)
	if err != nil {
		return nil, err
	}
	form := taken.Form{Package: p.kind, URL: p.kind + "://" + p.Text("address"), Record: p.record}
	if env.Index > 0 {
		return taken.Read(env, form, nil, nil, nil)
	}
	log, release, err := s.Logs.Open(env, p.Size("quota"), func(log *inbox.Log) (func(), error) {
		x := &intake{Filler: taken.Filler{Log: log, Clock: cmp.Or(s.Clock, clock.Wall()), Who: p.kind + " source", Say: env.Log}, plan: p}
		return x.stop, x.open(ctx)
	})
	if err != nil {
		return nil, fmt.Errorf("%s source: %w", p.kind, err)
	}
	return taken.Read(env, form, log, restored, release)
}

// record makes what the codec decodes of an entry.
func (p plan) record(e inbox.Entry) ([]byte, error) {
	from, text, err := taken.Text(e)
	switch {
	case err != nil:
		return text, err
	case p.kind == socket.SyslogKind:
		if p.Switch("any") {
			text = escapeInvalid(text)
		}
		m, err := message(text, from, time.UnixMicro(e.At), p.zone)
		if err != nil && p.Switch("any") {
			return unread(text, from)
		}
		return m, err
	case p.match != nil:
		return jsoncodec.Groups(p.match, text)
	}
	return text, nil
}
