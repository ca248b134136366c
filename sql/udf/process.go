package udf

import (
	"bufio"
	"cmp"
	"context"
	"embed"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"syscall"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/joblog"
)

// The environment variables of a node. The worker also reads WEIR_PYTHON_CACHE.
const (
	InterpreterVariable = "WEIR_PYTHON_INTERPRETER" // one that has all packages, in place of a virtual environment
	timeoutVariable     = "WEIR_PYTHON_TIMEOUT"     // for one batch
)

const (
	defaultTimeout = time.Minute
	loadTimeout    = 10 * time.Minute
	installTimeout = 30 * time.Minute
	maxReply       = 1 << 30
)

//go:embed worker/*.py
var worker embed.FS

// An exception is one that a function has raised for a batch, with its traceback.
type exception string

func (e exception) Error() string { return string(e) }

// A death says that a process has ended, or was killed because it did not answer.
type death struct{ error }

// A process is a Python worker. It answers one request at a time over pipes of its own, so that nothing that a function
// prints can be taken for an answer. docs/internals/format/python.md has the protocol.
type process struct {
	requests, replies *os.File
	reader            *bufio.Reader
	timeout           time.Duration
	loaded            map[string]bool // by ID

	kill  context.CancelCauseFunc
	ended chan struct{}
	why   error // set before ended is closed
}

// start starts a process with the requirements and files of a function, and waits until it is ready.
func (r *Runtime) start(l *lease, f *Function) (*process, error) {
	p := &process{timeout: defaultTimeout, loaded: map[string]bool{}, ended: make(chan struct{})}
	if text := os.Getenv(timeoutVariable); text != "" {
		if p.timeout, _ = duration.Parse(text); p.timeout <= 0 {
			return nil, fmt.Errorf("%s is %q: want a duration such as 5m", timeoutVariable, text)
		}
	}
	as, err := child.Credentials(r.User)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "weir-python-*")
	if err != nil {
		return nil, err
	}
	cmd, err := command(dir, r.User, as, f)
	if err == nil {
		cmd.Args = append(cmd.Args, r.flags...)
		err = p.launch(l, cmd, as)
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	if _, err := p.ask("start", []byte(f.Requirements), installTimeout); err != nil {
		p.kill(nil)
		return nil, err
	}
	return p, nil
}

// RunPySpark calls the function run of a module in a process of its own, which is started as that of a UDF is. The
// process ends with ctx. The result says why it has ended, and is never nil. log may be nil.
func RunPySpark(ctx context.Context, log *slog.Logger, name, module string, argument any) error {
	r := &Runtime{flags: []string{DeltaPackage}}
	defer r.Hold(cmp.Or(log, slog.New(slog.DiscardHandler)))()
	l := r.current()
	defer context.AfterFunc(ctx, l.end)()
	f := &Function{Declaration: Declaration{Name: name, PySpark: new(PySpark)}, Requirements: WithPySpark("")}
	f.Files, f.contents = map[string]string{"weir_task.py": name}, map[string][]byte{name: []byte(module)}
	body, bodyErr := json.Marshal(argument)
	p, err := r.start(l, f)
	if err = cmp.Or(bodyErr, err); err == nil {
		_, err = p.ask("run weir_task", body, 1<<63-1) // no time limit
	}
	return errors.Join(errors.New("the Python process of "+name+" has ended"), err)
}

// UnpackWorker writes the Python package weir_worker to a folder.
func UnpackWorker(dir string) error {
	code, err := fs.Sub(worker, "worker")
	if err != nil {
		return err
	}
	return os.CopyFS(filepath.Join(dir, "weir_worker"), code)
}

// command lays out the worker and the files of a function in a folder, and returns the command that runs there.
func command(dir, userName string, as *syscall.Credential, f *Function) (*exec.Cmd, error) {
	python, err := exec.LookPath(cmp.Or(os.Getenv(InterpreterVariable), "python3"))
	if err == nil {
		python, err = filepath.Abs(python)
	}
	if err != nil {
		return nil, fmt.Errorf("the function %s needs Python: install python3 with its venv module, or name an interpreter in %s: %w", f.Name, InterpreterVariable, err)
	}
	err = errors.Join(UnpackWorker(dir), os.Mkdir(filepath.Join(dir, "functions"), 0o700))
	for name, sum := range f.Files {
		path := filepath.Join(dir, "functions", name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, f.contents[sum], 0o600))
	}
	if err = errors.Join(err, child.Give(dir, as)); err != nil {
		return nil, err
	}
	cmd := exec.Command(python, "-u", "-m", "weir_worker.main")
	// Each subtask has a process, so numerical libraries get one thread unless the node says otherwise.
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append([]string{"OMP_NUM_THREADS=1"}, child.Environ()...), time.Second
	if f.PySpark != nil { // as in Spark, the hash of a string is the same in all processes
		cmd.Env = append([]string{"PYTHONHASHSEED=0"}, cmd.Env...)
	}
	if as != nil && os.Geteuid() == 0 {
		u, err := user.Lookup(userName)
		if err != nil {
			return nil, err
		}
		cmd.Env = append(cmd.Env, "HOME="+u.HomeDir, "XDG_CACHE_HOME=")
	}
	return cmd, nil
}

// launch starts a command, and removes its folder when it has ended. It ends with the lease at the latest.
func (p *process) launch(l *lease, cmd *exec.Cmd, as *syscall.Credential) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		return errStopped
	}
	theirRequests, requests, requestsErr := os.Pipe()
	replies, theirReplies, err := os.Pipe()
	defer theirRequests.Close()
	defer theirReplies.Close()
	said := joblog.NewStderr(l.log.Load(), "python")
	release := func() {
		requests.Close()
		replies.Close()
	}
	var python *child.Process
	if err = errors.Join(requestsErr, err); err == nil {
		cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = said, said, []*os.File{theirRequests, theirReplies}
		python, err = child.Start(cmd, child.Options{Mode: child.Guarded, User: as})
	}
	if err != nil {
		release()
		return fmt.Errorf("%s did not start: %w", cmd.Path, err)
	}
	ctx, kill := context.WithCancelCause(l.ctx)
	p.requests, p.replies, p.reader, p.kill = requests, replies, bufio.NewReaderSize(replies, 1<<16), kill
	l.running.Go(func() {
		defer close(p.ended)
		stop := context.AfterFunc(ctx, python.Kill)
		<-python.Exited()
		stop()
		python.Close()
		release()
		p.why = errors.New(cmd.ProcessState.String())
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
			p.why = cause
		}
		kill(nil)
		if last := said.End(); last != "" {
			p.why = fmt.Errorf("%w; its last output: %s", p.why, last)
		}
		p.why = errors.Join(p.why, os.RemoveAll(cmd.Dir))
	})
	return nil
}

// ask sends a request and returns the body of the answer. A process that gives none in time is killed.
func (p *process) ask(head string, body []byte, timeout time.Duration) ([]byte, error) {
	timer := clock.Wall().AfterFunc(timeout, func() {
		p.kill(fmt.Errorf("it did not answer within %v (%s sets the time for a batch)", timeout, timeoutVariable))
	})
	defer timer.Stop()
	status, answer, err := p.exchange(head, body)
	switch {
	case errors.Is(err, errProtocol):
	case err != nil: // it is ending, or it has closed its pipes and the timer ends it
		<-p.ended
		return nil, death{p.why}
	case status == "ok":
		return answer, nil
	case status == "raised":
		return nil, exception(answer)
	case status == "failed":
		return nil, errors.New(string(answer))
	}
	p.kill(errProtocol)
	<-p.ended
	return nil, death{p.why}
}

var errProtocol = errors.New("its answer is damaged, or larger than 1 GiB")

func (p *process) exchange(head string, body []byte) (status string, answer []byte, err error) {
	order := binary.LittleEndian
	frame := order.AppendUint32(order.AppendUint32(make([]byte, 0, 8+len(head)+len(body)), uint32(len(head))), uint32(len(body)))
	if _, err := p.requests.Write(append(append(frame, head...), body...)); err != nil {
		return "", nil, err
	}
	if _, err := io.ReadFull(p.reader, frame); err != nil {
		return "", nil, err
	}
	headSize, bodySize := order.Uint32(frame), order.Uint32(frame[4:])
	if headSize > uint32(len("raised")) || bodySize > maxReply {
		return "", nil, errProtocol
	}
	reply := make([]byte, headSize+bodySize)
	_, err = io.ReadFull(p.reader, reply)
	return string(reply[:headSize]), reply[headSize:], err
}

// load runs the module-level code of a function, unless the process has done so.
func (p *process) load(f *Function) error {
	if p.loaded[f.id] {
		return nil
	}
	result, err := encode(column.NewBatch(column.NewSchema(column.Col("result", f.result))))
	if err != nil {
		return err
	}
	declaration, err := json.Marshal(f)
	if err != nil {
		return err
	}
	missing, err := p.ask("load "+f.id+" "+string(declaration), result, loadTimeout)
	if len(missing) > 0 {
		return Unchecked{errors.New(string(missing))}
	}
	p.loaded[f.id] = err == nil
	return err
}

// call computes a function for so many rows of encoded arguments.
func (p *process) call(f *Function, arguments []byte, rows int) (*column.Vector, error) {
	if err := p.load(f); err != nil {
		return nil, err
	}
	answer, err := p.ask("call "+f.id, arguments, p.timeout)
	if err != nil {
		return nil, err
	}
	return decode(answer, f.result, rows)
}
