package process

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

// This file runs the tasks of scheduled DAGs as child processes, like an Airflow worker. For each control.RunTask it
// creates a temporary folder, downloads the task's files, runs the command with its secrets in the environment, and
// stores the output as a log. It then reports the exit status, and the JSON result that the task wrote to $WEIR_ANSWER,
// in a control.TaskEnded. The job manager confirms that with a control.EndTask, which also kills a task that still
// runs.
//
// Invariants:
//   - Each task id (the Job of the message) starts at most one process. A repeated RunTask only repeats the outcome,
//     and one that arrives after its EndTask is ignored.
//   - Secrets are masked in the log, the failure reason and the result before they leave the node.
//   - No outcome is reported for a task that was killed because the node shuts down.

// TaskOptions configures Tasks. Dir, Store, Up, Reveal, Hide and Log are required.
type TaskOptions struct {
	Dir    string                                             // for the tasks' temporary folders; emptied at the start
	Store  objstore.Store                                     // has the tasks' files, and receives their logs
	Up     control.Link                                       // receives their outcomes
	Reveal func(map[string]string) (map[string]string, error) // resolves references to secrets in an environment
	Hide   func(string) string                                // masks secrets in a text
	Env    []string                                           // for all tasks, in addition to this process's own
	Weir   string                                             // the executable for the command "weir"; this one
	User   string                                             // the OS user that tasks run as; this process's
	API    http.Handler                                       // the cluster's REST API; nil: tasks find it themselves
	Log    *slog.Logger

	Results ResultSecrets // nil: results are stored as they are
	Bundles Bundles       // for tasks that have a bundle
	Airflow Airflow       // for tasks of Airflow DAGs
}

// Tasks runs the task processes of one node. They die with this process.
type Tasks struct {
	opts     TaskOptions
	user     *syscall.Credential // nil: the user of this process
	listener *apiListener
	wg       sync.WaitGroup
	ctx      context.Context
	cancel   context.CancelFunc

	mu        sync.Mutex
	all       map[dataflow.JobID]*task // includes the last keptTasks forgotten ones
	forgotten []dataflow.JobID         // the oldest first
}

// A task is one process.
type task struct {
	kill      context.CancelCauseFunc
	ended     *control.TaskEnded // nil while it runs
	forgotten bool               // an EndTask has come, so the outcome is no longer reported
}

// keptTasks is how many tasks are remembered after their EndTask, so that a late RunTask cannot start them again.
const keptTasks = 10_000

// TaskFiles is the prefix under which the store has the files of tasks, by their hash.
const TaskFiles = "schedules/files/"

// NewTasks empties o.Dir and returns a Tasks that runs nothing yet.
func NewTasks(o TaskOptions) (*Tasks, error) {
	as, err := child.Credentials(o.User)
	if err == nil {
		o.Dir, err = filepath.Abs(o.Dir) // tasks have another working directory
	}
	if err != nil {
		return nil, err
	}
	mode := os.FileMode(0o700)
	if as != nil {
		mode = 0o711 // the tasks' user must be able to traverse it
	}
	if err := errors.Join(os.RemoveAll(o.Dir), os.MkdirAll(o.Dir, mode)); err != nil {
		return nil, fmt.Errorf("folder of tasks: %w", err)
	}
	if o.Weir == "" {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		o.Weir = self
	}
	t := &Tasks{opts: o, user: as, listener: newAPIListener(o.API), all: map[dataflow.JobID]*task{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t, nil
}

// Close kills all running tasks and waits for them.
func (t *Tasks) Close() {
	t.cancel()
	t.wg.Wait()
	t.listener.stop()
}

// Run starts a task, or repeats its outcome if it has already ended.
func (t *Tasks) Run(m control.RunTask) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.all[m.Job]
	if x != nil {
		if x.ended != nil && !x.forgotten {
			t.opts.Up.Send(*x.ended)
		}
		return
	}
	if t.ctx.Err() != nil {
		return
	}
	ctx, kill := context.WithCancelCause(t.ctx)
	x = &task{kill: kill}
	t.all[m.Job] = x
	t.wg.Go(func() {
		defer kill(nil)
		end := t.run(ctx, m)
		end.To = m.To
		t.mu.Lock()
		x.ended = &end
		gone := x.forgotten
		t.mu.Unlock()
		if !gone && t.ctx.Err() == nil { // a kill by Close says nothing about the task
			t.opts.Up.Send(end)
		}
	})
}

// End forgets a process, and kills it if it runs.
func (t *Tasks) End(m control.EndTask) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.all[m.Job]
	if x == nil { // remember it, in case its RunTask is still on the way
		x = &task{kill: func(error) {}}
		t.all[m.Job] = x
	}
	if x.forgotten {
		return
	}
	x.forgotten = true
	x.kill(ErrUnwanted)
	t.forgotten = append(t.forgotten, m.Job)
	if len(t.forgotten) > keptTasks {
		delete(t.all, t.forgotten[0])
		t.forgotten = t.forgotten[1:]
	}
}

// run runs a task to its end and returns the outcome. An Exit of -1 means that it did not exit by itself.
func (t *Tasks) run(ctx context.Context, m control.RunTask) (end control.TaskEnded) {
	hide := t.opts.Hide
	defer func() {
		end.Reason, end.Answer = hide(end.Reason), t.opts.hideAnswer(end.Answer, m.Env["WEIR_TOKEN"])
	}()
	failed := func(err error) control.TaskEnded { return control.TaskEnded{Exit: -1, Reason: err.Error()} }
	sum := sha256.Sum256([]byte(m.Job))
	dir := filepath.Join(t.opts.Dir, hex.EncodeToString(sum[:8]))
	defer func() {
		if err := os.RemoveAll(dir); err != nil {
			t.opts.Log.Warn("the folder of a task stays", "err", err)
		}
	}()
	l, err := t.prepare(ctx, m, dir)
	if err != nil {
		return failed(err)
	}
	hide = l.Masker.Hide // from here on, the task's own secrets are known too
	if m.Bundle != "" {
		folder, release, err := t.opts.Bundles.Open(ctx, m.Bundle)
		if err != nil {
			return failed(err)
		}
		defer release()
		l.Env["WEIR_DAG_FOLDER"] = folder
	}
	out := newTaskLog(t.opts.Store, m.Log, hide, logHead, logTail)
	l.Out = out
	if m.Try != nil {
		end.Answer, err = t.opts.Airflow.Run(ctx, l)
	} else {
		err = t.execute(ctx, l)
	}
	if lerr := out.Close(); lerr != nil {
		t.opts.Log.Warn("what a task printed is not all kept", "task", m.Job, "err", lerr)
	}
	answer := filepath.Join(dir, answerFile)
	var exit *exec.ExitError
	switch {
	case err == nil && m.Try != nil: // Airflow.Run has returned the answer
	case err == nil:
		end.Answer, err = readAnswer(answer)
		if err != nil {
			return failed(err)
		}
	case ctx.Err() != nil:
		return failed(context.Cause(ctx))
	case !errors.As(err, &exit): // it did not start, or it timed out
		end = failed(err)
	case exit.ExitCode() > 0:
		end.Exit, end.Reason = exit.ExitCode(), out.last()
		end.Answer, _ = readAnswer(answer) // it may say that the failure is permanent; an invalid one is ignored
	default: // killed by a signal
		end = failed(errors.Join(err, errors.New(out.last())))
	}
	if end.Exit < 0 && t.opts.usesLookups(m) {
		end.Answer, _ = readAnswer(answer) // Weir's Airflow stand-in saves each XCom there when it is pushed
	}
	return end
}

const answerFile = "answer.json"

// prepare fills the folder of a task and computes its environment.
func (t *Tasks) prepare(ctx context.Context, m control.RunTask, dir string) (*Launch, error) {
	if t.opts.usesLookups(m) {
		m.Env = withoutPrefetched(m.Env)
	}
	work, results := filepath.Join(dir, "work"), filepath.Join(dir, "results.json")
	if err := t.fetchFiles(ctx, work, m.Files); err != nil {
		return nil, err
	}
	own, earlier, err := t.opts.input(m)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(os.WriteFile(results, earlier, 0o600), child.Give(dir, t.user)); err != nil {
		return nil, err
	}
	env := map[string]string{}
	for _, entry := range t.opts.Env {
		name, value, _ := strings.Cut(entry, "=")
		env[name] = secret.CurrentLocation(value) // the keys of the lake may have been rotated
	}
	env["WEIR_RESULTS"], env["WEIR_ANSWER"] = results, filepath.Join(dir, answerFile)
	env["PATH"] = os.Getenv("PATH") + string(os.PathListSeparator) + filepath.Dir(t.opts.Weir)
	if t.opts.API != nil {
		if env["WEIR_JOB_MANAGER"], err = t.listener.open(); err != nil {
			return nil, err
		}
	}
	// A task may choose another lake or cluster, but cannot hide from weir sql whose grants it runs under.
	home := map[string]string{"WEIR_HOME_LAKE": env["WEIR_LAKE"], "WEIR_HOME_JOB_MANAGER": env["WEIR_JOB_MANAGER"]}
	maps.Copy(env, own)
	maps.Copy(env, home)
	return &Launch{Task: m, Dir: work, Env: env, Masker: NewMasker(t.opts.Hide, m.Env, own, os.Environ())}, nil
}

// execute runs the command of a task.
func (t *Tasks) execute(ctx context.Context, l *Launch) error {
	command := l.Task.Command
	if len(command) == 0 {
		return errors.New("it has no command")
	}
	if command[0] == "weir" {
		command = append([]string{t.opts.Weir}, command[1:]...)
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Env = l.Dir, child.Environ()
	for name, value := range l.Env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if t.opts.usesLookups(l.Task) {
		socket, stop, err := t.opts.Airflow.Lookups(ctx, l)
		if err != nil {
			return err
		}
		defer stop()
		cmd.ExtraFiles, cmd.Env = []*os.File{socket}, append(cmd.Env, "AIRFLOW_WEIR_LOOKUP_FD=3")
	}
	return supervisedCommand{cmd: cmd, user: t.user, out: l.Out, timeout: l.Task.Timeout, grace: taskGrace}.run(ctx)
}

// maxAnswerBytes bounds how much of an answer is read. It is above the limit for results, so that an answer that
// exceeds that limit gets the more specific error.
const maxAnswerBytes = 1 << 20

// readAnswer reads and validates the JSON that a task wrote to $WEIR_ANSWER. A task need not write any.
func readAnswer(path string) (json.RawMessage, error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxAnswerBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(b) > maxAnswerBytes:
		return nil, fmt.Errorf("what it wrote to $WEIR_ANSWER has more than %d bytes", maxAnswerBytes)
	case len(b) > 0 && !json.Valid(b):
		return nil, fmt.Errorf("what it wrote to $WEIR_ANSWER is no JSON: %.100q", b)
	}
	return b, nil
}

// fetchFiles downloads a task's files into a new folder. files maps their names to their hashes.
func (t *Tasks) fetchFiles(ctx context.Context, dir string, files map[string]string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir) // so that no name can escape the folder
	if err != nil {
		return err
	}
	defer root.Close()
	for name, hash := range files {
		r, _, err := t.opts.Store.Get(ctx, TaskFiles+hash)
		if err != nil {
			return fmt.Errorf("file %s: %w", name, err)
		}
		b, err := io.ReadAll(r)
		if err = errors.Join(err, r.Close(), root.MkdirAll(filepath.Dir(name), 0o700)); err != nil {
			return fmt.Errorf("file %s: %w", name, err)
		}
		// Modes are not stored, and a command may run the file as ./script.sh.
		if err := root.WriteFile(name, b, 0o700); err != nil {
			return err
		}
	}
	return nil
}
