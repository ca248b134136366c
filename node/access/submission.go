package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
)

// This file checks a job before it starts: its submitter needs the right to read each input, to write each output, and
// to use each secret that the job refers to.

// MayTouch refuses a job unless the caller of ctx has the grants for its inputs, outputs and secrets. Who starts one
// within this process has the lake's files anyway.
func (g *Guard) MayTouch(ctx context.Context, s *jobmanager.Submission) error {
	p, err := g.Permit(ctx)
	if err != nil || len(p.rights.Databases)+len(p.rights.Objects) == 0 {
		return err
	}
	connectors := g.opts.Connectors()
	var ends Endpoints
	if s.PackHash != "" { // or else the job is linked into this program
		if ends, err = g.opts.Plans.Endpoints(s.Pack, s.Params); err != nil {
			return err
		}
	}
	if err := g.mayResolve(ctx, p, s, ends); err != nil { // first, because a secret can name a dataset
		return err
	}
	var checks datasets.Checks
	may := func(does string, d spec.Dataset, need catalog.Right) {
		checks.Add(func() error { return g.may(ctx, p, does, d, need) })
	}
	for _, name := range ends.Programs {
		checks.Add(func() error { return p.mayAnyFile(fmt.Sprintf("the program of %q", name)) })
	}
	writes := ends.Writes
	for _, in := range ends.Inputs {
		if in.Kind == files.Kind {
			writes = append(writes, tidied(in.Options)...)
		}
		if in.WholeFiles && s.Graph.Operator(dataflow.LetterReplayed) != nil { // the dead letters name the files
			checks.Add(func() error { return p.mayAnyFile("a replay of whole files") })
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
	for _, d := range ends.LookedUp {
		may("the flow looks into", d, catalog.Select)
	}
	return checks.Run()
}

// mayResolve checks the grants on the secrets that the nodes would resolve for a job.
func (g *Guard) mayResolve(ctx context.Context, p *Permit, s *jobmanager.Submission, ends Endpoints) error {
	params := map[string]string{}
	maps.Copy(params, s.Graph.Params)
	maps.Copy(params, s.Params)
	errs := []error{p.MayRefer(ctx, params, s.Settings)}
	settings := control.MergeSettings(g.opts.Settings, s.Settings)
	for _, op := range s.Graph.Operators {
		if op.Connector != nil {
			errs = append(errs, p.MayConnect(ctx, op.Connector.Kind, op.Connector.Options, settings))
		}
	}
	for _, out := range ends.Outputs {
		errs = append(errs, p.MayConnect(ctx, out.Kind, out.Options, settings))
	}
	return cmp.Or(errs...)
}

// may is Permit.May for a name that can refer to secrets. Only task managers may have the keys in a URL, and those do
// not change which table it is.
func (g *Guard) may(ctx context.Context, p *Permit, does string, d spec.Dataset, need catalog.Right) error {
	if !secret.Refers(d.Name) {
		return p.May(ctx, does, d, need)
	}
	if name, err := g.opts.Secrets.Reveal(d.Name); err == nil {
		d.Name = name
	}
	return g.opts.Secrets.HideError(p.May(catalog.Unobserved(ctx), does, d, need)) // an event would have the value
}
