package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
)

func (s *server) lineageOperations() []operation {
	return []operation{
		// The handler applies the view itself, once for all viewers.
		{name: "Lineage", route: "GET /lineage", role: token.Viewer, viewer: lineageFields.view,
			handler: handler{out: reflect.TypeFor[api.Lineage](), serve: s.serveLineage},
			summary: "Get the graph of all datasets, jobs and DAGs, with their figures and problems"},
	}
}

// lineageFields is what a viewer gets of a lineage graph.
var lineageFields = fields{
	"problems": problemFields.filter,
	"findings": problemFields.filter,
	"datasets": fields{"id": location, "dataset": datasetFields.filter, "unknown": masked}.showing("state", "because", "jobs", "dags", "updated", "projects", "audit", "unchecked").filter,
	"jobs":     fields{"reads": location, "writes": location, "dead_letter_queue": location, "bottleneck": location}.showing("name", "id", "project", "language", "phase", "changed", "last_failure").filter,
	"dags":     fields{"reads": location, "writes": location}.showing("name", "project", "last_run", "phase").filter,
	"edges":    fields{"from": location, "to": location}.showing("job", "dag").filter,
}.showing("at")

const (
	// The time between two graphs of a stream grows with their cost, between these bounds.
	lineageEveryLeast = 2 * time.Second
	lineageEveryMost  = 10 * time.Second
	// earlyFactor is how many times sooner than that a change or a request gets a new graph.
	earlyFactor = 3

	lineageTimeout = 10 * time.Second
	grantsTimeout  = time.Second
)

// A lineageCache has the newest graph, which all requests and streams share. It computes one only when it is asked.
type lineageCache struct {
	compute func() (api.Lineage, error)
	news    func() int64 // grows when the graph has changed in more than its figures

	mu     sync.Mutex // held while a graph is computed
	newest *lineageGraph
}

// A lineageGraph is one result, with its encodings.
type lineageGraph struct {
	api.Lineage
	err  error
	at   time.Duration
	news int64 // before it was computed

	mu     sync.Mutex // guards all below, and is held while a body is encoded
	bodies map[audience][]byte
	cost   time.Duration // of computing and encoding it
	before time.Duration // the cost of the graph before
}

// An audience is those who get the same body.
type audience struct {
	redacted bool
	denied   string // the datasets whose figures they may not see
}

// interval returns how long a graph lasts if nothing changes, and at least. One graph that took long, because it had to
// wait, does not count.
func (g *lineageGraph) interval() (usual, least time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	cost := min(g.cost, g.before)
	if g.err != nil {
		return lineageEveryLeast, lineageEveryLeast
	}
	return background.Rest(cost, lineageEveryLeast, lineageEveryMost), background.Rest(cost, 0, lineageEveryMost) / earlyFactor
}

// get returns the graph for a stream, or one that is as new as its cost allows.
func (c *lineageCache) get(newest bool) *lineageGraph {
	c.mu.Lock()
	defer c.mu.Unlock()
	began, news, old := clock.Wall().Monotonic(), c.news(), c.newest
	g := &lineageGraph{news: news, bodies: map[audience][]byte{}}
	if old != nil {
		usual, least := old.interval()
		if age := began - old.at; age < least || age < usual && !newest && news == old.news {
			return old
		}
		old.mu.Lock()
		g.before = old.cost
		old.mu.Unlock()
	}
	g.Lineage, g.err = c.compute()
	g.at = clock.Wall().Monotonic()
	g.cost, c.newest = g.at-began, g
	return g
}

// body returns the graph as JSON. denied says why the figures of a dataset are left out, or returns nil.
func (g *lineageGraph) body(redacted bool, denied func(api.Dataset) error) (body []byte, err error) {
	if g.err != nil {
		return nil, g.err
	}
	who, refusals := audience{redacted: redacted}, map[int]error{}
	var key []byte
	for i := range g.Datasets {
		if err := denied(g.Datasets[i].Dataset); err != nil {
			refusals[i], key = err, fmt.Append(key, i, " ")
			if !redacted { // it may name the caller
				key = append(key, err.Error()...)
			}
		}
	}
	who.denied = string(key)
	g.mu.Lock()
	defer g.mu.Unlock()
	if body, ok := g.bodies[who]; ok {
		return body, nil
	}
	began, shown := clock.Wall().Monotonic(), g.Lineage
	shown.Datasets = slices.Clone(shown.Datasets)
	for i, err := range refusals {
		d := &shown.Datasets[i]
		d.DatasetStatus, d.Rate = withoutFigures(d.DatasetStatus, err), nil
	}
	if body, err = encodeFor(shown, redacted, lineageFields); err != nil {
		return nil, err
	}
	g.bodies[who] = body
	g.cost += clock.Wall().Monotonic() - began
	return body, nil
}

// encodeFor returns a value as one line of JSON, or what a viewer gets of that.
func encodeFor(v any, redacted bool, viewer fields) ([]byte, error) {
	body, err := json.Marshal(v)
	if err == nil && redacted {
		return viewer.view(body)
	}
	return append(secret.MaskJSON(body, nil), '\n'), err // streams get it without maskCredentials
}

func (s *server) computeLineage() (l api.Lineage, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), lineageTimeout)
	defer cancel()
	err = s.jobs.WhileLeading(ctx, func(ctx context.Context) error {
		if l, err = s.cluster.Overview().Lineage(ctx); err == nil {
			s.letters.addTo(ctx, s, &l)
		}
		return err
	})
	return l, s.cluster.Secrets().HideError(err)
}

func (s *server) lineageNews() int64 {
	return s.changes.transitions.Load() + s.letters.changes.Load() + s.cluster.Overview().News()
}

// lineageFor returns what the caller of a request gets of a graph.
func (s *server) lineageFor(r *http.Request, g *lineageGraph) ([]byte, error) {
	may := quotesFor(s.cluster, r)
	problems, hidProblems := may.problems(g.Problems)
	findings, hidFindings := may.problems(g.Findings)
	if hidProblems || hidFindings {
		g = &lineageGraph{Lineage: g.Lineage, err: g.err, bodies: map[audience][]byte{}}
		g.Problems, g.Findings = problems, findings
	}
	ctx, cancel := context.WithTimeout(r.Context(), grantsTimeout)
	defer cancel()
	return g.body(!seesData(caller(r)), s.denials(ctx, s.person(r)))
}

func (s *server) serveLineage(w http.ResponseWriter, r *http.Request, _ view) error {
	body, err := s.lineageFor(r, s.lineage.get(true))
	if err != nil {
		return err
	}
	return respond(w, jsonText, body, everything)
}
