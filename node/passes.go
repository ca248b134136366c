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

// taskPasses keeps the tokens of the tasks on one node valid through a rotation of the cluster secret. A task has its
// token in its environment for good, so the node replaces it in each request by one that is made with the current
// secret. It does that only for tokens that were authentic when their task arrived.
type taskPasses struct {
	keeper *token.Keeper

	mu  sync.Mutex
	all map[string]taskPass // by token
}

type taskPass struct {
	task    dataflow.JobID
	current func() string
}

// newTaskPasses takes Options.ClusterSecrets, which may be nil.
func newTaskPasses(secrets func() []string) *taskPasses {
	p := &taskPasses{keeper: &token.Keeper{Secrets: secrets}, all: map[string]taskPass{}}
	if secrets != nil && len(secrets()) > 0 {
		p.keeper.Secret = secrets()[0]
	}
	return p
}

func (p *taskPasses) begin(m control.RunTask) {
	said := m.Env["WEIR_TOKEN"]
	current := p.keeper.Renewal(said)
	if current == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.all[said]
	if !known {
		p.all[said] = taskPass{m.Job, current}
	}
}

func (p *taskPasses) end(task dataflow.JobID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.all, func(_ string, pass taskPass) bool { return pass.task == task })
}

// renewing returns api with the tokens of tasks replaced; nil if api is.
func (p *taskPasses) renewing(api http.Handler) http.Handler {
	if api == nil {
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		said, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		if !ok {
			_, said, _ = r.BasicAuth()
		}
		p.mu.Lock()
		pass, known := p.all[said]
		p.mu.Unlock()
		if known {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer "+pass.current())
		}
		api.ServeHTTP(w, r)
	})
}
