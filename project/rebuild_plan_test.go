package project_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/rebuild"
)

// projectOf reads lines such as "job clean: silver append bronze+", which give a resource an output with its mode and its
// inputs. A plus marks an input of which only the appends are read.
func projectOf(text string) *api.Project {
	p := &api.Project{Name: "shop"}
	for line := range strings.SplitSeq(text, ";") {
		f := strings.Fields(line)
		kind, name := api.ResourceKind(f[0]), strings.TrimSuffix(f[1], ":")
		if n := len(p.Resources); n == 0 || p.Resources[n-1].Name != name {
			p.Resources = append(p.Resources, api.Resource{Kind: kind, Name: name})
		}
		o := api.Output{Dataset: lineage.Parse(f[2]), Mode: api.WriteMode(strings.ReplaceAll(f[3], "_", " ")), Task: "load"}
		for _, in := range f[4:] {
			dataset, appends := strings.CutSuffix(in, "+")
			o.Inputs = append(o.Inputs, api.Input{Dataset: lineage.Parse(dataset), AppendsOnly: appends})
		}
		r := &p.Resources[len(p.Resources)-1]
		r.Outputs = append(r.Outputs, o)
	}
	return p
}

func TestPlans(t *testing.T) {
	for _, c := range []struct{ name, project, of, want string }{
		{"dependents in order", "job z: c view a b; job y: b view a+; job x: a view topic:in; job x: other view topic:in", "a", "x[a] y[b] z[c]"},
		{"not upstream", "job x: a view topic:in; job y: b view a", "b", "y[b]"},
		{"all tables of a flow", "job x: a append topic:in; job x: b change topic:in; job x: bad dead_letters topic:in; job y: c view b", "a", "x[a b bad] y[c]"},
		{"a queue is no dependent", "job x: a view topic:in; job y: b view a; job y: bad dead_letters a; job y: c append topic:in", "a", "x[a] y[b]"},
		{"a shared queue", "job x: a append topic:in; job x: bad dead_letters topic:in; job y: bad dead_letters topic:in", "a", "x[a]"},
		{"a shared table", "job x: a append topic:in; dag d: a partitions", "a", "a is written by the dag d too"},
		{"a follower", "job x: a view topic:in; job y: topic:out change a; job z: b view topic:out", "a", "x[a] topic:out"},
		{"a job on both sides of a DAG", "job x: a view topic:in; job x: c view b; dag d: b replace a", "a", "x[a] d[b] x[c]"},
		{"partitions", "job x: a view topic:in; dag d: b partitions a", "a", "x[a] d[b]"},
		{"appends outside the lake", "job x: a view topic:in; job y: topic:out append a+", "a", "job y computes topic:out from the appends of a"},
		{"a task that appends", "job x: a view topic:in; dag d: b append a", "a", "weir dag backfill d --rerun"},
		{"a topic", "job x: topic:out append topic:in", "topic:out", "topic:out is not a Delta table"},
		{"no writer", "job x: a view raw", "raw", "no job or task of the project shop writes raw"},
		{"a queue", "job x: bad dead_letters topic:in", "bad", "is the dead-letter queue of the job x"},
		{"a cycle", "job x: a view b; job y: b view a", "a", "computed from each other"},
	} {
		plan, err := rebuild.Of(projectOf(c.project), []api.Dataset{lineage.Parse(c.of)})
		var got []string
		for _, s := range plan.Steps {
			got = append(got, fmt.Sprintf("%s%v", s.Name, s.Tables))
		}
		for _, d := range plan.Followers {
			got = append(got, d.String())
		}
		if err == nil && strings.Join(got, " ") != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}
