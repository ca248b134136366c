package node

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/rounds"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/stream/spi"
)

// This file tells the job manager about the materialized views of jobs: which table each view writes, and which tables
// it reads. Package jobmanager/rounds needs that to keep a view consistent when one table reaches it on several paths
// (a diamond). The job manager knows no connectors, so their options are interpreted here.

// lakeViews implements jobmanager.Views.
type lakeViews struct{ *datasets.Resolver }

// Describe returns the views and Delta sinks of a graph. It lists only the sources that read whole table versions.
func (l lakeViews) Describe(g *dataflow.Graph) (views []rounds.View) {
	followed := map[string]string{}  // table locations, by the name of the source
	for _, op := range g.Operators { // sources come before their sinks
		if op.Connector == nil || op.Connector.Own {
			continue
		}
		o := op.Connector.Options
		if op.Connector.Kind == delta.Kind && readsWholeVersions(o) {
			followed[string(op.Name)] = l.TablePlace(o[view.TableOption]) // the Delta source has the same option
		}
		v := rounds.View{Sink: string(op.Name), Sources: map[string]string{}, Insert: reportsProgress(&op)}
		var d view.Declaration
		isView := op.Connector.Kind == view.Kind && json.Unmarshal([]byte(o[view.DeclarationOption]), &d) == nil
		if !isView && !v.Insert {
			continue
		}
		v.Table, v.Staged, v.Eventual = l.TablePlace(o[view.TableOption]), d.Staged, stored.Eventual(d.Properties)
		upstream := g.Upstream(op.Name)
		for name, table := range followed {
			_, declared := d.Sources[name]
			declared = declared && g.Operator(dataflow.OperatorID(name)).Connector.Options[spec.FollowOption] != ""
			if table != "" && (declared || v.Insert && upstream[dataflow.OperatorID(name)]) {
				v.Sources[name] = table
			}
		}
		if !v.Insert || len(v.Sources) > 0 {
			views = append(views, v)
		}
	}
	return views
}

// reportsProgress reports whether an operator is the Delta sink of an INSERT or a flow, and would say after each
// checkpoint which versions of its inputs its table has. The sinks of Go jobs have no coverage.
func reportsProgress(op *dataflow.Operator) bool {
	o := op.Connector.Options
	return op.Connector.Kind == delta.Kind && o[coverage.Option] != "" && o["commit_interval"] == "" &&
		!model.Stages(op) && !model.IsQueue(op)
}

// readsWholeVersions reports whether a Delta source with these stored options follows its table without an end, and has
// read a whole table version at each checkpoint of a round.
func readsWholeVersions(o map[string]string) bool {
	return o["rows"] != "static" && o[spec.SeedOption] != "true" && o["once"] != "true" &&
		o["max_files"] == "" && o["max_bytes"] == ""
}

// Stored reads the progress report in the newest version of the view that a sink writes.
func (l lakeViews) Stored(
	ctx context.Context, j *fsm.Job, sink dataflow.OperatorID, of []dataflow.CommitHandle,
) (*progress.Report, error) {
	op := j.Plan.Graph.Operator(sink)
	if op == nil {
		return nil, errors.New("the job has no such view any more")
	}
	reader, ok := l.Connectors().SinkDrivers()[op.Connector.Kind].(interface {
		StoredResult(context.Context, spi.Env, []dataflow.CommitHandle) (*progress.Report, error)
	})
	if !ok {
		return nil, errors.New("its sink cannot tell its progress")
	}
	env, err := l.EnvOf(j, &j.Plan.Graph, sink)
	if err != nil {
		return nil, err
	}
	return reader.StoredResult(ctx, env, of)
}
