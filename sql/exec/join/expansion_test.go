package join

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/plantest"
)

// A limitedJob gives the operators of the node "joined" a memory limit, and notes whether one has failed at it.
type limitedJob struct {
	spi.Job
	limit  int64
	failed bool
}

func (j *limitedJob) Reserve(bytes int64) bool { return bytes <= j.limit }

func (j *limitedJob) NewRunner(op dataflow.OperatorID) (spi.Runner, error) {
	r, err := j.Job.NewRunner(op)
	if strings.HasPrefix(string(op), "joined") {
		r = limitedRunner{r, j}
	}
	return r, err
}

type limitedRunner struct {
	spi.Runner
	job *limitedJob
}

func (r limitedRunner) Open(h spi.Host, restored []byte) error {
	return r.Runner.Open(struct {
		spi.Host
		spi.Reserver
	}{h, r.job}, restored)
}

func (r limitedRunner) Step(port int, b spi.Batch, from int) (int, error) {
	n, err := r.Runner.Step(port, b, from)
	if errors.Is(err, operator.ErrNoMemory) {
		r.job.failed = true
		return b.Len() - from, nil
	}
	return n, err
}

// One wide row is copied for each of its partners, whether it comes before or after them.
func TestJoinsCountTheirResults(t *testing.T) {
	on := plan.Join{LeftKeys: []string{"ak"}, RightKeys: []string{"bk"}}
	inputs := map[string][]fact{"a": {{K: 1}}, "b": slices.Repeat([]fact{{K: 1}}, 40)}
	for _, op := range []plan.Op{on, plan.IntervalJoin{Join: on, Left: &plan.Expiry{Time: "bat", Column: "aat"}}} {
		p := newPlan(t)
		wide := p.Node("wide", plan.Project{Columns: []plan.Column{
			{Name: "ak", Value: plan.Col("ak")}, {Name: "aat", Value: plan.Col("aat")},
			{Name: "text", Value: p.Expr("'" + strings.Repeat("x", 50000) + "'")},
		}}, p.Node("a", plan.Input{Schema: plantest.Schema("a"), Time: "aat"}))
		p.Node("joined", op, wide, p.Node("b", plan.Input{Schema: plantest.Schema("b"), Time: "bat"}))
		for _, order := range [][]string{{"a", "b"}, {"b", "a"}} {
			for limit, want := range map[int64]bool{2 << 20: true, 8 << 20: false} {
				job := &limitedJob{Job: p.Start().Job(), limit: limit}
				h := streamtest.Run(t, job)
				for _, name := range order {
					streamtest.PushAll(h, name, inputs[name])
				}
				if job.failed != want {
					t.Errorf("%s of %v within %d bytes: failed is %v", op, order, limit, job.failed)
				}
			}
		}
	}
}
