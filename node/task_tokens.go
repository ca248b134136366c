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

// taskTokens keeps the tokens of the tasks on one node valid through a rotation of the cluster secret. A task has its
// token in its environment for good, so the node replaces it in each request by one that is made with the current
// secret. It does that only for tokens that were authentic when their task arrived.
type taskTokens struct {
	keeper *token.Keeper

	mu  sync.Mutex
	all map[string]taskToken // by token
}

type taskToken struct {
	task    dataflow.JobID
	current func() string
}

// newTaskTokens takes Options.ClusterSecrets, which may be nil.
func newTaskTokens(secrets func() []string) *taskTokens {
	p := &taskTokens{keeper: &token.Keeper{Secrets: secrets}, all: map[string]taskToken{}}
	if secrets != nil && len(secrets()) > 0 {
		p.keeper.Secret = secrets()[0]
	}
	return p
}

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

// renewing returns api with the tokens of tasks replaced; nil if api is.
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
