// Package isolate runs previews of flows and streaming queries in a child process of the job manager. They compute on
// users' text, so a crash or an exhausted memory must end only them. The process has the job manager's rights.
//
// The parent writes one request as JSON to the child's standard input. The child writes messages as JSON Lines to its
// standard output, and exits. The end of the standard input cancels the request, so a child does not outlive its parent.
//
// Concurrency: each request has a process of its own. Durability: none.
package isolate

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

// A request has one of its fields.
type request struct {
	Preview *Preview
	Query   *Query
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
	grace          = 2 * time.Second // for a child to end after it was canceled; then it is killed
)

// run starts a child and passes on its messages. The child waits while each does.
func run(ctx context.Context, command []string, req request, each func(message) error) error {
	if len(command) == 0 {
		return api.Errorf(api.Refused, "this program serves the REST API without previews and streaming queries: use weir dev or weir jobmanager")
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	stdin, inErr := cmd.StdinPipe()
	stdout, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return api.Wrap(api.Internal, err)
	}
	var stderr head
	cmd.Stderr, cmd.Cancel, cmd.WaitDelay = &stderr, stdin.Close, grace
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for the parent
	if err := cmd.Start(); err != nil {
		return api.Wrap(api.Internal, err)
	}
	_ = json.NewEncoder(stdin).Encode(req) // if the child does not read it, its exit says why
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
	_, _ = io.Copy(io.Discard, stdout) // so that the child can end
	err := cmd.Wait()
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case cmd.ProcessState.ExitCode() == outOfMemory:
		return api.Errorf(api.Refused, "this needs more than %d MiB of memory, which is the limit here: use fewer or smaller records, or run it as a job", maxMemory>>20)
	case err != nil:
		return api.Errorf(api.Internal, "the process of this request has failed (%v): %s", err, bytes.TrimSpace(stderr.text))
	}
	return nil
}

// A head keeps the start of what is written to it.
type head struct{ text []byte }

func (h *head) Write(p []byte) (int, error) {
	const most = 1000
	h.text = append(h.text, p[:min(len(p), most-len(h.text))]...)
	return len(p), nil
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
		clock.Wall().AfterFunc(2*grace, func() { os.Exit(1) }) // a parent that has died does not kill it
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
	err := req.Query.serve(ctx, func(e api.QueryEvent) error { return send(message{Event: &e}) })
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
