package api

import "context"

// AcceptFindingRequest is the body of AcceptFinding.
type AcceptFindingRequest struct {
	ID string `json:"id" required:"true" doc:"The id of a finding or a problem that is acceptable."`
}

// DatasetCountsParams are the parameters of DatasetCounts.
type DatasetCountsParams struct {
	Dataset string `query:"dataset" required:"true" doc:"Its id, such as silver.orders or topic:orders."`
}

// DatasetCounts are what jobs have counted of a dataset in each hour of the last four weeks. Each series has a value for
// each time, which is null if nothing is known of the hour.
type DatasetCounts struct {
	Times      []int64       `json:"times" nullable:"false" doc:"When each hour began, in seconds since 1970."`
	Rows       []*int64      `json:"rows" nullable:"false" doc:"The rows that were written, or the records that were read."`
	Nulls      []CountSeries `json:"nulls,omitempty" doc:"Those of each column that has had any."`
	Violations []CountSeries `json:"violations,omitempty" doc:"Those of each expectation."`
}

// A CountSeries has the counts of a column or an expectation.
type CountSeries struct {
	Name   string   `json:"name"`
	Values []*int64 `json:"values" nullable:"false"`
}

// AcceptFinding makes what a finding has noticed the new normal.
func (c *Client) AcceptFinding(ctx context.Context, project string, r AcceptFindingRequest) error {
	return c.do(ctx, to("POST", "/projects/{}/findings/accept", project).withBody(r))
}

// DatasetCounts returns the hourly counts of a dataset.
func (c *Client) DatasetCounts(ctx context.Context, p DatasetCountsParams) (DatasetCounts, error) {
	return call[DatasetCounts](ctx, c, to("GET", "/lineage/counts").withQuery(p))
}
