package api

import (
	"context"
	"encoding/json"
	"time"
)

// An Index declares by which columns the rows of a table are looked up.
type Index struct {
	Table   string        `json:"table" required:"true" doc:"As in SQL, such as gold.prices."`
	Name    string        `json:"name" required:"true"`
	Columns []string      `json:"columns"`
	MaxLag  time.Duration `json:"max_lag_ns,omitempty"`
	Project string        `json:"project,omitempty" doc:"The project that owns it."`
}

// IndexChanges are made in one step.
type IndexChanges struct {
	Put  []Index `json:"put,omitempty" doc:"Indexes to add or replace. Their tables need not exist yet."`
	Drop []Index `json:"drop,omitempty"`
}

// A LookupRequest selects the rows that have one of some keys.
type LookupRequest struct {
	Columns []string            `json:"columns" required:"true" doc:"An index answers if they are its first columns."`
	Keys    [][]json.RawMessage `json:"keys" required:"true" doc:"Up to 10,000, each with a value for each column."`

	MaxLag     *time.Duration `json:"max_lag_ns,omitempty" doc:"Replaces the index's bound. With 0, the table is read."`
	MinVersion int64          `json:"min_version,omitempty" doc:"If the index is older, the table is read."`
	Limit      int            `json:"limit,omitempty" minimum:"0" maximum:"10000" doc:"The default is 10,000."`
}

// A LookupResult has rows of one version of a table, in any order.
type LookupResult struct {
	Rows
	Version int64  `json:"version"`
	Index   string `json:"index,omitempty" doc:"The index that answered. It is missing if the table was read."`
}

// Lookup finds rows of a table by their keys.
func (c *Client) Lookup(ctx context.Context, database, table string, r LookupRequest) (LookupResult, error) {
	request := to("POST", "/databases/{}/tables/{}/lookup", database, table)
	return call[LookupResult](ctx, c, request.withBody(r))
}
