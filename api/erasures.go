package api

import (
	"context"
	"strconv"

	"github.com/weirstream/weir/internal/model"
)

// An ErasureRequest asks to erase some people from all that a project stores.
type ErasureRequest struct {
	Values map[string][]string `json:"values" required:"true" doc:"By the name of an identity of the project."`
	DryRun bool                `json:"dry_run,omitempty" doc:"Only return the plan."`

	Revision int64 `json:"revision,omitempty" doc:"If it is set, the project must still have this revision."`
}

type (
	// An Erasure is the plan, the progress and the report of an ErasureRequest.
	Erasure = model.Erasure
	// An ErasureStep is a part of an Erasure.
	ErasureStep = model.ErasureStep
	// An IdentityColumn is a column whose values identify people.
	IdentityColumn = model.IdentityColumn
	// IdentityIgnore names the differences between two spellings of one value.
	IdentityIgnore = model.Ignore
	// Unreached is a place that may still have data of erased people.
	Unreached = model.Unreached
	// An ErasureSearch is the result of the search with which an Erasure ends.
	ErasureSearch = model.ErasureSearch
	// Found is a place that still has a value of an erased person.
	Found = model.Found
)

// Erasures are those of a project.
type Erasures struct {
	Erasures []Erasure `json:"erasures" nullable:"false" doc:"Oldest first."`
}

// Erase starts an erasure, and does not wait for it. It runs until it has Finished or an Error.
func (c *Client) Erase(ctx context.Context, project string, r ErasureRequest) (Erasure, error) {
	return call[Erasure](ctx, c, to("POST", "/projects/{}/erasures", project).withBody(r))
}

// Erasures returns those of a project, oldest first.
func (c *Client) Erasures(ctx context.Context, project string) (Erasures, error) {
	return call[Erasures](ctx, c, to("GET", "/projects/{}/erasures", project))
}

// ResumeErasure tries the blocked steps of an erasure again, and does not wait for them.
func (c *Client) ResumeErasure(ctx context.Context, project string, id int64) (Erasure, error) {
	request := to("POST", "/projects/{}/erasures/{}/resume", project, strconv.FormatInt(id, 10))
	return call[Erasure](ctx, c, request)
}
