package api

import "context"

// Systems has the answers of the databases and servers that a job reads and writes.
type Systems struct {
	Systems []System `json:"systems,omitempty"`
}

// A System is what a source or a sink is connected to.
type System struct {
	Name          string              `json:"name" doc:"The name of the source or the sink."`
	Connector     string              `json:"connector"`
	Error         string              `json:"error,omitempty" doc:"Why it cannot be reached, or does not fit the job."`
	Tolerated     bool                `json:"tolerated,omitempty" doc:"The job may run despite the error."`
	Tables        map[string][]Column `json:"tables,omitempty" doc:"The columns of the tables that a source captures."`
	NeedsSnapshot string              `json:"needs_snapshot,omitempty" doc:"Why a source cannot continue at its position."`
}

// CheckSystems lets the cluster ask the outside systems of a job, and starts nothing.
func (c *Client) CheckSystems(ctx context.Context, r JobRequest) (Systems, error) {
	return call[Systems](ctx, c, to("POST", "/systems/check").withBody(r))
}
