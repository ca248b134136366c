package datasets

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets the job manager query the connector drivers of a job's sources and sinks without running the job. It
// builds the environment (spi.Env) that a driver needs, tells whether sources are bounded or replayable, and releases
// the inputs of a job that is gone.
//
// An environment contains resolved secrets, so the caller must redact any error with Secrets.HideError before showing
// it.

// A Resolver knows the lake and the connectors of a cluster.
type Resolver struct {
	Root       Lake                   // the lake's location when the node started
	Lake       func() (string, error) // returns the lake with the current values of its secrets
	Connectors func() *spec.Registry
	// Revealed returns the cluster's settings merged with a job's own, with secrets resolved.
	Revealed func(own map[string]string) (map[string]string, error)
	Secrets  *secret.Store
	Log      *slog.Logger
}

// Source returns the source driver of a kind, or nil.
func (r *Resolver) Source(kind string) spi.SourceDriver { return r.Connectors().SourceDrivers()[kind] }

// Env returns the environment in which the job manager calls the driver of a source or a sink of a submission.
func (r *Resolver) Env(s *jobmanager.Submission, name dataflow.OperatorID) (env spi.Env, err error) {
	env = spi.Env{Pipeline: s.Pipeline, Operator: name, Parallelism: 1, Log: r.Log, Connector: *s.Graph.Operator(name).Connector}
	if env.Settings, err = r.Revealed(s.Settings); err != nil {
		return env, err
	}
	text := env.Connector.Options[view.DeclarationOption]
	if env.Connector.Kind == view.Kind {
		env.Connector.Options = maps.Clone(env.Connector.Options)
		// A view's definition is escaped, so that RevealAll leaves the references to secrets in it unresolved.
		env.Connector.Options[view.DeclarationOption] = secret.Literal(text)
	}
	env.Connector.Options, err = r.Secrets.RevealAll(env.Connector.Options)
	isTable := env.Connector.Kind == delta.Kind || env.Connector.Kind == view.Kind
	// The table of a renamed view may still be stored under its other name.
	storedName := r.ValueFor(s.Places, env.Connector.Options[view.TableOption])
	if storedName != "" && isTable {
		env.Connector.Options = maps.Clone(env.Connector.Options)
		env.Connector.Options[view.TableOption] = storedName
	}
	return env, err
}

// EnvOf is Env for an operator in a graph of a job that was submitted earlier.
func (r *Resolver) EnvOf(j *fsm.Job, g *dataflow.Graph, name dataflow.OperatorID) (spi.Env, error) {
	s := jobmanager.Submission{Pipeline: j.Pipeline, Graph: *g}
	s.Settings = j.Settings
	return r.Env(&s, name)
}

// InputsEnd reports whether all sources of a graph are bounded.
func (r *Resolver) InputsEnd(g *dataflow.Graph) bool {
	return !slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSource && !spec.Ends(r.Source(op.Connector.Kind), *op.Connector)
	})
}

// Consumes reports whether an operator is a non-replayable source, which cannot read the input of a complete checkpoint
// again.
func (r *Resolver) Consumes(op dataflow.Operator) bool {
	if op.Kind != dataflow.KindSource || op.Connector == nil {
		return false
	}
	for _, s := range r.Connectors().Sources() {
		if cmp.Or(s.Kind, s.Name) == op.Connector.Kind {
			rereadable, ok := s.Driver.(spi.Rereadable)
			return !s.Replayable || ok && !rereadable.Rereadable(*op.Connector)
		}
	}
	return false
}

// releaseTimeout bounds how long the cancellation or the cleanup of a job waits for ReleaseInputs.
const releaseTimeout = 10 * time.Second

// A releaser is a source driver whose input keeps data for a job until it is told that the job is gone.
type releaser interface {
	Release(ctx context.Context, env spi.Env) error
}

// ReleaseInputs notifies the inputs of a job that it will never resume, so that they can drop the data that they retain
// for it. It continues if ctx is cancelled, and only logs failures.
func (r *Resolver) ReleaseInputs(ctx context.Context, j *fsm.Job) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	drivers := r.Connectors().SourceDrivers()
	var sources sync.WaitGroup
	for _, op := range j.Graph.Operators {
		if op.Kind != dataflow.KindSource || op.Connector == nil {
			continue
		}
		driver, ok := drivers[op.Connector.Kind].(releaser)
		if !ok {
			continue
		}
		sources.Go(func() {
			env, err := r.EnvOf(j, &j.Graph, op.Name)
			if err == nil {
				err = driver.Release(ctx, env)
			}
			if err != nil {
				r.Log.Warn("an input may keep its old files for a source that is gone, for up to 7 days",
					"job", j.ID, "source", op.Name, "err", err)
			}
		})
	}
	sources.Wait()
}
