package model

import "time"

// This file describes the outcome of the background audit of a materialized view. It is stored, and holds no values of
// rows.

// A ViewAudit is the last audit of a view.
type ViewAudit struct {
	At      time.Time `json:"at,omitzero" doc:"When it ended. It is missing if the view has had no audit yet."`
	Version int64     `json:"version" doc:"The version of the view whose rows it has compared."`
	Share   float64   `json:"share" doc:"The share of the keys whose rows it has compared, from 0 to 1."`
	Covered float64   `json:"covered" doc:"The share of the keys that had passed since the view's last change before it."`
	Changed bool      `json:"changed,omitempty" doc:"The view or its job has changed since."`

	Rows  AuditCheck `json:"rows" doc:"The comparison of the view with its query."`
	State AuditCheck `json:"state" doc:"The comparison of the view with all groups in a checkpoint of its job."`
}

// An AuditCheck is the outcome of one comparison.
type AuditCheck struct {
	Outcome     AuditOutcome `json:"outcome" enum:"passed,failed,not_checked"`
	Reason      string       `json:"reason,omitempty" doc:"Why it was not checked."`
	Unsupported bool         `json:"unsupported,omitempty" doc:"It cannot be checked until the query changes."`
	Differences int64        `json:"differences,omitempty" doc:"How many rows are missing or unexpected, if known."`
}

// An AuditOutcome says whether a comparison has found a difference.
type AuditOutcome string

// The outcomes.
const (
	AuditPassed     AuditOutcome = "passed"
	AuditFailed     AuditOutcome = "failed"
	AuditNotChecked AuditOutcome = "not_checked"
)

// NotChecked returns the outcome of a comparison that could not be made this time.
func NotChecked(reason string) AuditCheck {
	return AuditCheck{Outcome: AuditNotChecked, Reason: reason}
}
