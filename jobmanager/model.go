package jobmanager

import "github.com/weirstream/weir/internal/model"

// This file gives local names to the types and constants that package model defines for both the job manager and the
// REST API. It has no logic.

// The types that this package shares with package api.
type (
	Condition     = model.Condition
	ConditionKind = model.ConditionKind
	EdgeInfo      = model.EdgeInfo
	Failure       = model.Failure
	Histogram     = model.Histogram
	Info          = model.Info
	NodeFate      = model.NodeFate
	OperatorInfo  = model.OperatorInfo
	OutputChange  = model.OutputChange
	Preview       = model.Preview
	Reader        = model.Reader
	Refusal       = model.Refusal
	ReplayInfo    = model.ReplayInfo
	ReplayRequest = model.ReplayRequest
	Request       = model.Request
	SkipAnswer    = model.SkipAnswer
	SkipRequest   = model.SkipRequest
	Start         = model.Start
)

// Their values, which package model documents.
const (
	RetractionsDropped = model.RetractionsDropped
	SubmitterUnknown   = model.SubmitterUnknown
	Blocked            = model.Blocked
	RecordsRejected    = model.RecordsRejected
	Behind             = model.Behind
)
