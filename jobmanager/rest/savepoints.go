package rest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// A SavepointCopier is a Runner that can write savepoints to paths and URLs.
type SavepointCopier interface {
	// CheckSavepointTarget returns an error unless the folder is empty and can be written.
	CheckSavepointTarget(ctx context.Context, to string) error
	// CopySavepoint writes a self-contained folder, and reports whether the savepoint's output was committed.
	CopySavepoint(ctx context.Context, pipeline dataflow.Pipeline, epoch dataflow.Epoch, to string) (committed bool, err error)
}

// A RoleError refuses a request that needs a higher role than its route does.
type RoleError struct {
	Asker  token.Caller
	Needs  token.Role
	Action string // what needs the role
}

// Error names both roles.
func (e *RoleError) Error() string {
	return fmt.Sprintf("%s has the role %s, and %s needs the role %s: ask an admin of the cluster for a token that has it", e.Asker.Name, e.Asker.Role, e.Action, e.Needs)
}

// ErrRelativePath refuses a location that would depend on the job manager's working directory.
var ErrRelativePath = errors.New("a relative path: give a URL, or an absolute path on the job manager's machine")

// A CopyRequest names the folder of a savepoint.
type CopyRequest struct {
	To string `json:"to"` // a URL, or an absolute path on the job manager's machine
}

// A CopiedSavepoint describes a savepoint folder.
type CopiedSavepoint struct {
	Savepoint      // Location is the folder, without credentials and options
	Committed bool `json:"output_committed"`
}

// savepoints serves the requests that write savepoints outside the checkpoint store.
type savepoints struct {
	jobs   *jobmanager.Manager
	copier SavepointCopier // nil: the Runner is none

	mu     sync.Mutex
	recent []Savepoint // the newest that Flink's clients had written, for their polls; guarded by mu
}

const keptLocations = 1000

func (s *savepoints) routes(mux *Mux) {
	if s.copier != nil {
		mux.Route("POST /savepoint-targets/check", token.Submitter, s.check)
		mux.Route("POST /pipelines/{pipeline}/savepoints/{epoch}/copy", token.Submitter, s.copy)
	}
}

func targetOf(r *http.Request) (string, error) {
	var req CopyRequest
	if err := decodeBody(r, &req); err != nil {
		return "", err
	}
	Note(r, "to", savepoint.Public(req.To))
	return req.To, nil
}

func (s *savepoints) check(w http.ResponseWriter, r *http.Request) {
	to, err := targetOf(r)
	if err == nil {
		err = s.copier.CheckSavepointTarget(r.Context(), to)
	}
	answer(w, struct{}{}, err)
}

func (s *savepoints) copy(w http.ResponseWriter, r *http.Request) {
	epoch, err := strconv.ParseUint(r.PathValue("epoch"), 10, 64)
	if err != nil || epoch == 0 {
		answer(w, nil, fmt.Errorf("%q is not the number of a savepoint: weir info shows them", r.PathValue("epoch")))
		return
	}
	to, err := targetOf(r)
	if err != nil {
		answer(w, nil, err)
		return
	}
	pipeline := dataflow.Pipeline(r.PathValue("pipeline"))
	done := CopiedSavepoint{Savepoint: Savepoint{Epoch: dataflow.Epoch(epoch), Location: savepoint.Public(to)}}
	if i, err := s.jobs.Job(string(pipeline)); err == nil { // a pipeline outlives its jobs
		pipeline, done.Job = i.Pipeline, i.ID
	}
	done.Committed, err = s.copier.CopySavepoint(r.Context(), pipeline, done.Epoch, to)
	answer(w, done, err)
}

// take takes a savepoint of a job. If the request has Flink's target directory, it also writes the savepoint to a
// new folder below that, and returns the folder as the key.
func (s *savepoints) take(r *http.Request, id dataflow.JobID, req *savepointRequest, take func() (checkpoint.Ref, error)) (checkpoint.Ref, error) {
	parent := cmp.Or(req.Target, req.StopTarget)
	if parent == "" {
		return take()
	}
	to := savepoint.Join(parent, fmt.Sprintf("savepoint-%s-%s", id, strings.ToLower(rand.Text()[:12])))
	err := s.checkTarget(r.Context(), req, to)
	if req.ignored != nil {
		return take()
	}
	if err != nil {
		return checkpoint.Ref{}, err
	}
	Note(r, "to", savepoint.Public(to))
	i, err := s.jobs.Job(string(id))
	if err != nil {
		return checkpoint.Ref{}, err
	}
	ref, err := take()
	if err != nil {
		return ref, err
	}
	if _, err := s.copier.CopySavepoint(r.Context(), i.Pipeline, ref.Epoch, to); err != nil {
		return ref, fmt.Errorf("savepoint %d is in the checkpoint store, but it was not copied to the target directory: %v; repeat the copy with weir savepoint %s --copy %d --to URL", ref.Epoch, err, i.Pipeline, ref.Epoch)
	}
	ref.Key = savepoint.Public(to)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = append(s.recent[max(0, len(s.recent)-keptLocations+1):], Savepoint{id, ref.Epoch, ref.Key})
	return ref, nil
}

// checkTarget checks a target directory. Older versions ignored every target directory with a warning. Requests
// that this version cannot serve in any case are still treated so, and req.ignored says why.
func (s *savepoints) checkTarget(ctx context.Context, req *savepointRequest, to string) error {
	switch {
	case s.copier == nil:
		req.ignored = errors.New("this cluster keeps savepoints only in its checkpoint store")
		return nil
	case bool(req.Drain):
		req.ignored = errors.New("a job that is drained leaves no savepoint")
		return nil
	}
	err := s.copier.CheckSavepointTarget(ctx, to)
	if errors.As(err, new(*RoleError)) || errors.Is(err, ErrRelativePath) {
		req.ignored = err
	}
	return err
}

// poll answers with the target folder of a savepoint, if this leader wrote it. Another leader answers with the
// savepoint in the checkpoint store, which restores as well.
func (s *savepoints) poll(r *http.Request, i *jobmanager.Info) (object, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.recent, func(p Savepoint) bool { return p.Job == i.ID && saving.id(p.Job, p.Epoch) == r.PathValue("request") })
	if at < 0 {
		return saving.poll(r, i)
	}
	return object{"status": object{"id": "COMPLETED"}, "operation": object{"location": s.recent[at].Location}}, nil
}
