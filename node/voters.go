package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager"
)

// Job managers speak HTTP to one another, over their ports: what users ask goes to the one
// that leads, and who wants to join asks as they do.

// apiKind is what they say to a port that they want.
const apiKind = "api"

// fromPeer marks a request that was passed on: it is not passed on again. fromUser has the
// address of the user whose request it was: what job managers ask each other is not for him.
const (
	fromPeer = "Weir-From-Peer"
	fromUser = "Weir-From-User"
)

// userKey is where the context of a request has the address of the user who made it.
type userKey struct{}

// A forwarder sends requests to the job manager that leads.
type forwarder struct {
	j     *JobManager
	proxy *httputil.ReverseProxy
	http  *http.Client
}

func newForwarder(j *JobManager) forwarder {
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return j.port.Dial(ctx, address, apiKind)
		},
		IdleConnTimeout: time.Minute,
	}
	return forwarder{j: j, http: &http.Client{Transport: t}, proxy: &httputil.ReverseProxy{
		Transport: t,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", j.log.Leader()
			r.Out.Header.Set(fromPeer, j.Address())
			r.Out.Header.Del(fromUser)
			if from, ok := r.In.Context().Value(userKey{}).(string); ok {
				r.Out.Header.Set(fromUser, from)
			}
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			api.Errorf(api.Unavailable, "the job manager that leads does not answer, another may be elected: ask again: %w", err).Write(w)
		},
		FlushInterval: -1,
	}}
}

// ServeHTTP answers users: it does so itself or lets the job manager answer that leads.
func (j *JobManager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	j.answer(w, r.WithContext(context.WithValue(r.Context(), userKey{}, r.RemoteAddr)))
}

func (j *JobManager) answer(w http.ResponseWriter, r *http.Request) {
	o := j.office.Load()
	if o != nil && !failpoint.Off(failpoint.Verify) && (j.log.Verify() != nil || j.log.Term() != uint64(o.Jobs.Term())) {
		o = nil // another one was elected while this process stood still
	}
	leader := j.log.Leader()
	if o != nil {
		o.api.ServeHTTP(&answering{ResponseWriter: w, left: func() bool { return j.office.Load() != o }}, r)
	} else if r.Header.Get(fromPeer) != "" || leader == "" || leader == j.Address() {
		api.Errorf(api.Unavailable, "no job manager leads: one is elected within seconds if more than half of them run; ask again, or if they are lost see weir jobmanager recover --help").Write(w)
	} else {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		go func() { // one that hangs never says that it leads no more
			for clock.Sleep(ctx, clock.Wall(), lookEvery) == nil {
				if j.log.Leader() != leader {
					cancel()
				}
			}
		}()
		j.ahead.proxy.ServeHTTP(w, r.WithContext(ctx))
	}
}

// An answering is the answer of a job manager while it leads. What it cannot do since it left
// the office says nothing about the question, which is one for the next.
type answering struct {
	http.ResponseWriter
	left func() bool
	over bool // what follows is not for the user
}

// Unwrap is for http.ResponseController.
func (a *answering) Unwrap() http.ResponseWriter { return a.ResponseWriter }

func (a *answering) WriteHeader(code int) {
	if code >= http.StatusBadRequest && a.left() {
		a.over = true
		api.Errorf(api.Unavailable, "the job manager that was at it does not lead any more: look what came of it, and ask again").Write(a.ResponseWriter)
		return
	}
	a.ResponseWriter.WriteHeader(code)
}

func (a *answering) Write(b []byte) (int, error) {
	if a.over {
		return len(b), nil
	}
	return a.ResponseWriter.Write(b)
}

// An applicant wants to be a job manager of the cluster.
type applicant struct {
	Node    string `json:"id"`
	Address string `json:"address"`
	KeepsUp bool   `json:"keeps_up"` // its log has all that was decided

	Speaks  control.Versions `json:"speaks,omitzero"`
	Cluster string           `json:"cluster,omitempty"` // of its log; an older weir does not say
}

// agreement is what job managers of one cluster have in common.
type agreement struct {
	Cluster     string            `json:"cluster"`
	Build       string            `json:"build"` // older ones want the same
	Checkpoints string            `json:"checkpoints"`
	Settings    map[string]string `json:"settings"`
	Lease       time.Duration     `json:"lease"`
	Now         time.Time         `json:"now,omitzero"`
	Leader      string            `json:"leader,omitempty"` // its address, as far as is known

	Speaks control.Versions `json:"speaks,omitzero"`
	Level  int              `json:"level,omitempty"` // of the log

	Signers []string `json:"signers,omitempty"`
	Version string   `json:"version,omitempty"`

	Members map[string]string `json:"members,omitempty"` // names of job managers, by address

	// An older weir says none of these.
	Node            string `json:"id,omitempty"`
	Starting        bool   `json:"starting,omitempty"` // it takes no part in elections yet, and its settings may be wrong
	SettingsVersion uint   `json:"settings_version,omitempty"`
}

// settings returns the part of the agreement that comes from the options.
func (j *JobManager) settings() agreement {
	o := &j.opts
	return agreement{Build: o.Build, Checkpoints: o.Checkpoints, Settings: o.Settings, Lease: o.Lease, Speaks: j.speaks, Signers: o.Signers, Version: o.Version, SettingsVersion: o.SettingsVersion}
}

func (j *JobManager) agreement() agreement {
	a := j.settings()
	a.Cluster, a.Node, a.Starting = j.log.Self().Cluster, j.log.Self().Node, !j.log.Connected()
	a.Now, a.Leader, a.Level, a.Members = clock.Wall().Now(), j.log.Leader(), j.state.level.Now(), map[string]string{}
	all, _ := j.log.Voters() // none if the log is closed
	for _, v := range all {
		a.Members[v.Address] = v.Node
	}
	return a
}

// innerAPI is what other job managers ask.
func (j *JobManager) innerAPI() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /cluster", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(j.agreement()) })
	mux.HandleFunc("PUT /cluster/mark", j.serveMark)
	mux.HandleFunc("POST /cluster/jobmanagers", func(w http.ResponseWriter, r *http.Request) {
		if j.Leads() == nil {
			j.answer(w, r)
			return
		}
		var a applicant
		err := json.NewDecoder(r.Body).Decode(&a)
		if err == nil {
			if err = j.admit(a); err == nil {
				j.refused(a.Address, "")
			} else if !errors.Is(err, cluster.ErrNotLeader) {
				j.refused(a.Address, err.Error())
			}
		}
		if err != nil {
			api.Errorf(api.Refused, "%w", err).Write(w)
		}
	})
	mux.HandleFunc("POST /cluster/refused", func(w http.ResponseWriter, r *http.Request) {
		var who jobmanager.Refusal
		if c := j.Leads(); c == nil {
			api.Errorf(api.Unavailable, "%w", cluster.ErrNotLeader).Write(w)
		} else if json.NewDecoder(r.Body).Decode(&who) == nil {
			c.Jobs.Refused(who.Name, who.Reason)
		}
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user := r.Header.Get(fromUser); user != "" {
			r.RemoteAddr = user
			j.ServeHTTP(w, r)
			// Who passed it on still sends what was refused unread, and would lose the answer with the connection.
			_, _ = io.CopyN(io.Discard, r.Body, MaxPackBytes)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// refused tells users of a process that may not connect, through the job manager that leads.
func (j *JobManager) refused(name, reason string) {
	select {
	case <-j.begun:
	default:
		return
	}
	if c := j.Leads(); c != nil {
		c.Jobs.Refused(name, reason)
	} else if j.log.Leader() != "" {
		_ = j.ahead.ask(j.ctx, "POST", j.log.Leader(), "/cluster/refused", jobmanager.Refusal{Name: name, Reason: reason}, nil) // the log here has it
	}
}

// standbys are those who follow the log without a vote, with the time of their last word.
type standbys struct {
	mu    sync.Mutex               // held while one is let in
	heard map[string]time.Duration // monotonic
}

// announceEvery is how often a job manager says that it keeps up, until it votes.
const announceEvery = time.Second

// admit lets a job manager follow, and vote when there are enough who would.
func (j *JobManager) admit(a applicant) error {
	s := &j.standbys
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.Cluster != "" && a.Cluster != j.log.Self().Cluster { // it asks at an address that has changed hands
		return fmt.Errorf("the job manager at %s has the folder of another cluster", a.Address)
	}
	if err := knows("the job manager at "+a.Address, a.Speaks.OrFirst(), j.state.level.Now()); err != nil {
		return err
	}
	if err := j.log.Admit(a.Node, a.Address); err != nil || !a.KeepsUp {
		return err
	}
	all, err := j.log.Voters()
	if err != nil {
		return err
	}
	if s.heard == nil {
		s.heard = map[string]time.Duration{}
	}
	now := clock.Wall().Monotonic()
	s.heard[a.Node] = now
	for _, v := range cluster.Votes(all, func(node string) bool { at, ok := s.heard[node]; return ok && now-at < 5*announceEvery }) {
		if err := j.log.Promote(v.Node, v.Address); err != nil {
			return err
		}
		j.opts.Log.Info("a job manager votes", "id", v.Node, "address", v.Address)
	}
	return nil
}

// ask sends a request to another job manager.
func (f *forwarder) ask(ctx context.Context, method, address, path string, body, answer any) error {
	b, err := json.Marshal(body)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+address+path, bytes.NewReader(b))
	if err != nil {
		return err
	}
	resp, err := f.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if b, err = io.ReadAll(resp.Body); err != nil {
		return err
	}
	if resp.StatusCode >= 400 {
		var refusal struct{ Errors []string }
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

// announce tells the cluster where this job manager is, at each start and until it has a vote
// there. It goes on only if it can speak with the one that leads.
func (j *JobManager) announce() {
	self, said, met, told := j.log.Self().Node, "", false, false
	for j.ctx.Err() == nil {
		all, err := j.log.Voters()
		votes := err == nil && slices.ContainsFunc(all, func(v cluster.Voter) bool { return v.Node == self && v.Address == j.Address() && !v.Standby })
		if votes && (met && told || len(all) == 1 || j.Leads() != nil) {
			return
		}
		known := j.candidates()
		if leader := j.log.Leader(); leader != "" {
			known = append([]string{leader}, known...)
			var theirs agreement
			if leader != j.Address() && !met && j.ahead.ask(j.ctx, "GET", leader, "/cluster", nil, &theirs) == nil {
				met = true
				if no := j.meets(leader, theirs); no != nil {
					j.tell(leader, no)
					j.fail(no)
					return
				}
			}
		}
		for _, address := range known {
			if address == j.Address() {
				continue
			}
			err = j.ahead.ask(j.ctx, "POST", address, "/cluster/jobmanagers", applicant{self, j.Address(), j.log.KeepsUp(), j.speaks, j.log.Self().Cluster}, nil)
			if told = err == nil; told {
				break
			}
		}
		if err != nil && err.Error() != said && !votes && j.ctx.Err() == nil {
			said = err.Error()
			j.opts.Log.Warn("this job manager is not let into the cluster yet", "err", err)
		}
		_ = clock.Rest(j.ctx, announceEvery)
	}
}

// versionWithin is how long a job manager has to say its version.
const versionWithin = time.Second

// JobManagers returns all job managers of the cluster, with the versions of those that answer.
func (j *JobManager) JobManagers() ([]cluster.Voter, error) {
	all, err := j.log.Voters()
	ctx, cancel := context.WithTimeout(j.ctx, versionWithin)
	defer cancel()
	var asked sync.WaitGroup
	for i := range all {
		switch v := &all[i]; {
		case v.Address == j.Address():
			v.Version = j.opts.Version
		case !v.Missing:
			asked.Go(func() {
				var theirs agreement
				if j.ahead.ask(ctx, "GET", v.Address, "/cluster", nil, &theirs) == nil {
					v.Version = theirs.Version
				}
			})
		}
	}
	asked.Wait()
	return all, err
}

// RemoveJobManager takes one out of the cluster, by its name or address. Only the
// one that leads can, and only if a majority of the remaining ones answers.
func (j *JobManager) RemoveJobManager(name string) error {
	all, err := j.log.Voters()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(v cluster.Voter) bool { return v.Node == name || v.Address == name && name != "" })
	if i < 0 {
		return api.Errorf(api.NotFound, "there is no job manager %q: weir nodes lists them", name)
	}
	if len(all) == 1 {
		return fmt.Errorf("%s is the only job manager of the cluster: stop its process instead", name)
	}
	if err := j.log.Remove(all[i].Node); err != nil {
		return err
	}
	if err := j.directory.forget(context.Background(), all[i].Node); err != nil { // j.ctx ends if this one was removed
		j.opts.Log.Warn("the address of a removed job manager stays in the checkpoint store", "id", all[i].Node, "err", err)
	}
	return nil
}
