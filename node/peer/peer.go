// Package peer has the HTTP that nodes speak to job managers over the cluster's port. It forwards users' requests to
// the leader, and serves the routes by which job managers join a cluster. Those routes are not part of the REST API:
// only nodes can reach the port, and a user's request is never matched against them.
//
// Concurrency: a Server may be used by many goroutines. Durability: none.
package peer

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
)

// A JobManager is what a Server needs of its process.
type JobManager struct {
	Address string
	Dial    func(ctx context.Context, address string) (net.Conn, error)
	// Leader returns the leader's address, or "" while none is known.
	Leader func() string
	// WhyNoLeader returns what is known of the reason why none leads, or "". It may be nil.
	WhyNoLeader func() string
	// API returns the REST API if this job manager leads, and otherwise nil. left reports that it no longer does.
	API func() (h http.Handler, left func() bool)
	// MaxBodyBytes is the largest body that the API takes.
	MaxBodyBytes int64

	// Describe returns the settings that job managers of one cluster must share.
	Describe func() any
	// Mark writes an object to the checkpoint store and returns its key. An applicant must see it in its own store.
	Mark func(context.Context) (string, error)
	// Admit lets a job manager join. It returns ErrFollower unless this one leads.
	Admit func(Applicant) error
	// Refused tells users of a process that could not join. It returns ErrFollower unless this job manager leads.
	Refused func(jobmanager.Refusal) error
	// Search looks for the people of an erasure in this job manager's folder.
	Search func(context.Context, model.SearchRequest) (model.SearchResult, error)
}

// ErrFollower reports that only the leader can do something.
var ErrFollower = errors.New("this job manager does not lead")

// An Applicant wants to be a job manager of the cluster.
type Applicant struct {
	Node    string `json:"id"`
	Address string `json:"address"`
	KeepsUp bool   `json:"keeps_up"` // its log has all that was decided

	Speaks  control.Versions `json:"speaks,omitzero"`
	Cluster string           `json:"cluster,omitempty"` // of its log; an older weir does not say
}

// A Server answers the nodes that call a job manager, and calls other job managers for it.
type Server struct {
	jm        JobManager
	transport http.RoundTripper
	mux       http.ServeMux
}

// New returns the Server of a job manager.
func New(jm JobManager) *Server {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return jm.Dial(ctx, address) }
	s := &Server{jm: jm, transport: &http.Transport{DialContext: dial, IdleConnTimeout: time.Minute}}
	s.mux.HandleFunc("GET /cluster", func(w http.ResponseWriter, _ *http.Request) { reply(w, jm.Describe(), nil) })
	s.mux.HandleFunc("PUT /cluster/mark", func(w http.ResponseWriter, r *http.Request) {
		mark, err := jm.Mark(r.Context())
		reply(w, mark, api.Wrap(api.Unavailable, err))
	})
	s.mux.HandleFunc("POST /cluster/jobmanagers", s.admit)
	s.mux.HandleFunc("POST /cluster/refused", func(w http.ResponseWriter, r *http.Request) {
		var who jobmanager.Refusal
		err := api.Wrap(api.InvalidRequest, json.NewDecoder(r.Body).Decode(&who))
		if err == nil {
			err = api.Wrap(api.Unavailable, jm.Refused(who))
		}
		reply(w, struct{}{}, err)
	})
	s.mux.HandleFunc("POST /cluster/search", func(w http.ResponseWriter, r *http.Request) {
		var request model.SearchRequest
		var result model.SearchResult
		err := json.NewDecoder(r.Body).Decode(&request)
		if err == nil {
			request.Root, request.Files = model.NodeRoot, nil // the shared stores are for task managers
			result, err = jm.Search(r.Context(), request)
		}
		reply(w, result, api.Wrap(api.Unavailable, err))
	})
	return s
}

// reply writes v, or err, which is an *api.Error.
func reply(w http.ResponseWriter, v any, err error) {
	if e, ok := errors.AsType[*api.Error](err); ok {
		e.Write(w)
		return
	}
	_ = json.NewEncoder(w).Encode(v) // the caller may be gone
}

// ServeHTTP answers another node.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user := r.Header.Get(FromUser)
	if user == "" {
		s.mux.ServeHTTP(w, r)
		return
	}
	r.RemoteAddr = user
	s.ServeUser(w, r)
	// The forwarding node still sends what was refused unread, and would lose the response with the connection.
	_, _ = io.CopyN(io.Discard, r.Body, s.jm.MaxBodyBytes)
}

func (s *Server) admit(w http.ResponseWriter, r *http.Request) {
	var a Applicant
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = json.Unmarshal(body, &a)
	}
	if err == nil {
		err = s.jm.Admit(a)
	}
	if errors.Is(err, ErrFollower) {
		r.Body = io.NopCloser(bytes.NewReader(body))
		s.forward(w, r, "")
		return
	}
	reply(w, struct{}{}, api.Wrap(api.Refused, err))
}

// Describe decodes the settings of another job manager into v.
func (s *Server) Describe(ctx context.Context, address string, v any) error {
	return s.call(ctx, "GET", address, "/cluster", nil, v)
}

// Mark lets another job manager write an object to its checkpoint store, and returns the key.
func (s *Server) Mark(ctx context.Context, address string) (key string, err error) {
	err = s.call(ctx, "PUT", address, "/cluster/mark", nil, &key)
	return key, err
}

// Apply asks to join the cluster of another job manager. A refusal is a *cluster.RefusedError.
func (s *Server) Apply(ctx context.Context, address string, a Applicant) error {
	return s.call(ctx, "POST", address, "/cluster/jobmanagers", a, nil)
}

// Report tells the leader of a process that could not join.
func (s *Server) Report(ctx context.Context, leader string, who jobmanager.Refusal) error {
	return s.call(ctx, "POST", leader, "/cluster/refused", who, nil)
}

// Search lets another job manager search its own folder.
func (s *Server) Search(ctx context.Context, address string, r model.SearchRequest) (model.SearchResult, error) {
	var result model.SearchResult
	err := s.callWithin(ctx, 10*time.Minute, "POST", address, "/cluster/search", r, &result)
	return result, err
}

func (s *Server) call(ctx context.Context, method, address, path string, body, answer any) error {
	return s.callWithin(ctx, 20*time.Second, method, address, path, body, answer)
}

func (s *Server) callWithin(
	ctx context.Context, timeout time.Duration, method, address, path string, body, answer any,
) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, bytes.NewReader(b))
	if err != nil {
		return err
	}
	resp, err := (&http.Client{Transport: s.transport}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if b, err = io.ReadAll(resp.Body); err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		var refusal api.ErrorBody
		if json.Unmarshal(b, &refusal) == nil && resp.StatusCode == http.StatusBadRequest {
			return &cluster.RefusedError{Address: address, Reason: strings.Join(refusal.Errors, "; ")}
		}
		return fmt.Errorf("%s answers %s: %s", address, resp.Status, bytes.TrimSpace(b))
	}
	if answer != nil {
		return json.Unmarshal(b, answer)
	}
	return nil
}
