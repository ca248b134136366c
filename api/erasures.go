package api

import "github.com/weirstream/weir/internal/model"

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
	// Unreached is a place that may still have data of erased people.
	Unreached = model.Unreached
)
