package web

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/project/browse"
)

func (s *server) tableOperations() []operation {
	fails := []api.Code{api.Refused, api.Timeout}
	return []operation{
		{name: "Databases", route: "GET /databases", role: token.Viewer, viewer: everything, fails: fails, handler: withQuery(inLake(s, listDatabases)),
			summary: "List the databases of the lake in which the caller has a right"},
		{name: "Tables", route: "GET /databases/{database}/tables", role: token.Viewer, viewer: everything, fails: fails, handler: withQuery(inLake(s, listTables)),
			summary: "List the tables and views of a database"},
		{name: "Table", route: "GET /databases/{database}/tables/{table}", role: token.Viewer, fails: fails, handler: withQuery(inLake(s, s.table)),
			viewer:  fields{"view": masked, "properties": tableProperties}.showing("database", "name", "columns", "partition_by", "cluster_by", "time").view,
			summary: "Get the schema, partitioning, size and properties of a table"},
		{name: "TableHistory", route: "GET /databases/{database}/tables/{table}/history", role: token.Viewer, fails: fails, handler: withQuery(inLake(s, s.tableCommits)),
			viewer:  fields{"commits": fields{"parameters": masked, "metrics": counts}.showing("time", "operation", "writer").filter}.view,
			summary: "List the commits of a table, newest first"},
		{name: "TableRows", route: "POST /databases/{database}/tables/{table}/rows", role: token.Analyst, verbatim: true,
			viewer: everything, fails: fails, handler: withOptionalBody(inLake(s, tableRows)),
			summary: "Read rows of a table at its newest version or an earlier one"},
		{name: "Lookup", route: "POST /databases/{database}/tables/{table}/lookup", role: token.Analyst, verbatim: true,
			viewer: everything, fails: append([]api.Code{api.Conflict}, fails...),
			handler: withBody(s.lookup), summary: "Find rows of a table by their keys, from an index if there is one"},
	}
}

// tableProperties shows the values of Delta Lake's own settings. Constraints and users' properties may have any text.
func tableProperties(v any) any {
	all, _ := v.(object)
	for name, value := range all {
		if !strings.HasPrefix(name, "delta.") || strings.HasPrefix(name, "delta.constraints.") {
			all[name] = masked(value)
		}
	}
	return all
}

// counts shows the texts that are whole numbers.
var counts = texts(func(text string) string {
	if _, err := strconv.ParseInt(text, 10, 64); err != nil {
		return hidden
	}
	return text
})

// inLake gives a handler the lake as its caller may see it.
func inLake[In, Out any](s *server, f func(*http.Request, *browse.Lake, In) (Out, error)) func(*http.Request, In) (Out, error) {
	return func(r *http.Request, in In) (out Out, err error) {
		err = s.reading(r, func(ctx context.Context) error {
			root, err := s.cluster.Lake()
			if err != nil {
				return api.Wrap(api.Internal, err)
			}
			lake, err := browse.OpenLake(ctx, root, s.person(r))
			if err == nil {
				out, err = f(r.WithContext(ctx), lake, in)
			}
			return err
		})
		return out, err
	}
}

func pageOfNames(all []string, p api.PageParams) (page api.Names) {
	page.Names, page.Next = pageOf(all, func(name string) string { return name }, p)
	return page
}

func listDatabases(r *http.Request, lake *browse.Lake, p api.PageParams) (api.Names, error) {
	all, err := lake.Databases(r.Context())
	return pageOfNames(all, p), err
}

func listTables(r *http.Request, lake *browse.Lake, p api.PageParams) (api.Names, error) {
	all, err := lake.Tables(r.Context(), r.PathValue("database"))
	return pageOfNames(all, p), err
}

func (s *server) table(r *http.Request, lake *browse.Lake, p api.TableParams) (api.Table, error) {
	t, err := lake.Table(r.Context(), r.PathValue("database"), r.PathValue("table"), p.Version)
	s.hideSecrets(t.Properties)
	return t, err
}

func (s *server) tableCommits(r *http.Request, lake *browse.Lake, p api.TableHistoryParams) (api.TableHistory, error) {
	h, err := lake.History(r.Context(), r.PathValue("database"), r.PathValue("table"), p.Before, cmp.Or(p.Limit, defaultPage))
	for _, c := range h.Commits {
		s.hideSecrets(c.Parameters)
	}
	return h, err
}

func (s *server) hideSecrets(values map[string]string) {
	for name, value := range values {
		values[name] = s.cluster.Secrets().Hide(value)
	}
}

// maxRowOffset is how many rows of a table a request may skip. They are read all the same.
const maxRowOffset = 1_000_000

func tableRows(r *http.Request, lake *browse.Lake, req api.TableRowsRequest) (api.TableRows, error) {
	err := cmp.Or(inRange("limit", req.Limit, maxRows), inRange("offset", req.Offset, maxRowOffset))
	if err == nil && req.Version != nil {
		err = inRange("version", *req.Version, math.MaxInt64)
	}
	if err != nil {
		return api.TableRows{}, err
	}
	rows, err := lake.Rows(r.Context(), r.PathValue("database"), r.PathValue("table"), req.Version, req.Offset, cmp.Or(req.Limit, defaultPage))
	if err == nil {
		note(r, "version", strconv.FormatInt(rows.Version, 10))
		note(r, "rows", strconv.Itoa(len(rows.Rows.Rows)))
	}
	return rows, err
}
