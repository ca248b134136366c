package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/delta/driver"
	execsource "github.com/weirstream/weir/connectors/exec"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
)

// jobEndpoints also has the steps and sources that start programs.
type jobEndpoints struct {
	exec.Endpoints
	programs []string
}

// endpointsOf returns what a flow or an SQL job reads and writes. Its graph names neither its lookup tables nor a sink
// that has a failover or retries.
func endpointsOf(connectors *spec.Registry, s *jobmanager.Submission) (none jobEndpoints, err error) {
	if s.PackHash == "" { // linked into this program
		return none, nil
	}
	d, err := jobfile.OpenPackToRun(connectors, s.Pack)
	if err != nil || d == nil {
		return none, err
	}
	p, err := d.Plan(s.Params)
	if err != nil {
		return none, err
	}
	var ends jobEndpoints
	ends.Endpoints, err = exec.EndpointsOf(p, connectors)
	for _, n := range p.Nodes {
		script, _ := n.Op.(plan.Script)
		scan, _ := n.Op.(plan.Scan)
		if script.Command != nil || scan.Source.Name == execsource.Kind {
			ends.programs = append(ends.programs, n.Name)
		} else if script.Folder != "" { // which a module can read
			ends.LookupFiles = append(ends.LookupFiles, script.Folder)
		}
	}
	return ends, err
}

// mayTouch refuses a job unless the caller of ctx has the grants for its inputs, outputs and secrets. Who starts one
// within this process has the lake's files anyway.
func (c *Cluster) mayTouch(ctx context.Context, s *jobmanager.Submission) error {
	p, err := c.Permit(ctx)
	if err != nil || len(p.rights.Databases)+len(p.rights.Objects) == 0 {
		return err
	}
	connectors := c.opts.connectors()
	ends, err := endpointsOf(connectors, s)
	if err != nil {
		return err
	}
	if err := c.mayResolve(ctx, p, s, ends.Endpoints); err != nil { // first, because a secret can name a dataset
		return err
	}
	var checks tableChecks
	may := func(does string, d spec.Dataset, need catalog.Right) {
		checks.add(func() error { return c.may(ctx, p, does, d, need) })
	}
	for _, name := range ends.programs {
		checks.add(func() error { return p.mayAnyFile(fmt.Sprintf("the program of %q", name)) })
	}
	writes := ends.Writes()
	for _, in := range ends.Inputs {
		if in.Source.Kind == files.Kind {
			writes = append(writes, tidied(in.Options)...)
		}
		if in.WholeFiles && s.Graph.Operator(dataflow.LetterReplayed) != nil { // the dead letters name the files
			checks.add(func() error { return p.mayAnyFile("a replay of whole files") })
		}
	}
	for _, op := range s.Graph.Operators {
		for _, d := range connectors.Datasets(op) {
			if op.Kind == dataflow.KindSink {
				may(fmt.Sprintf("operator %q writes", op.Name), d, catalog.Modify)
				writes = slices.DeleteFunc(writes, func(other spec.Dataset) bool { return other == d })
			} else {
				may(fmt.Sprintf("operator %q reads", op.Name), d, catalog.Select)
			}
		}
	}
	for _, d := range writes {
		may("the flow writes", d, catalog.Modify)
	}
	for _, d := range ends.LookedUp() {
		may("the flow looks into", d, catalog.Select)
	}
	return checks.run()
}

// mayResolve checks the grants on the secrets that resolver.resolve would give a job.
func (c *Cluster) mayResolve(ctx context.Context, p *Permit, s *jobmanager.Submission, ends exec.Endpoints) error {
	params := map[string]string{}
	maps.Copy(params, s.Graph.Params)
	maps.Copy(params, s.Params)
	connectors := c.opts.connectors()
	errs := []error{p.MayRefer(ctx, params, s.Settings)}
	settings := control.MergeSettings(c.opts.Settings, s.Settings)
	for _, op := range s.Graph.Operators {
		if op.Connector != nil {
			errs = append(errs, p.MayConnect(ctx, connectors, op.Connector.Kind, op.Connector.Options, settings))
		}
	}
	for _, out := range ends.Outputs {
		errs = append(errs, p.MayConnect(ctx, connectors, out.Sink.Kind, out.Options, settings))
	}
	for _, out := range ends.Queues() {
		errs = append(errs, p.MayConnect(ctx, connectors, out.Sink.Kind, out.Options, settings))
	}
	return cmp.Or(errs...)
}

// may is Permit.May for a name that can refer to secrets. Only task managers may have the keys in a URL, and those do
// not change which table it is.
func (c *Cluster) may(ctx context.Context, p *Permit, does string, d spec.Dataset, need catalog.Right) error {
	if !secret.Refers(d.Name) {
		return p.May(ctx, does, d, need)
	}
	if name, err := c.opts.Secrets.Reveal(d.Name); err == nil {
		d.Name = name
	}
	return c.opts.Secrets.HideError(p.May(catalog.Unobserved(ctx), does, d, need)) // an event would have the value
}

// A lakeRoot is the folder or URL of a lake.
type lakeRoot string

func (c *Cluster) lakeRoot() lakeRoot { return lakeRoot(c.opts.Lake) }

// placeOf writes a folder or URL so that equal ones are alike.
func placeOf(at string) string {
	at, _, _ = strings.Cut(at, "?") // options
	at = strings.TrimPrefix(at, "file://")
	if strings.Contains(at, "://") {
		return strings.TrimSuffix(at, "/")
	}
	if abs, err := filepath.Abs(at); err == nil {
		at = abs
	}
	return filepath.ToSlash(at)
}

// inLake returns the folders of a table below the lake that a job names by a path, a URL or as SQL does; none
// for one elsewhere.
func (l lakeRoot) inLake(path string) []string {
	at, err := driver.Locate(path, string(l))
	if err != nil {
		return nil // its connector says so
	}
	rest, below := strings.CutPrefix(placeOf(at), placeOf(string(l))+"/")
	if !below {
		return nil
	}
	return tableFolders(rest)
}

// tableFolders splits the path of a table below the lake.
func tableFolders(rest string) []string {
	parts := strings.FieldsFunc(rest, func(r rune) bool { return r == '/' })
	if len(parts) == 1 {
		parts = strings.Split(rest, ".")
	}
	if len(parts) == 2 && (strings.EqualFold(parts[0], catalog.Default) || strings.EqualFold(parts[0], "main")) {
		parts = parts[1:]
	}
	return parts
}
