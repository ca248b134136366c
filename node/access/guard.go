package access

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/schedule/book"
)

// This file defines the Guard, which checks the catalog's grants for the caller of a request to the leading job
// manager. The Guard builds a Permit from the caller's identity and the current grants, and the Permit decides.
// submission.go and inspection.go add the checks of whole jobs.
//
// Each Permit asks the catalog for the current grants, and a failure to get them denies the request. Only
// Guard.MayQuote falls back to older grants. An admin, or a context without a caller, is allowed everything without a
// read.

// Jobs is what a Guard needs of the job manager.
type Jobs interface {
	Job(idOrPipeline string) (jobmanager.Info, error)
	Live(dataflow.Pipeline) *fsm.Job
}

// Plans tells a Guard what the pack of a flow or an SQL job reads and writes. The job's graph is not enough: it names
// neither lookup tables nor a sink that has a failover or retries.
type Plans interface {
	// Endpoints returns the endpoints of the pack (the packaged job) at a path. They are empty for a Go job.
	Endpoints(path string, params map[string]string) (Endpoints, error)
	// Fetch returns the local path of a pack that the cluster has kept under a name.
	Fetch(ctx context.Context, name string) (string, error)
	// IsPlanned reports whether a graph is that of a flow or an SQL job.
	IsPlanned(*dataflow.Graph) bool
}

// Endpoints lists everything outside itself that a flow or an SQL job reads, writes or runs.
type Endpoints struct {
	Inputs           []Input
	Outputs          []dataflow.Connector // including the dead-letter queues
	Writes, LookedUp []spec.Dataset
	Programs         []string // the names of the steps and sources that start a program
}

// An Input is a source of a flow or an SQL job.
type Input struct {
	dataflow.Connector
	WholeFiles bool // each of its records is a file
}

// Options configures a Guard.
type Options struct {
	Lake       string // the lake's location, with secrets resolved
	Files      FileRules
	Settings   map[string]string // the cluster's settings, with secrets unresolved
	Connectors func() *spec.Registry
	Secrets    *secret.Store
	Log        *slog.Logger

	Jobs  Jobs
	Plans Plans
	DAGs  *book.Book
	// Submitter returns the current identity of whoever is recorded as the submitter of a DAG.
	Submitter func(by string) (token.Caller, error)
}

// A Guard checks the grants of the caller of a context.
type Guard struct {
	opts       Options
	grants     grantCache
	lookups    lookupCache
	kafkaKinds []string
}

// NewGuard returns a Guard. It does not read the lake yet.
func NewGuard(o Options) *Guard { return &Guard{opts: o, kafkaKinds: kafkaKinds(o.Connectors())} }

// LakeAccess describes the caller of ctx as a user of the lake. A context without a caller counts as an admin.
func (g *Guard) LakeAccess(ctx context.Context) LakeAccess {
	who, known := token.CallerOf(ctx)
	reader := personOf(who)
	reader.Admin = reader.Admin || !known
	lake := secret.CurrentLocation(g.opts.Lake)
	return LakeAccess{Lake: lake, Person: reader, Files: g.opts.Files, KafkaKinds: g.kafkaKinds}
}

// personOf returns a caller as the grants know them.
func personOf(who token.Caller) catalog.Person {
	return catalog.Person{
		Name: who.Name, ID: who.ID, Groups: who.Groups, Admin: who.Role.Allows(token.Admin),
		Viewer: !who.Role.Allows(token.Operator), Analyst: who.Role == token.Analyst,
	}
}

// A grantCache keeps the catalog open between Permits, because opening it costs several requests. It also keeps the
// grants that were read last, for Guard.MayQuote.
type grantCache struct {
	catalog    atomic.Pointer[catalog.Catalog]
	lastRights atomic.Pointer[catalog.Rights]
}

// permit reads the current grants and returns the Permit of a user. An admin gets empty grants, which allow everything.
func (cache *grantCache) permit(ctx context.Context, a LakeAccess) (_ *Permit, err error) {
	p := &Permit{lake: datasets.Lake(a.Lake), who: a.Person, files: a.Files, rights: new(catalog.Rights)}
	p.kafkaKinds = a.KafkaKinds
	if a.Admin {
		return p, nil
	}
	p.catalog = cache.catalog.Load()
	if p.catalog == nil {
		// The catalog is cached, so it must outlive this request.
		if p.catalog, err = catalog.Open(context.WithoutCancel(ctx), a.Lake, clock.Wall()); err != nil {
			return nil, api.Wrap(api.Internal, err)
		}
	}
	if p.rights, err = p.catalog.Rights(ctx); err != nil {
		// The credentials of the lake may have been rotated, so the next call opens the catalog again.
		cache.catalog.Store(nil)
		return nil, api.Wrap(api.Internal, err)
	}
	cache.catalog.Store(p.catalog)
	cache.lastRights.Store(p.rights)
	return p, nil
}

// Permit returns the Permit of the caller of ctx.
func (g *Guard) Permit(ctx context.Context) (*Permit, error) {
	p, err := g.grants.permit(ctx, g.LakeAccess(ctx))
	if err != nil {
		return nil, g.opts.Secrets.HideError(err)
	}
	return p, nil
}

// MayRefer is Permit.MayRefer for the caller of ctx. It reads the grants only if a value has a reference.
func (g *Guard) MayRefer(ctx context.Context, values ...map[string]string) error {
	if len(g.opts.Files.referencesIn(values)) == 0 {
		return nil
	}
	p, err := g.Permit(ctx)
	if err != nil {
		return err
	}
	return p.MayRefer(ctx, values...)
}

// MayUseTopic returns an error unless the caller of ctx has a right on a topic.
func (g *Guard) MayUseTopic(ctx context.Context, topic string, need catalog.Right) error {
	p, err := g.Permit(ctx)
	if err != nil {
		return err
	}
	return p.decide(ctx, catalog.OnTopic(topic), need)
}

// MayRead returns an error unless the caller of ctx may read the table at a path.
func (g *Guard) MayRead(ctx context.Context, path string) error {
	return g.LakeAccess(ctx).MayRead(ctx, path)
}

// MayWriteFolder reports whether the caller of ctx may write a folder, or owns it as the location of a stream.
func (g *Guard) MayWriteFolder(ctx context.Context, folder string) (bool, error) {
	p, err := g.Permit(ctx)
	if err != nil {
		return false, err
	}
	return p.ownsStream(folder) || p.checkFiles(folder, catalog.Modify) == nil, nil
}

// MayUseTable is Permit.May for a table and the caller of ctx.
func (g *Guard) MayUseTable(ctx context.Context, table, action string, need catalog.Right) error {
	p, err := g.Permit(ctx)
	if err != nil {
		return err
	}
	return p.May(ctx, action, spec.Dataset{Kind: spec.LakeTable, Name: table}, need)
}

// kafkaKinds returns the connectors whose sources read Kafka topics. Their sinks have the same kinds.
func kafkaKinds(connectors *spec.Registry) (kinds []string) {
	for _, source := range connectors.Sources() {
		if slices.ContainsFunc(source.Options, func(o spec.Option) bool { return o.Dataset == spec.Topic }) {
			kinds = append(kinds, source.Kind)
		}
	}
	return kinds
}
