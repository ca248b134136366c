package web

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/node/findings"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/project/lineage"
)

const statusTimeout = time.Minute

var problemFields = fields{"cause": masked, "sample_query": withoutExpression, "datasets": datasetFields.filter, "downstream": datasetFields.filter}.
	showing("id", "kind", "project", "job", "dag", "summary", "help", "since", "column")

// withoutExpression passes the query for samples of nulls. Any other quotes an expectation, which may hold a secret.
func withoutExpression(v any) any {
	text, _ := v.(string)
	if !strings.HasSuffix(text, findings.NullsQueryEnd) {
		return nil
	}
	return text
}

// statusFields is what a viewer gets of a status.
var statusFields = fields{
	"problems": problemFields.filter,
	"findings": problemFields.filter,
	"datasets": fields{"dataset": datasetFields.filter, "unknown": masked}.showing("state", "because", "jobs", "dags", "updated", "audit", "unchecked").filter,
}.showing("project", "environment", "commit", "applied", "at", "cost", "idle_jobs", "older_engines", "sick_nodes")

func (s *server) projectStatus(r *http.Request) (out api.ProjectStatus, err error) {
	if err := s.reads.enter(maxReads, "reads of tables and topics"); err != nil {
		return out, err
	}
	defer s.reads.leave()
	err = s.within(r, statusTimeout, func(ctx context.Context) error {
		p, err := s.cluster.Projects().Get(ctx, r.PathValue("project"))
		if err != nil {
			return err
		}
		isTable := func(d api.Dataset) bool { return d.Kind == api.TableDataset }
		hasTables := slices.ContainsFunc(lineage.NewGraph(p.Resources).Datasets(), isTable)
		outages := s.cluster.WhileStoresAnswer(ctx, hasTables, func(ctx context.Context) {
			out, err = s.readStatus(ctx, r, p)
		})
		status.AddOutages(&out, outages)
		out.Problems, _ = quotesFor(s.cluster, r).problems(out.Problems)
		out.Findings, _ = quotesFor(s.cluster, r).problems(out.Findings)
		return err
	})
	return out, err
}

// readStatus is the part of a status that may wait for object stores.
func (s *server) readStatus(ctx context.Context, r *http.Request, p *api.Project) (api.ProjectStatus, error) {
	out, err := s.cluster.ProjectStatus(ctx, p)
	if err != nil {
		return out, err
	}
	s.letters.count(ctx, s, p, out.Datasets)
	denied := s.denials(ctx, s.person(r))
	for i, row := range out.Datasets {
		if err := denied(row.Dataset); err != nil {
			out.Datasets[i] = withoutFigures(row, err)
		}
	}
	return out, nil
}

func (s *server) acceptFinding(r *http.Request, req api.AcceptFindingRequest) (none empty, err error) {
	return none, s.within(r, statusTimeout, func(ctx context.Context) error {
		p, err := s.cluster.Projects().Get(ctx, r.PathValue("project"))
		if err != nil {
			return err
		}
		return s.cluster.Findings().Accept(ctx, p, req.ID)
	})
}

func (s *server) datasetCounts(r *http.Request, p api.DatasetCountsParams) (api.DatasetCounts, error) {
	ctx, cancel := context.WithTimeout(r.Context(), grantsTimeout)
	defer cancel()
	d := lineage.Parse(p.Dataset)
	if err := s.denials(ctx, s.person(r))(d); err != nil {
		return api.DatasetCounts{}, api.Wrap(api.Forbidden, err)
	}
	return s.cluster.Findings().History(d), nil
}

// denials returns what tells why somebody may not read a dataset. If the grants are not known, they may read no table of
// the lake.
func (s *server) denials(ctx context.Context, who catalog.Person) func(api.Dataset) error {
	open := sync.OnceValues(func() (*browse.Lake, error) {
		root, err := s.cluster.Lake()
		if err != nil {
			return nil, err
		}
		return browse.OpenLake(ctx, root, who)
	})
	return func(d api.Dataset) error {
		database, name, inLake := tablename.Split(d.Name)
		if who.Admin || d.Kind != api.TableDataset || !inLake {
			return nil
		}
		lake, err := open()
		if err == nil {
			err = lake.MayTable(database, name, catalog.Select)
		}
		return s.cluster.Secrets().HideError(err)
	}
}

// withoutFigures returns what somebody gets of a table that they may not read.
func withoutFigures(row api.DatasetStatus, denied error) api.DatasetStatus {
	return api.DatasetStatus{Dataset: row.Dataset, State: row.State, Because: row.Because, Jobs: row.Jobs, DAGs: row.DAGs, Unknown: denied.Error()}
}
