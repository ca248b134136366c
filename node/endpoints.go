package node

import (
	execsource "github.com/weirstream/weir/connectors/exec"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
)

// This file finds out from the plan of a flow or an SQL job what the job touches: its inputs, outputs, lookups and
// external programs. Package access checks the user's grants against that list, and so does not have to depend on the
// query engine. The list must be complete, because a job runs with the access rights of its node. A Go job has no plan,
// so only its graph can be checked.

// packPlans implements access.Plans.
type packPlans struct {
	*packs.Library // for Fetch
	connectors     func() *spec.Registry
}

func (packPlans) IsPlanned(g *dataflow.Graph) bool { return steps.IsFile(g) }

// Endpoints returns what the job in a pack reads, writes and executes. It returns nothing for a Go job.
func (pp packPlans) Endpoints(path string, params map[string]string) (access.Endpoints, error) {
	p, err := planOfPack(pp.connectors(), path, params)
	if p == nil {
		return access.Endpoints{}, err
	}
	return EndpointsOf(pp.connectors(), p)
}

// EndpointsOf returns what the plan of a flow or an SQL job reads, writes and executes.
func EndpointsOf(connectors *spec.Registry, p *plan.Plan) (all access.Endpoints, err error) {
	ends, err := exec.EndpointsOf(p, connectors)
	if err != nil {
		return all, err
	}
	for _, n := range p.Nodes {
		script, _ := n.Op.(plan.Script)
		scan, _ := n.Op.(plan.Scan)
		if script.Command != nil || scan.Source.Name == execsource.Kind {
			all.Programs = append(all.Programs, n.Name)
		} else if script.Folder != "" { // a script's module can read the files in that folder
			ends.LookupFiles = append(ends.LookupFiles, script.Folder)
		}
	}
	for _, in := range ends.Inputs {
		source := dataflow.Connector{Kind: in.Source.Kind, Options: in.Options}
		all.Inputs = append(all.Inputs, access.Input{Connector: source, WholeFiles: in.WholeFiles})
	}
	for _, out := range ends.Outputs {
		all.Outputs = append(all.Outputs, dataflow.Connector{Kind: out.Sink.Kind, Options: out.Options})
	}
	for _, out := range ends.Queues() {
		all.Outputs = append(all.Outputs, dataflow.Connector{Kind: out.Sink.Kind, Options: out.Options})
	}
	all.Writes, all.LookedUp = ends.Writes(), ends.LookedUp()
	return all, nil
}

// planOfPack returns the logical plan of the pack at a path. It returns nil for a Go job, and after an error.
func planOfPack(connectors *spec.Registry, path string, params map[string]string) (*plan.Plan, error) {
	d, err := jobfile.OpenPack(connectors, path)
	if err != nil || d == nil {
		return nil, err
	}
	p, err := d.Plan(params)
	if err != nil {
		return nil, err
	}
	return p, nil
}
