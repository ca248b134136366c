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

// TaskOptions configures Tasks. All are required but Env, Hide, Results, Weir, User and API.
type TaskOptions struct {
	Dir    string         // for the folders of processes; emptied at the start
	Store  objstore.Store // has their files, and takes what they print
	Up     control.Link   // hears how they end
	Reveal func(map[string]string) (map[string]string, error)
	Hide   func(string) string // secrets, in what they print
	Env    []string            // for all, besides this process's own
	Weir   string              // executable that the command "weir" stands for; this one
	User   string              // of this machine, as whom processes run; this process's own
	API    http.Handler        // of the cluster, for processes that have a token; nil: they find it themselves
	Log    *slog.Logger

	Results ResultSecrets // nil: results are stored as they are
	Bundles Bundles       // for tasks that have a bundle
	Airflow Airflow       // for tasks of Airflow DAGs
}

// Tasks runs the processes of scheduled tasks, each once however often it is asked for. They
// die with this process.
type Tasks struct {
	opts     TaskOptions
	user     *syscall.Credential // nil: as this process
	listener *apiListener
	wg       sync.WaitGroup
	ctx      context.Context
	cancel   context.CancelFunc

	mu        sync.Mutex
	all       map[dataflow.JobID]*task // also those that are forgotten, the last keptTasks
	forgotten []dataflow.JobID
}

// A task is one process.
type task struct {
	kill      context.CancelCauseFunc
	ended     *control.TaskEnded // nil: it runs
	forgotten bool               // the job manager has heard its end, or does not want to
}

// keptTasks is how many ends are remembered that the job manager has heard: a late RunTask
// must not begin one again.
const keptTasks = 10_000

// TaskFiles is where the store has the files of tasks, by their hash.
const TaskFiles = "schedules/files/"

// NewTasks returns Tasks without any.
func NewTasks(o TaskOptions) (*Tasks, error) {
	as, err := child.Credentials(o.User)
	if err == nil {
		o.Dir, err = filepath.Abs(o.Dir) // processes run elsewhere
	}
	if err != nil {
		return nil, err
	}
	mode := os.FileMode(0o700)
	if as != nil {
		mode = 0o711 // which others may pass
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

// Close kills what runs.
func (t *Tasks) Close() {
	t.cancel()
	t.wg.Wait()
	t.listener.stop()
}

// Run starts a process, or says again how it ended.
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
		if !gone && t.ctx.Err() == nil { // else nobody knows how it would have ended
			t.opts.Up.Send(end)
		}
	})
}

// End forgets a process, and kills it if it runs.
func (t *Tasks) End(m control.EndTask) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.all[m.Job]
	if x == nil {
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

// run runs a process until it has ended.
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
	hide = l.Masker.Hide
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
	case err == nil && m.Try != nil:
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
		end.Answer, _ = readAnswer(answer) // which may say that it failed for good; half of one says nothing
	default:
		end = failed(errors.Join(err, errors.New(out.last())))
	}
	if end.Exit < 0 && t.opts.usesLookups(m) {
		end.Answer, _ = readAnswer(answer) // the stand-in saves each XCom there when it is pushed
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
	maps.Copy(env, own)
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

// maxAnswerBytes is more than any answer may have, so that one that is too long is named.
const maxAnswerBytes = 1 << 20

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

// fetchFiles puts files into a new folder.
func (t *Tasks) fetchFiles(ctx context.Context, dir string, files map[string]string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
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
		if err := root.WriteFile(name, b, 0o600); err != nil {
			return err
		}
	}
	return nil
}
