// Package driver writes materialized views.
//
// Each subtask's writer makes data files, and lists the ids of the rows that go. The one committer turns those ids into
// deletion vectors. Its tasks in package maintenance compact files and delete old ones. A build, which is a run of the
// query from empty state on, first commits to a hidden staging log, and then replaces the view's rows in one commit.
//
// Concurrency: as package spi says. A committer shares its logs with its tasks under one lock, which a task holds
// during I/O only to commit.
//
// Durability: docs/internals/format/view.md describes all that is stored.
package driver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"

	delta "github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the sink. Front ends do not offer it as a connector: a plan reaches it through plan.Materialize.
func Spec(stores objstore.Openers) spec.Spec {
	return spec.Spec{Name: view.Kind, Sink: &spec.Sink{
		Endpoint: spec.Endpoint{
			Doc: "a materialized view", Options: options, GoOnly: true,
			ExactlyOnce: true, Guarantee: "each checkpoint that changes rows commits one table version",
		},
		Driver: Sink{Store: tablestore.NewOpener(stores)}, Typed: true, Deletes: true,
	}}
}

var options = []spec.Option{
	{Name: "table", Stored: view.TableOption, Required: true, Dataset: spec.LakeTable, Doc: "The view's table."},
	{Name: view.DeclarationOption, Required: true, Verbatim: true, Internal: true},
	{Name: coverage.Option, Verbatim: true, Internal: true},
	{Name: delta.WindowsOption, Type: spec.Text, Internal: true},
	{Name: spi.ProgressOption, Type: spec.Boolean, Required: true, Internal: true},
}

// Sink is the spi.SinkDriver of the kind view.Kind.
type Sink struct {
	Store tablestore.Opener // opens a table's store; nil opens only local folders
	Clock clock.Clock       // of maintenance; nil: the wall clock
}

// The table properties that the sink reads or sets.
const (
	vectorsProperty   = "delta.enableDeletionVectors"
	retentionProperty = "delta.deletedFileRetentionDuration"
	defaultRetention  = "interval 1 hour"
)

// A target is a declared view with its folder.
type target struct {
	view.Declaration
	env   spi.Env
	path  string // as declared
	store deltalake.Store
	spec  *deltalake.FileSpec

	coverage  string        // as declared; empty if the job was started by an earlier release
	location  string        // of store
	retention time.Duration // of replaced files

	masks deltalake.RowMatcher // of an erasure, for the files that it rewrites; otherwise nil
}

func readDeclaration(c dataflow.Connector, settings map[string]string) (*target, error) {
	o, err := option.Read("materialized view", options, c.Options, nil)
	if err != nil {
		return nil, err
	}
	t := &target{path: o.Text(view.TableOption), coverage: o.Text(coverage.Option)}
	if err := json.Unmarshal([]byte(o.Text(view.DeclarationOption)), &t.Declaration); err != nil || t.Schema == nil {
		return nil, t.explain(fmt.Errorf("its declaration is damaged: %w", cmp.Or(err, errors.New("it has no columns"))))
	}
	t.Definition = viewscript.Redact(t.Definition)
	if _, err := delta.Locate(t.path, settings["lake.root"]); err != nil {
		return nil, t.explain(err)
	}
	// A table in memory shows whether the real one can be created.
	trial, err := deltalake.Create(context.Background(), deltalake.NewMemoryStore(func() time.Time { return time.Time{} }), t.creation())
	if err != nil {
		return nil, t.explain(err)
	}
	t.spec, t.retention = trial.Latest().FileSpec(), trial.Latest().FileRetention()
	return t, nil
}

// Check implements spi.SinkDriver.
func (Sink) Check(c dataflow.Connector, settings map[string]string) error {
	_, err := readDeclaration(c, settings)
	return err
}

func (s Sink) open(ctx context.Context, env spi.Env) (*target, error) {
	t, err := readDeclaration(env.Connector, env.Settings)
	if err != nil {
		return nil, err
	}
	location, err := delta.Find(ctx, s.Store, t.path, env.Settings["lake.root"])
	if err == nil {
		t.store, err = s.Store.Open(ctx, location)
		t.store = withCache(t.store)
	}
	t.env, t.location = env, location
	return t, t.explain(err)
}

// Probe implements spi.Prober.
func (s Sink) Probe(ctx context.Context, env spi.Env) error {
	t, err := s.open(ctx, env)
	if err != nil {
		return err
	}
	main, err := t.openLog(ctx, t.store)
	if err == nil {
		err = t.mayReplace(main)
	}
	return t.explain(err)
}

func (t *target) name() string { return view.WithoutQuery(t.path) }

func (t *target) job() string { return string(t.env.Pipeline) }

func (t *target) now() time.Time { return time.UnixMicro(t.env.Now()) }

// explain names the view in an error, which may be nil.
func (t *target) explain(err error) error {
	if err == nil {
		return nil
	}
	if errors.As(err, new(*deltalake.ReplacedError)) {
		err = stop("%w: %s", err, rebuild)
	}
	return fmt.Errorf("materialized view %q: %w", t.name(), err)
}

// rebuild is the cure for a view that does not match the job's state.
const rebuild = "rebuild the view with weir run --fresh" + spec.FreshLoses

// stop returns an error that no retry cures.
func stop(format string, args ...any) error {
	return fmt.Errorf("%w: %w", fmt.Errorf(format, args...), spi.ErrStop)
}

func (t *target) tableOptions() deltalake.TableOptions {
	o := deltalake.TableOptions{Engine: "weir", NoAutoCompact: true, MaintainsView: true, DeferUpkeep: true}
	o.SkipChecksums = true // each would repeat the definition and the list of files
	if t.env.Now != nil {
		o.Now = t.now
	}
	return o
}

// creation describes the table.
func (t *target) creation() deltalake.CreateOptions {
	properties := map[string]string{retentionProperty: defaultRetention, "delta.feature.domainMetadata": "supported"}
	if t.usesVectors() {
		properties[vectorsProperty] = "true"
	}
	maps.Copy(properties, t.Properties)
	maps.Copy(properties, stored.Info{
		Owner: t.job(), Definition: t.Definition, Fingerprint: t.Fingerprint, AppendOnly: !t.Retracts, Key: t.Key,
		Continued: t.Continued != nil,
	}.Properties())
	return deltalake.CreateOptions{
		Schema: t.Schema, PartitionColumns: t.PartitionBy, Properties: properties, Description: t.Comment, IfNotExists: true, Table: t.tableOptions(),
	}
}

// shape is a digest of all that the rows and the state of a build depend on.
func (t *target) shape() string {
	text, _ := json.Marshal([]any{t.Fingerprint, t.Schema, t.Key, t.Retracts, t.PartitionBy}) // it was read from JSON
	if t.GroupIDs {
		text = append(text, "group ids"...)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:12])
}
