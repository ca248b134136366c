package checkpoint

import "github.com/weirstream/weir/internal/model"

// This file gives local names to the checkpoint types and constants that the REST API shares with the engine. They are
// declared and documented in internal/model.

// Aliases of the shared types.
type (
	Kind    = model.CheckpointKind
	Options = model.CheckpointOptions
	Ref     = model.Ref
	Stat    = model.CheckpointStat
)

// The default interval, and the kinds of checkpoints.
const (
	DefaultInterval = model.DefaultCheckpointInterval
	Periodic        = model.Periodic
	OnDemand        = model.OnDemand
	Savepoint       = model.Savepoint
	Suspend         = model.Suspend
	Final           = model.Final
	Adopted         = model.Adopted
)
