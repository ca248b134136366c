package api

import (
	"context"
	"io"
)

// A DAGBundle is the state of the archive of a DAG folder.
type DAGBundle struct {
	Stored bool `json:"stored" doc:"The cluster has it, so it needs no upload."`
}

// DAGSources says where the DAGs of a cluster come from.
type DAGSources struct {
	DAGs []DAGSource `json:"dags" nullable:"false"`
}

// A DAGSource says where one DAG comes from.
type DAGSource struct {
	DAG     string `json:"dag"`
	Source  string `json:"source,omitempty" doc:"The folder of DAGs that it was submitted with, if any."`
	File    string `json:"file,omitempty" doc:"Its file in that folder."`
	Digest  string `json:"digest,omitempty" doc:"By which a sync tells whether it has changed."`
	Retired bool   `json:"retired,omitempty" doc:"Its file is gone, and it has no schedule."`
}

// DAGBundle reports whether the cluster has a bundle.
func (c *Client) DAGBundle(ctx context.Context, hash string) (DAGBundle, error) {
	return call[DAGBundle](ctx, c, to("GET", "/dag-bundles/{}", hash))
}

// UploadDAGBundle stores the archive of a DAG folder under its hash.
func (c *Client) UploadDAGBundle(ctx context.Context, hash string, archive io.Reader) error {
	r := to("PUT", "/dag-bundles/{}", hash)
	r.stream = archive
	return c.do(ctx, r)
}

// DAGSources lists all DAGs with their sources.
func (c *Client) DAGSources(ctx context.Context) (DAGSources, error) {
	return call[DAGSources](ctx, c, to("GET", "/dag-sources"))
}

// RetireDAG takes the schedule from a DAG until it is submitted again. Its history stays.
func (c *Client) RetireDAG(ctx context.Context, dag string) error {
	return c.do(ctx, to("POST", "/dags/{}/retire", dag))
}
