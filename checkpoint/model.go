package checkpoint

import "github.com/weirstream/weir/internal/model"

// The types that this package shares with package api.
type (
	Kind    = model.CheckpointKind
	Options = model.CheckpointOptions
	Ref     = model.Ref
	Stat    = model.CheckpointStat
)

// Their values, which package model documents.
const (
	DefaultInterval = model.DefaultCheckpointInterval
	Periodic        = model.Periodic
	OnDemand        = model.OnDemand
	Savepoint       = model.Savepoint
	Suspend         = model.Suspend
	Final           = model.Final
	Adopted         = model.Adopted
)
