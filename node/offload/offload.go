// Package offload runs users' queries in child processes, on a task manager wherever one can. The leader decides who
// may run what, and keeps the audit log. It should not spend its processors and memory on the queries themselves.
//
// A child reads one JSON object from its standard input, and writes its answer to its standard output. The end of the
// input cancels it, so it does not outlive its parent. It limits its own memory and time. Packages web/sqlproc and
// web/isolate define the requests and the answers, which this package only carries:
//
//	Router (leader) --control.Query--> Server (task manager) --standard input--> child
//	                <-control.Diagnosis-                     <-standard output--
//
// Each message fetches the next output, so a client that reads slowly slows the child down.
//
// Invariant: a query is started at most once. Another node is tried only after one has said that it did not start it.
//
// Concurrency: all types may be used from any goroutine. Durability: that of a statement's commit.
package offload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/secret"
)

// A Program is a kind of child.
type Program string

// The programs.
const (
	Statement Program = "statement" // one statement of batch SQL
	Follow    Program = "follow"    // a streaming query
)

// A Command returns the command line of a Program on this node, or why there is none.
type Command func() ([]string, error)

// A Call is a query for any node. That node adds the members Lake and Kafka to the request, with the values of their
// secrets. For Follow it also adds Dir, a temporary folder.
type Call struct {
	Program Program
	Request any               // encodes as a JSON object
	Kafka   map[string]string // the settings of the Kafka connections, with references in place of secrets

	Here     Command `json:"-"` // in case the leader has to run it
	OnlyHere bool    `json:"-"` // it needs the leader's files

	// The Router sets these.
	Lake   string // with references in place of secrets
	Marker string // a file that it has put into the lake, if that is a folder
}

// An Exit says how a child has ended.
type Exit struct {
	Code   int
	Status string // for people
	Stderr string // its start
}

// grace is how long a child may take to end after it was canceled. Then it is killed.
const grace = 5 * time.Second

// prepare returns the function that runs a call on this node, or why this node cannot.
func (c Call) prepare(
	command Command, secrets *secret.Store,
) (run func(context.Context, io.Writer) (Exit, error), lake string, err error) {
	args, err := command()
	if err != nil {
		return nil, "", err
	}
	// Raw members keep the precision of their numbers.
	var members map[string]json.RawMessage
	text, err := json.Marshal(c.Request)
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	lake, lakeErr := secrets.Reveal(c.Lake)
	kafka, kafkaErr := secrets.RevealAll(c.Kafka)
	if err := errors.Join(err, lakeErr, kafkaErr); err != nil {
		return nil, "", api.Wrap(api.Internal, err)
	}
	set := func(name string, value any) { members[name], _ = json.Marshal(value) } // texts cannot fail
	set("Lake", lake)
	set("Kafka", kafka)
	return func(ctx context.Context, stdout io.Writer) (Exit, error) {
		if c.Program == Follow {
			dir, err := os.MkdirTemp("", "weir-query-*")
			if err != nil {
				return Exit{}, api.Wrap(api.Internal, err)
			}
			defer os.RemoveAll(dir) // the child may be killed
			set("Dir", dir)
		}
		return Exec(ctx, args, members, stdout)
	}, lake, nil
}

// Exec runs a child on this node, and returns when it has ended. It fails only if the child did not start.
func Exec(ctx context.Context, command []string, request any, stdout io.Writer) (Exit, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	stdin, inErr := cmd.StdinPipe()
	output, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return Exit{}, api.Wrap(api.Internal, err)
	}
	var stderr head
	cmd.Stderr, cmd.Cancel, cmd.WaitDelay = &stderr, stdin.Close, grace
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C is for the parent
	if err := cmd.Start(); err != nil {
		return Exit{}, api.Wrap(api.Internal, err)
	}
	_ = json.NewEncoder(stdin).Encode(request) // if the child does not read it, its exit says why
	_, _ = io.Copy(stdout, output)             // whoever fails a write has given up on the rest
	_, _ = io.Copy(io.Discard, output)         // so that the child can end
	_ = cmd.Wait()                             // its state has the outcome
	return Exit{cmd.ProcessState.ExitCode(), cmd.ProcessState.String(), string(bytes.TrimSpace(stderr.text))}, nil
}

// A head keeps the start of what is written to it.
type head struct{ text []byte }

func (h *head) Write(p []byte) (int, error) {
	const most = 1000
	h.text = append(h.text, p[:min(len(p), most-len(h.text))]...)
	return len(p), nil
}
