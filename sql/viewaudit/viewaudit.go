// Package viewaudit is the protocol by which the audit of a view has weir-sql compare it with its query. It exists so
// that weir need not link DuckDB.
//
// Concurrency: it has only values. Durability: a Range is stored with the audits of a project.
package viewaudit

import (
	"time"

	"github.com/weirstream/weir/internal/model"
)

// Arg is the first argument of weir-sql. It then reads a Request, and writes a Result.
const Arg = "audit-view"

// SettingPrefix begins the names of the environment variables that have the settings of Kafka connections. They are
// not in the Request, because a task manager resolves secrets only in the environment.
const SettingPrefix = "WEIR_AUDIT_"

// Buckets is the number of values to which keys are hashed.
const Buckets = 1024

// A Range is Size consecutive buckets. The first bucket follows the last.
type Range struct {
	From int `json:"from"`
	Size int `json:"size"`
}

// A Request names the view and the keys to compare.
type Request struct {
	View string
	Keys Range
	// AllBelow is the number of rows below which all keys are compared, because a range would save nothing.
	AllBelow int64
}

// A Result is the outcome of a Request. It has no values of rows.
type Result struct {
	model.AuditCheck
	Build   string // of the view; empty if it could not be opened
	Version int64
	Keys    Range         // those that were compared, which may be more than were asked for
	Scaled  time.Duration // the part of the time that a smaller range shortens
}
