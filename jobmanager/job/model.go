package job

import "github.com/weirstream/weir/internal/model"

// These aliases name the result types that this package shares with the public package api.
type (
	// Fate is the outcome for one state when a checkpoint is restored with a changed graph.
	Fate = model.Fate
	// Share is the part of a job that runs on one task manager.
	Share = model.Share
)
