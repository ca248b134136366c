package node

import (
	"maps"
	"net/http"
	"strings"
	"sync"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file keeps the tokens of running DAG tasks valid during a rotation of the cluster secret. A task gets its token
// in an environment variable, which cannot be changed later. So its node replaces the token in each request with one
// that is made with the current secret.
//
// A token is renewed only if it was authentic when its task arrived, and only until that task ends. Any other request
// passes unchanged.

// taskTokens has the tokens of the tasks that run on one node.
type taskTokens struct {
	keeper *token.Keeper

	mu  sync.Mutex
	all map[string]taskToken // by the original token
}

type taskToken struct {
	task    dataflow.JobID
	current func() string // returns the token for the current secret
}

// newTaskTokens takes Options.ClusterSecrets, which may be nil.
func newTaskTokens(secrets func() []string) *taskTokens {
	p := &taskTokens{keeper: &token.Keeper{Secrets: secrets}, all: map[string]taskToken{}}
	if secrets != nil && len(secrets()) > 0 {
		p.keeper.Secret = secrets()[0]
	}
	return p
}

// register remembers the token of a task that is about to start, if the token is authentic.
func (p *taskTokens) register(m control.RunTask) {
	original := m.Env["WEIR_TOKEN"]
	current := p.keeper.Renewal(original)
	if current == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.all[original]
	if !known {
		p.all[original] = taskToken{m.Job, current}
	}
}

func (p *taskTokens) unregister(task dataflow.JobID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.all, func(_ string, entry taskToken) bool { return entry.task == task })
}

// renewing wraps api so that the tokens of tasks are replaced. It returns nil if api is nil.
func (p *taskTokens) renewing(api http.Handler) http.Handler {
	if api == nil {
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		original, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !ok {
			_, original, _ = r.BasicAuth()
		}
		p.mu.Lock()
		entry, known := p.all[original]
		p.mu.Unlock()
		if known {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer "+entry.current())
		}
		api.ServeHTTP(w, r)
	})
}
