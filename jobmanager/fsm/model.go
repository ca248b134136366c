package fsm

import "github.com/weirstream/weir/internal/model"

// This file gives local names to the types and constants that package model defines for both the Raft log and the REST
// API. It has no logic.

// The types that this package shares with package api.
type (
	Autoscale   = model.Autoscale
	EpochRecord = model.EpochRecord
	Handover    = model.Handover
	Options     = model.JobOptions
	Phase       = model.Phase
	Restart     = model.Restart
	Resumed     = model.Resumed
	Skip        = model.Skip
	Strategy    = model.Strategy
)

// Their values, which package model documents.
const (
	ExponentialDelay = model.ExponentialDelay
	FixedDelay       = model.FixedDelay
	FailureRate      = model.FailureRate
	NoRestart        = model.NoRestart
	Created          = model.Created
	Initializing     = model.Initializing
	Running          = model.Running
	Stopping         = model.Stopping
	Restarting       = model.Restarting
	Cancelling       = model.Cancelling
	Suspended        = model.Suspended
	Canceled         = model.Canceled
	Failed           = model.Failed
	Finished         = model.Finished
)
