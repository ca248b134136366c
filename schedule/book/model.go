package book

import "github.com/weirstream/weir/internal/model"

// The types that this package shares with package api.
type (
	Backfill = model.Backfill
	Kind     = model.RunKind
	Phase    = model.RunPhase
	Try      = model.Try
)

// Their values, which package model documents.
const (
	Scheduled      = model.RunScheduled
	Manual         = model.RunManual
	Backfills      = model.RunBackfills
	Event          = model.RunEvent
	Waiting        = model.RunWaiting
	Ready          = model.RunReady
	Running        = model.RunRunning
	Retrying       = model.RunRetrying
	Succeeded      = model.RunSucceeded
	Failed         = model.RunFailed
	UpstreamFailed = model.RunUpstreamFailed
	Skipped        = model.RunSkipped
	Cancelled      = model.RunCancelled
)
