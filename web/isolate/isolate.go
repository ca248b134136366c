// Package isolate runs previews of flows and streaming queries in a child process. They compute on users' text, so a
// crash or an exhausted memory must end only them. The process has the rights of its parent: the job manager for a
// preview, and the node that package node/offload chooses for a query.
//
// The parent writes one request as JSON to the child's standard input. The child writes messages as JSON Lines to its
// standard output, and exits. The end of the standard input cancels the request, so a child does not outlive its parent.
//
// Concurrency: each request has a process of its own. Durability: none.
package isolate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node/offload"
)

// A request has a Preview or a Query.
type request struct {
	Preview *Preview
	Query   *Query

	// The node that runs a query sets these, as offload.Call describes.
	Lake, Dir string
	Kafka     map[string]string
}

// A message has one of its fields.
type message struct {
	Preview *api.FlowPreview `json:",omitempty"`
	Event   *api.QueryEvent  `json:",omitempty"`
	Read    *catalog.Event   `json:",omitempty"` // for the parent's audit log
	Error   *api.Error       `json:",omitempty"`
}

const (
	maxMemory      = 512 << 20
	outOfMemory    = 3 // the exit code of a child that needs more
	memoryInterval = 20 * time.Millisecond
	grace          = 4 * time.Second // for a child to end after it was canceled
)

// errNoCommand is for a program that cannot be its own child.
var errNoCommand = api.Errorf(api.Refused,
	"this program serves the REST API without previews and streaming queries: use weir dev or weir jobmanager")

// run calls child, which runs the process, and passes on its messages. The process waits while each does.
func run(
	ctx context.Context, child func(context.Context, io.Writer) (offload.Exit, error), each func(message) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var exit offload.Exit
	var err error
	stdout, output := io.Pipe()
	go func() {
		defer output.Close()
		exit, err = child(ctx, output)
	}()
	for messages := json.NewDecoder(stdout); ctx.Err() == nil; {
		var m message
		if messages.Decode(&m) != nil {
			break
		}
		if m.Error != nil {
			cancel(m.Error)
		} else if m.Read != nil {
			catalog.Observe(ctx, *m.Read)
		} else if err := each(m); err != nil {
			cancel(err)
		}
	}
	_, _ = io.Copy(io.Discard, stdout) // until the child has ended
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return err
	case exit.Code == outOfMemory:
		return api.Errorf(api.Refused, "this needs more than %d MiB of memory, which is the limit here: use fewer or smaller records, or run it as a job", maxMemory>>20)
	case exit.Code != 0:
		return api.Errorf(api.Internal, "the process of this request has failed (%s): %s", exit.Status, exit.Stderr)
	}
	return nil
}

// Serve is the main function of a child. It ends the process if that takes too much memory.
func Serve(ctx context.Context, stdin io.Reader, stdout io.Writer) error {
	var req request
	if err := json.NewDecoder(stdin).Decode(&req); err != nil {
		return fmt.Errorf("this command is for the job manager, whose request cannot be read: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, stdin) // any end of it counts
		cancel()
		clock.Wall().AfterFunc(grace, func() { os.Exit(1) }) // a parent that has died does not kill it
	}()
	go limitMemory()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // so that it cleans up if the parent has died
	var sending sync.Mutex
	send := func(m message) error {
		sending.Lock()
		defer sending.Unlock()
		return json.NewEncoder(stdout).Encode(m)
	}
	ctx = catalog.WithObserver(ctx, func(e catalog.Event) { _ = send(message{Read: &e}) }) // the result then fails too
	switch {
	case req.Preview != nil:
		return send(message{Preview: req.Preview.serve(ctx)})
	case req.Query == nil:
		return errors.New("the job manager's request is empty")
	}
	req.Query.Access.Lake, req.Query.Kafka = req.Lake, req.Kafka
	err := req.Query.serve(ctx, req.Dir, func(e api.QueryEvent) error { return send(message{Event: &e}) })
	if err == nil {
		return nil
	}
	failure, coded := errors.AsType[*api.Error](err)
	if !coded {
		failure = api.Errorf(api.Refused, "%w", err)
	}
	return send(message{Error: failure})
}

// limitMemory watches the Go runtime's memory. A resource limit would also apply to scripts, which inherit it.
func limitMemory() {
	debug.SetMemoryLimit(maxMemory * 3 / 4)
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	for clock.Sleep(context.Background(), clock.Wall(), memoryInterval) == nil {
		metrics.Read(samples)
		if samples[0].Value.Uint64()-samples[1].Value.Uint64() > maxMemory {
			os.Exit(outOfMemory)
		}
	}
}
