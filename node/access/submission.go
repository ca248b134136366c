package access

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
)

// This file authorizes a job submission. The submitter needs the right to read each input, to write each output, and to
// use each secret that the job refers to. The job later runs with the credentials of its nodes, so the checks are made
// here before it starts, and by the Watcher while it runs. For a flow or an SQL job they
// include what its graph does not show: lookup tables, wrapped
// sinks, external programs, and the files that a source moves or deletes. For a Go job only the graph and the secrets
// that it names are checked, and not what its code opens by itself.

// MayTouch refuses a job unless the caller of ctx has the grants for its inputs, outputs and secrets. It allows
// everything to an admin, to this process itself, and in a lake without grants.
func (g *Guard) MayTouch(ctx context.Context, s *jobmanager.Submission) error {
	p, err := g.Permit(ctx)
	if err != nil || len(p.rights.Databases)+len(p.rights.Objects) == 0 {
		return err
	}
	var endpoints Endpoints
	if s.PackHash != "" { // a job without a pack is linked into this program
		if endpoints, err = g.opts.Plans.Endpoints(s.Pack, s.Params); err != nil {
			return err
		}
	}
	return g.checkJob(ctx, p, s, endpoints)
}

// checkJob returns an error for each privilege that a job needs and the user of a Permit lacks.
func (g *Guard) checkJob(ctx context.Context, p *Permit, s *jobmanager.Submission, endpoints Endpoints) error {
	connectors := g.opts.Connectors()
	// Secrets come first, because the checks below resolve the secrets in the names of datasets.
	if err := g.checkSecrets(ctx, p, s, endpoints); err != nil {
		return err
	}
	var checks datasets.Checks
	addCheck := func(action string, d spec.Dataset, need catalog.Right) {
		checks.Add(func() error { return g.checkDataset(ctx, p, action, d, need) })
	}
	for _, name := range endpoints.Programs {
		checks.Add(func() error { return p.checkAnyFileAccess(fmt.Sprintf("the program of %q", name)) })
	}
	writes := slices.Clone(endpoints.Writes)
	for _, in := range endpoints.Inputs {
		if in.Kind == files.Kind {
			writes = append(writes, modifiedByFileSource(in.Options)...)
		}
		// A replay of dead letters opens whichever files the letters name.
		if in.WholeFiles && s.Graph.Operator(dataflow.LetterReplayed) != nil {
			checks.Add(func() error { return p.checkAnyFileAccess("a replay of whole files") })
		}
	}
	for _, op := range s.Graph.Operators {
		for _, d := range connectors.Datasets(op) {
			if op.Kind == dataflow.KindSink {
				addCheck(fmt.Sprintf("operator %q writes", op.Name), d, catalog.Modify)
				// This output is checked now, so the loop over writes must not report it again.
				writes = slices.DeleteFunc(writes, func(other spec.Dataset) bool { return other == d })
			} else {
				addCheck(fmt.Sprintf("operator %q reads", op.Name), d, catalog.Select)
			}
			// Brokers of the job's own choice could put any records into the archive, and so into every replay.
			if WritesArchives(op) && g.isForeign(d.Connection) {
				addCheck(fmt.Sprintf("operator %q has its own connection, and writes the archive of", op.Name), d, catalog.Modify)
			}
		}
	}
	for _, d := range writes {
		addCheck("the flow writes", d, catalog.Modify)
	}
	for _, d := range endpoints.LookedUp {
		addCheck("the flow looks into", d, catalog.Select)
	}
	return checks.Run()
}

// WritesArchives reports whether an operator is the source that writes the archives of topics.
func WritesArchives(op dataflow.Operator) bool {
	return op.Connector != nil && op.Connector.Kind == archive.Kind
}

// isForeign reports whether the cluster has no Kafka connection of a name, so that a job may bring one.
func (g *Guard) isForeign(connection string) bool {
	return len(control.SettingsUnder(g.opts.Settings, "connections.kafka."+connection+".")) == 0
}

// checkSecrets checks the grants on the secrets that the nodes would resolve for a job.
func (g *Guard) checkSecrets(ctx context.Context, p *Permit, s *jobmanager.Submission, endpoints Endpoints) error {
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
	for _, out := range endpoints.Outputs {
		errs = append(errs, p.MayConnect(ctx, out.Kind, out.Options, settings))
	}
	return cmp.Or(errs...)
}

// checkDataset is Permit.May for a dataset whose name may refer to secrets. If this node cannot resolve them, the name
// is checked as written: the credentials in a URL may exist only on task managers, and do not change which table it is.
func (g *Guard) checkDataset(ctx context.Context, p *Permit, action string, d spec.Dataset, need catalog.Right) error {
	if !secret.Refers(d.Name) {
		return p.May(ctx, action, d, need)
	}
	if name, err := g.opts.Secrets.Reveal(d.Name); err == nil {
		d.Name = name
	}
	// The check is unobserved, because its event would contain the value of the secret.
	return g.opts.Secrets.HideError(p.May(catalog.Unobserved(ctx), action, d, need))
}
