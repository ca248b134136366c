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

// This file gives the job manager access to the drivers of a job's sources and sinks. An environment that it returns
// has the values of secrets, so the caller must hide those in any error that it shows.

// A Resolver knows the lake and the connectors of a cluster.
type Resolver struct {
	Root       Lake                   // as it was when the node started
	Lake       func() (string, error) // returns the lake with the current values of its secrets
	Connectors func() *spec.Registry
	// Revealed returns the cluster's settings merged with those of a job, with the values of secrets.
	Revealed func(own map[string]string) (map[string]string, error)
	Secrets  *secret.Store
	Log      *slog.Logger
}

// Source returns the source driver of a kind, or nil.
func (r *Resolver) Source(kind string) spi.SourceDriver { return r.Connectors().SourceDrivers()[kind] }

// Env returns what the job manager gives the driver of a source or a sink that it asks about a submission.
func (r *Resolver) Env(s *jobmanager.Submission, name dataflow.OperatorID) (env spi.Env, err error) {
	env = spi.Env{Pipeline: s.Pipeline, Operator: name, Parallelism: 1, Log: r.Log, Connector: *s.Graph.Operator(name).Connector}
	if env.Settings, err = r.Revealed(s.Settings); err != nil {
		return env, err
	}
	text := env.Connector.Options[view.DeclarationOption]
	if env.Connector.Kind == view.Kind {
		env.Connector.Options = maps.Clone(env.Connector.Options)
		env.Connector.Options[view.DeclarationOption] = secret.Literal(text) // a view's definition keeps its references
	}
	env.Connector.Options, err = r.Secrets.RevealAll(env.Connector.Options)
	isTable := env.Connector.Kind == delta.Kind || env.Connector.Kind == view.Kind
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

// InputsEnd reports whether all sources of a graph end by themselves.
func (r *Resolver) InputsEnd(g *dataflow.Graph) bool {
	return !slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSource && !spec.Ends(r.Source(op.Connector.Kind), *op.Connector)
	})
}

// Consumes reports whether an operator is a source that cannot read the input of a complete checkpoint again.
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

// releaseTimeout bounds how long a cancel or a sweep waits for the job's inputs.
const releaseTimeout = 10 * time.Second

// A releaser is a source driver whose input keeps data for a job until it is told that the job is gone.
type releaser interface {
	Release(ctx context.Context, env spi.Env) error
}

// ReleaseInputs tells the inputs of the sources in a job's graph that these cannot resume.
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
