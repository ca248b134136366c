package process

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/queue"
)

// This file has Workers, which starts, feeds and supervises the worker processes of a task manager (their host). Each
// Go job gets a process of its own, because a process can never unload Go code, and so that a crash affects only that
// job. Workers sits between the job manager and the processes, and routes each control message by its job. Jobs that
// need no process, such as flows, go to the task manager inside this process.
//
// Invariants:
//   - A job has at most one current worker, plus one that is prepared for its next attempt (prepare.go).
//   - Send never waits for a process. A job's messages are queued in order while its process starts.
//   - A worker lives from a job's first Deploy until the newest attempt that it was given has stopped.
//   - A worker that dies earlier is reported as Failed, after all that it wrote has been forwarded. The job manager's
//     Cancel is then answered with Stopped.

// Options configures Workers. Dir, Up and Command are required.
type Options struct {
	Dir         string            // parent of the workers' folders
	Checkpoints string            // folder or URL
	Settings    map[string]string // named connections, lake root
	StateBudget int64             // bytes for the keyed subtasks of this process and of all workers
	Limits      Limits            // of each worker
	Up          control.Link      // to the job manager
	// Command returns the command line of the process for a job's pack, or nil if the job runs in this process.
	Command func(pack string) ([]string, error)
	Log     *slog.Logger // discards
	Node    string       // the name of this node in the cluster
	// Rows is called with a socket to each new worker. It must relay the rows of that attempt, and of later ones,
	// between the socket and other nodes. It is nil if jobs run on a single node.
	Rows   func(control.To, *net.UnixConn)
	Sealed bool // direct connections between workers must use TLS
	// Lease is the cluster's lease time. Unless it is 0, workers exit when Renew is not called in time (lease.go).
	Lease time.Duration
}

// Workers is the control.Link from the job manager to the jobs of one node.
type Workers struct {
	opts    Options
	local   Agent // this process's task manager
	folders *folders
	lease   *lease          // nil: Options.Lease is 0
	ctx     context.Context // cancelled by Close
	cancel  context.CancelFunc

	mu       sync.Mutex
	byJob    map[dataflow.JobID]*worker
	prepared map[dataflow.JobID]*worker // for each job's next attempt
	shares   budgetShares
	closed   bool
	wg       sync.WaitGroup

	started atomic.Int64 // counts processes, to give each a folder of its own
}

// A worker is the host's record of a job's process. It exists before the process does, and is dropped if the job turns
// out to need none.
type worker struct {
	job     dataflow.JobID
	out     *queue.Queue[control.Message] // to the process
	budget  *queue.Queue[int64]           // its share of the state budget, to the process
	ctx     context.Context               // ends with the process
	cancel  context.CancelFunc
	retired chan struct{} // closed to end the process's input
	once    sync.Once

	pack string // the job's code, for which the process was started

	hasWritten  bool                   // it wrote a line, so the job's code could start here; set by readFromWorker
	heartbeats  atomic.Int64           // how many it has sent
	stopPending atomic.Bool            // it was told to stop subtasks since its last heartbeat
	killReason  atomic.Pointer[string] // why the host killed it; nil if the host did not

	to          control.To  // the newest attempt deployed; Workers.mu guards this and the fields below
	share       int64       // of the state budget; -1 until one is sent
	cmd         *exec.Cmd   // nil until the process has started, then constant
	dir         string      // likewise
	preparation preparation // valid while it is in Workers.prepared
	unclaimed   bool        // it was prepared, and has not become the job's current worker
	priority    priority

	// profiling has an entry for each unanswered profile request. Calling it cancels the error that would be sent when
	// the process exits.
	profiling map[int64]func() bool

	canColocate    bool // it can run the job's next attempt beside the current one
	keptForStandby bool // its own attempts have ended, but a colocated standby attempt still runs
}

// pipeDrainTimeout is how long a process's pipes are read after it has exited. Its own children may hold them open
// forever.
const pipeDrainTimeout = time.Second

// New returns Workers without a worker.
func New(opts Options) (*Workers, error) {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	found, err := findFolders(opts.Dir, opts.Log)
	if err != nil {
		return nil, fmt.Errorf("workers: %w", err)
	}
	var shared *lease
	if opts.Lease > 0 {
		if shared, err = newLease(); err != nil {
			found.close()
			return nil, fmt.Errorf("workers: %w", err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &Workers{ctx: ctx, cancel: cancel, opts: opts, lease: shared, folders: found,
		byJob: map[dataflow.JobID]*worker{}, prepared: map[dataflow.JobID]*worker{},
		shares: budgetShares{budget: opts.StateBudget}}, nil
}

// Attach sets the task manager of this process, and must be called before the first Send. That task manager gets the
// messages of jobs without a worker, and its share of the state budget.
func (w *Workers) Attach(here Agent) { w.local = here }

// Pid returns the id of the process of a job, 0 without one.
func (w *Workers) Pid(job dataflow.JobID) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := w.byJob[job]
	if p != nil && p.cmd != nil {
		return p.cmd.Process.Pid
	}
	return 0
}

// Send routes a message to its job's worker, and starts one for a Deploy if needed. The start happens in the background
// and delays only that job's messages.
func (w *Workers) Send(m control.Message) {
	to := m.(interface{ Target() control.To }).Target()
	w.mu.Lock()
	defer w.mu.Unlock()
	if ahead, ok := m.(control.Prepare); ok {
		w.prepare(ahead)
		return
	}
	if take, ok := m.(control.TakeProfiles); ok {
		w.requestProfiles(take)
		return
	}
	if w.routeToStandby(m) {
		return
	}
	d, deploys := m.(control.Deploy)
	if deploys {
		w.claim(d)
	}
	p := w.byJob[to.Job]
	if deploys && p == nil && !w.closed {
		p = newWorker(d)
		w.byJob[to.Job] = p
		w.wg.Go(func() { w.launch(p, d) })
	}
	if deploys {
		w.shares.add(d)
		w.distributeBudget()
	}
	if c, ok := m.(control.Cancel); ok && c.Final && !w.closed {
		w.wg.Go(func() { w.folders.discardJob(to.Job) })
	}
	if p == nil {
		w.local.Send(m) // the job has no worker; if it is not there either, a Cancel is answered with Stopped
		return
	}
	if deploys && d.Attempt > p.to.Attempt {
		p.to = to
	}
	switch m.(type) {
	case control.Cancel, control.Halt:
		p.stopPending.Store(true)
	}
	p.out.Put(m)
}

func newWorker(d control.Deploy) *worker {
	p := &worker{job: d.Job, pack: d.Pack, out: queue.New[control.Message](), budget: queue.New[int64](), to: d.To,
		retired: make(chan struct{}), share: -1, profiling: map[int64]func() bool{}}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// launch starts the process of p. If the job needs none or the start fails, it removes p and passes the queued messages
// to the task manager of this process.
func (w *Workers) launch(p *worker, d control.Deploy) {
	command, err := w.opts.Command(d.Pack)
	w.mu.Lock()
	closed := w.closed
	w.mu.Unlock()
	if err == nil && command != nil && !closed {
		if err = w.start(p, command, d.To); err == nil {
			return
		}
	}
	w.mu.Lock()
	delete(w.byJob, p.job)
	p.cancel()
	to := p.to
	closed = w.closed
	if err != nil || closed {
		w.shares.removeJob(p.job)
	}
	w.distributeBudget()
	// w.mu is held, so that no newer message overtakes the queued ones. After a failure the Deploys are dropped.
	for _, m := range p.out.Take() {
		if _, ok := m.(control.Deploy); !ok || err == nil && !closed {
			w.local.Send(m) // which answers Cancel with Stopped
		}
	}
	w.mu.Unlock()
	if err != nil && !closed {
		w.opts.Up.Send(control.Failed{To: to, Reason: err.Error(), Unfit: true})
	}
}

// start starts a worker process and the goroutines that serve it. protocol.go describes its file descriptors.
func (w *Workers) start(p *worker, command []string, to control.To) error {
	dir, former := w.folders.allocate(to.Job, fmt.Sprintf("%s-%d.%d", to.Job, to.Attempt, w.started.Add(1)))
	started := false
	defer func() {
		if !started {
			w.folders.release(dir, true)
		}
	}()
	config := Config{Dir: dir, Former: former, Checkpoints: w.opts.Checkpoints, Settings: w.opts.Settings, StateBudget: w.opts.Limits.stateBudget(w.opts.StateBudget), Memory: w.opts.Limits.Memory, Beat: true, Protocol: Version,
		Node: w.opts.Node, Rows: w.opts.Rows != nil, Direct: w.opts.Rows != nil && !w.opts.Sealed, Sealed: w.opts.Sealed}
	in, toChild, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("worker: %w", err)
	}
	fromChild, out, err := os.Pipe()
	if err != nil {
		return errors.Join(fmt.Errorf("worker: %w", err), in.Close(), toChild.Close())
	}
	output := newWorkerOutput(w.opts.Log.With("job", to.Job), func() dataflow.Attempt { return w.attemptOf(p) })
	cmd := exec.Command(command[0], append(slices.Clone(command[1:]), Arg)...)
	cmd.ExtraFiles, cmd.Env = []*os.File{in, out}, w.opts.Limits.environ()
	var rows *net.UnixConn
	if config.Rows {
		var there *os.File
		if rows, there, err = socketPair(); err != nil {
			return errors.Join(fmt.Errorf("worker: %w", err), in.Close(), out.Close(), toChild.Close(), fromChild.Close())
		}
		defer there.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, there)
	}
	if w.lease != nil {
		config.Lease = 3 + len(cmd.ExtraFiles) // ExtraFiles begin at descriptor 3
		cmd.ExtraFiles = append(cmd.ExtraFiles, w.lease.file)
	}
	cmd.Stdout, cmd.Stderr = output, output
	cmd.WaitDelay = pipeDrainTimeout
	process, err := child.Start(cmd, child.Options{})
	err = errors.Join(err, in.Close(), out.Close())
	if rows != nil {
		if err == nil {
			w.opts.Rows(to, rows) // must precede the worker's Ready, after which peers send rows
		} else {
			rows.Close()
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("worker of %s: %w", to.Job, err), toChild.Close(), fromChild.Close())
	}
	started = true
	w.opts.Log.Info("worker started", "job", to.Job, "attempt", to.Attempt, "pid", cmd.Process.Pid)
	w.mu.Lock()
	p.cmd, p.dir = cmd, dir
	if p.unclaimed {
		w.setPriority(p, preparingPriority)
	}
	w.mu.Unlock()
	readDone := make(chan struct{})
	w.wg.Go(func() { p.writeToWorker(toChild, config) })
	w.wg.Go(p.killIfStuck)
	w.wg.Go(func() { w.watch(p, cmd.Process.Pid) })
	w.wg.Go(func() {
		defer close(readDone)
		w.readFromWorker(p, fromChild)
	})
	w.wg.Go(func() {
		err := process.Wait() // the end of the pipe is no sign of the exit: a child may have inherited it
		p.cancel()
		toChild.Close()
		late := time.AfterFunc(pipeDrainTimeout, func() { fromChild.Close() })
		<-readDone
		late.Stop()
		fromChild.Close()
		w.mu.Lock()
		unused := p.unclaimed
		w.mu.Unlock()
		w.folders.release(dir, unused) // before the report, which may start the next worker
		why := output.exitReason(err)
		w.opts.Log.Info("worker ended", "job", to.Job, "attempt", w.attemptOf(p), "pid", cmd.Process.Pid, "status", cmd.ProcessState.String())
		w.handleExit(p, *cmp.Or(p.killReason.Load(), &why))
	})
	return nil
}

// attemptOf returns the newest attempt that a worker was given.
func (w *Workers) attemptOf(p *worker) dataflow.Attempt {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.to.Attempt
}

// writeToWorker writes the config, and then messages and budgets, until the worker is retired or exits.
func (p *worker) writeToWorker(to io.WriteCloser, config Config) {
	defer to.Close() // the exit of the process closes it too, which is harmless
	enc := json.NewEncoder(to)
	if enc.Encode(config) != nil {
		return
	}
	for {
		for _, bytes := range p.budget.Take() {
			if enc.Encode(budgetLine{bytes}) != nil {
				return
			}
		}
		for _, m := range p.out.Take() {
			if writeMessage(to, m) != nil {
				return // the process has exited, which handleExit reports
			}
		}
		select {
		case <-p.out.Ready():
		case <-p.budget.Ready():
		case <-p.retired:
			return
		case <-p.ctx.Done():
			return
		}
	}
}

// readFromWorker handles the lines that a worker writes, until its pipe ends.
func (w *Workers) readFromWorker(p *worker, from io.Reader) {
	err := readLines(bufio.NewReader(from), func(line []byte) error {
		p.hasWritten = true
		if string(line) == heartbeatLine {
			p.heartbeats.Add(1)
			p.stopPending.Store(false)
			return nil
		}
		if version, err := versionOf(line); version.Protocol != 0 {
			if err == nil {
				w.handleVersion(p)
			}
			return err
		}
		m, err := control.Decode(line)
		if err == nil {
			w.handleWorkerMessage(p, m)
		}
		return err
	})
	if err != nil {
		w.opts.Log.Error("worker's messages", "job", p.job, "error", err)
		p.kill(err.Error()) // its further messages would go unread
	}
}

// handleWorkerMessage updates the host's records from a worker's message, and forwards it to the job manager.
func (w *Workers) handleWorkerMessage(p *worker, m control.Message) {
	switch m := m.(type) {
	case control.Stopped:
		w.mu.Lock()
		hasStandby := w.releaseShare(m.To, p)
		if m.To == p.to {
			p.keptForStandby = hasStandby
			if !hasStandby { // that was its last attempt, and the next one gets a new process
				w.discardPrepared(w.colocatedIn(m.Job, p))
				w.retire(p)
			}
		}
		w.distributeBudget()
		w.mu.Unlock()
	case control.Ready:
		w.mu.Lock()
		p.canColocate = m.Moves
		w.mu.Unlock()
		w.wg.Go(func() { w.folders.markLinked(p.job, p.dir) })
	case control.Diagnosis:
		w.handleProfileAnswer(p, m.ID)
	case control.Resumed:
		w.wg.Go(func() { w.folders.markLinked(p.job, p.dir) })
	case control.Failed:
		if m.Unfit && !w.isUnclaimed(p) { // the job moves to another node, and this disk may be full
			w.wg.Go(func() { w.folders.discardJob(p.job) })
		}
	}
	w.opts.Up.Send(m)
}

// retire ends a worker that has run its last attempt. w.mu is held.
func (w *Workers) retire(p *worker) {
	if w.byJob[p.job] == p {
		delete(w.byJob, p.job)
	}
	if p.ctx.Err() == nil {
		_ = syscall.Setpriority(syscall.PRIO_PGRP, p.cmd.Process.Pid, retiredNiceness) // only an optimization
	}
	p.closeInput()
}

// closeInput closes the worker's input, which tells it to exit.
func (p *worker) closeInput() { p.once.Do(func() { close(p.retired) }) }

// killIfStuck kills a worker that has not exited 30 s after closeInput.
func (p *worker) killIfStuck() {
	select {
	case <-p.retired:
	case <-p.ctx.Done():
		return
	}
	t := time.NewTimer(30 * time.Second)
	defer t.Stop()
	select {
	case <-t.C:
		p.cmd.Process.Kill()
	case <-p.ctx.Done():
	}
}

// handleExit removes a worker whose process has exited. If it had a running or standby attempt, that is reported as
// Failed. If it was only being prepared, the Prepare is refused.
func (w *Workers) handleExit(p *worker, reason string) {
	reason = "the worker process ended: " + reason
	w.mu.Lock()
	to, died := p.to, w.byJob[p.job] == p && !w.closed
	if w.byJob[p.job] == p {
		delete(w.byJob, p.job)
		w.shares.removeJob(p.job)
		w.distributeBudget()
	}
	g := w.colocatedIn(p.job, p)
	if g != nil {
		w.discardPrepared(g)
		if g.preparation.isStandby && p.keptForStandby { // the standby attempt was all that ran there
			to = g.to
		}
	}
	if w.prepared[p.job] == p {
		delete(w.prepared, p.job)
		died = p.preparation.isStandby
		if !died {
			// A process that never wrote a line could not start on this node, and another node may do better (Unfit).
			defer w.opts.Up.Send(control.Prepared{To: to, Refused: reason, Unfit: !p.hasWritten})
		}
	}
	w.mu.Unlock()
	if died {
		w.opts.Up.Send(control.Failed{To: to, Reason: reason, Unfit: !p.hasWritten, Gone: true})
	}
}

// Close ends all workers and waits for them.
func (w *Workers) Close() {
	w.cancel()
	w.mu.Lock()
	w.closed = true
	for _, p := range w.byJob {
		p.closeInput()
	}
	for _, p := range w.prepared {
		p.closeInput()
	}
	w.mu.Unlock()
	w.wg.Wait()
	w.folders.close()
	if w.lease != nil {
		_ = w.lease.close() // all workers have exited
	}
}
