package steps

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

// Outlines makes the outline of each version of a job once. Its exported fields are required.
type Outlines struct {
	Connectors *spec.Registry
	// Text returns the text in the pack of a job, or nil for a Go job.
	Text func(dataflow.JobID) ([]byte, error)
	Lake string // may be empty

	known background.Values[version, *Outline]
}

// A version is what the graph of a job depends on.
type version struct {
	job          dataflow.JobID
	pack, params string
}

func versionOf(j *jobmanager.Info) version {
	return version{j.ID, j.Pack, fmt.Sprintf("%q", j.Params)}
}

// Of returns the outline of a job. If its pack cannot be read before ctx ends, each operator is a step.
func (c *Outlines) Of(ctx context.Context, j *jobmanager.Info) *Outline {
	o, err := c.known.Get(ctx, versionOf(j), c.loader(j))
	if err == nil {
		return o
	}
	o = OfGraph(&j.Plan.Graph, c.Connectors)
	if IsFile(&j.Plan.Graph) {
		o.language, o.unknown = api.FlowLanguage, "the job's file cannot be read: "+err.Error()
	}
	return o
}

// Prepare starts to make the outlines of some jobs, and forgets all others.
func (c *Outlines) Prepare(jobs []jobmanager.Info) {
	versions := map[version]bool{}
	for i := range jobs {
		v := versionOf(&jobs[i])
		versions[v] = true
		c.known.Load(v, c.loader(&jobs[i]))
	}
	c.known.Keep(versions)
}

func (c *Outlines) loader(j *jobmanager.Info) func() (*Outline, error) {
	id, graph, params, ofScript := j.ID, j.Plan.Graph, j.Params, j.Options.Lease != 0
	return func() (_ *Outline, err error) {
		var text []byte
		if IsFile(&graph) {
			if text, err = c.Text(id); err != nil {
				return nil, err
			}
		}
		if text == nil {
			return OfGraph(&graph, c.Connectors), nil
		}
		d, err := jobfile.Open(c.Connectors, "the file of job "+string(id), text)
		if err != nil {
			return nil, err
		}
		o, err := OfFile(d, d.Given(params), &graph, c.Connectors)
		if err == nil && ofScript && c.Lake != "" {
			o.nameTablesIn(c.Lake)
		}
		return o, err
	}
}

var tableFolder = regexp.MustCompile(`^[a-z0-9_]+(/[a-z0-9_]+)?$`)

// nameTablesIn gives the tables of a lake the names that they have in other jobs. A PySpark stream has their full paths,
// because its script may use another lake than the cluster.
func (o *Outline) nameTablesIn(lake string) {
	root := lineage.Table(catalog.Canonical(lake)).Name + "/"
	rename := func(d *api.Dataset) {
		below, inside := strings.CutPrefix(d.Name, root)
		if d.Kind == api.TableDataset && inside && tableFolder.MatchString(below) {
			*d = lineage.Table(below)
		}
	}
	for i, out := range o.Outputs {
		rename(&o.Outputs[i].Dataset)
		for k := range out.Inputs {
			rename(&out.Inputs[k].Dataset)
		}
	}
	lists := slices.AppendSeq(slices.Collect(maps.Values(o.Datasets)), maps.Values(o.Reaches))
	for _, all := range slices.AppendSeq(lists, maps.Values(o.letters)) {
		for i := range all {
			rename(&all[i])
		}
	}
}
