// Package supervisor runs tasks with the Airflow package that is installed on a task manager.
//
// It takes the place of Airflow's supervisor and API server: it answers the frames of the SDK's task runner from
// the node's secrets, the object store and the cluster's REST API. Tasks are forked from a warm process that has
// imported Airflow.
//
// Concurrency: a Supervisor is safe for concurrent use. One goroutine answers the requests of each task.
//
// Durability: large XComs, variables and state are in the store before the request that wrote them is answered.
// Their layout is in docs/internals/format/airflow.md.
//
// # Why Weir plays the supervisor
//
// Providers cannot be rewritten, so Airflow's own task runner executes tasks. That runner exchanges MessagePack frames
// with a supervisor. The task manager plays this supervisor, and answers from its secrets folder, the checkpoint store
// and Weir's REST API, with the token of the task.
//
// Weir could instead serve the HTTP Task Execution API to Airflow's own supervisor. That would add a second Python
// process to each task, and a second set of heartbeats, logs and signals. Triggers and DAG callbacks would still need
// the frames, and each minor version of Airflow would still need work.
//
// # Warm processes
//
// Importing Airflow takes seconds. So one process for each interpreter and DAG folder imports it, and forks each task.
// Each task still executes its DAG file, as in Airflow, because top-level code reads variables and opens connections.
// If a task's process dies, a new one calls its callbacks.
//
// Tasks share no process, because they would share module state. Triggers share none either, so a blocking one delays
// no other. The warm process is a child subreaper, and so can kill descendants that have left a task's process group.
//
// # New versions of Airflow
//
// Weir wraps parse and run of the task runner, and the parser reads private attributes of operators. It therefore
// accepts only the minor versions that are tested. To add one, extend the lists in sdk.go and environment.py under
// schedule/airflow/sdk, and run make test-airflow. A request that the supervisor does not know fails the task.
package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/process"
)

// Options configures a Supervisor. All fields are required but User and Unpack.
type Options struct {
	Dir     string // for warm processes; emptied before the first one starts
	Store   objstore.Store
	Secrets *secret.Store
	User    string // of this machine, as whom tasks run; this process's own

	// Unpack writes the Python package that warm processes import below a folder. Without it, every task fails.
	Unpack func(dir string) error
}

// A Supervisor implements process.Airflow.
type Supervisor struct {
	opts      Options
	pool      *pool
	transport *http.Transport // to the node's own listener for tasks
}

// New returns a Supervisor. It starts no process.
func New(o Options) (*Supervisor, error) {
	as, err := child.Credentials(o.User)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{IdleConnTimeout: 10 * time.Second}
	return &Supervisor{opts: o, pool: newPool(dir, as, o.Unpack), transport: transport}, nil
}

// Close ends the warm processes. No task may be running.
func (s *Supervisor) Close() {
	s.pool.close()
	s.transport.CloseIdleConnections()
}

var errTimeout = errors.New("it was stopped after its time-out")

// crashCallbackTimeout limits the callbacks of a task whose process died.
const crashCallbackTimeout = time.Minute

// Run implements process.Airflow.
func (s *Supervisor) Run(ctx context.Context, l *process.Launch) (json.RawMessage, error) {
	x, err := s.newSession(ctx, l)
	if err != nil {
		return nil, err
	}
	err = s.runProcess(ctx, x, x.order(), l.Task.Timeout)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case x.try.Callback != "":
		return nil, x.explain(err)
	case !x.ended:
		if err == nil {
			err = errors.New("its process exited before the task had ended")
		}
		reason := x.explain(err).Error()
		fmt.Fprintln(l.Out, "weir:", reason)
		if x.report.Parsed || x.next.Deferral != nil {
			crash := x.order()
			crash.Mode, crash.Reason = "crash", reason
			if err := s.runProcess(ctx, x, crash, crashCallbackTimeout); err != nil {
				fmt.Fprintln(l.Out, "weir: the task's callbacks failed:", err)
			}
		}
		x.answer, x.report = schedule.Answer{Retry: reason}, report{}
	case err != nil:
		fmt.Fprintln(l.Out, "weir: after the task had ended:", err)
	}
	return x.finish(ctx)
}

// runProcess forks a process and answers it until it has exited. A timeout of 0 means none.
func (s *Supervisor) runProcess(ctx context.Context, x *session, o order, timeout time.Duration) error {
	// Requests outlive ctx, because on_kill often needs a connection.
	serving, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, errTimeout)
		defer cancel()
	}
	w, err := s.pool.acquire(warmKey{x.try.SDK.Python, x.launch.Env["WEIR_DAG_FOLDER"], x.try.SDK.Airflow2})
	if err != nil {
		return err
	}
	defer s.pool.release(w)
	p, err := w.fork(ctx, x.try.SDK.File, x.launch.Out)
	if err != nil {
		return err
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := x.serve(serving, p, o); err != nil {
			abort(err)
		}
	}()
	select {
	case <-p.exited:
		err = p.err
	case <-ctx.Done():
		err = context.Cause(ctx)
		// When the node stops, a trigger moves to another one and must not cancel what it waits for.
		p.stop(o.Mode != "trigger" || errors.Is(err, process.ErrUnwanted))
	}
	stopServing()
	p.close()
	<-served
	return err
}
