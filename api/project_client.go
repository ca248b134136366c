package api

import (
	"context"
	"time"
)

// DevEnvironment is the environment that runs only on the cluster of weir dev.
const DevEnvironment = "dev"

// Projects lists the projects that own something on a cluster, in the order of their names.
type Projects struct {
	Projects    []Project `json:"projects" nullable:"false" doc:"The newest record of each."`
	Development bool      `json:"development,omitempty" doc:"The cluster is that of weir dev."`
	Channels    []string  `json:"channels,omitempty" doc:"The cluster's own alert channels."`
	Billing     Billing   `json:"billing,omitzero"`
	Protocol    int       `json:"protocol,omitempty" doc:"The newest protocol version that all nodes know."`
}

// A ProjectHistory lists the records that a cluster keeps of a project, newest first.
type ProjectHistory struct {
	Revisions []ProjectRevision `json:"revisions" nullable:"false"`
}

// A ProjectRevision says who wrote one record of a project, and when. Its fields are those of Project.
type ProjectRevision struct {
	Revision    int64      `json:"revision"`
	Environment string     `json:"environment"`
	State       ApplyState `json:"state"`
	Commit      string     `json:"commit,omitempty"`
	Dirty       bool       `json:"dirty,omitempty"`
	User        string     `json:"user,omitempty"`
	By          string     `json:"applied_by,omitempty"`
	At          time.Time  `json:"applied"`
	Resources   int        `json:"resources" doc:"How many there are."`
	Rebuilds    int        `json:"rebuilds,omitempty" doc:"How many had not finished."`
	Files       string     `json:"files,omitempty"`
	Partial     bool       `json:"partial,omitempty"`
	Restores    int64      `json:"restores,omitempty"`
}

// Projects returns the newest record of each project that has resources.
func (c *Client) Projects(ctx context.Context) (Projects, error) {
	return call[Projects](ctx, c, to("GET", "/projects"))
}

// Project returns the newest record of a project. The error is NotFound if there is none, or if it has no resources.
func (c *Client) Project(ctx context.Context, name string) (Project, error) {
	return call[Project](ctx, c, to("GET", "/projects/{}", name))
}

// PutProject stores the record that follows p.Revision, and returns it with its own revision. The error is Conflict if
// somebody else has stored one since. Repeating a request stores nothing more, so it is sent again to a new leader.
func (c *Client) PutProject(ctx context.Context, p Project) (stored Project, err error) {
	err = c.AcrossLeaders(ctx, func() (err error) {
		stored, err = call[Project](ctx, c, to("POST", "/projects").withBody(p))
		return err
	})
	return stored, err
}

// ProjectHistory says who applied which commit of a project, and when.
func (c *Client) ProjectHistory(ctx context.Context, name string) (ProjectHistory, error) {
	return call[ProjectHistory](ctx, c, to("GET", "/projects/{}/history", name))
}

// ApplyDatasets compares topics and tables with their definitions and, unless it is a dry run, creates and alters them.
// One that is refused does not hold up the others. Repeating a request changes nothing, so it is sent again to a new
// leader.
func (c *Client) ApplyDatasets(ctx context.Context, r DatasetsRequest) (changes DatasetChanges, err error) {
	err = c.AcrossLeaders(ctx, func() (err error) {
		changes, err = call[DatasetChanges](ctx, c, to("POST", "/datasets").withBody(r))
		return err
	})
	return changes, err
}
