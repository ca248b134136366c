// Package driver implements the connectors flume and flume_kafka.
//
// The source appends each batch to a write-ahead log of its node before it answers, and reads rows from there (package
// taken). An entry is one Avro-encoded event. The sink stages batches until their checkpoint is complete (package
// outbox), each row as a JSON string that holds its encoded event in Base64.
//
// Concurrency: a server has a goroutine for each connection. Durability: that of the log and of the outbox.
package driver

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/flume"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/connectors/socket"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/inbox"
	"github.com/weirstream/weir/stream/spi"
)

const sourceName = "flume source"

// Source is the spi.SourceDriver of the kind "flume". All of a process share Logs.
type Source struct{ Logs *taken.Logs }

// NodeBound implements spi.NodeBound: the port and the write-ahead log are on the node.
func (Source) NodeBound(dataflow.Connector) bool { return true }

func readSource(options map[string]string) (option.Set, error) {
	o, err := option.Read(sourceName, sourceOptions, options, nil)
	switch {
	case err != nil:
		return o, err
	case o.Size("max_request_bytes") > o.Size("quota")/4:
		return o, fmt.Errorf("%s: max_request_bytes (%s) is more than a quarter of quota: lower it, or raise quota", sourceName, o.Text("max_request_bytes"))
	case o.Text("protocol") == "http" && deflates(o):
		return o, errors.New(sourceName + ": only the protocol avro has compression: leave it out")
	}
	return o, socket.CheckDoor(sourceName, options)
}

func deflates(o option.Set) bool { return o.Text("compression") == "deflate" }

// Check refuses invalid options, and an address that is open to everybody by accident.
func (Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readSource(c.Options)
	return err
}

// Bound implements spi.Bounder.
func (Source) Bound(dataflow.Connector) (map[string]string, error) {
	return nil, errors.New(sourceName + ": more events can always arrive, so a bounded run would never stop")
}

// Open listens, if this is the first subtask.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	o, err := readSource(env.Connector.Options)
	if err != nil {
		return nil, err
	}
	if env.Value != nil {
		env.Value = eventDecoder{env.Value, env.Elem}
	}
	form := taken.Form{Package: flume.Kind, URL: "flume://" + o.Text("address")}
	if env.Index > 0 {
		return taken.Read(env, form, nil, nil, nil)
	}
	log, release, err := s.Logs.Open(env, o.Size("quota"), func(log *inbox.Log) (func(), error) {
		return listen(ctx, o, &taken.Filler{Log: log, Clock: clock.Wall(), Who: sourceName, Say: env.Log})
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", sourceName, err)
	}
	return taken.Read(env, form, log, restored, release)
}
