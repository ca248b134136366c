package api

import (
	"context"
	"encoding/json"
	"time"
)

// PageParams select a page of a list that is sorted by name.
type PageParams struct {
	After string `query:"after" doc:"The field next of the previous page."`
	Limit int    `query:"limit" minimum:"1" maximum:"1000" doc:"The default is 100."`
}

// Names is a page of names, in order.
type Names struct {
	Names []string `json:"names" nullable:"false"`
	Next  string   `json:"next,omitempty" doc:"The parameter after for the next page. The last page has none."`
}

// A Column describes a column of a table or of a result.
type Column struct {
	Name    string `json:"name" required:"true"`
	Type    string `json:"type" required:"true" doc:"As Delta Lake names it for a table, and as DuckDB does for a statement."`
	NotNull bool   `json:"not_null,omitempty"`
}

// TableParams are the parameters of Table.
type TableParams struct {
	Version *int64 `query:"version" minimum:"0" doc:"The default is the newest."`
}

// A Table describes one version of a table, or a view.
type Table struct {
	Database    string            `json:"database"`
	Name        string            `json:"name"`
	View        string            `json:"view,omitempty" doc:"The query of a view, which has no version and no files."`
	Columns     []Column          `json:"columns" nullable:"false"`
	PartitionBy []string          `json:"partition_by,omitempty"`
	ClusterBy   []string          `json:"cluster_by,omitempty"`
	Version     int64             `json:"version"`
	Time        time.Time         `json:"time,omitzero" doc:"When this version was committed."`
	Files       int               `json:"files"`
	Bytes       int64             `json:"bytes"`
	Rows        *int64            `json:"rows,omitempty" doc:"It is missing if some files have no statistics."`
	Properties  map[string]string `json:"properties,omitempty"`
	Coverage    *Coverage         `json:"coverage,omitempty" doc:"Whether its newest version equals the query that computes it."`
}

// TableHistoryParams are the parameters of TableHistory.
type TableHistoryParams struct {
	Before int64 `query:"before" minimum:"1" doc:"List only lower versions: the field next of the previous page."`
	Limit  int   `query:"limit" minimum:"1" maximum:"1000" doc:"The default is 100."`
}

// A TableHistory is a page of a table's commits, newest first.
type TableHistory struct {
	Commits []TableCommit `json:"commits" nullable:"false"`
	Next    int64         `json:"next,omitempty" doc:"The parameter before for the next page. The last page has none."`
}

// A TableCommit made one version of a table.
type TableCommit struct {
	Version    int64             `json:"version"`
	Time       time.Time         `json:"time"`
	Operation  string            `json:"operation"`
	Writer     string            `json:"writer" doc:"The job, the task of a DAG, or else the program."`
	Parameters map[string]string `json:"parameters,omitempty"`
	Metrics    map[string]string `json:"metrics,omitempty"`
}

// A TableRowsRequest selects rows of a table. The rows of one version always come in the same order.
type TableRowsRequest struct {
	Version *int64 `json:"version,omitempty" minimum:"0" doc:"The default is the newest."`
	Offset  int    `json:"offset,omitempty" minimum:"0" maximum:"1000000" doc:"How many rows to skip."`
	Limit   int    `json:"limit,omitempty" minimum:"0" maximum:"10000" doc:"The default is 100."`
}

// Rows are the first rows of a table or a result.
type Rows struct {
	Columns []Column            `json:"columns" nullable:"false"`
	Rows    [][]json.RawMessage `json:"rows" nullable:"false" doc:"A value for each column. Numbers may have more digits than a double."`
	More    bool                `json:"more" doc:"Whether rows were left out because of the limit or the size of the response."`
}

// TableRows are rows of one version of a table.
type TableRows struct {
	Rows
	Version int64 `json:"version" doc:"Pass it on to get the next page of the same version."`
}

// Databases lists the databases of the lake that the caller may see.
func (c *Client) Databases(ctx context.Context, p PageParams) (Names, error) {
	return call[Names](ctx, c, to("GET", "/databases").withQuery(p))
}

// Tables lists the tables and views of a database.
func (c *Client) Tables(ctx context.Context, database string, p PageParams) (Names, error) {
	return call[Names](ctx, c, to("GET", "/databases/{}/tables", database).withQuery(p))
}

// Table describes a table or a view.
func (c *Client) Table(ctx context.Context, database, table string, p TableParams) (Table, error) {
	return call[Table](ctx, c, to("GET", "/databases/{}/tables/{}", database, table).withQuery(p))
}

// TableHistory lists the commits of a table.
func (c *Client) TableHistory(ctx context.Context, database, table string, p TableHistoryParams) (TableHistory, error) {
	return call[TableHistory](ctx, c, to("GET", "/databases/{}/tables/{}/history", database, table).withQuery(p))
}

// TableRows reads rows of a table.
func (c *Client) TableRows(ctx context.Context, database, table string, r TableRowsRequest) (TableRows, error) {
	return call[TableRows](ctx, c, to("POST", "/databases/{}/tables/{}/rows", database, table).withBody(r))
}
