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

// Options configures Workers. Dir, Up and Command are required.
type Options struct {
	Dir         string                              // parent of the workers' folders
	Checkpoints string                              // folder or URL
	Settings    map[string]string                   // named connections, lake root
	StateBudget int64                               // bytes for the keyed subtasks of this process and of all workers
	Limits      Limits                              // of each worker
	Up          control.Link                        // to the job manager
	Command     func(pack string) ([]string, error) // of the job's process, nil if it needs none
	Log         *slog.Logger                        // discards
	Node        string                              // of this process, in the cluster
	// Rows carries those of an attempt, and of those after it, to and from other nodes for the
	// process at the other end of the connection; nil where jobs run on one.
	Rows   func(control.To, *net.UnixConn)
	Sealed bool // the connections to workers of other nodes that Rows hands over are to be encrypted
	// Lease is that of the cluster: workers end by themselves unless Renew is called. 0: they have none.
	Lease time.Duration
}

// Workers is the way down from the job manager: messages for jobs that need a process
// of their own (Options.Command) go to a worker, one per job, all others to the
// task manager of this process.
//
// A worker lives from the first Deploy of a job until the newest attempt that it
// was given has stopped. One that ends before is reported as Failed and, once the
// job manager cancels the attempt, as Stopped: nothing of it can run any more.
type Workers struct {
	opts    Options
	local   Agent // this process's task manager
	folders *folders
	lease   *lease          // nil: Options.Lease is 0
	ctx     context.Context // done when it is closed
	cancel  context.CancelFunc

	mu       sync.Mutex
	byJob    map[dataflow.JobID]*worker
	prepared map[dataflow.JobID]*worker // prepared, for the attempt after
	shares   budgetShares
	closed   bool
	wg       sync.WaitGroup

	started atomic.Int64 // processes, ever
}

// A worker is a process that runs one job, or will be one when its command is
// known; it may turn out that there is none.
type worker struct {
	job     dataflow.JobID
	out     *queue.Queue[control.Message] // to the process
	budget  *queue.Queue[int64]           // its share of the state budget, to the process
	ctx     context.Context               // ends with the process
	cancel  context.CancelFunc
	retired chan struct{}
	once    sync.Once

	pack string // that it was started for

	hasWritten  bool                   // so it could start the job's code; listen writes it
	heartbeats  atomic.Int64           // that it said
	stopPending atomic.Bool            // since the last of them it was told to stop subtasks, which its job waits for
	killReason  atomic.Pointer[string] // why the host did; nil: it has not

	to          control.To  // newest attempt deployed; Workers.mu guards it and what follows
	share       int64       // of the state budget; -1: it was told none
	cmd         *exec.Cmd   // nil until it started, then it stays
	dir         string      // likewise
	preparation preparation // while it is in Workers.next
	unclaimed   bool        // it was prepared, and got no Deploy yet
	priority    priority

	canProfile bool
	profiling  map[int64]func() bool // by the id of each open request, what stops its refusal at the end of the process

	canColocate    bool // it can have a guest
	keptForStandby bool // for one, though its own attempts are over
}

// pipeDrainTimeout is how long what a worker wrote is read after its death. Children of its
// own may hold its files open for ever.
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
	return &Workers{ctx: ctx, cancel: cancel, opts: opts, lease: shared, folders: found, byJob: map[dataflow.JobID]*worker{}, prepared: map[dataflow.JobID]*worker{}, shares: budgetShares{budget: opts.StateBudget}}, nil
}

// Attach names the task manager of this process, before the first Send. Messages that
// are for no worker go to it, and it is told its share of the state budget.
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

// Send routes a message. It does not block: to find a job's command and to start
// it happens in the background, and the job's messages wait for that alone.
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
		w.local.Send(m) // which answers Cancel with Stopped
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
	p := &worker{job: d.Job, pack: d.Pack, out: queue.New[control.Message](), budget: queue.New[int64](), to: d.To, retired: make(chan struct{}), share: -1, profiling: map[int64]func() bool{}}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// launch makes a process of p, or hands its messages on where the job needs none.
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

// start starts the process for an attempt.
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
		config.Lease, cmd.ExtraFiles = 3+len(cmd.ExtraFiles), append(cmd.ExtraFiles, w.lease.file)
	}
	cmd.Stdout, cmd.Stderr = output, output
	cmd.WaitDelay = pipeDrainTimeout
	process, err := child.Start(cmd, child.Options{})
	err = errors.Join(err, in.Close(), out.Close())
	if rows != nil {
		if err == nil {
			w.opts.Rows(to, rows) // before the process can say that it is ready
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
		err := process.Wait() // not the end of its messages: a child may have inherited the pipe
		p.cancel()
		toChild.Close()
		late := time.AfterFunc(pipeDrainTimeout, func() { fromChild.Close() })
		<-readDone
		late.Stop()
		fromChild.Close()
		w.mu.Lock()
		unused := p.unclaimed
		w.mu.Unlock()
		w.folders.release(dir, unused) // first: who hears that it is over may start the next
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

// writeToWorker writes the config, then messages and budgets, until the worker retires or ends.
func (p *worker) writeToWorker(to io.WriteCloser, config Config) {
	defer to.Close() // again when the process ended, which is no fault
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
				return // it ended: over says so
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

// readFromWorker passes on what the worker says until it ends.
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
				w.handleVersion(p, version)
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
		p.kill(err.Error()) // nobody would hear the rest
	}
}

// handleWorkerMessage passes one message on.
func (w *Workers) handleWorkerMessage(p *worker, m control.Message) {
	switch m := m.(type) {
	case control.Stopped:
		w.mu.Lock()
		hasStandby := w.releaseShare(m.To, p)
		if m.To == p.to {
			p.keptForStandby = hasStandby
			if !hasStandby { // its last attempt: the next one gets a process of its own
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
		if m.Unfit && !w.isUnclaimed(p) { // the job goes on elsewhere, and the disk may be full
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
		_ = syscall.Setpriority(syscall.PRIO_PGRP, p.cmd.Process.Pid, retiredNiceness) // it ends without that, too
	}
	p.closeInput()
}

// closeInput ends the worker's input, and soon the worker.
func (p *worker) closeInput() { p.once.Do(func() { close(p.retired) }) }

// killIfStuck kills a worker that does not end by itself within 30 s of leave.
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

// handleExit reports a worker that died with an attempt of its own.
func (w *Workers) handleExit(p *worker, reason string) {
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
		if g.preparation.isStandby && p.keptForStandby {
			to = g.to
		}
	}
	if w.prepared[p.job] == p {
		delete(w.prepared, p.job)
		died = p.preparation.isStandby
		if !died {
			defer w.opts.Up.Send(control.Prepared{To: to, Refused: "the worker process ended: " + reason, Unfit: !p.hasWritten})
		}
	}
	w.mu.Unlock()
	if died {
		w.opts.Up.Send(control.Failed{To: to, Reason: "the worker process ended: " + reason, Unfit: !p.hasWritten, Gone: true})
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
		_ = w.lease.close() // nobody looks at it any more
	}
}
